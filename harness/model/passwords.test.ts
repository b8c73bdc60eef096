import { describe, expect, test } from "vitest";
import { withoutPasswords } from "./passwords.ts";

describe("withoutPasswords", () => {
  test("hides the password of every address, and nothing else", () => {
    expect(withoutPasswords("redis://:s3cret@a:1,rediss://lab:p%40:s/s@b:2,redis://c:3")).toBe(
      "redis://:***@a:1,rediss://lab:***@b:2,redis://c:3",
    );
    expect(withoutPasswords("./my-story.ts")).toBe("./my-story.ts");
    expect(withoutPasswords("http://127.0.0.1:8474")).toBe("http://127.0.0.1:8474");
  });
});
