import { expect, test } from "vitest";
import { serviceVariables, withoutVariableValues } from "./service-variables.ts";

test("a name passes the lab's value, and a pair sets one", () => {
  expect(serviceVariables(["A", "B=x=y", "C="], { A: "1", D: "4" })).toEqual({ A: "1", B: "x=y", C: "" });
});

test.each([
  ["MISSING", "is not set"],
  ["REDIS_URL=secret", "sets REDIS_URL"],
  ["postgres://user:secret@db", "needs NAME"],
])("--env %s is refused without its value", (variable, reason) => {
  const read = () => serviceVariables([variable], {});
  expect(read).toThrow(reason);
  expect(read).not.toThrow("secret");
});

test("the stored command line has the names, and the service's own words", () => {
  const argv = "chaos --env A=1 --env=B=2 --env C -- app --env D=4".split(" ");
  expect(withoutVariableValues(argv).join(" ")).toBe("chaos --env A --env=B --env C -- app --env D=4");
});
