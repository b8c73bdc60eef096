import { expect, test } from "vitest";
import { UnnamedServerError } from "../model/unnamed-server-error.ts";
import { allowingText } from "./allowing-command.ts";

const error = new UnnamedServerError({
  subject: "W1",
  dataName: "",
  addresses: ["127.0.0.1:1", "/run/my app.sock"],
});
const FLAGS = "--allow-server 127.0.0.1:1 --allow-server '/run/my app.sock'";
const lastLine = async (...argv: readonly string[]): Promise<string | undefined> =>
  (await allowingText(error, ["chaos", ...argv], {})).split("\n").at(-1);

test("a command with nothing to hide is printed whole", async () => {
  expect(await lastLine("--lock-key", "a*", "--", "app", "--env", "test")).toBe(
    `  npx --no-install redlock-lab chaos ${FLAGS} --lock-key 'a*' -- app --env test`,
  );
});

test.for([
  ["--env", "DATABASE_URL=postgres://shop:pw@test/shop"],
  ["--env", "DATABASE_URL"],
  ["--env=DB_PW=admin"],
  ["--env", "CACHE_URL=${REDIS_URL}?ssl=false"],
  ["--verify", "psql postgres://shop@test/shop"],
  ["--verify", "true\ntrue"],
  ["--", "app", "redis://:pw@cache"],
])("a command with %j gets only the flags", async (argv) => {
  expect(await lastLine(...argv)).toBe(`  ${FLAGS}`);
});
