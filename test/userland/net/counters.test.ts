/** Compares the counters in `nstat`, `netstat -s` and /proc/net with those of Linux 6.1. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const DIRECTORY = new URL("counters/", import.meta.url);
const SOURCE = `---
seed: 1
segments:
  lan: { subnet: 10.1.0.0/24 }
machines:
  a: { lan: 10.1.0.10 }
  b: { lan: 10.1.0.11 }
---
`;

/** Each lab file expects the `nstat` output that a real kernel gave for the same commands. */
test.each(readdirSync(DIRECTORY))("%s", (file) => {
  const source = readFileSync(new URL(file, DIRECTORY), "utf8");
  const { results } = createLab({ source, file });
  expect(results.flatMap(({ diff }) => diff)).toEqual([]);
  expect(results.filter(({ ok }) => ok).length).toBeGreaterThan(0);
});

test("/proc/net lists the kernel's counters in order, except those documented as omitted", () => {
  const { stdout } = createLab({ source: SOURCE }).shell("a", "cat /proc/net/snmp /proc/net/netstat");
  const rows = (text: string): string[][] => text.split("\n").map((line) => line.split(" "));
  const real = rows(readFileSync(new URL("counters-6.1.txt", import.meta.url), "utf8"));
  const readme = readFileSync(new URL("../../../src/engine/README.md", import.meta.url), "utf8");
  const omitted = readme.split(/^## /m).find((part) => part.startsWith("Omitted kernel counters"))!;
  const isOmitted = (name: string): boolean =>
    omitted.includes(`\`${name}\``) || /^TCP(FastOpen|MD5)/.test(name);
  for (const [table, ...names] of real) {
    const ours = rows(stdout).find(([first, second]) => first === table && !/^\d/.test(second ?? ""));
    expect([table, ...names.filter((name) => !isOmitted(name))]).toEqual(ours);
  }
});

test("nstat shows the increase since its previous run", () => {
  const lab = createLab({ source: SOURCE });
  const nstat = (options: string): string => lab.shell("a", `nstat ${options}`).stdout;
  lab.shell("a", "ping -c 2 10.1.0.11");
  expect(nstat("IcmpOutEchos")).toBe("#kernel\nIcmpOutEchos                    2                  0.0\n");
  lab.shell("a", "ping -c 1 10.1.0.11");
  expect(nstat("-s 'Icmp*Echo?'")).toBe("#kernel\nIcmpOutEchos                    1                  0.0\n");
  expect(nstat("-j 'Icmp[IO]*Echo*'")).toBe('{"kernel":{"IcmpInEchoReps":1,"IcmpOutEchos":1}}\n');
  expect(nstat("")).toContain("\nIpInReceives                    1  ");
  expect(nstat("")).toBe("#kernel\n");
  expect(nstat("-az UdpInErrors")).toBe("#kernel\nUdpInErrors                     0                  0.0\n");
});

test("netstat -s describes the counters", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("a", "ping -c 3 10.1.0.11; hping3 -q --udp -p 9 -c 2 -i u100 10.1.0.11");
  expect(lab.shell("b", "netstat -su").stdout).toBe(`IcmpMsg:
    InType8: 3
    OutType0: 3
    OutType3: 2
Udp:
    0 packets received
    2 packets to unknown port received
    0 packet receive errors
    0 packets sent
    0 receive buffer errors
    0 send buffer errors
UdpLite:
IpExt:
    InOctets: 308
    OutOctets: 364
    InNoECTPkts: 5
`);
});
