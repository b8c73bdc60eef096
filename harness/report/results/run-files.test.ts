import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { makeFolder } from "./run-files.ts";

let root = "";

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "make-folder-"));
});

afterEach(() => {
  rmSync(root, { recursive: true });
});

describe("makeFolder", () => {
  test("creates missing folders and returns the first one created", () => {
    expect(makeFolder(join(root, "a", "b", "c"))).toBe(join(root, "a"));
    expect(statSync(join(root, "a", "b", "c")).isDirectory()).toBe(true);
    expect(makeFolder(join(root, "a", "b"))).toBeUndefined();
  });

  test("fails if a file is in the way", () => {
    writeFileSync(join(root, "file"), "");
    expect(() => makeFolder(join(root, "file"))).toThrow("EEXIST");
    expect(() => makeFolder(join(root, "file", "below"))).toThrow("ENOTDIR");
  });

  test("fails instead of looping if the system allows no new folder", () => {
    expect(() => makeFolder("/proc/redlock-lab/out")).toThrow(/ENOENT|EROFS|EACCES|EPERM/);
  });
});
