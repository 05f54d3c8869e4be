/** Tests the representation of IP addresses, and the lifetime of IPv6 handles. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { EmulatedNetwork } from "../../../src/engine/network.ts";
import { formatIp4, parseIp4 } from "../../../src/engine/wire/address.ts";
import {
  compareIp,
  formatIp,
  formatIpPort,
  IP6_LOOPBACK,
  ip6Constant,
  ip6FromWords,
  ipAdd,
  ipHash,
  ipInPrefix,
  ipNetwork,
  parseIp,
  parseIpPrefix,
} from "../../../src/engine/wire/ip-address.ts";
import { entries, IP6_OVERFLOW } from "../../../src/engine/wire/ip6-table.ts";

const network = (ipv6: boolean) => new EmulatedNetwork(1, { flowCache: true, release: null, ipv6 });
const groups = fc.array(fc.oneof(fc.constant(0), fc.constant(0xffff), fc.nat(0xffff)), {
  minLength: 7,
  maxLength: 7,
});
const texts = groups.map((rest) =>
  [0xfd00, ...rest].map((group) => group.toString(16).padStart(4, "0")).join(":"),
);

test("handles agree with 128-bit arithmetic and with the URL parser", async () => {
  const big = (text: string) => BigInt(`0x${text.replaceAll(":", "")}`);
  await fc.assert(
    fc.property(texts, texts, fc.nat(128), (x, y, length) => {
      const [a, b] = [parseIp(x)!, parseIp(y)!];
      const isInside = (big(x) ^ big(y)) >> BigInt(128 - length) === 0n;
      expect(formatIpPort(a, 81)).toBe(new URL(`http://[${x}]:81`).host);
      expect((a >>> 0) % 0xffff).toBe(Number(big(x) % 0xffffn));
      expect([ipInPrefix(a, b, length), ipNetwork(a, length) === ipNetwork(b, length)]).toEqual([
        isInside,
        isInside,
      ]);
      expect(compareIp(a, b)).toBe(Math.sign(Number(big(x) - big(y))));
      expect([compareIp(ipAdd(a, 70000), a), ipAdd(ipAdd(a, 70000), -70000)]).toEqual([1, a]);
    }),
    { seed: 1, numRuns: 300 },
  );
});

test("special and invalid forms", () => {
  const forms = ["::", "::1", "::ffff:10.0.0.1", "10.0.0.1"];
  expect(forms.map((text) => formatIp(parseIp(text)!, 6))).toEqual(forms);
  expect(parseIpPrefix("::/0")).toEqual({ family: 6, addr: 0, prefixLen: 0 });
  for (const text of ["::/129", "1.2.3.4/33", "1::2::3", "fe80::1%lo", "::1/", ""])
    expect(parseIpPrefix(text)).toBeNull();
});

test("a network without IPv6 can use the value of an earlier handle as IPv4", () => {
  network(true);
  const text = formatIp4(IP6_LOOPBACK);
  network(false);
  expect(formatIp(parseIp4(text)!)).toBe(text);
  network(true);
  expect(formatIp(IP6_LOOPBACK)).toBe("::1");
});

test("thousands of networks in one loop keep the table small, and recent ones valid", () => {
  const first = network(true);
  const constant = ip6Constant("64:ff9b::");
  const hash = ipHash(parseIp("2001:db8::7")!);
  const recent: [string, number][] = [];
  for (let i = 1; i < 4000; i++) {
    // These all have one checksum.
    const text = `2001:db8:${i.toString(16)}::${(5000 - i).toString(16)}`;
    recent.push([text, parseIp(text)!]);
    network(true);
    for (let n = 0; n < 50; n++) ip6FromWords(0xfe80 << 16, 0, i, n * 997);
    const [old, handle] = recent.at(-8) ?? recent[0];
    expect(formatIp(handle)).toBe(old);
  }
  expect(entries.byteLength).toBeLessThan(1e6);
  expect([formatIp(constant), ipHash(parseIp("2001:db8::7")!)]).toEqual(["64:ff9b::", hash]);
  expect(() => first.wait(1)).toThrow("create it again");
});

test("a full table refuses text, and never throws for a packet", () => {
  const handles = Array.from({ length: 257 }, (_, i) => ip6FromWords(0x3fff << 16, 0, i, 999 - i));
  expect(handles.at(-1)).toBe(IP6_OVERFLOW);
  expect(() => parseIp("3fff:3e7::")).toThrow("256 with the same checksum");
});
