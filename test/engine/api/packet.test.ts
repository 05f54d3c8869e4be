import { spawnSync } from "node:child_process";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  arp,
  decode,
  encode,
  ethernet,
  findLayer,
  fragment,
  icmp,
  ip,
  tcp,
  udp,
  vxlan,
} from "../../../src/engine/index.ts";
import { writePcap } from "../../../src/pcap.ts";
import { requires } from "../../support/requires.ts";

const ENDS = { src: "10.0.0.1", dst: "10.0.0.2" };
const PACKETS = [
  arp({ senderIp: "10.0.0.1", targetIp: "10.0.0.2" }),
  ip(ENDS, icmp({ id: 3, seq: 4 }, "ping")),
  ip(ENDS, tcp({ dport: 81, seq: 0xfffffff0, mss: 1400, options: Uint8Array.of(3, 3, 7) }, "odd")),
  ip(
    ENDS,
    udp({ dport: 4789 }, vxlan({ vni: 0xabcdef }, ethernet({}, ip(ENDS, udp({ dport: 9 }, "inner"))))),
  ),
  ip(ENDS, icmp({ type: 3, code: 4, seq: 1280 }, ip(ENDS, udp({ dport: 9 })))),
  ...fragment(ip(ENDS, udp({ dport: 9 }, new Uint8Array(100))), 100),
].map((packet) => ethernet({}, packet));

test("tcpdump reads the fields of every layer, and finds all checksums right", requires("tcpdump"), () => {
  const input = writePcap({ frames: PACKETS.map((packet) => ({ bytes: encode(packet) })) });
  const { stdout } = spawnSync("tcpdump", ["-nvvSr", "-"], { input, encoding: "utf8" });
  for (const line of [
    "who-has 10.0.0.2 tell 10.0.0.1",
    "id 3, seq 4",
    "(correct), seq 4294967280",
    "mss 1400,wscale 7",
    "vni 11259375",
    "need to frag (mtu 1280)",
    "offset 80, flags [none]",
  ])
    expect(stdout).toContain(line);
  expect(stdout).not.toMatch(/bad|incorrect|wrong/);
});

test("decoding and encoding again gives the same bytes", () => {
  for (const packet of PACKETS) expect(encode(decode(encode(packet)))).toEqual(encode(packet));
  expect(findLayer(decode(encode(PACKETS[2])), "tcp")).toMatchObject({
    flags: "S",
    seq: 0xfffffff0,
    mss: 1400,
  });
});

test("given lengths and checksums are kept", () => {
  const packet = decode(
    encode(ip({ ...ENDS, length: 999, checksum: 1 }, udp({ dport: 9, length: 3, checksum: 0 }))),
    "ip",
  );
  expect(packet).toMatchObject({ length: 999, checksum: 1, payload: { length: 3, checksum: 0 } });
});

test("a damaged or truncated frame decodes to a packet that can be encoded", async () => {
  const damage = fc.array(fc.tuple(fc.nat(120), fc.nat(255)), { maxLength: 6 });
  await fc.assert(
    fc.property(
      fc.constantFrom(...PACKETS),
      damage,
      fc.integer({ min: 14, max: 140 }),
      (packet, changes, length) => {
        const bytes = encode(packet).slice(0, length);
        for (const [off, value] of changes) bytes[off] = value;
        expect(encode(decode(bytes)).subarray(0, 14)).toEqual(bytes.subarray(0, 14));
      },
    ),
    { seed: 1, numRuns: 2000 },
  );
});

test.each([
  [() => ip({ dst: "10.0.0" }), 'ip: dst: expected an IPv4 address such as "10.0.0.1", found "10.0.0"'],
  [() => tcp({ dport: 70_000 }), "tcp: dport: expected an integer from 0 to 65535, found 70000"],
  [() => tcp({ dport: 1, flags: "SYN" }), "tcp: flags: expected letters of FSRPAUEC"],
  [() => udp({ dprot: 1 } as never), "udp: unknown option `dprot`; did you mean `dport`?"],
  [() => encode(ip({ dst: "10.0.0.1" })), "ip: src: only send() chooses a source address"],
  [() => encode(ip(ENDS, new Uint8Array(65_516))), "the limit is 65535"],
])("a bad field is named (%#)", (build, message) => {
  expect(build).toThrow(message);
});
