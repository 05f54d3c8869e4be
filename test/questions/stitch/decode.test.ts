/** The frames that `stitch` follows or skips, and the messages that it recognizes in them. */
import { expect, test } from "vitest";
import { viewOf } from "../../../src/engine/packet/decode.ts";
import { decodeFiles } from "../../../src/questions/stitch/decode.ts";
import { Frames, IGNORED } from "../../../src/questions/stitch/frames.ts";
import {
  BLANK_LINE,
  LAST_CHUNK,
  OPEN_TAIL,
  readMessage,
  TLS_CLOSE,
  TLS_DATA,
} from "../../../src/questions/stitch/messages.ts";
import { sighted } from "./sightings.ts";

test.each([
  ["udp", "ethernet", "followed"],
  ["udp cast=1", "ethernet", ""],
  ["udp cast=1", "cooked", ""],
  ["udp cast=2", "cooked", ""],
  ["udp cast=3", "cooked", "followed"],
  ["udp cast=2 vni=7", "cooked", "followed"],
  ["udp snap=14", "ethernet", "cut"],
  ["udp snap=4", "cooked", "cut"],
  ["udp snap=10", "raw", "cut"],
  ["udp snap=27", "raw", "cut"],
  ["syn snap=33", "raw", "cut"],
  ["syn snap=34", "raw", "followed"],
  ["syn proto=50", "raw", "encrypted"],
  ["syn proto=89", "raw", "protocol"],
  ["syn proto=4", "raw", "protocol"],
  ["udp len=32 word0=0x400", "raw", "followed"],
  ["error", "raw", "followed"],
  ["error snap=55", "raw", "cut"],
  ["error quoted=89", "raw", ""],
  ["error type=13", "raw", ""],
  ["whohas", "raw", "tunnelledArp"],
  ["whohas snap=60", "raw", ""],
  ["whohas vni=0", "ethernet", "hasArp"],
] as const)("`%s` in a %s frame counts as `%s`", (packet, link, expected) => {
  const {
    files: [{ skipped, hasArp }],
    kind,
    tunnelledArp,
  } = decodeFiles(sighted(`${packet} c`, link), "");
  const counts = { ...skipped, hasArp, followed: kind[0] !== IGNORED, tunnelledArp: tunnelledArp.length };
  expect(
    Object.entries(counts)
      .flatMap(([name, count]) => (Number(count) === 1 ? name : []))
      .join(),
  ).toBe(expected);
});

test.each([
  [2, 0],
  [4, 1],
])("fragments that are %i s apart leave %i datagrams incomplete", (seconds, count) => {
  expect(decodeFiles(sighted(`udp more=1 c +${seconds} more=0 offset=16 c`), "").incomplete.size).toBe(count);
});

test.each([
  ["ok\r\n0\r\n\r\n", 0, LAST_CHUNK, undefined],
  ["size: 10\r\n\r\n", 0, BLANK_LINE, undefined],
  ["000000f\r\nx", 0, OPEN_TAIL, 31],
  ["0000000f\r\nx", 0, OPEN_TAIL, undefined],
  ["g\r\nxxxxx", 0, OPEN_TAIL, undefined],
  ["HTTP/2.0 200 OK", 0, OPEN_TAIL, undefined],
  ["HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked", 200, OPEN_TAIL, undefined],
  ["HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", 200, BLANK_LINE, 52],
  ["\x15\x03\x03\x00\x03\x02xx", TLS_CLOSE, OPEN_TAIL, undefined],
  ["\x17\x03\x03\x00\x13xx", TLS_DATA, OPEN_TAIL, 24],
  ["\x17\x03\x01\x00\x13xx", TLS_DATA, OPEN_TAIL, undefined],
  ["\x17\x03\x03\x48\x00xx", TLS_DATA, OPEN_TAIL, 18_437],
  ["\x17\x03\x03\x48\x01xx", TLS_DATA, OPEN_TAIL, undefined],
])("the payload %j has the message %i and the tail %i, and announces %s bytes", (text, ...expected) => {
  const frames = new Frames();
  frames.detail[0] = text.length;
  readMessage(frames, 0, viewOf(Uint8Array.from(Buffer.from(text, "latin1"))), 0, text.length);
  expect([frames.message[0], frames.tail[0], frames.announcedBytes.get(0)]).toEqual(expected);
});
