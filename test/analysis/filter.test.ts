/** Compares filter expressions with the results recorded from tcpdump on the same captures. */
import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { compileFilter, FilterError, UnknownHostError } from "../../src/analysis/filter/filter.ts";
import { LINKTYPE_IPV4, LINKTYPE_IPV6, LINKTYPE_RAW } from "../../src/engine/pcap/link-type.ts";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { NotModelledError } from "../../src/util/errors.ts";

interface Golden {
  readonly filter: string;
  readonly crafted: string;
  readonly underlay: string;
}

const FIXTURES = new URL("./fixtures/", import.meta.url);
const GOLDENS: readonly Golden[] = JSON.parse(readFileSync(new URL("filters.json", FIXTURES), "utf8"));

/** Returns the indexes of the matching frames, with ranges written as `from-to`. */
function matchingFrames(filter: string, name: string): string {
  const predicate = compileFilter(filter);
  const runs: [number, number][] = [];
  const { frames } = readCapture(readFileSync(new URL(`${name}.pcap`, FIXTURES)), name);
  frames.forEach(({ bytes }, i) => {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    if (!predicate(bytes, view, 0, bytes.length)) return;
    const last = runs.at(-1);
    if (last !== undefined && last[1] === i - 1) last[1] = i;
    else runs.push([i, i]);
  });
  return runs.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`)).join(" ");
}

describe("matches the same frames as tcpdump", () => {
  test.each(GOLDENS)("$filter", ({ filter, crafted, underlay }) => {
    expect(matchingFrames(filter, "crafted")).toBe(crafted);
    expect(matchingFrames(filter, "underlay")).toBe(underlay);
  });
});

/** tcpdump's matches or error for each filter, on a capture with VLAN tags, IPv6 and uncommon protocols. */
const MIXED: Record<string, string> = JSON.parse(
  readFileSync(new URL("mixed-filters.json", FIXTURES), "utf8"),
);

test("gives the same matches and errors as tcpdump on mixed traffic", () => {
  const result = (filter: string): string => {
    try {
      return matchingFrames(filter, "mixed");
    } catch (error) {
      return (error as Error).message;
    }
  };
  const results = Object.fromEntries(Object.keys(MIXED).map((filter) => [filter, result(filter)]));
  expect(results).toEqual(MIXED);
});

test("unsupported keywords are reported as not modelled", () => {
  for (const keyword of ["mpls", "pppoes", "inbound", "ip protochain 6"])
    expect(() => compileFilter(keyword)).toThrow(NotModelledError);
});

test("resolves host names and the interface's broadcast address", () => {
  const packet = (to: string): Uint8Array => {
    const bytes = new Uint8Array(60);
    bytes.set([8, 0, 0x45], 12);
    bytes.set(to.split(".").map(Number), 30);
    return bytes;
  };
  const matches = (filter: string, to: string): boolean => {
    const bytes = packet(to);
    const hosts = (name: string) => (name === "web" ? [0x0a000102, 0x0a000103] : null);
    return compileFilter(filter, { hosts, netmask: ~0xff })(bytes, new DataView(bytes.buffer), 0, 60);
  };
  expect(["10.0.1.2", "10.0.1.3", "10.0.1.4"].map((to) => matches("dst host web", to))).toEqual([
    true,
    true,
    false,
  ]);
  expect(["10.0.1.255", "10.0.1.3"].map((to) => matches("ip broadcast", to))).toEqual([true, false]);
  expect(() => matches("host db", "10.0.1.2")).toThrow(UnknownHostError);
});

describe("rejects invalid filters with tcpdump's message", () => {
  test.each([
    ["foo bar", "tcpdump: can't parse filter expression: syntax error"],
    ["host foo", "tcpdump: unknown host 'foo'"],
    ["port foo", "tcpdump: unknown port 'foo'"],
    ["port", "tcpdump: can't parse filter expression: syntax error"],
    ["net 10.0.0.1/24", 'tcpdump: non-network bits set in "10.0.0.1/24"'],
    ["net 300.1.1.1", "tcpdump: invalid IPv4 address '300.1.1.1'"],
    ["port 99999", "tcpdump: illegal port number 99999 > 65535"],
    ["(port 80", "tcpdump: can't parse filter expression: syntax error"],
    ["tcp[13] &", "tcpdump: can't parse filter expression: syntax error"],
    ["len", "tcpdump: can't parse filter expression: syntax error"],
    ["ip[0:3]=1", "tcpdump: data size must be 1, 2, or 4"],
    ["tcp port 80 udp", "tcpdump: can't parse filter expression: syntax error"],
  ])("%s", (filter, message) => {
    let error: unknown = null;
    try {
      compileFilter(filter);
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toBeInstanceOf(FilterError);
    expect((error as FilterError).message).toBe(message);
  });
});

test("an empty expression matches every frame", () => {
  expect(compileFilter("  ")(new Uint8Array(0), new DataView(new ArrayBuffer(0)), 0, 0)).toBe(true);
});

test("compilation throws only FilterError, and predicates accept arbitrary bytes", async () => {
  const tokens = [
    "tcp",
    "udp",
    "host",
    "10.0.0.1",
    "port",
    "80",
    "(",
    ")",
    "and",
    "or",
    "not",
    "[",
    "]",
    "=",
    "&",
    "src",
  ];
  await fc.assert(
    fc.property(
      fc.array(fc.constantFrom(...tokens), { maxLength: 8 }),
      fc.uint8Array({ maxLength: 80 }),
      (list, bytes) => {
        try {
          const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
          expect(compileFilter(list.join(" "))(bytes, view, 0, bytes.length)).toBeTypeOf("boolean");
        } catch (error) {
          expect(error).toBeInstanceOf(FilterError);
        }
      },
    ),
    { numRuns: 2000 },
  );
});

describe("packets without a link header", () => {
  const udp = "0400003500080000";
  const address6 = (host: string) => `fd09${host.padStart(28, "0")}`;
  const ip4 = Buffer.from(`4500001c00000000401100000a0900010a090002${udp}`, "hex");
  const ip6 = Buffer.from(`6000000000081140${address6("1")}${address6("2")}${udp}`, "hex");
  const matches = (filter: string, packet: Buffer, linkType: number, snapLen = packet.length) => {
    const bytes = Uint8Array.from(packet.subarray(0, snapLen));
    return compileFilter(filter)(bytes, new DataView(bytes.buffer), 0, packet.length, linkType);
  };

  test.each([
    ["ip", true, false],
    ["ip6", false, true],
    ["udp port 53", true, true],
    ["not port 53", false, false],
    ["dst host fd09::2", false, true],
  ])("'%s' follows the IP version", (filter, matches4, matches6) => {
    for (const type of [LINKTYPE_RAW, LINKTYPE_IPV4]) expect(matches(filter, ip4, type)).toBe(matches4);
    for (const type of [LINKTYPE_RAW, LINKTYPE_IPV6]) expect(matches(filter, ip6, type)).toBe(matches6);
  });

  test.each([0, 20, 43])("a load beyond a snapshot length of %i rejects the packet", (snapLen) => {
    expect(matches("port 53", ip6, LINKTYPE_RAW, snapLen)).toBe(false);
    expect(matches("not port 53", ip6, LINKTYPE_RAW, snapLen)).toBe(false);
    expect(matches("len = 48", ip6, LINKTYPE_RAW, snapLen)).toBe(true);
  });
});
