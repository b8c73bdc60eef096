/** The headings under which `--help` lists the options of a command. */
import type { Command, Option } from "commander";
import { groupBy } from "../../model/group-by.ts";

type Groups = Readonly<Record<string, string>>;

const COMMON = "Common options:";
const OTHER = "Other options:";
const LOGS = "--merge --time-field --host-field --timezone --clock-uncertainty";

const GROUPS: Readonly<Partial<Record<string, Groups>>> = {
  run: {
    [COMMON]: "--strategy --exec --backend --variant --fail-on",
    "Lock settings:": "--nodes --ttl-ms --quorum --node-timeout-ms --drift-factor",
    "Performance limits:": "--max-p99-ms --max-recovery-ms",
  },
  replay: { [COMMON]: "--backend --exec" },
  explore: {
    [COMMON]: "--strategy --exec --backend --fail-on --schedules --seconds",
    "What to search:": "--allow --nodes --faults-max --first",
    "Exhaustive search:": "--exhaustive --faults --messages",
  },
  chaos: {
    [COMMON]: "--faults --fail-on --duration --verify --nodes",
    "Your service:": "--image --env --instances --lock-key --timeout",
    "Faults:": "--fault-duration --expire-early --seed",
    "Redis servers:": "--topology --tls --password --persistence --backend",
  },
  evaluate: {
    [COMMON]: "--from --profile --resource --purpose --backend",
    "Your own lock:": "--strategy --exec --nodes",
    "Trials:": "--candidates --faults --trials --ttl-ms --hold-ms --workers --rtt-ms",
  },
  check: { [COMMON]: "--fail-on --lock-key --only", "Reading logs:": LOGS },
  export: { [COMMON]: "--format --out", "Reading logs:": LOGS },
  doctor: { [COMMON]: "--backend --json" },
};

/** These follow a command's own groups, and get the options that those have not taken. */
const SHARED: Groups = {
  "Output:": "--out --junit --json --verbose --quiet --ascii",
  "Repeating and splitting the work:": "--seed --repeat --concurrency --threads --shard --resume",
  "With --backend docker:": "--redis-image --toxiproxy-image",
  "With --backend external:":
    "--nodes --toxiproxy --toxiproxy-upstreams --toxiproxy-listen --allow-other-keys",
};

/**
 * Commands share `Option` objects, and an option may be common in one command and rare in another. So the heading is
 * not stored in the option.
 */
export function groupOptions(command: Command): void {
  const own = GROUPS[command.name()];
  if (own === undefined) return;
  const places = Object.entries({ ...own, ...SHARED }).flatMap(([heading, flags]) =>
    flags.split(" ").map((flag) => ({ heading, flag })),
  );
  const placeOf = (item: Command | Option): number => {
    const place = places.findIndex(({ flag }) => flag === `--${item.name()}`);
    return place < 0 ? places.length : place;
  };
  command.configureHelp({
    groupItems: (_all, visible) =>
      groupBy(
        visible.toSorted((left, right) => placeOf(left) - placeOf(right)),
        (item) => places[placeOf(item)]?.heading ?? OTHER,
      ),
  });
}
