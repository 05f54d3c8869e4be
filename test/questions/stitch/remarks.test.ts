/** The doubts and notes about the captures themselves. `sightings.ts` has the notation. */
import { expect, test } from "vitest";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stitchText } from "../../../src/questions/stitch/text.ts";
import { expectText } from "../../support/expect-text.ts";
import { amidPings, BACK, DIRECT, FORTH, HANDSHAKE, ROUTED, remarksOf, sighted } from "./sightings.ts";

test.each([
  [
    `${DIRECT}; udp a> >b; <udp b> >a`,
    [
      "a shares no unique packet with c: capture on all machines at once, with a ping between them; packets cannot be followed through a proxy",
    ],
  ],
  [
    "ping c> ttl=63 >s; <pong +1 s> ttl=63 -0.5 >c",
    ["no steady clock fits the times of s: capture again while no clock is being set"],
  ],
  [`${DIRECT}; udp c> >s`, ["1 connection started in the last second, and had no outcome yet."]],
  [
    `${DIRECT}; syn c>; syn +1 c>; syn dport=81 c>; syn dport=81 +1 c>`,
    ["s may not have been capturing when a connection failed: ping s throughout the capture"],
  ],
  [
    "syn a b; syn +1 a b",
    [
      "a packet that was last seen at b may have passed a later: the files have no directions, and their clocks do not prove the order: capture with `-i any`, or with a ping that passes both",
    ],
  ],
  ["ping dst=4.4 a b; <pong src=4.4 b a; syn a b; syn +1 a b", []],
  [
    "udp vni=7 c> >s",
    [
      "the files show no reply to udp 10.0.2.1:40000 > 10.0.3.2:80: capture for longer at both ends, or leave out one-way traffic with --filter",
    ],
  ],
  [
    `${DIRECT}; ping seq=2 c>; udp +1 c> >s; <udp s> >c`,
    ["The links lost 1 packet of answered connections."],
  ],
  ["syn id=1 c> >s; <rst s> >c; syn id=1 seq=9 c> >s; <rst s> >c", []],
  [`udp c> ttl=63 >s; udp +1 ${FORTH}; <udp ${BACK}`, []],
])("`%s` has the remarks %j", (script, remarks) => {
  expect(remarksOf(stitch(sighted(script), { unfiltered: true }))).toEqual(remarks);
});

const missed = (file: string): string =>
  `${file} lacks 1 packet that the network did not lose there. Either the capture has gaps, or the traffic took another path.`;
const unproven = (file: string): string =>
  `${file} lacks 1 packet that either the network lost or the capture missed.`;
const ECHO = `udp ${FORTH}; <udp ${BACK}`;
const SKIP = "udp c> ttl=63 >s";

test.each([
  [`${ECHO}; ${SKIP}`, [missed("r")], 0],
  [`${ECHO}; ${SKIP}; udp c>`, [missed("r")], 0],
  [`${ECHO}; udp c>`, ["The links lost 1 packet of answered connections."], 1],
  [`${ECHO}; ${SKIP}; udp dport=81 c>`, [unproven("r"), missed("r")], 0],
  [`${ECHO}; ${SKIP}; ${ECHO}; udp dport=81 c>`, [missed("r")], 1],
  [`${ECHO}; ${SKIP}; udp dport=81 ${FORTH}; udp dport=81 c>`, [unproven("r"), missed("r")], 0],
  ["udp >s; <udp s>", [], 0],
  ["udp c>; <udp >c", [], 0],
])("`%s` has the notes %j, and loses %i packets", (script, expected, count) => {
  const { notes, links } = amidPings(script, ROUTED);
  expect([notes, links.reduce((sum, { lost }) => sum + lost, 0)]).toEqual([expected, count]);
});

const QUERY = "udp dport=53 c> >s";
const response = (flags: string): string => `<udp sport=53 word1=${flags} s> >c`;

test.each([
  [`${QUERY}; ${response("0x800f")}`, ["DNS error 15"]],
  [`${QUERY}; udp dport=53 word0=1 c> >s; ${response("0x8000")}`, []],
  [`${QUERY}; ${response("0x8002")}; <error sport=53 quoted=17 s> >c`, ["DNS SERVFAIL"]],
  [`${HANDSHAKE}; <ack window=0 s> >c; <ack +1 window=0 s> >c`, ["a closed TCP window"]],
  [`${HANDSHAKE}; <ack window=0 s> >c; <ack +0.9 window=0 s> >c`, []],
])("`%s` has the symptoms %j", (script, symptoms) => {
  expect(amidPings(script).connections).toMatchObject([{ outcome: "answered", symptoms }]);
});

test.each([
  ["no connection", "No connections.", "whohas c> >s"],
  [
    "long headers and a link without a delay",
    "the-first-worker > c 1 1 - - -",
    "udp version=6 vni=7 c> >the-first-worker; <udp version=6 vni=7 >the-first-worker the-first-worker>; whohas +1 c>",
  ],
  ["a damaged packet", "Bad checksum between c and s", "udp c> bad=1 >s"],
])("the text for %s", (_, statement, script) => {
  expectText(stitchText(stitch(sighted(script), { unfiltered: true })), statement);
});
