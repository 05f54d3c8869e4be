/**
 * Tests IP options: the output of `ping -R` and `ping -T` (recorded with iputils 20221126 in three namespaces
 * of a real kernel), socket options, and the parsing of arbitrary option bytes.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { IpOptions, IpOptionsData } from "../../../src/engine/core/ip-options.ts";
import { ipOptionsBuild, ipOptionsEcho } from "../../../src/engine/ipv4/ip-options.ts";
import { ipOptionsCompile, ipOptionsGet } from "../../../src/engine/ipv4/ip-options-compile.ts";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { ipChecksumOk, ipDaddr } from "../../../src/engine/wire/ipv4.ts";
import { createLab } from "../../../src/index.ts";
import { OptionsText } from "../../../src/userland/net/ping/options.ts";
import { World } from "./topology.ts";

const SOURCE = `---
segments:
  near: { subnet: 10.0.0.0/24, latency: 1ms }
  far: { subnet: 10.1.0.0/24, latency: 1ms }
machines:
  a: { near: 10.0.0.2, gateway: 10.0.0.1 }
  r: { near: 10.0.0.1, far: 10.1.0.1, forward: true, gateway: none }
  b: { far: 10.1.0.2, gateway: 10.1.0.1 }
---
`;

function routedLab() {
  const lab = createLab({ source: SOURCE, seed: 1 });
  return (machine: string, command: string) => lab.shell(machine, command);
}

/** Returns the reply lines of ping's output with the times masked. */
function replyLines(text: string): string[] {
  return text
    .slice(0, text.indexOf("\n---"))
    .split("\n")
    .slice(1, -1)
    .map((line) => line.replace(/time=\S+ ms/, "time=T").replace(/\d+ absolute/, "T absolute"));
}

describe("ping", () => {
  it("records the route in both directions and reports an unchanged route", () => {
    const { stdout } = routedLab()("a", "ping -c 2 -R 10.1.0.2");
    expect(stdout).toMatch(/^PING 10\.1\.0\.2 \(10\.1\.0\.2\) 56\(124\) bytes of data\.\n/);
    expect(replyLines(stdout)).toEqual([
      "64 bytes from 10.1.0.2: icmp_seq=1 ttl=63 time=T",
      "RR: \t10.0.0.2",
      "\t10.1.0.1",
      "\t10.1.0.2",
      "\t10.1.0.2",
      "\t10.0.0.1",
      "\t10.0.0.2",
      "",
      "64 bytes from 10.1.0.2: icmp_seq=2 ttl=63 time=T\t(same route)",
    ]);
  });

  it("collects timestamps in tsonly, tsandaddr and tsprespec mode", () => {
    const sh = routedLab();
    sh("a", "ping -c 1 10.1.0.2");
    expect(replyLines(sh("a", "ping -c 1 -T tsonly 10.1.0.2").stdout).slice(1)).toEqual([
      "TS: \tT absolute",
      "\t1",
      "\t1",
      "\t0",
      "\t1",
      "\t1",
      "",
    ]);
    expect(replyLines(sh("a", "ping -c 1 -T tsandaddr 10.1.0.2").stdout).slice(1)).toEqual([
      "TS: \t10.0.0.2\tT absolute",
      "\t10.0.0.1\t1",
      "\t10.1.0.2\t1",
      "\t10.1.0.2\t0",
      "Unrecorded hops: 2",
      "",
    ]);
    expect(replyLines(sh("a", "ping -c 1 -T tsprespec 10.0.0.1 10.1.0.2").stdout).slice(1)).toEqual([
      "TS: \t10.0.0.1\tT absolute",
      "",
    ]);
  });

  it("follows a source route only where accept_source_route is set", () => {
    const sh = routedLab();
    expect(sh("a", "ping -c 1 10.0.0.1 10.1.0.2").stderr).toBe(
      "ping: record route: Operation not permitted\n",
    );
    expect(sh("a", "traceroute -n -q 1 -m 2 -g 10.0.0.1 10.1.0.2").stdout).toMatch(/ 2 {2}\*\n$/);
    sh("r", "sysctl -w net.ipv4.conf.all.accept_source_route=1");
    for (const dev of ["near", "far"]) sh("r", `sysctl -w net.ipv4.conf.${dev}.accept_source_route=1`);
    for (const dev of ["all", "far"]) sh("b", `sysctl -w net.ipv4.conf.${dev}.accept_source_route=1`);
    for (const dev of ["all", "near"]) sh("a", `sysctl -w net.ipv4.conf.${dev}.accept_source_route=1`);
    const { stdout } = sh("a", "traceroute -n -q 1 -m 2 -g 10.0.0.1 10.1.0.2");
    expect(stdout).toMatch(/, 72 byte packets\n 1 .*\n 2 {2}10\.1\.0\.2 .*\n$/);
  });

  it.each([
    ["01830b0c0a0000010a000103", "\nNOP\nLSRR: \t12.10.0.0\n\t1.10.0.1\n"],
    ["8907080a000001", "\nSSRR: \t8.10.0.0\n"],
    ["630412ff", "\nunknown option 63"],
    [
      "4410111000000005800000648000006e00000009",
      "\nTS: \t5 absolute\n\t100 absolute not-standard\n\t10 not-standard\nUnrecorded hops: 1\n",
    ],
    ["000708040102", ""],
  ])("prints the options %s", (hex, text) => {
    expect(new OptionsText().text(Uint8Array.from(Buffer.from(hex, "hex")))).toBe(text);
  });

  it("rejects invalid arguments with the messages of iputils", () => {
    const sh = routedLab();
    expect(sh("a", "ping -c 1 -T foo 10.1.0.2").stderr).toBe("ping: invalid timestamp type: foo\n");
    expect(sh("a", "ping -R -T tsonly 10.1.0.2").stderr).toBe("ping: only one of -T or -R may be used\n");
    expect(sh("a", "ping -c 1 -R -s 1472 -M do 10.1.0.2").stderr).toBe(
      "ping: local error: message too long, mtu=1460\n",
    );
  });

  it("reports time exceeded for a request with options", () => {
    const { stdout } = routedLab()("a", "ping -c 1 -t 1 -R 10.1.0.2");
    expect(stdout).toContain("\nFrom 10.0.0.1 icmp_seq=1 Time to live exceeded\n");
  });

  it("fragments a request with options that exceeds the MTU", () => {
    expect(routedLab()("a", "ping -c 1 -R -s 3000 10.1.0.2").stdout).toContain("3008 bytes from 10.1.0.2");
  });
});

describe("socket options", () => {
  const ns = new World().ns("host");

  it("use the first address of a source route as the first hop", () => {
    const opt = ipOptionsGet(ns, Uint8Array.of(1, 131, 11, 4, 10, 0, 0, 1, 10, 1, 0, 1))!;
    expect(opt.faddr).toBe(parseIp4("10.0.0.1"));
    expect([...opt.data.subarray(0, 12)]).toEqual([1, 131, 11, 4, 10, 1, 0, 1, 10, 1, 0, 1]);
  });

  it.each([
    ["a length that is too long", [7, 40, 4]],
    ["a pointer past the first hop", [131, 7, 8, 10, 0, 0, 1]],
    ["two record route options", [7, 3, 4, 7, 3, 4]],
    ["more than 40 bytes", Array.from({ length: 41 }, () => 1)],
  ])("are rejected if invalid: %s", (_what, bytes) => {
    expect(ipOptionsGet(ns, Uint8Array.from(bytes))).toBeNull();
  });
});

describe("arbitrary option bytes", () => {
  const ns = new World().ns("host");
  const bytes = fc.uint8Array({ minLength: 40, maxLength: 40 });
  const kinds = fc.constantFrom(0, 1, 7, 68, 130, 131, 134, 137, 148);
  const likely = fc
    .array(fc.tuple(kinds, fc.integer({ min: 0, max: 20 }), fc.integer({ min: 0, max: 21 }), bytes), {
      maxLength: 6,
    })
    .map((options) =>
      options.flatMap(([kind, length, pointer, rest]) => [kind, length, pointer, ...rest.slice(3, length)]),
    );

  it("are parsed within the header and give a reply with a valid length and checksum", async () => {
    await fc.assert(
      fc.property(likely, bytes, (front, rest) => {
        const skb = ns.kernel.pool.alloc(60);
        const off = skb.put(60);
        skb.netOff = off;
        skb.bytes.set([...front, ...rest].slice(0, 40), off + 20);
        skb.view.setUint16(off, 0x4f00);
        skb.bytes[off + 60] = 0xaa;
        const opt = new IpOptions();
        opt.optlen = 40;
        const errorOffset = ipOptionsCompile(ns, skb.view, off, opt, skb);
        expect(errorOffset === 0 || (errorOffset >= 20 && errorOffset < 60)).toBe(true);
        expect(skb.bytes[off + 60]).toBe(0xaa);
        const answer = new IpOptionsData();
        if (errorOffset === 0 && ipOptionsEcho(ns, answer, skb, opt)) {
          expect(answer.optlen % 4).toBe(0);
          expect(answer.optlen).toBeLessThanOrEqual(40);
          const reply = ns.kernel.pool.alloc(60);
          reply.netOff = reply.put(20 + answer.optlen);
          reply.view.setUint16(reply.netOff, (0x45 + answer.optlen / 4) << 8);
          ipOptionsBuild(ns, reply, answer, 0x0a000002);
          expect(ipChecksumOk(reply.view, reply.netOff)).toBe(true);
          if (answer.srr !== 0) expect(ipDaddr(reply.view, reply.netOff)).toBe(answer.faddr);
          reply.consume();
        }
        skb.consume();
      }),
      { numRuns: 2000 },
    );
    expect(ns.kernel.pool.outstanding).toBe(0);
  });
});
