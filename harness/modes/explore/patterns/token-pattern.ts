/** The counters of the coordinator's own fencing tokens differ, or are lost. Read contest.ts first. */
import { TOKENS_KEY } from "../../../../src/internal.ts";
import type { Fault } from "../../../model/faults/fault.ts";
import { at } from "../../../model/plan/builders.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { anyLoss, GUARDED, LONG_TTL_MS, ONE_LOCK, outsideQuorum, RECONNECT_MS } from "./contest.ts";
import { after, type Changes, type Context, cut, HOLDER, type Pattern, pick, RIVAL } from "./pattern.ts";

const THIRD = "W3";
const FAR_MS = 20 * LONG_TTL_MS;
/** A new client no longer takes a clock that is ahead for one that has just jumped. */
const SETTLED_MS = LONG_TTL_MS + RECONNECT_MS;

/**
 * The holder and the rival have bare quorums that share only `node`. So that node alone carries the holder's token to the
 * rival, unless it loses its counter. W3 reaches a third quorum, or draws for another resource at the same time.
 */
export const rotatingQuorums: Pattern = (context) => {
  const { random, nodeCount, node, others } = context;
  const spareCount = outsideQuorum(context).length;
  const job = {
    ...ONE_LOCK,
    ttlMs: LONG_TTL_MS,
    waitMs: 2 * LONG_TTL_MS,
    acquireCount: 2,
    grantsMax: 0,
    client: {},
  };
  const startWhen = at(SETTLED_MS);
  const isBeside = random.boolean();
  const third = isBeside
    ? { resource: "other", startWhen }
    : { startWhen: after("worker-finished", random.below(20), RIVAL) };
  const thirdLacks = isBeside ? [] : [node, ...others].slice(0, spareCount);
  return {
    settings: {
      ...GUARDED,
      quorum: majorityOf(nodeCount),
      ttlMs: LONG_TTL_MS,
      fencing: true,
      tokenSource: "quorum",
    },
    holder: { ...job, startWhen, acquireCount: 1 + random.below(4) },
    rival: { ...job, startWhen: after("worker-finished", random.below(20)) },
    added: [{ ...job, id: THIRD, ...third }],
    faults: [
      ...cut(outsideQuorum(context), { workers: [HOLDER] }),
      ...cut(others.slice(0, spareCount), { workers: [RIVAL] }),
      ...cut(thirdLacks, { workers: [THIRD] }),
      ...(random.below(3) === 0 ? [] : [{ when: after("worker-finished"), fault: lossOfCounter(context) }]),
      ...(random.boolean() ? [] : [wrongClock(context)]),
    ],
    keeps: "nothing",
  };
};

function lossOfCounter(context: Context): Fault {
  const eviction: Fault = { kind: "evict-key", node: context.node, resource: TOKENS_KEY };
  return pick(context.random, anyLoss(context), eviction);
}

function wrongClock({ random, node, others }: Context): Changes["faults"][number] {
  const [ofHolder = node] = others;
  const byMs = pick(random, FAR_MS, FAR_MS, -FAR_MS);
  return { when: at(0), fault: { kind: "jump-clock", node: pick(random, node, ofHolder, ofHolder), byMs } };
}
