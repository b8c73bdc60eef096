// Runs a Bull worker with the default settings. A job takes 40 s, so it depends on the renewal of its lock of 30 s.
// GUARD=1 is the correct twin: the job extends the lock itself, and stops when its lease is nearly over.
import { setTimeout as sleep } from "node:timers/promises";
import Queue from "bull";

const JOB_MS = 40_000;
const TTL_MS = 30_000;
const MARGIN_MS = 3_000;

const queue = new Queue("feeds", process.env.REDIS_URL);
queue.on("error", logError);
queue.on("lock-extension-failed", (job, error) => console.error("extension failed", job.id, error.message));
let isStopping = false;

function logError(error) {
  console.error(error.message);
}

function say(lock, job) {
  console.log(JSON.stringify({ lock, resource: `feed:${job.id}`, time: new Date().toISOString() }));
}

async function work(job, hasLease = () => true) {
  const mayWork = () => !isStopping && hasLease();
  if (!mayWork()) return;
  say("enter", job);
  const endsAt = performance.now() + JOB_MS;
  while (performance.now() < endsAt && mayWork()) await sleep(50);
  say("leave", job);
}

async function guardedWork(job) {
  let validUntil = 0;
  async function extend() {
    const sentAt = performance.now();
    const isExtended = await job.extendLock(TTL_MS);
    validUntil = isExtended ? sentAt + TTL_MS - MARGIN_MS : 0;
  }
  await extend();
  const renewal = setInterval(() => extend().catch(logError), 5_000);
  await work(job, () => performance.now() < validUntil);
  clearInterval(renewal);
}

/** At most two jobs exist, so that the third worker is free to take over a stalled job. */
async function addJobs() {
  for (const jobId of ["a", "b"]) {
    await queue.add({}, { jobId, removeOnComplete: true, removeOnFail: true }).catch(logError);
  }
}

queue.process((job) => (process.env.GUARD ? guardedWork(job) : work(job)));
const load = setInterval(addJobs, 2_000);

process.on("SIGTERM", () => {
  isStopping = true;
  clearInterval(load);
  queue.pause(true, true).catch(logError);
  setTimeout(() => process.exit(0), 1_500);
});
