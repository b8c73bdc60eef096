import { expect, test } from "vitest";
import { startedOutput } from "../cli/start.fixture.ts";

test("npm start shows each case of the article and its fix on real servers, on one screen", async () => {
  const { exitCode, out } = await startedOutput();
  const lines = out.trimEnd().split("\n");

  expect(exitCode, out).toBe(0);
  expect(out).toContain("on five real Redis masters");
  expect(lines.filter((line) => / {2}(1 holder|(2 holders, )?data safe)$/.test(line))).toHaveLength(7);
  expect(lines.length).toBeLessThanOrEqual(40);
  expect(lines.slice(0, -1).filter(({ length }) => length > 80)).toEqual([]);
  expect(lines.at(-1)).toMatch(/file:.*index\.html$/);
});
