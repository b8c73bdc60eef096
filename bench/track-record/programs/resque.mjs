// Runs the Scheduler of node-resque, and logs each pass of the leader. The argument is the version.
import { setTimeout as sleep } from "node:timers/promises";

const { Scheduler } = (await import(`node-resque-${process.argv[2]}`)).default;

function say(lock) {
  console.log(JSON.stringify({ lock, resource: "scheduler", time: new Date().toISOString() }));
}

class LoggedScheduler extends Scheduler {
  async nextDelayedTimestamp() {
    say("enter");
    await sleep(300);
    say("leave");
    return super.nextDelayedTimestamp();
  }
}

const scheduler = new LoggedScheduler({
  connection: { host: process.env.CHAOS_REDIS_HOST, port: Number(process.env.CHAOS_REDIS_PORT) },
});
scheduler.on("error", (error) => console.error(error.message));

process.on("SIGTERM", async () => {
  await Promise.race([scheduler.end(), sleep(4_000)]);
  process.exit(0);
});

await scheduler.connect();
await scheduler.start();
