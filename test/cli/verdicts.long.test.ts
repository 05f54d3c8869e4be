/** Status 0 means "checked and true", and so does a matcher that passes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import "../../src/vitest.ts";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const labAfter = (setUp: string) => `---
segments: { lan: { subnet: 10.1.0.0/24, bandwidth: 100kbit, queue: 16k } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2, docker: true } }
---
~~~console
b$ docker swarm init
b$ docker run -d -p 7:80 -p 9:80 whoami
b$ ${setUp}
a$ echo done
done
~~~
`;
const BROKEN = labAfter("iptables -A MISSING -j DROP");
writeFileSync(join(directory, "good.md"), labAfter("true"));
writeFileSync(join(directory, "broken.md"), BROKEN);

async function expectUndecided(args: readonly string[], reason: RegExp): Promise<void> {
  const { status, stdout, stderr } = await meshwire(directory, args);
  expect((stdout + stderr).replace(/\s+/g, " ").split("Undecided:").slice(1).join()).toMatch(reason);
  expect(status).toBe(2);
}

test.each([
  ["check", []],
  ["explain", ["--from", "a", "ping -c 1 b"]],
  ["trace", ["--from", "a", "ping -c 1 b"]],
  ["sweep", ["--jobs", "1"]],
  ["load", ["--from", "a", "--duration", "1s", "--rate", "2", "http://10.1.0.2:9/"]],
])("%s is undecided after a failed set-up", async (command, args) => {
  expect((await meshwire(directory, [command, "good.md", ...args])).status).toBe(0);
  await expectUndecided([command, "broken.md", ...args], /MISSING.*To decide/);
});

test("a sweep does not pass because its errors are expected", async () => {
  writeFileSync(join(directory, "error.md"), labAfter("kind=ipoib; ip link add x type $kind"));
  writeFileSync(join(directory, "expected.csv"), "seed,verdict\n1,error\n");
  await expectUndecided(["sweep", "error.md", "--jobs", "1", "--expect", "expected.csv"], /verdict error/);
});

test("a bisection is undecided after a failed set-up", async () => {
  writeFileSync(
    join(directory, "range.md"),
    BROKEN.replace("segments", "parameters: { n: [1, 2] }\nsegments").replace(
      "echo done",
      "test <n> = 1 && echo done",
    ),
  );
  await expectUndecided(["sweep", "range.md", "--jobs", "1", "--bisect", "n"], /MISSING/);
});

test("bench is undecided after a failed set-up, and with the baseline of another path", async () => {
  // A comparison spends far less time on the emulator's speed than a single set-up.
  const flags = "--set seed=1,2 --jobs 1 --from a --flows 1 --streams 0 --to".split(" ");
  expect(
    (await meshwire(directory, ["bench", "good.md", ...flags, "10.1.0.2:9", "--json", "base.json"])).status,
  ).toBe(0);
  await expectUndecided(["bench", "broken.md", ...flags, "10.1.0.2:9"], /MISSING/);
  await expectUndecided(["bench", "broken.md", ...flags, "10.1.0.2:9", "--baseline", "base.json"], /MISSING/);
  await expectUndecided(
    ["bench", "good.md", ...flags, "10.1.0.2:7", "--baseline", "base.json"],
    /was measured/,
  );
});

test("an undecided matcher fails, also when negated", () => {
  const lab = createLab({ source: BROKEN });
  const query = { from: "a", ports: "80" };
  expect(() => expect(lab).toExposeOnly("none", query)).toThrow("Undecided");
  expect(() => expect(lab).not.toExposeOnly("none", query)).toThrow("Undecided");
});
