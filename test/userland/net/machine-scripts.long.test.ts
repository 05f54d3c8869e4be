/**
 * Runs each `machine-scripts/NAME.sh` and compares its output with `NAME.txt`, which was recorded on Debian
 * 12 (with Linux 6.1 where the kernel matters). `ipv6-*` ran in a new network namespace of Linux 6.18.
 */

import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { maskUsage } from "./mask-usage.ts";

const DIRECTORY = new URL("machine-scripts/", import.meta.url);
const SOURCE =
  "---\nsegments: { lan: { subnet: 192.168.200.0/24 } }\nmachines: { m: { lan: 192.168.200.1 } }\n---\n";
const SOURCE6 = "---\nipv6: true\nsegments: { lan: { subnet: 10.0.0.0/8 } }\nmachines: { m: {} }\n---\n";

/** Masks for values that vary between real runs: times, random numbers and memory-dependent sizes. */
const MASKS: readonly (readonly [RegExp, string])[] = [
  [/[\d.]+ ?ms\b/g, "T ms"],
  [/^rtt min.*/gm, "rtt"],
  [/^\d\d:\d\d:\d\d\.\d+/gm, "TIME"],
  [/^\[ *\d+\.\d+\]/gm, "[TIME]"],
  [/TS val \d+ ecr \d+/g, "TS"],
  [/wscale \d+/g, "wscale"],
  [/\bwin \d{2,4}\b/g, "win"],
  [/\b(seq|ack) \d{6,}/g, "$1 N"],
  [/\b(id|ID|ident)([ =])\d+/g, "$1$2N"],
  [/^((?:tcp|udp|icmp) +\d+) \d+/gm, "$1 N"],
  [/\b(?:[\da-f]{2}:){5}[\da-f]{2}\b/g, "MAC"],
  [/expires \d+sec/g, "expires"],
  [/^\d+: /gm, "N: "],
];

function normalize(text: string): string {
  return MASKS.reduce((rest, [pattern, mask]) => rest.replace(pattern, mask), text).replace(/[ \t]+$/gm, "");
}

const names = readdirSync(DIRECTORY).flatMap((file) => (file.endsWith(".sh") ? [file.slice(0, -3)] : []));

test.each(names)("%s", (name) => {
  const read = (extension: string): string =>
    readFileSync(new URL(`${name}.${extension}`, DIRECTORY), "utf8");
  const { stdout, stderr } = createLab({ source: name.startsWith("ipv6-") ? SOURCE6 : SOURCE }).shell(
    "m",
    `exec 2>&1\n${read("sh")}`,
  );
  expect(normalize(maskUsage(stdout + stderr))).toBe(normalize(read("txt")));
});
