/** Which frames are one packet, in which order, and which packets are one connection. `sightings.ts` has the notation. */
import { expect, test } from "vitest";
import { packetResults } from "../../../src/questions/stitch/results.ts";
import { type Stitched, stitch } from "../../../src/questions/stitch/stitch.ts";
import { amidPings, DIRECT, sighted } from "./sightings.ts";

const pathsOf = ({ frames, exchanges }: Stitched): string =>
  Array.from(packetResults(frames, exchanges), (packet) =>
    packet.frames.map((one) => one.join("")).join(" "),
  ).join(", ");

test.each([
  ["udp c> +4 >s", "c3 s3"],
  ["udp c> +6 >s", "c3, s3"],
  ["udp >s +6 c> +1 c>", "s3, c3, c4"],
  ["udp c> +1 c> >s", "c3, c4 s3"],
  ["udp c> >s +1 c>", "c3 s3, c4"],
  ["udp c> +0.01 c> >s", "c3, c4 s3"],
  ["udp c> c> +0.01 >s >s", "c3 s3, c4 s4"],
  ["udp c> +1 c> >s +1 >s", "c3, c4 s3, s4"],
  ["udp >s +1 c> >s +1 c>", "s3, c3 s4, c4"],
  ["udp c> +1 c> +1 >s +1 >s", "c3 s3, c4 s4"],
  ["udp c> +9 c> >s +0.01 >s", "c3, c4 s3, s4"],
  ["udp c> +9 c> -0.01 >s +0.01 >s", "c3, s3, c4 s4"],
  ["data version=6 stamp=1 c> stamp=2 >s", "c3, s3"],
  ["data version=6 stamp=1 c> snap=62 >s", "c3 s3"],
  ["udp more=1 c> >s more=0 offset=16 c> >s", "c3 s3 c4 s4"],
  ["udp more=1 c> more=0 offset=16 c> >s", "c3 c4 s3"],
  ["data id=1 len=300 c> len=200 >s len=100 s>", "c3 s3 s4"],
  ["udp offset=16 c> >s", ""],
])("the equal frames of `%s` are the packets %s", (script, paths) => {
  expect(pathsOf(amidPings(script))).toBe(paths);
});

test("a long series of equal datagrams pairs in order", () => {
  const [{ packets }] = amidPings(`udp${" c> >s".repeat(17)}`).exchanges;
  expect(packets.map(({ path }) => path.length)).toEqual(Array(17).fill(2));
});

test.each([
  ["udp c> c> >s", "c3 c4 s3"],
  ["udp c> +0.03 c> >s", "c3, c4 s3"],
  ["udp id=0 c> c> >s >s", "c3 s3, c4 s4"],
])("in files that merge all interfaces, `%s` has the packets %s", (script, paths) => {
  expect(pathsOf(amidPings(script, DIRECT, "cooked"))).toBe(paths);
});

test.each([
  ["", "id=2", true],
  ["", "id=1", true],
  ["", "id=4", false],
  ["", "id=2 seq=1", false],
  ["", "id=2 ack=2", false],
  ["", "id=2 +6", false],
  ["stamp=1", "id=2", true],
  ["stamp=1", "id=2 stamp=2", false],
  ["stamp=1", "id=2 stamp=0", true],
  ["version=6", "+0.1", true],
  ["version=6", "+0.3", false],
  ["version=6 stamp=1", "+0.3", true],
  ["version=6 stamp=1", "+6", false],
])("of a segment with `%s`, a half with `%s` is the same transmission: %s", (whole, half, isSame) => {
  expect(pathsOf(amidPings(`data id=1 len=200 ${whole} c> len=100 seq=101 ${half} >s`))).toBe(
    isSame ? "c3 s3" : "c3, s3",
  );
});

test.each([
  ["udp a b", "a1 b1"],
  ["udp a -1 b", "b1 a1"],
  ["udp a -1 ttl=63 b", "a1 b1"],
  ["udp >a b>", "b1 a1"],
  ["udp vni=7 ottl=63 a ottl=64 b", "b1 a1"],
  ["udp a -0.001 b", "a1 b1"],
  ["udp a -0.001 vni=7 b", "a1 b1"],
  ["udp vni=7 a -0.001 vni=0 b", "b1 a1"],
  ["udp vni=7 a vni=0 b -0.001 vni=7 c", "a1 c1 b1"],
  ["udp a vni=7 b -0.001 vni=0 c", "a1 c1 b1"],
  ["udp len=0 id=1 a b; udp id=2 +1 a +0.01 b", "a1 b1, a2 b2"],
])("without a reply, `%s` passes %s", (script, path) => {
  expect(pathsOf(stitch(sighted(script)))).toBe(path);
});

test.each([
  ["udp a b; udp +1 a +0.01 b", [0, 1]],
  ["udp a -0.011 b; udp +1 a -0.021 b", [0, -10]],
  ["udp id=0 a src=4.4 b", [0, 1]],
  ["udp id=0 a src=4.4 dst=5.5 b", [0, null]],
  ["udp >a +6 a> >b", [0, null]],
])("`%s` gives the clocks the offsets %j ms", (script, offsets) => {
  expect(stitch(sighted(script)).files.map(({ offsetNs }) => offsetNs && offsetNs / 1e6)).toEqual(offsets);
});

test("the uncertainties of clocks add up, unless one was fitted in one direction", () => {
  const uncertainties = (first: string) =>
    stitch(sighted(`${first}; udp s> >t; <udp t> >s`)).files.map(({ uncertaintyNs }) => uncertaintyNs);
  expect([DIRECT, "ping c> >s"].map(uncertainties)).toEqual([
    [0, 1e6, 2e6],
    [0, null, null],
  ]);
});

test.each([
  ["syn c; syn c", ">>"],
  ["syn c; syn seq=9 c", "> >"],
  ["syn c; <syn seq=9 c", "><"],
  ["syn c; <synack c; <syn seq=9 c", ">< >"],
  ["<synack c; syn c", "<>"],
  ["syn c; <synack src=3.3 c", "><"],
  ["syn c; <synack src=3.3 ack=2 c", "> <"],
  ["syn c; <synack src=3.3 +3 c", "> <"],
  ["ping c; <pong src=3.3 c", "><"],
  ["ping c; <pong src=3.3 seq=2 c", "> <"],
  ["udp c; <udp src=3.3 c", "><"],
  ["udp c; <udp src=3.3 sport=81 c", "> <"],
  ["udp c; <udp c; <udp src=3.3 c", ">< <"],
  ["udp sport=80 c; <udp src=3.3 dport=80 c", "> >"],
  ["<udp dport=1024 c", "<"],
  ["<udp sport=1024 c", ">"],
  ["udp >r src=3.1 r>; udp src=2.9 >r src=3.1 r>", "> >"],
  ["ack >r src=3.1 r>; ack src=2.9 >r src=3.1 r>", ">>"],
  ["udp ttl=63 src=3.1 r>; udp >r ttl=63 src=3.1 r>", ">>"],
  ["udp >r dst=3.3 r>; udp dst=3.4 >r dst=3.3 r>", ">>"],
  ["<udp dst=3.1 >r; udp >r src=3.1 r>", "<>"],
  ["<error c", ""],
  ["<error src=2.1 about=3.2 code=4 c", ""],
  ["<error src=2.1 about=3.2 c; <error src=2.1 about=3.2 c", "<<"],
])("`%s` has connections with the requests and replies `%s`", (script, sides) => {
  const { exchanges } = stitch(sighted(script));
  expect(
    exchanges.map(({ packets }) => packets.map(({ isReply }) => (isReply ? "<" : ">")).join("")).join(" "),
  ).toBe(sides);
});
