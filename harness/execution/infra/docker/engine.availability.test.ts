import { release } from "node:os";
import { describe, expect, test } from "vitest";
import { engineCommands, whyNoEngine, whyNotThisEngine } from "./engine.ts";

const OWN = { KernelVersion: release(), OperatingSystem: "Debian" };

describe("whyNoEngine", () => {
  test("names the engine that the user configured", () => {
    expect(whyNoEngine({ DOCKER_HOST: "unix:///nowhere/docker.sock" })).toMatch(
      /^No Docker engine.*unix:\/\/\/nowhere\/docker\.sock.*DOCKER_HOST.*start it/,
    );
  });
});

describe("engineCommands", () => {
  test("are suggested if the socket is missing, but not for an engine on a port", () => {
    expect(engineCommands({ DOCKER_HOST: "unix:///nowhere/docker.sock" })).toEqual([
      "unset DOCKER_HOST    # or start the engine that it names",
    ]);
    expect(engineCommands({ DOCKER_HOST: "tcp://127.0.0.1:2375" })).toEqual([]);
  });
});

describe("whyNotThisEngine", () => {
  test("accepts a local engine on a socket or a port", () => {
    expect(whyNotThisEngine({ modem: { socketPath: "/a.sock" }, about: OWN }, {})).toBeUndefined();
    expect(whyNotThisEngine({ modem: { host: "127.0.0.1" }, about: OWN }, {})).toBeUndefined();
    expect(
      whyNotThisEngine({ modem: { socketPath: "/a.sock" }, about: OWN }, { DOCKER_HOST: "unix:///a.sock" }),
    ).toBeUndefined();
  });

  test("refuses an engine that answered in place of the named one", () => {
    const env = { DOCKER_HOST: "unix:///mine.sock" };

    expect(whyNotThisEngine({ modem: { socketPath: "/var/run/docker.sock" }, about: OWN }, env)).toMatch(
      /^No Docker engine answers at unix:\/\/\/mine\.sock/,
    );
  });

  test("refuses an engine on a remote or virtual machine", () => {
    expect(whyNotThisEngine({ modem: { host: "10.0.0.7" }, about: OWN }, {})).toMatch(
      /10\.0\.0\.7.*another machine.*this machine/,
    );
    const about = { KernelVersion: "6.10.14-linuxkit", OperatingSystem: "Docker Desktop" };
    expect(whyNotThisEngine({ modem: { socketPath: "/a.sock" }, about }, {})).toMatch(
      /^The Docker engine runs in a virtual machine \(Docker Desktop\)/,
    );
  });
});
