import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { CLI_SCRIPT, redlockLab, spawnNode } from "./redlock-lab.fixture.ts";

const cwd = mkdtempSync(join(tmpdir(), "playground-"));
afterAll(() => rmSync(cwd, { recursive: true }));
const exitCodeOf = async (...args: string[]) => (await redlockLab(["playground", ...args], { cwd })).exitCode;

async function serve() {
  const server = spawnNode([CLI_SCRIPT, "playground"], { cwd });
  onTestFinished(() => void server.child.kill("SIGKILL"));
  await server.untilOut("/\n");
  return { ...server, url: new URL(/http:\S+/.exec(server.stdout())![0]) };
}

describe("playground", () => {
  it("serves only the page, on a free loopback port, until interrupted", async () => {
    const { url, child, ended } = await serve();
    expect(url.hostname).toBe("127.0.0.1");
    expect(Number(url.port)).toBeLessThan(32_768);
    expect(await exitCodeOf("--out", "a/site")).toBe(0);
    expect(await (await fetch(url)).text()).toBe(readFileSync(join(cwd, "a/site/index.html"), "utf8"));
    expect((await fetch(new URL("a/site/index.html", url))).status).toBe(404);
    expect((await serve()).url.port).not.toBe(url.port);
    expect(await exitCodeOf("--port", url.port)).toBe(70);
    child.kill("SIGINT");
    expect(await ended).toBe(0);
  });

  it("overwrites its own page, but no other", async () => {
    expect([await exitCodeOf("--out", "."), await exitCodeOf("--out", ".")]).toEqual([0, 0]);
    const mine = "<title>Redlock playground notes</title>";
    writeFileSync(join(cwd, "index.html"), mine);
    expect(await exitCodeOf("--out", ".")).toBe(64);
    expect(readFileSync(join(cwd, "index.html"), "utf8")).toBe(mine);
  });

  it.each(["--port=32768", "--port=9000 --out=x", "--out="])("refuses %s", async (args) => {
    expect(await exitCodeOf(...args.split(" "))).toBe(64);
  });
});
