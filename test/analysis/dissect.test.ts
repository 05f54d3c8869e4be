/** Compares the dissectors with golden files recorded from tcpdump 4.99.3 with TZ=UTC. */

import { readdirSync, readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type DissectOptions,
  Dissector,
  PLAIN,
  readingFromText,
} from "../../src/analysis/dissect/dissect.ts";
import type { StampStyle } from "../../src/analysis/dissect/time-stamp.ts";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { pcapText } from "../support/pcap-text.ts";

const FIXTURES = new URL("./fixtures/", import.meta.url);

/** Converts flags such as `evv` to the options of `tcpdump -nn -e -vv`. */
function optionsOf(flags: string): DissectOptions {
  return {
    link: flags.includes("e"),
    verbose: flags.split("v").length - 1,
    quiet: flags.includes("q"),
    absoluteSeq: flags.includes("S"),
    unchecked: flags.includes("K"),
    stamp: (flags.split("t").length - 1) as StampStyle,
  };
}

function fixture(name: string): Uint8Array {
  return readFileSync(new URL(name, FIXTURES));
}

describe("output matches tcpdump", () => {
  const goldens = readdirSync(FIXTURES).filter((name) => name.endsWith(".txt"));
  test.each(goldens)("%s", (golden) => {
    const [name, flags] = golden.split(".");
    const dissector = new Dissector(optionsOf(flags));
    const { frames, interfaces } = readCapture(fixture(`${name}.pcap`), name);
    const mine = frames.map((frame) => dissector.text(frame, interfaces[0].linkType));
    const real = Buffer.from(fixture(golden)).toString("latin1").trimEnd();
    expect(mine.join("\n").trimEnd().split("\n")).toEqual(real.split("\n"));
  });

  test("the golden files are found", () => {
    expect(goldens.length).toBeGreaterThanOrEqual(20);
  });
});

test("pcapText matches `tcpdump -nn -e -r`", () => {
  const real = Buffer.from(fixture("fragments.e.txt")).toString("latin1").trimEnd().split("\n");
  expect(pcapText(fixture("fragments.pcap"), "fragments.pcap")).toEqual(real);
});

test("the stderr banner has the file name, link type and snapshot length", () => {
  expect(readingFromText("a.pcap", 262144)).toBe(
    "reading from file a.pcap, link-type EN10MB (Ethernet), snapshot length 262144",
  );
});

/** Prefixes bytes with valid headers, so that they reach the inner dissectors. */
function frameLike(type: number, head: readonly number[], rest: Uint8Array): Uint8Array {
  return Uint8Array.from([2, 0x42, 0, 0, 0, 1, 2, 0x42, 0, 0, 0, 2, type >> 8, type & 255, ...head, ...rest]);
}

const IP_HEADS = [1, 2, 4, 6, 17, 50].map((proto) => [0x45, 0, 1, 0, 0, 1, 0, 0, 64, proto, 0, 0]);

test("never throws on arbitrary bytes", async () => {
  const bytes = fc.uint8Array({ maxLength: 120 });
  const frame = fc.oneof(
    bytes,
    bytes.map((rest) => frameLike(0x806, [], rest)),
    bytes.map((rest) => frameLike(0x86dd, [0x60, 0, 0, 0, 0, 80, 58, 255], rest)),
    fc.tuple(fc.constantFrom(...IP_HEADS), bytes).map(([head, rest]) => frameLike(0x800, head, rest)),
    bytes.map((rest) =>
      frameLike(0x800, [...IP_HEADS[4], 1, 2, 3, 4, 5, 6, 7, 8, 0, 53, 0, 53, 0, 90, 0, 0], rest),
    ),
  );
  for (const flags of ["", "e", "vv", "q"]) {
    const dissector = new Dissector(optionsOf(flags));
    await fc.assert(
      fc.property(frame, fc.nat(200), (one, extra) => {
        expect(dissector.frameText(one, one.length + extra)).toBeTypeOf("string");
      }),
      { numRuns: 400 },
    );
  }
});

test("relative sequence numbers start at 1 after a SYN", () => {
  const dissector = new Dissector({ ...PLAIN, stamp: 1 });
  const frames = readCapture(fixture("underlay.pcap"), "underlay").frames;
  const lines = frames.map((frame) => dissector.text(frame));
  expect(lines.some((line) => / seq 1:[0-9]+, ack 1,/.test(line))).toBe(true);
});
