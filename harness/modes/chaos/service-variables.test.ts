import { expect, test } from "vitest";
import { repeatedVariable, serviceVariables, withoutVariableValues } from "./service-variables.ts";

test("a name passes the lab's value, and a pair sets one", () => {
  expect(serviceVariables(["A", "B=x=y", "C="], { A: "1", D: "4" })({})).toEqual({ A: "1", B: "x=y", C: "" });
});

test.each([
  ["MISSING", "is not set"],
  ["REDIS_URL=secret", "sets REDIS_URL"],
  ["A=secret${CHAOS_NOTHING}", "refers to CHAOS_NOTHING"],
  ["A=secret${CHAOS_SENTINELS}", "Add --topology sentinel"],
  ["A=${CHAOS_INSTANCE:-secret}", "expands no other form"],
  ["postgres://user:secret@db", "needs NAME"],
])("--env %s is refused without its value", (variable, reason) => {
  const read = () => serviceVariables([variable], {});
  expect(read).toThrow(reason);
  expect(read).not.toThrow("secret");
});

test("only the lab's references are expanded, once, and only in a value on the command line", () => {
  const env = serviceVariables(
    ["A=${CHAOS_NEW}:${PORT}", "B=${HOME} $PORT ${PORT:80} ${", "C"],
    { C: "${PORT}${CHAOS_NOTHING}" },
    ["PORT", "CHAOS_NEW"],
  );
  expect(env({ CHAOS_NEW: "$&${PORT}", PORT: "1" })).toEqual({
    A: "$&${PORT}:1",
    B: "${HOME} $PORT ${PORT:80} ${",
    C: "${PORT}${CHAOS_NOTHING}",
  });
  expect(env({ CHAOS_NEW: "x" })).toMatchObject({ A: "x:" });
});

test.each([
  ["A=secret", "A"],
  ["A=${secret}", "A"],
  ["A=redis://${CHAOS_REDIS_HOST}:${PORT}", "'A=redis://${CHAOS_REDIS_HOST}:${PORT}'"],
  ["A=secret-${PORT}", '"A=${A:?}"'],
  ["a.b=secret-${PORT}", '"a.b=$(printenv a.b)"'],
])("--env %s is repeated as %s", (variable, word) => {
  expect(repeatedVariable(variable, {})).toBe(word);
});

test.each(["A=test", "A=test-${PORT}"])(
  "a repeat of --env %s takes no other value from the shell",
  (variable) => {
    expect(repeatedVariable(variable, { A: "production" })).toBe("'A=***'");
    expect(() => serviceVariables(["A=***"], { A: "production" })).toThrow("Put your value");
  },
);

test.each(["A", "A=test"])("a repeat of --env %s takes the same value from the shell", (variable) => {
  expect(repeatedVariable(variable, { A: "test" })).toBe("A");
});

test("a service may use REDIS_HOST for its data", () => {
  expect(serviceVariables(["REDIS_HOST=cache"], {})({})).toEqual({ REDIS_HOST: "cache" });
});

test("the stored command line has the names, and the service's own words", () => {
  const argv = "chaos --env A=1 --env=B=2 --env C -- app --env D=4".split(" ");
  expect(withoutVariableValues(argv).join(" ")).toBe("chaos --env A --env=B --env C -- app --env D=4");
});
