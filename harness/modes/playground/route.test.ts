import { describe, expect, it } from "vitest";
import { formatRoute, parseRoute } from "./route.ts";

const S07 = "#scenario=S07&variant=plain";

describe("playground URLs", () => {
  it.each([
    "#case=3&fix=on",
    "#case=1&lock=coordinator&fix=on",
    `${S07}&lock=coordinator&jump=500`,
    "#history",
    `${S07}&ttl=2000&jump=-50&nodes=7&quorum=5&seed=9&fencing=off`,
    "#scenario=S14&variant=guarded&restart=delayed",
  ])("round-trips %s", (fragment) => {
    const { route, warnings } = parseRoute(fragment);
    expect([formatRoute(route), warnings]).toEqual([fragment, []]);
  });

  it.each([
    ["#case=8", "#case=1", "case=8"],
    ["#%E0%A4%A", "#case=1", "%A"],
    ["#scenario=S999", "#case=1", "S999"],
    ["#scenario=s07&variant=nope", S07, "quorum-4"],
    ["#scenario=kleppmann-clock-jump&qorum=4", S07, "qorum"],
    [`${S07}&ttl=2s&quorum=4`, `${S07}&quorum=4`, "ttl=2s"],
    [`${S07}&lock=etcd`, S07, "lock=etcd"],
    ["#scenario=S12&variant=wall-clock&lock=coordinator", "#scenario=S12&variant=wall-clock", "another lock"],
    [
      "#scenario=S14&lock=coordinator&restart=unguarded",
      "#scenario=S14&variant=plain&lock=coordinator",
      "guard on",
    ],
    [`${S07}&ttl=`, S07, "ttl="],
    [`${S07}&pause=5`, S07, "pause=5"],
    [`${S07}&fencing=maybe`, S07, "fencing=maybe"],
    ["#scenario=S17&jump=0", "#scenario=S17&variant=wall-clock-delay", "jump=0"],
    ["#scenario=S17&restart=delayed", "#scenario=S17&variant=wall-clock-delay", "restart=delayed"],
  ])("keeps the valid part of %s and warns about the rest", (fragment, kept, named) => {
    const { route, warnings } = parseRoute(fragment);
    expect([formatRoute(route), warnings]).toEqual([kept, [expect.stringContaining(named)]]);
  });
});
