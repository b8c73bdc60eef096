import { expect, test } from "vitest";
import { AddressPrefix, maskedName, readableName } from "./masked-name.ts";

test.each([
  ["SESSION:k3v9q0m7h2rtu5n8bq1lc4sj6p_LOCK", "SESSION:*_LOCK"],
  ["sess:Xk-QpLmZtRwv_bNcYhGdFsJe4UaKoPiT:lock", "sess:*:lock"],
  ["sess:qhvtkrmbslgnpcjdufoeiaqhvt:lock", "sess:*:lock"],
  ["job_98185379-abab-4913-a156-ad3bb3d49bd6", "job_*"],
  ["user:ann.lee+shop@mail.example.com:lock", "user:*:lock"],
  [String.raw`\xac\xed\x00\x05t\x00\rlock:order:42`, "lock:order:*"],
  [String.raw`\xac\xed\x00\x05t\x00Acache:order:42`, "cache:order:*"],
  [String.raw`lock:\x9f\x01K:\xe2z`, "lock:*"],
  ["signup_lock_ann_lee@example.com", "signup_lock_*"],
  ["mutex-ann.lee@example.com", "mutex-*"],
  ["user:ann@example.com.lock", "user:*.lock"],
  ["user:sherlock_holmes@example.com", "user:*"],
  ["user:ann@bücher.de", "user:*"],
  ["user:ann@localhost", "user:*"],
  ["cron:sendSMSReminders", "cron:sendSMSReminders"],
  ["sync_db_to_warehouse-17", "sync_db_to_warehouse-*"],
  [String.raw`App\\Jobs\\Import`, String.raw`App\Jobs\Import`],
])("%s is shown as %s", (quoted, shown) => {
  expect(maskedName(readableName(quoted))).toBe(shown);
});

test.each([
  ["app:7:reset_ann_lee app:7:reset_anton app:7:reset_bob", "app:*:reset_*"],
  ["reset-ann reset-bob reset-cy", "reset-*"],
  ["ann_lee ann_lu ann_lee", "*"],
  ["user:ann user:anton user:andy", "user:*"],
])("the addresses %s are shown as %s", (locals, shown) => {
  const prefix = new AddressPrefix();
  const names = locals.split(" ").map((local) => `${local}@example.com`);
  for (const name of names) prefix.note(name);
  expect(prefix.restore(maskedName(names[0]!))).toBe(shown);
});
