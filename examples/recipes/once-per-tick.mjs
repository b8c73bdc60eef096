// Runs a cron job on only one of several hosts. Copy this function into your project.
//
// With `using`, the first host would release the lock when it is done, and the second host would run the job again.
// So the lock has the minute in its name, and is never released.
//
// - The lock lasts 30 s, and no host starts the job later than 20 s into the minute. So the job runs at most once, if
//   the hosts' clocks differ by less than 8 s. The maximum TTL must be at least 30 s, which is the default.
// - The job may take longer than the lock. If two ticks must not overlap, also call `using` inside the job, with a name
//   that has no tick.
// - A tick is missed if its host crashes, or if the servers are unavailable or quarantined. A new process also misses it
//   while all Sentinels are down. To get a quarantine over in time, run `redlock.ready()` one minute before the job.
// - Call `redlock.close()` at the end of your script. That does not release the lock.
const MINUTE_MS = 60_000;

/** Resolves to true if this host ran the job, and to false if another host has taken it. */
export async function oncePerTick(redlock, name, job) {
  // The extra second allows for a timer that fires early.
  const tick = Math.floor((Date.now() + 1_000) / MINUTE_MS);
  try {
    // Hosts that ask at the same moment can split the votes. Without a retry, none would run the job.
    await redlock.acquire(`${name}:${tick}`, 30_000, { waitMs: 5_000 });
  } catch (error) {
    if (error.code === "contended") return false;
    throw error;
  }
  if (Date.now() > tick * MINUTE_MS + 20_000) throw new Error(`too late to tell whether ${name} has run`);
  await job();
  return true;
}
