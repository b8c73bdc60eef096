/** The timelines of docs/guides/kleppmann.md are rows of what its commands print. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { redlockLab } from "./redlock-lab.fixture.ts";

const guide = readFileSync(new URL("../../docs/guides/kleppmann.md", import.meta.url), "utf8");

test.each([1, 2, 3, 4, 5, 6, 7])("case %i shows the output of its command", async (number) => {
  const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-kleppmann-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const section = guide.split("\n## ")[number] ?? "";
  const [, command = ""] = /^`(run .*)` shows:/m.exec(section) ?? [];
  const rows = [...section.matchAll(/^```text\n(.*?)\n```$/gms)].flatMap(([, text = ""]) => text.split("\n"));

  const { exitCode, out } = await redlockLab(command.split(" "), { cwd });

  expect(exitCode).toBe(0);
  if (number === 5) expect(out.match(/^Fix: .*/gm)).toEqual([expect.stringContaining("fencing tokens")]);
  expect(rows.length).toBeGreaterThan(2);
  expect(out.split("\n")).toEqual(expect.arrayContaining(rows));
});
