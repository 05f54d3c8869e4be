/** `bench --packet-rate`. The rates depend on the computer, so only their form is tested. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
writeFileSync(
  join(directory, "lab.md"),
  `---
parameters: { length: 1, bytes: 1500 }
segments: { lan: { subnet: 10.1.0.0/24, mtu: <bytes> } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
tunnels:
  vpn: { type: ipsec, peers: { a: 10.8.0.1/24, b: 10.8.0.2/24 }, endpoints: { b: "10.1.0.2:4500" } }
---
~~~console
b$ whoami --port 80 &
b$ iptables -A INPUT -p tcp -m length --length <length> -j DROP
~~~
`,
);

const bench = (options: string) =>
  meshwire(directory, `bench lab.md --from a --to 10.1.0.2:80 --packet-rate ${options}`.split(" "));
const read = (name: string): string => readFileSync(join(directory, name), "utf8");

test("each set-up has a row in the table and in each file, and a broken one has its cause", async () => {
  const { status, stdout, stderr } = await bench(
    "--set length=60,1 --streams 2 --json r.json --csv r.csv --report r.md",
  );
  expect(status).toBe(1);
  expect(stdout).toMatch(
    /^fails: .*\n {2}The path is broken: .*\(length=60\)\.\n\n +Flow cache +No flow cache.*\nlength /,
  );
  // Rounds that differ print as a range, and the wider table then continues in a second block.
  const row = (name: string) =>
    [...stdout.matchAll(new RegExp(`^${name}( +.*)`, "gm"))].map((line) => line[1]).join("");
  expect(row("length")).toMatch(/^ +packets\/s +packets\/s +new conn\.\/s +new conn\.\/s +hits$/);
  expect(row("60")).toMatch(/^( +-){5}$/);
  expect(row("1")).toMatch(/^( +[\d,]+ (±\d+%|to [\d,]+)){4} +\d+%$/);
  expect(stdout).toMatch(/The cache misses at b\/.*With length=60:.*rule 1/s);
  expect(stdout).not.toMatch(/Goodput|cipher/);
  expect(stderr).toContain("--packet-rate ignores --streams");
  const [broken, working] = JSON.parse(read("r.json")).runs;
  expect(broken).not.toHaveProperty("packetsPerSecond");
  expect(working).toMatchObject({ flows: 64, bytes: 1448, sockets: 1, arrived: working.sent, causes: [] });
  expect(working.uncached.packetsPerSecond * working.uncached.nsPerPacket).toBeCloseTo(1e9);
  expect(working.newConnections.uncached.perSecond).toBeGreaterThan(0);
  expect(read("r.csv")).toMatch(
    /^length,bytes,seed,packetsPerSecond,.*,measured\.bytes,.*\r?\n60,1500,1,,.*rule 1.*\r?\n1,1500,1,\d/,
  );
  expect(read("r.md")).toMatch(/fails: .* is broken.*\| length \| Flow cache packets\/s \|.*--packet-rate/s);
});

test("only a path through the tunnel omits its cipher", async () => {
  const { status, stdout, stderr } = await bench("--to 10.8.0.2:80 --json -");
  expect([status, JSON.parse(stdout).omitsCipher]).toEqual([0, true]);
  expect(stderr).toContain("the rates omit the cipher");
});

test("connections whose data is dropped get no rate", async () => {
  const { status, stdout, stderr } = await bench("--set length=1500 --flows 2");
  expect([status, stdout]).toEqual([2, expect.stringMatching(/^undecided: .*\nMeasured with length=1500, /)]);
  expect(stdout).not.toContain("packets/s");
  expect(stderr).toMatch(/^Undecided: .*(stalled|broke)/);
});

test.each(["--kernel", "--baseline old.json", "--captures out"])(
  "%s needs the other phases",
  async (option) => {
    expect(await bench(option)).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("cannot be used with"),
    });
  },
);
