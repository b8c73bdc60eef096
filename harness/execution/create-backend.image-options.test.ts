import { expect, test } from "vitest";
import { imageNames } from "./create-backend.ts";

test("an option overrides the environment, and unset images are left to the backend", () => {
  expect(imageNames({ redisImage: "mine" }, { REDIS_IMAGE: "theirs", TOXIPROXY_IMAGE: "" })).toEqual({
    redis: "mine",
  });
  expect(imageNames({}, { REDIS_IMAGE: "theirs" })).toEqual({ redis: "theirs" });
});
