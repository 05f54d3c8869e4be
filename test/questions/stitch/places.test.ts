/** Where a connection failed, and the evidence for it. `sightings.ts` has the notation. */
import { expect, test } from "vitest";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stitchText } from "../../../src/questions/stitch/text.ts";
import { evidenceTexts } from "../../../src/questions/stitch/wording.ts";
import {
  amidPings,
  BACK,
  DIRECT,
  endingsOf,
  FORTH,
  HANDSHAKE,
  ROUTED,
  sighted,
  TUNNELLED,
} from "./sightings.ts";

const LOST = "last seen leaving c, and missing at s";
const LOST_BACK = "last seen leaving s, and missing at c";
const ARP_LOST = `unanswered: ARP request ${LOST}`;
const thrice = (packet: string): string => Array(3).fill(packet).join("; ");

test.each([
  ["syn >c; whohas c>", ARP_LOST],
  ["syn >c; whohas +1 c>", ARP_LOST],
  ["syn >c; whohas +1.6 c>", "unknown"],
  ["whohas c>; syn >c", "unknown"],
  ["syn >c; whohas >c", "unknown"],
  ["syn >c; whohas s>", "unknown"],
  ["syn >c; whohas dst=3.9 c>", ARP_LOST],
  ["syn >c; whohas dst=3.9 +0.1 c>", "unknown"],
  ["syn >c; whohas dst=2.1 +0.1 c>", ARP_LOST],
  ["syn >c; whohas dst=3.9 c> >s; whohas c>", ARP_LOST],
  ["syn >c; whohas c>; whohas src=2.9 >s", ARP_LOST],
  ["syn >c; whohas c>; <isat src=3.9 s> >c", ARP_LOST],
  ["syn >c; whohas c>; whohas +1 c> >s", ARP_LOST],
  ["syn >c; whohas c> >s", "unanswered: ARP request last seen entering s"],
  ["syn >c; whohas >s c>", "unanswered: ARP request last seen entering s"],
  ["syn >c; whohas ottl=63 s ottl=64 c", "unanswered: ARP request last seen at s"],
  ["syn >c; whohas c> >s; <isat s>", `unanswered: ARP reply ${LOST_BACK}`],
  ["syn >c; whohas c> >s; <isat s> >c", "unknown"],
  ["syn >c; whohas c> >s; <isat s> >c; whohas +0.4 c>", "unknown"],
  ["syn >c; whohas c> >s; <isat s> >c; whohas +1 c>", "unanswered: ARP reply last seen entering c"],
  ["syn >c vni=7 c> >s; <whohas s>", `unanswered: ARP request ${LOST_BACK}`],
  ["syn >c vni=7 odst=9.9 c>; whohas c>", "unknown"],
  ["syn >c; whohas dst=3.9 +1 c>; <error code=1 c>", `refused: ARP request ${LOST}`],
  ["syn >c; whohas dst=3.9 +1 c>; <error c>", "refused: Request last seen entering c"],
  ["whohas c>; <error +2.9 src=2.1 about=3.2 code=1 >c", `refused: ARP request ${LOST}`],
  ["whohas c>; <error +3.1 src=2.1 about=3.2 code=1 >c", "refused: Request last seen at c"],
  ["udp >c vni=7 c> >s; <udp vni=7 s> >c", "unanswered: Reply last seen entering c"],
])("with a tunnel, `%s` is %s", (script, ending) => {
  expect(endingsOf(amidPings(script, TUNNELLED))).toBe(ending);
});

test.each([
  ["syn >c; whohas c>", false],
  ["syn >c; whohas c> >s; <isat s>", true],
  ["syn >c vni=7 c> >s vni=0 s>; <synack >s; <whohas s>", true],
  ["whohas c>; <error +2.9 src=2.1 about=3.2 code=1 >c", false],
])("the lost ARP message of `%s` went towards the client: %s", (script, reply) => {
  expect(amidPings(script, TUNNELLED).connections[0].stop?.reply).toBe(reply);
});

const OPEN = `syn ${FORTH}; <synack ${BACK}; ack ${FORTH}; data ${FORTH}; <data ack=101 ${BACK}; ack seq=101 ack=101 ${FORTH}`;
const HEAD = `udp id=1 more=1 ${FORTH}`;

test.each([
  [`${HEAD}; udp id=1 offset=16 c> >r`, "unanswered: Fragment last seen entering r"],
  [`${HEAD}; udp id=1 offset=16 c>`, "unanswered: Fragment last seen leaving c, and missing at r"],
  [
    `${HEAD}; udp id=1 offset=16 more=1 c>; udp id=1 offset=32 c> >r r>`,
    "unanswered: Fragment last seen leaving r, and missing at s",
  ],
  [HEAD, "unknown"],
  ["udp more=1 c> more=0 offset=32 c> >r", "unanswered: Request last seen leaving c, and missing at r"],
  ["udp c> >r bad=1 ttl=63 r> >s", "unanswered: Bad checksum in r"],
  ["syn bad=1 c>", "unanswered: Request last seen leaving c, and missing at r"],
  ["syn bad=1 >s; syn +1 bad=1 >s", "unanswered: Bad checksum in s"],
  ["syn bad=1 c> >r ttl=63 r>", "unanswered: Bad checksum in c"],
  [`${OPEN}; <rst r> >c`, "reset: RST injected in r"],
  [`${OPEN}; <rst >r r> >c`, "reset: RST injected between s and r"],
  [`${OPEN}; <rst >c; rst >s; <rst r> >c`, "reset: RST injected between r and c"],
  [`${OPEN}; <rst ttl=99 s> >r r> >c`, "answered"],
  [`${OPEN}; <rst >r`, "answered"],
  [`${OPEN}; <rst >c; <ack seq=101 ack=101 ${BACK}`, "reset: RST injected between r and c"],
  [`syn ${FORTH}; <error type=5 r> >c`, "unknown"],
  ["syn c> >r; <error r>", "unanswered: Request last seen entering r"],
  [`udp >r ttl=63 r> >s; <udp s> >c`, "answered"],
  ["udp >r ttl=63 r> >s; <udp s> >r", "unanswered: Reply last seen entering r"],
  ["udp >r ttl=63 r> >s; <udp >r", "unanswered: Reply last seen entering r"],
  [`<udp ${BACK}; error quoted=17 ${FORTH}`, "answered"],
  [`<synack s> >r; ack >r ttl=63 r> >s`, "answered"],
  ["udp >s; <udp >s", "answered"],
])("with a router, `%s` is %s", (script, ending) => {
  expect(endingsOf(amidPings(script, ROUTED))).toBe(ending);
});

const OWN_VIEW = "syn c>; <synack >c; data c>; <data ack=101 >c; ack seq=101 ack=101 c>";
const BOTH_VIEWS = `${HANDSHAKE}; data c> >s; <data ack=101 s> >c; ack seq=101 ack=101 c> >s`;

test.each([
  [`${OWN_VIEW}; <rst ttl=60 >c`, "reset: RST injected on the path to c"],
  ["udp c> >s; <udp s> >c c>; whohas +1 c> >s", "answered"],
  [`${OWN_VIEW}; <rst >c`, "answered"],
  [`${OWN_VIEW}; <rst ttl=60 c`, "answered"],
  [`${BOTH_VIEWS}; <rst +1 ttl=60 >c`, "reset: RST injected on the path to c"],
  [`${BOTH_VIEWS}; <rst +1 >c`, "answered"],
  ["<pong s> >c; <udp s>; <pong +2 s> >c", "answered | unknown"],
  ["ping c>; ping +1 seq=2 c>", "unanswered: Request last seen leaving c"],
  ["ping c> >s; <pong s>; ping +1 seq=2 c> >s", "unanswered: Reply last seen leaving s, and missing at c"],
  ["udp dport=53 c>; ping +2 c>", "unanswered: Request last seen leaving c | unknown"],
  ["udp dport=53 c>; ping +0.5 c>", "unknown | unknown"],
  ["udp dport=53 >c; ping +2 c>", "unknown | unknown"],
  ["udp dport=53 ttl=63 c>; ping +2 c>", "unknown | unknown"],
  ["udp dport=53 word1=0x8000 c>; ping +2 c>", "unknown | unknown"],
  [
    "udp dport=53 c>; <error sport=53 quoted=17 >c; ping +2 c>",
    "refused: Request last seen leaving c | unknown",
  ],
  ["ack c>; ack +1 sport=40001 c>; ack +1 sport=40002 c>", "unknown | unknown | unknown"],
])("without other traffic, `%s` is %s", (script, ending) => {
  expect(endingsOf(stitch(sighted(script), { unfiltered: true }))).toBe(ending);
});

test("a later fragment that left a machine is lost only if no filter can have hidden it", () => {
  const script = "udp more=1 c> >s offset=16 c> more=0 offset=32 c> >s";
  expect([true, false].map((unfiltered) => endingsOf(amidPings(script, DIRECT, "raw", unfiltered)))).toEqual([
    `unanswered: Fragment ${LOST}`,
    "unknown",
  ]);
});

const LARGE = `${HANDSHAKE}; ${thrice("data len=1400 c>")}`;

test.each([
  [LARGE, { mtu: { passedBytes: 40, lostBytes: 1440 } }],
  [`${LARGE}; data seq=1401 len=1400 c> >s`, {}],
  [`${thrice("data vni=7 len=1400 c>")}; <error code=4 >c`, {}],
  [`${LARGE}; ack c>`, {}],
  [`${HANDSHAKE}; ${thrice("data len=1240 c>")}`, {}],
  [
    `${HANDSHAKE}; ${thrice("data len=537 c>")}; <error code=4 >c`,
    { mtu: { passedBytes: 40, lostBytes: 577 } },
  ],
  [`${HANDSHAKE}; ${thrice("data len=536 c>")}; <error code=4 >c`, {}],
  [`${HANDSHAKE}; ack +3 c>; data +5 c> >s; <rst s> >c`, { idle: { idleNs: 5001e6, survivedNs: null } }],
  [
    `${HANDSHAKE}; <synack +3 s> >c; data +5 c> >s; <rst s> >c`,
    { idle: { idleNs: 5002e6, survivedNs: null } },
  ],
  [`${HANDSHAKE}; ack +9 c> >s; <data +5 s> >c; rst c> >s`, { idle: { idleNs: 5002e6, survivedNs: null } }],
  [`${HANDSHAKE}; ack +3 c> >s; <data +5 s> >c; rst c> >s`, { idle: { idleNs: 5002e6, survivedNs: 3002e6 } }],
  ["udp c> >s; udp c> dst=3.3 >s", {}],
  ["udp c> src=4.4 >s; udp c> src=4.5 >s", { remapped: { from: "10.0.4.4:40000", to: "10.0.4.5:40000" } }],
])("`%s` has the signs %j", (script, signs) => {
  expect(amidPings(script).connections[0].signs).toEqual(signs);
});

const twice = (path: string): string => `syn ${path}; syn +1 ${path}`;

test.each([
  [twice("c> cast=3 >s"), "c"],
  [twice("c> cast=3 ttl=63 >s"), "the last router before s"],
  [twice("c> cast=3 >c"), undefined],
  [`${twice("c> cast=3 >s")}; udp c> cast=3 >s s>`, undefined],
  [`${twice("c> cast=3 >s")}; udp c> >s; <udp s> >c; udp c> cast=3 >s`, undefined],
])("`%s` blames the neighbour entry of %s", (script, sender) => {
  const text = evidenceTexts(amidPings(script, DIRECT, "cooked").connections[0]).join();
  expect(/`ip neigh` on (.*)\./.exec(text)?.[1]).toBe(sender);
});

const SEEN = "was first seen entering c (frame";

test.each([
  ["syn c> >s; <synack src=3.3 s> >c", "The reply came from 10.0.3.3:80, which the client had not called."],
  [
    "syn c>; <error type=5 >c; <error code=4 >c; <error code=13 >c",
    `ICMP "administratively prohibited" from 10.0.3.2 ${SEEN} 6). This usually means that a firewall rule rejects the packet.`,
  ],
  [
    "syn vni=7 c>; <error vni=7 code=1 >c",
    `ICMP "host unreachable" ${SEEN} 4). This usually means that the next hop does not answer ARP or neighbour discovery.`,
  ],
  [
    `${HANDSHAKE}; ${thrice("data c>")}; <error type=5 >c; <error code=4 >c`,
    `ICMP "fragmentation needed" from 10.0.3.2 ${SEEN} 10).`,
  ],
  [`${HANDSHAKE}; data c> >s; <error >c; rst c> >s; <rst s> >c`, "A RST was first seen leaving s (frame 8)."],
  [
    "udp vni=7 >c odst=9.3 c>",
    "The tunnel's outer destination of the request changed from 10.0.9.2 to 10.0.9.3 in c.",
  ],
  [
    "udp vni=7 c> >s; <udp vni=7 s> osrc=9.3 >c",
    "The tunnel's outer source of the reply changed from 10.0.9.2 to 10.0.9.3 between s and c.",
  ],
  ["udp vni=7 >c vni=8 odst=9.3 c>", ""],
  ["udp vni=7 >c osrc=9.2 odst=9.3 c>", ""],
])("`%s` has the evidence `%s`", (script, text) => {
  expect(evidenceTexts(amidPings(script).connections[0]).join(" ")).toBe(text);
});

test.each([
  ["udp more=1 c> >s more=0 offset=16 c>", "host 10.0.3.2 and proto 17"],
  ["udp c> bad=1 >s", undefined],
  ["syn c> >s; <synack src=3.3 s> >c", undefined],
  ["syn >c; whohas c> >s", "host 10.0.2.1"],
  ["syn dst=4.4 c; <rst src=4.4 c", "host 10.0.4.4 and tcp port 80"],
  ["syn dst=4.4 c; <error src=4.4 c", undefined],
  ["syn c> >s; <synack s>; <synack +1 s> >c; rst c> >s", "host 10.0.2.1 and tcp port 80"],
])("after `%s`, the next capture needs the filter %s", (script, filter) => {
  expect(/next\.pcap '(.*)'/.exec(stitchText(amidPings(script)))?.[1]).toBe(filter);
});
