# Installs optional servers and tools into $cache/servers/NAME. Sourced by set-up.sh.
# Each install_* function fills $staged, which is renamed into place once its program runs. They are called in
# conditions, where `set -e` has no effect, so every step checks its own result.

readonly SERVER_NAMES=(redis-8.8 valkey-9.1 twemproxy postgres etcd zookeeper docker compose chromium go python maven spin promtool)
# PostgreSQL refuses to run as root, other users cannot read root's cache, and conda-forge's build cannot be moved later.
readonly ROOT_POSTGRES=/var/cache/redlock-lab/postgres
readonly GO_MINOR_MIN=27
readonly GO_VERSION=1.27.5
# The version that reports/evaluation.md measured.
readonly ETCD_VERSION=3.5.16
readonly DEBIAN_KEYS=/usr/share/keyrings/debian-archive-keyring.gpg
readonly ZOOKEEPER_JARS=(
  org.apache.zookeeper:zookeeper:3.9.6
  io.dropwizard.metrics:metrics-core:4.1.12.1
  org.xerial.snappy:snappy-java:1.1.10.5
  org.slf4j:slf4j-simple:2.0.13
)

is_server_name() {
  local name
  for name in "${SERVER_NAMES[@]}"; do [ "$name" != "$1" ] || return 0; done
  return 1
}

# Succeeds if folder $2 holds a working installation of $1.
works() {
  case $1 in
    redis-*) "$2/bin/redis-server" --version ;;
    valkey-*) "$2/bin/valkey-server" --version ;;
    redis) is_new_enough_redis "$2/bin/redis-server" ;;
    compiler) compiles "$2/bin/cc" ;;
    twemproxy) "$2/bin/nutcracker" --version ;;
    postgres) "$2/bin/postgres" --version && [ -x "$2/bin/initdb" ] ;;
    etcd) ETCD_UNSUPPORTED_ARCH=arm64 "$2/bin/etcd" --version ;;
    zookeeper) java -cp "$2/lib/*" org.apache.zookeeper.version.VersionInfoMain ;;
    docker) "$2/dockerd" --version ;;
    compose) "$2/bin/docker-compose" version && has_compose ;;
    chromium) "$2/bin/chromium" --version ;;
    go) is_supported_go "$2/bin/go" ;;
    python) [ -d "$2" ] && has_python ;;
    maven) [ -d "$2" ] && has_maven ;;
    spin) "$2/bin/spin" -V ;;
    promtool) "$2/bin/promtool" --version ;;
  esac >/dev/null 2>&1
}

install_server() {
  case $1 in
    redis-8.8) install_from_conda redis-server=8.8.0 ;;
    valkey-9.1) install_from_conda valkey-server=9.1.0 ;;
    twemproxy) link_from_path nutcracker || unpack_debian_programs nutcracker nutcracker ;;
    spin) link_from_path spin || unpack_debian_programs spin spin ;;
    promtool) link_from_path promtool || unpack_debian_programs prometheus promtool ;;
    chromium) { has chromium || install_debian_packages chromium fonts-liberation; } && link_from_path chromium ;;
    *) "install_$1" ;;
  esac
}

remedy_for() {
  local micromamba='micromamba (https://mamba.readthedocs.io)'
  case $1 in
    redis) echo "Redis $REDIS_MAJOR_MIN or newer from its makers (https://redis.io/downloads) or $micromamba" ;;
    compiler) echo "a C compiler (Debian: gcc libc6-dev)" ;;
    twemproxy) echo "twemproxy, with nutcracker on the PATH (Debian: nutcracker)" ;;
    postgres) echo "PostgreSQL, with initdb on the PATH (Debian and Homebrew: postgresql), or $micromamba" ;;
    etcd) echo "etcd (Debian: etcd-server, Homebrew: etcd) or $micromamba" ;;
    zookeeper) echo "Java and Maven (Debian and Homebrew: maven)" ;;
    docker) echo "Docker and start its engine (Debian: docker.io)" ;;
    compose) echo "Docker Compose (the docker compose plugin, or Debian's docker-compose) and $micromamba" ;;
    chromium) echo "Chromium, with chromium on the PATH (Debian: chromium)" ;;
    spin) echo "Spin, with spin on the PATH (Debian and Homebrew: spin)" ;;
    promtool) echo "Prometheus, with promtool on the PATH (Debian and Homebrew: prometheus)" ;;
    go) echo "Go 1.$GO_MINOR_MIN or newer (https://go.dev/dl)" ;;
    python) echo "Python 3.15 or newer with venv, as python3 on the PATH" ;;
    maven) echo "Maven 3.10 or newer and JDK 25 or newer, with mvn and javac on the PATH" ;;
    *) echo "$micromamba" ;;
  esac
}

bring_server() {
  local target=$cache/servers/$1 staged=$work/$1
  if ! works "$1" "$target"; then
    if [ "$1" = docker ] && docker info >/dev/null 2>&1; then
      say "docker: using the running engine"
      return
    fi
    open_work_folder
    if ! { install_server "$1" && works "$1" "$staged"; }; then
      warn "$1 could not be installed. Fix the error above, if any, or install $(remedy_for "$1"), then try again."
      return 1
    fi
    # A concurrent set-up may have finished first.
    works "$1" "$target" || { mkdir -p "$cache/servers" && rm -rf "$target" && mv "$staged" "$target"; } || return 1
  fi
  say "$1: $target"
  if [ "$1" = etcd ] && [[ $("$target/bin/etcd" --version 2>&1) != *" $ETCD_VERSION"* ]]; then
    say "this etcd is not $ETCD_VERSION, which the shipped evaluation measured. On Debian, delete $target and run the set-up again."
  fi
}

link_from_path() { has "$1" && mkdir -p "$staged/bin" && ln -s "$(command -v "$1")" "$staged/bin/$1"; }

# Packages are downloaded into the work folder, so they do not accumulate.
install_from_conda() {
  has micromamba || return 1
  say "installing from conda-forge: $1"
  rm -rf "$staged"
  quietly micromamba create --yes --quiet --override-channels --channel conda-forge --root-prefix "$work/conda" \
    --prefix "$staged" --relocate-prefix "$target" "$1"
}

# Unpacks packages, and the dependencies that this machine lacks, into $staged.debian. This needs no root and, unlike
# installing them, starts no service.
unpack_debian() {
  local root=$staged.debian file
  local apt=(apt-get -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o "Dir::Cache=$work/apt" -o "Dir::State::Lists=$work/apt/lists"
    -o Acquire::Languages=none -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false)
  has apt-get && mkdir -p "$root/partial" "$work/apt/lists/partial" || return 1
  say "unpacking from Debian: $*"
  # The machine's own package lists may be stale or missing, and only root can update them. One broken source is no obstacle.
  [ -e "$work/apt/updated" ] || quietly "${apt[@]}" update || true
  : >"$work/apt/updated"
  quietly "${apt[@]}" -o "Dir::Cache::Archives=$root" install -y --download-only --reinstall --no-install-recommends "$@" || return 1
  for file in "$root"/*.deb; do
    # The C library must match the machine's loader.
    [[ $file == */libc6_* ]] || quietly dpkg-deb -x "$file" "$root" || return 1
  done
}

# Arguments: a package and its programs. They go to $staged/bin, and the libraries that this machine lacks to $staged/lib.
unpack_debian_programs() {
  local name
  unpack_debian "$1" && mkdir -p "$staged/bin" "$staged/lib" || return 1
  for name in "${@:2}"; do find "$staged.debian/usr" -type f -path "*bin/$name" -exec mv {} "$staged/bin/" \; || return 1; done
  [[ $(ldd "$staged"/bin/* 2>/dev/null) == *"not found"* ]] || return 0
  find "$staged.debian" -name 'lib*.so.*' -exec cp -P {} "$staged/lib/" \; || return 1
  # A wrapper script would not do: the program is also copied into container images.
  staged=$work/patchelf unpack_debian patchelf &&
    quietly "$work/patchelf.debian/usr/bin/patchelf" --force-rpath --set-rpath "\$ORIGIN/../lib:$target/lib" "$staged"/bin/*
}

# Debian's redis-tools has no service, and its redis-check-rdb acts as the server when called as redis-server.
install_redis() {
  if unpack_debian_programs redis-tools redis-check-rdb redis-cli && mv "$staged"/bin/redis-{check-rdb,server}; then
    works redis "$staged" && return
    warn_if_old_redis "$staged/bin/redis-server" "this distribution's Redis"
  fi
  install_from_conda redis-server=8.8.0
}

install_compiler() {
  install_debian_packages gcc libc6-dev && link_from_path cc && return
  unpack_debian gcc libc6-dev && mv "$staged.debian" "$staged" && mkdir -p "$staged/bin" || return 1
  # This linker script names its neighbour by an absolute path.
  find "$staged/usr/lib" -name libc.so -exec sed -i 's,/usr/lib/[^ ]*/\(libc_nonshared\),\1,' {} \;
  cat >"$staged/bin/cc" <<'SCRIPT'
#!/bin/sh
usr=${0%/*}/../usr
system=$(uname -m)-linux-gnu
export PATH="$usr/bin:$PATH" LD_LIBRARY_PATH="$usr/lib/$system"
exec gcc -B "$usr/lib/$system" -idirafter "$usr/include/$system" -idirafter "$usr/include" "$@"
SCRIPT
  chmod +x "$staged/bin/cc"
}

install_etcd() {
  unpack_measured_etcd && works etcd "$staged" && return
  rm -rf "$staged" "$staged.debian"
  link_from_path etcd || unpack_debian_programs etcd-server etcd || install_from_conda etcd=3.4
}

# Debian 12 and conda-forge have only etcd 3.4. Debian 13's program needs only the C library, so it runs on Debian 12 too.
# On Debian 12, this asks the machine's mirror for it. The machine's own package lists stay as they are.
unpack_measured_etcd() {
  local root=$staged.debian mirror
  local apt=(apt-get -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o Acquire::Languages=none -o "Dir::Cache=$root"
    -o "Dir::State::Lists=$root/lists" -o "Dir::Etc::SourceList=$root/sources.list" -o Dir::Etc::SourceParts=-)
  has apt-get && [ -r "$DEBIAN_KEYS" ] && mkdir -p "$root/lists/partial" "$staged/bin" || return 1
  # shellcheck disable=SC2016 # apt expands this name.
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Release: bookworm' 'Component: main' | sed -n '\,/debian/$,p' | sed -n 1p)
  [ -n "$mirror" ] || return 1
  say "unpacking from Debian 13: etcd-server $ETCD_VERSION"
  echo "deb [signed-by=$DEBIAN_KEYS] $mirror trixie main" >"$root/sources.list"
  quietly "${apt[@]}" update && (cd "$root" && quietly "${apt[@]}" download "etcd-server=$ETCD_VERSION-*") &&
    quietly dpkg-deb -x "$root"/*.deb "$root" && mv "$root/usr/bin/etcd" "$staged/bin/"
}

install_postgres() {
  local initdb
  for initdb in "$(command -v initdb)" /usr/lib/postgresql/*/bin/initdb "$ROOT_POSTGRES/bin/initdb"; do
    if [ -x "$initdb" ] && [ -x "${initdb%/*}/postgres" ]; then
      mkdir -p "$staged" && ln -s "${initdb%/*}" "$staged/bin"
      return
    fi
  done
  if [ "$(id -u)" != 0 ]; then
    install_from_conda postgresql=18
  else
    target=$ROOT_POSTGRES install_from_conda postgresql=18 && mkdir -p "${ROOT_POSTGRES%/*}" &&
      mv "$staged" "$ROOT_POSTGRES" && mkdir "$staged" && ln -s "$ROOT_POSTGRES/bin" "$staged/bin"
  fi
}

install_zookeeper() {
  local jar group artifact version dependencies=
  has mvn || install_debian_packages maven || return 1
  for jar in "${ZOOKEEPER_JARS[@]}"; do
    IFS=: read -r group artifact version <<<"$jar"
    # ZooKeeper's own logger, logback, prints debug output unless it has a configuration file.
    dependencies+="<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId><version>$version</version>
      <exclusions><exclusion><groupId>ch.qos.logback</groupId><artifactId>*</artifactId></exclusion></exclusions></dependency>"
  done
  echo "<project><modelVersion>4.0.0</modelVersion><groupId>redlock-lab</groupId><artifactId>zookeeper</artifactId>
    <version>1</version><dependencies>$dependencies</dependencies></project>" >"$work/pom.xml"
  say "installing with Maven: ${ZOOKEEPER_JARS[0]}"
  quietly mvn --batch-mode --quiet --file "$work/pom.xml" -DoutputDirectory="$staged/lib" \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
}

# The engine needs iptables to resolve container names.
install_docker() {
  local file
  install_debian_packages iptables libdevmapper1.02.1 libseccomp2 && unpack_debian docker.io containerd runc || return 1
  mkdir -p "$staged"
  for file in dockerd docker docker-proxy containerd containerd-shim-runc-v2 runc; do
    find "$staged.debian/usr" -type f -path "*bin/$file" -exec mv {} "$staged/" \; || return 1
  done
}

has_compose() { has docker-compose || docker compose version >/dev/null 2>&1; }

# The tests use the current Compose, and the machine's own. On Debian 12, that is the old Python implementation.
install_compose() {
  install_from_conda docker-compose=5.5.1 || return 1
  has_compose || install_debian_packages docker-compose
}

# The example adapters are built with the system's toolchains.
has_python() { python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null; }
has_maven() { has mvn && javac --release 25 --version >/dev/null 2>&1; }

install_python() { has_python && link_from_path python3; }
install_maven() { has_maven && link_from_path mvn; }

is_supported_go() {
  [[ $(GOTOOLCHAIN=local "$1" env GOVERSION 2>/dev/null) =~ ^go1\.([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$GO_MINOR_MIN" ]
}

install_go() {
  if is_supported_go go; then
    link_from_path go
  else
    download_go_toolchain
  fi
}

# The Go team publishes each toolchain as a module, which an older Go (Debian 12 has 1.19) can download and verify.
download_go_toolchain() {
  local module go=go
  if ! has go; then
    unpack_debian golang-go || return 1
    go=$(find "$staged.debian/usr/lib" -type f -path '*/go-*/bin/go')
  fi
  module=golang.org/toolchain@v0.0.1-go$GO_VERSION.$("$go" env GOHOSTOS)-$("$go" env GOHOSTARCH) || return 1
  say "downloading Go $GO_VERSION"
  quietly env GOFLAGS=-modcacherw GOPATH="$work/path" GOMODCACHE="$work/modules" "$go" mod download "$module" &&
    rm -rf "$staged" && mv "$work/modules/$module" "$staged" && chmod -R +x "$staged/bin" "$staged/pkg/tool"
}
