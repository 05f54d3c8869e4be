/** What `trace`, `explain` and `run` say about a lab with a preset gateway. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
writeFileSync(
  join(directory, "lab.md"),
  `---
segments: { lan: { subnet: 192.168.1.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines:
  gw: { lan: 192.168.1.1, net: 203.0.113.1, nat: { like: home, open: { 80/tcp: "web:80" } } }
  web: { lan: 192.168.1.10 }
  pc: { lan: 192.168.1.50 }
  phone: { net: 203.0.113.99 }
---
\`\`\`console
web$ whoami --port 80 &
\`\`\`
`,
);
const ask = async (question: string, from: string, ...more: string[]): Promise<string> =>
  (await meshwire(directory, [question, "lab.md", "--from", from, "curl -sS -m 2 203.0.113.1", ...more]))
    .stdout;

test("trace names the translations", async () => {
  expect(await ask("trace", "phone")).toMatch(
    /DNAT 203.0.113.1 -> 192.168.1.10 \(home\).*undo DNAT 192.168.1.10 -> 203.0.113.1 \(home\)/s,
  );
});

test("explain has one cause for a hairpin, and -v adds the packet", async () => {
  const [seen, causes] = (await ask("explain", "pc")).split("Cause:");
  expect([causes, seen].map((text) => text.match(/hairpin\s+NAT/gi)?.length)).toEqual([1, 1]);
  expect(await ask("explain", "pc", "-v")).toContain("\n  dropped at gw/host/eth0: hairpin");
});

test("run does not call output expected that it has not compared", async () => {
  expect((await meshwire(directory, ["run", "lab.md"])).stdout).toContain(
    "0 checked, no output was compared",
  );
});
