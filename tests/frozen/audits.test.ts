/**
 * Pins the JSON of the audits of captures.txt, in which a line with `#` begins each capture. A difference must be a
 * correction: name it in the commit that updates audits.txt with `npx vitest run tests/frozen/audits --update`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { audit } from "../../harness/modes/capture/capture.fixture.ts";

test("the captures keep their audits", async () => {
  const captures = readFileSync(join(import.meta.dirname, "captures.txt"), "utf8").split(/^# /m);
  const audits = captures.slice(1).map((capture) => {
    const [name, ...lines] = capture.split("\n");
    return `# ${name}\n${JSON.stringify(audit([lines.join("\n")]))}\n`;
  });

  await expect(audits.join("")).toMatchFileSnapshot("audits.txt");
});
