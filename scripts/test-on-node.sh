#!/usr/bin/env bash
# Runs `npm test` on other versions of Node: scripts/test-on-node.sh 22 24 26
# set-up.sh installs each version into the cache folder.
# Exit codes: that of the first failing version, 64 for an invalid version, 70 if a version cannot be installed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly EXIT_USAGE=64

fail() {
  printf 'test-on-node: %s\n' "$2" >&2
  exit "$1"
}

[ "$#" -gt 0 ] || set -- 22 24 26
for version in "$@"; do
  [[ $version =~ ^[0-9]+(\.[0-9]+){0,2}$ ]] || fail $EXIT_USAGE "\"$version\" is not a Node version: use a form such as 22 or 24.1.0."
done

for version in "$@"; do
  scripts/set-up.sh "node-$version"
  PATH=${XDG_CACHE_HOME:-$HOME/.cache}/redlock-lab/servers/node-$version/bin:$PATH npm test
done
