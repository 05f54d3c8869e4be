/** Compressed, rotated, damaged and changing capture files. */
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { decodeFiles } from "../../../src/questions/stitch/decode.ts";
import type { Source } from "../../../src/questions/stitch/frames.ts";
import { unpackedChunks } from "../../../src/questions/stitch/gunzip.ts";
import { reread } from "../../../src/questions/stitch/read.ts";
import { joinRotated } from "../../../src/questions/stitch/rotation.ts";
import { captureName } from "../../../src/questions/stitch/stitch.ts";
import { bytesSource } from "./captures.ts";
import { sighted } from "./sightings.ts";

const bytesOf = (script: string): Uint8Array => [...sighted(script)[0].read()][0];
const sourceOf = (read: Source["read"]): Source => ({ name: "c", path: "c.pcap", read });

test.each([
  ["two members", [gzipSync("a"), gzipSync("b")], Buffer.from("ab")],
  ["padding", [gzipSync("a"), Buffer.alloc(4)], Buffer.from("a")],
  [
    "gzip data after its start",
    [Buffer.from("a"), gzipSync("b")],
    Buffer.concat([Buffer.from("a"), gzipSync("b")]),
  ],
])("unpacks a file with %s", (_, chunks, contents) => {
  expect(Buffer.concat([...unpackedChunks(sourceOf(() => chunks))])).toEqual(contents);
});

test.each<[Record<string, number | null>, string[]]>([
  [{ "a.pcap": 5, "a.pcap1": 0, "a.pcap2": null }, ["a: a.pcap1 a.pcap"]],
  [{ "a.pcap": null, "a.pcap1": null }, ["a: a.pcap", "a: a.pcap1"]],
  [{ "x/a.pcap": 0, "y/a.pcap": 5 }, ["a: x/a.pcap", "a: y/a.pcap"]],
  [{ "1200.pcap": 0, "1201.pcap": 5 }, ["1200: 1200.pcap 1201.pcap"]],
  [
    { "n1001.pcap": 0, "b.pcap": 0, "n1002.pcap": 0, "n1001.pcap1": 5 },
    ["n1001: n1001.pcap n1001.pcap1", "b: b.pcap", "n1002: n1002.pcap"],
  ],
])("files that start at the seconds %j, or are empty, are the captures %j", (starts, expected) => {
  const sources = Object.entries(starts).map(([path, sec]) => ({
    ...bytesSource(
      captureName(path.split("/").at(-1)!),
      sec === null ? new Uint8Array() : bytesOf(`udp +${sec} c +1 c`),
    ),
    path,
  }));
  expect(
    joinRotated(sources).map(
      (one) => `${one.name}: ${[one, ...(one.continuations ?? [])].map(({ path }) => path).join(" ")}`,
    ),
  ).toEqual(expected);
});

test("a rotated file that ends in its header is an error", () => {
  const cut = bytesSource("c", bytesOf("udp c").subarray(0, 20));
  expect(() => joinRotated([sourceOf(() => [bytesOf("udp c")]), cut])).toThrow("truncated");
});

test("an error of the file system passes unchanged", () => {
  const source = sourceOf(() => {
    throw new Error("EIO");
  });
  expect(() => decodeFiles([source], "")).toThrow("EIO");
});

test("a file must not shrink between two readings", () => {
  const versions = ["udp c c", "udp c"].map(bytesOf);
  const frames = decodeFiles([sourceOf(() => versions.splice(0, 1))], "");
  expect(() => [...reread(frames, [1])]).toThrow("c.pcap changed while it was read; stop the capture first");
});
