/** tr of coreutils 9.1, implemented as a byte translation table. */

import { CONTROL_ESCAPES } from "../../util/control-escapes.ts";
import { UsageError } from "../../util/errors.ts";
import { byteText, utf8Encode } from "../../util/utf8.ts";
import { helpError } from "../command/options.ts";
import { CLASSES } from "./regex.ts";
import { getopt, output, type Utility } from "./utility.ts";

/** Further repeats of `[c*N]` would matter only if both sets were this long. */
const MAX_REPEATS = 1 << 16;
const BYTES = Array.from({ length: 256 }, (_, byte) => byte);

const trError = (what: string): UsageError => new UsageError(`tr: ${what}`, 1);

/** Matches a class, `[=c=]`, `[c*n]`, a range or a single character. */
const ITEM =
  /\[:(\w*):\]|\[=([\s\S])=\]|\[(\\[0-7]{1,3}|\\?[\s\S])\*(\d*)\]|(\\[0-7]{1,3}|\\[\s\S]|[\s\S])(?:-(\\[0-7]{1,3}|\\[\s\S]|[\s\S]))?/g;

interface ByteSet {
  bytes: number[];
  /** The position of `[c*]`, which pads the set to the required length. */
  readonly filler: { readonly at: number; readonly byte: number } | null;
  readonly classes: readonly string[];
}

function characterOf(text: string): number {
  if (!text.startsWith("\\") || text.length === 1) return text.charCodeAt(0);
  const mark = text.slice(1);
  return /^[0-7]/.test(mark)
    ? Number.parseInt(mark, 8) & 0xff
    : (CONTROL_ESCAPES[mark] ?? mark).charCodeAt(0);
}

/** Expands a set operand to its bytes, in order. */
function setOf(word: string): ByteSet {
  const text = String.fromCharCode(...utf8Encode(word));
  const bytes: number[] = [];
  const classes: string[] = [];
  let filler: ByteSet["filler"] = null;
  for (const [, name, equal, repeated, count, first, last] of text.matchAll(ITEM)) {
    if (name !== undefined) {
      if (!Object.hasOwn(CLASSES, name)) throw trError(`invalid character class ‘${name}’`);
      const pattern = new RegExp(`[${CLASSES[name]}]`);
      classes.push(name);
      bytes.push(...BYTES.filter((byte) => byte < 0x80 && pattern.test(String.fromCharCode(byte))));
    } else if (equal !== undefined) bytes.push(characterOf(equal));
    else if (repeated !== undefined) {
      const byte = characterOf(repeated);
      const times = Number.parseInt(count || "0", count?.startsWith("0") ? 8 : 10);
      if (times === 0) filler = { at: bytes.length, byte };
      else for (let i = 0; i < Math.min(times, MAX_REPEATS); i++) bytes.push(byte);
    } else {
      const [from, to] = [characterOf(first), last === undefined ? characterOf(first) : characterOf(last)];
      if (to < from)
        throw trError(`range-endpoints of '${first}-${last}' are in reverse collating sequence order`);
      for (let byte = from; byte <= to; byte++) bytes.push(byte);
    }
  }
  return { bytes, filler, classes };
}

/** Pads the second set to `length` with `[c*]` or its last character. */
function filled({ bytes, filler }: ByteSet, length: number): number[] {
  const missing = Math.max(0, length - bytes.length);
  if (filler === null) return [...bytes, ...Array<number>(missing).fill(bytes.at(-1)!)];
  return [
    ...bytes.slice(0, filler.at),
    ...Array<number>(missing).fill(filler.byte),
    ...bytes.slice(filler.at),
  ];
}

function checkOperands(operands: readonly string[], deletes: boolean, squeezes: boolean): void {
  const [first, second] = operands;
  const max = deletes && !squeezes ? 1 : 2;
  const min = deletes === squeezes ? 2 : 1;
  if (first === undefined) throw helpError("tr", "missing operand");
  if (operands.length < min) {
    const why = deletes
      ? "Two strings must be given when both deleting and squeezing repeats."
      : "Two strings must be given when translating.";
    throw helpError("tr", `missing operand after ‘${first}’\n${why}`);
  }
  if (operands.length <= max) return;
  const why =
    max === 1 && operands.length === 2
      ? "\nOnly one string may be given when deleting without squeezing repeats."
      : "";
  throw helpError("tr", `extra operand ‘${max === 1 ? second : operands[2]}’${why}`);
}

/** Builds the translation table. It is the identity if there is no second set. */
function tableOf(from: readonly number[], second: ByteSet | null, truncates: boolean): number[] {
  const table = [...BYTES];
  if (second === null) return table;
  if (second.classes.some((name) => name !== "lower" && name !== "upper"))
    throw trError(
      "when translating, the only character classes that may appear in\nstring2 are 'upper' and 'lower'",
    );
  if (second.bytes.length === 0 && second.filler === null) {
    if (truncates || from.length === 0) return table;
    throw trError("when not truncating set1, string2 must be non-empty");
  }
  const to = truncates ? second.bytes : filled(second, from.length);
  from.slice(0, to.length).forEach((byte, i) => {
    table[byte] = to[i];
  });
  return table;
}

export const tr: Utility = (argv, context) => {
  const { flags, operands } = getopt(
    "tr",
    argv.map((word) => word.replace(/^-(\w*)C/, "-$1c")),
    "dsct",
    "",
    { "--delete": "d", "--squeeze-repeats": "s", "--complement": "c", "--truncate-set1": "t" },
  );
  const [deletes, squeezes] = [flags.has("d"), flags.has("s")];
  checkOperands(operands, deletes, squeezes);
  const first = setOf(operands[0]);
  const second = operands[1] === undefined ? null : setOf(operands[1]);
  const inFirst = new Set(first.bytes);
  const from = flags.has("c") ? BYTES.filter((byte) => !inFirst.has(byte)) : first.bytes;
  const table = tableOf(from, deletes ? null : second, flags.has("t"));
  const deleted = new Set(deletes ? from : []);
  const squeezed = new Set(squeezes ? (second?.bytes ?? from) : []);
  const out: number[] = [];
  for (const byte of utf8Encode(context.stdin)) {
    if (deleted.has(byte)) continue;
    const put = table[byte];
    if (put !== out.at(-1) || !squeezed.has(put)) out.push(put);
  }
  return output(byteText(Uint8Array.from(out)));
};
