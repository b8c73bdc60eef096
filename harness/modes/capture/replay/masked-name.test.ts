import { expect, test } from "vitest";
import { maskedName, readableName } from "./masked-name.ts";

test.each([
  ["SESSION:k3v9q0m7h2rtu5n8bq1lc4sj6p_LOCK", "SESSION:*_LOCK"],
  ["sess:Xk-QpLmZtRwv_bNcYhGdFsJe4UaKoPiT:lock", "sess:*:lock"],
  ["sess:qhvtkrmbslgnpcjdufoeiaqhvt:lock", "sess:*:lock"],
  ["job_98185379-abab-4913-a156-ad3bb3d49bd6", "job_*"],
  ["user:ann.lee+shop@mail.example.com:lock", "user:*:lock"],
  [String.raw`\xac\xed\x00\x05t\x00\rlock:order:42`, "lock:order:*"],
  [String.raw`\xac\xed\x00\x05t\x00Acache:order:42`, "cache:order:*"],
  [String.raw`lock:\x9f\x01K:\xe2z`, "lock:*"],
  ["user:ann@bücher.de", "user:*"],
  ["user:ann@localhost", "user:*"],
  ["cron:sendSMSReminders", "cron:sendSMSReminders"],
  ["sync_db_to_warehouse-17", "sync_db_to_warehouse-*"],
  [String.raw`App\\Jobs\\Import`, String.raw`App\Jobs\Import`],
])("%s is shown as %s", (quoted, shown) => {
  expect(maskedName(readableName(quoted))).toBe(shown);
});
