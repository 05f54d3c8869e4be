/** Tests capture files: round trips, byte orders and corruption. */

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ByteRange } from "../../../src/engine/pcap/byte-range.ts";
import { CaptureError } from "../../../src/engine/pcap/capture-error.ts";
import { CommentEncoder } from "../../../src/engine/pcap/comment-encoder.ts";
import type { CapturedFrame } from "../../../src/engine/pcap/frame.ts";
import { PcapWriter } from "../../../src/engine/pcap/pcap.ts";
import { PcapngWriter } from "../../../src/engine/pcap/pcapng.ts";
import { CaptureStream, readCapture } from "../../../src/engine/pcap/read-capture.ts";
import { utf8Decode, utf8Encode } from "../../../src/util/utf8.ts";
import { pcapText } from "../../support/pcap-text.ts";

const frames = fc.array(
  fc.record({
    sec: fc.nat(0xffffffff),
    nsec: fc.nat(999_999_999),
    bytes: fc.uint8Array({ maxLength: 100 }),
  }),
  { maxLength: 8 },
);

function classic(
  list: readonly { sec: number; nsec: number; bytes: Uint8Array }[],
  micro = false,
): Uint8Array {
  const writer = new PcapWriter(micro);
  for (const { sec, nsec, bytes } of list) writer.add(sec, nsec, bytes, 0, bytes.length);
  return writer.finish();
}

test("pcap round-trips", async () => {
  await fc.assert(
    fc.property(frames, (list) => {
      const file = readCapture(classic(list), "x");
      expect(file.interfaces[0]).toMatchObject({ linkType: 1, snapLen: 262144 });
      expect(file.frames.map(({ sec, nsec, bytes }) => ({ sec, nsec, bytes: [...bytes] }))).toEqual(
        list.map(({ sec, nsec, bytes }) => ({ sec, nsec, bytes: [...bytes] })),
      );
    }),
  );
});

test("microsecond pcap truncates nanoseconds", () => {
  const file = readCapture(classic([{ sec: 7, nsec: 123_456_789, bytes: Uint8Array.of(1) }], true), "x");
  expect(file.frames[0].nsec).toBe(123_456_000);
});

test("the file header follows pcap-savefile(5)", () => {
  const header = [0x4d, 0x3c, 0xb2, 0xa1, 2, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 1, 0, 0, 0];
  expect([...classic([])]).toEqual(header);
});

test("pcapng round-trips interfaces, timestamps and comments", async () => {
  const comment = fc.string({ unit: "grapheme", maxLength: 20 });
  await fc.assert(
    fc.property(frames, comment, (list, text) => {
      const writer = new PcapngWriter();
      expect(writer.addInterface("n1/host/eth0", "first")).toBe(0);
      expect(writer.addInterface("n2/host/eth0", "")).toBe(1);
      list.forEach(({ sec, nsec, bytes }, i) => {
        writer.addFrame(i & 1, sec, nsec, ByteRange.of(bytes), {
          outgoing: i % 3 === 0,
          comments: new CommentEncoder().encode([text]),
        });
      });
      const file = readCapture(writer.finish(), "x");
      expect(file.interfaces.map(({ name, description }) => [name, description])).toEqual([
        ["n1/host/eth0", "first"],
        ["n2/host/eth0", ""],
      ]);
      expect(
        file.frames.map((one) => [one.sec, one.nsec, [...one.bytes], one.interfaceId, one.comment]),
      ).toEqual(list.map(({ sec, nsec, bytes }, i) => [sec, nsec, [...bytes], i & 1, text]));
    }),
  );
});

/** Converts a little-endian pcap file to big-endian by swapping its header fields. */
function swapPcap(bytes: Uint8Array): Uint8Array {
  const out = bytes.slice();
  const swap = (at: number, count: number): void => {
    out.set([...out.subarray(at, at + count)].reverse(), at);
  };
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (const [at, count] of [
    [0, 4],
    [4, 2],
    [6, 2],
    [8, 4],
    [12, 4],
    [16, 4],
    [20, 4],
  ])
    swap(at, count);
  for (let at = 24; at < bytes.length; at += 16 + view.getUint32(at + 8, true)) {
    for (let k = 0; k < 16; k += 4) swap(at + k, 4);
  }
  return out;
}

test("reads big-endian pcap", () => {
  const list = [
    { sec: 1, nsec: 2, bytes: Uint8Array.of(1, 2, 3) },
    { sec: 3, nsec: 4, bytes: Uint8Array.of(9) },
  ];
  for (const micro of [false, true]) {
    const little = classic(list, micro);
    expect(readCapture(swapPcap(little), "x")).toEqual(readCapture(little, "x"));
  }
});

test("reads big-endian pcapng with a Simple Packet Block", () => {
  const words = [
    0x0a0d0d0a, 28, 0x1a2b3c4d, 0x00010000, 0xffffffff, 0xffffffff, 28, 1, 20, 0x00010000, 64, 20, 3, 20, 3,
    0x01020300, 20,
  ];
  const bytes = new Uint8Array(words.length * 4);
  words.forEach((word, i) => {
    new DataView(bytes.buffer).setUint32(i * 4, word);
  });
  const file = readCapture(bytes, "x");
  expect(file.format).toBe("pcapng");
  expect(file.frames.map((one) => [...one.bytes])).toEqual([[1, 2, 3]]);
});

describe("a corrupt file gives one error with the byte offset", () => {
  const whole = classic([{ sec: 1, nsec: 2, bytes: Uint8Array.of(1, 2, 3, 4) }]);
  const cut = (bytes: Uint8Array, at: number): unknown => {
    try {
      readCapture(bytes.subarray(0, at), "f.pcap");
    } catch (error) {
      return error;
    }
    return null;
  };

  test.each([
    [0, 0, "f.pcap: byte 0: the file is empty"],
    [3, 0, "f.pcap: byte 0: neither a pcap nor a pcapng file"],
    [10, 10, "f.pcap: byte 10: truncated: the file ends inside its header"],
    [30, 24, "f.pcap: byte 24: truncated: the file ends inside the header of frame 1"],
    [42, 40, "f.pcap: byte 40: truncated: 2 bytes of frame 1 are missing"],
  ])("truncated at byte %i", (at, byteOffset, message) => {
    const error = cut(whole, at) as CaptureError;
    expect(error).toBeInstanceOf(CaptureError);
    expect(error.byteOffset).toBe(byteOffset);
    expect(error.message).toBe(message);
  });

  test("any truncation or changed byte gives a CaptureError or a valid capture", async () => {
    const writer = new PcapngWriter();
    writer.addInterface("a", "b");
    writer.addFrame(0, 1, 2, ByteRange.of(Uint8Array.of(1, 2, 3)), {
      outgoing: true,
      comments: new CommentEncoder().encode(["c"]),
    });
    for (const good of [whole, writer.finish()]) {
      await fc.assert(
        fc.property(fc.nat(good.length), fc.nat(good.length - 1), fc.nat(255), (end, at, value) => {
          const bad = good.slice(0, end);
          if (at < end) bad[at] = value;
          try {
            expect(readCapture(bad, "x").frames.length).toBeLessThanOrEqual(3);
          } catch (error) {
            expect(error).toBeInstanceOf(CaptureError);
          }
        }),
        { numRuns: 2000 },
      );
    }
  });
});

describe("CaptureStream", () => {
  const pcapng = new PcapngWriter();
  pcapng.addInterface("a", "");
  const classicFrames = Array.from({ length: 5 }, (_none, i) => ({
    sec: i,
    nsec: 0,
    bytes: new Uint8Array(i * 7),
  }));
  for (const { sec, bytes } of classicFrames)
    pcapng.addFrame(0, sec, 0, ByteRange.of(bytes), { outgoing: false });

  test.each([
    ["pcap", classic(classicFrames)],
    ["pcapng", pcapng.finish()],
  ])("reads the same %s frames for any chunk boundaries", async (_format, whole) => {
    const expected = readCapture(whole, "x").frames;
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 90 }), { maxLength: 12 }), (sizes) => {
        const stream = new CaptureStream("x");
        const frames: CapturedFrame[] = [];
        let at = 0;
        for (const size of [...sizes, whole.length]) {
          frames.push(...stream.push(whole.slice(at, at + size)));
          at += size;
        }
        expect([...frames, ...stream.finish()]).toEqual(expected);
      }),
      { numRuns: 200 },
    );
  });

  test("returns the frames that precede corruption", () => {
    const damaged = classic(classicFrames);
    new DataView(damaged.buffer, damaged.byteOffset).setUint32(24 + 16 + 8, 1e9);
    const stream = new CaptureStream("x");
    expect(() => stream.push(damaged)).toThrow(
      expect.objectContaining({ before: [expect.objectContaining({ sec: 0 })] }),
    );
  });
});

test("reports compressed files and unsupported link types", () => {
  expect(() => readCapture(Uint8Array.of(0x1f, 0x8b, 8, 0), "a.pcap.gz")).toThrow(
    "a.pcap.gz: byte 0: the file is compressed with gzip: unpack it first (gunzip)",
  );
  const wifi = new PcapWriter(false, 127);
  wifi.add(0, 0, Uint8Array.of(1), 0, 1);
  expect(() => pcapText(wifi.finish(), "wifi.pcap")).toThrow(
    "unsupported link type IEEE802_11_RADIO (802.11 plus radiotap header)",
  );
});

test("the UTF-8 codec agrees with TextEncoder", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "binary" }), (text) => {
      expect([...utf8Encode(text)]).toEqual([...new TextEncoder().encode(text)]);
      expect(utf8Decode(utf8Encode(text))).toBe(text);
    }),
  );
});

test("comments of any text become padded options, and later ones leave them intact", () => {
  const invalidBytes = "a\udc80b";
  const texts = [
    "",
    "plain",
    "grün",
    invalidBytes,
    "x".repeat(9000),
    "y".repeat(9000),
    "z".repeat(20_000),
    "w".repeat(70_000),
    "end",
  ];
  const option = (text: string) => {
    const bytes = utf8Encode(text).subarray(0, 0xffff);
    const header = Uint8Array.of(1, 0, bytes.length, bytes.length >> 8);
    return text === ""
      ? ""
      : Buffer.concat([header, bytes, new Uint8Array(-bytes.length & 3)]).toString("hex");
  };
  const encoder = new CommentEncoder();
  const lists = texts.flatMap((text) => [[text], ["four", text, "ab"]]);
  const encoded = lists.map((list) => encoder.encode(list));
  expect(encoded.map((bytes) => Buffer.from(bytes).toString("hex"))).toEqual(
    lists.map((list) => list.map(option).join("")),
  );
});
