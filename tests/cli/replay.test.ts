/** `redlock-lab replay`. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { inProcess } from "./in-process.fixture.ts";

let cwd = "";

beforeAll(async () => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-replay-"));
  await inProcess(["run", "S07", "--out", "recorded"], { cwd });
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const recorded = (variant: string): string => join("recorded", `S07-${variant}-1`);

function change(file: string, alter: (text: string) => string): void {
  const path = join(cwd, file);
  writeFileSync(path, alter(readFileSync(path, "utf8")));
}

describe("redlock-lab replay", () => {
  test("a run folder replays with the same digest and expectations", async () => {
    const { exitCode, out } = await inProcess(["replay", recorded("plain"), "--out", "again"], { cwd });

    const before: unknown = JSON.parse(readFileSync(join(cwd, recorded("plain"), "result.json"), "utf8"));
    expect(exitCode).toBe(0);
    expect(before).toMatchObject({ digest: expect.stringMatching(/^[0-9a-f]{16}$/) });
    expect(out).toContain((before as { digest: string }).digest);
  });

  test("without a run folder, every violation of a schedule counts", async () => {
    const file = join(cwd, "mine.json");
    writeFileSync(file, readFileSync(join(cwd, recorded("plain"), "schedule.json")));
    const { exitCode, out } = await inProcess(["replay", "mine.json"], { cwd });

    expect(exitCode).toBe(1);
    expect(out).toContain("redlock-lab replay mine.json --backend simulated");
  });

  test("a different history exits 5", async () => {
    change(join(recorded("fenced"), "result.json"), (text) =>
      text.replace(/"digest": "[0-9a-f]+"/, '"digest": "0123456789abcdef"'),
    );
    const { exitCode, out } = await inProcess(["replay", recorded("fenced")], { cwd });

    expect(exitCode).toBe(5);
    expect(out).toContain("0123456789abcdef");
  });

  test("an edited schedule loses its expectations", async () => {
    const edited = join("edited", "S07-plain-1");
    cpSync(join(cwd, recorded("plain")), join(cwd, edited), { recursive: true });
    change(join(edited, "schedule.json"), (text) => text.replace('"byMs": 2000', '"byMs": 3000'));
    const { exitCode, out } = await inProcess(["replay", edited], { cwd });

    expect(exitCode).toBe(1);
    expect(out).toContain("edited after its run");
  });

  test("does not overwrite the replayed run", async () => {
    const before = readFileSync(join(cwd, recorded("plain"), "history.jsonl"), "utf8");
    const { exitCode, err } = await inProcess(["replay", recorded("plain"), "--out", "recorded"], { cwd });

    expect(exitCode).toBe(64);
    expect(err).toMatch(/is the run being replayed; name another folder with --out\.\n$/);
    expect(readFileSync(join(cwd, recorded("plain"), "history.jsonl"), "utf8")).toBe(before);
  });

  test("rejects an empty file", async () => {
    writeFileSync(join(cwd, "empty.json"), "");

    expect((await inProcess(["replay", "empty.json"], { cwd })).err).toBe(
      "redlock-lab: empty.json is empty.\n",
    );
  });

  test.each([
    [join("recorded", "S07-plain-1", "history.jsonl"), "is a history, which `redlock-lab check` reads"],
    ["nowhere.json", "There is no file nowhere.json."],
    ["recorded", "recorded contains no schedule.json; give the folder of a run, or the file itself."],
    [join("recorded", "summary.md"), "cannot be read"],
    [join("recorded", "result.json"), "is the index of several runs"],
  ])("%s exits 64 with a message", async (file, sentence) => {
    const { exitCode, out, err } = await inProcess(["replay", file], { cwd });

    expect({ exitCode, out }).toEqual({ exitCode: 64, out: "" });
    expect(err).toContain(sentence);
    expect(err).not.toMatch(/^ +at /m);
  });
});
