/** od of coreutils 9.1: dumps bytes in one or more formats. */
import { CONTROL_ESCAPES } from "../../util/control-escapes.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { utf8Encode } from "../../util/utf8.ts";
import { rowsOf } from "./dumps.ts";
import { getopt, lastValue, output, type Utility, wholeText } from "./utility.ts";

interface DumpFormat {
  /** Bytes per field. */
  readonly size: number;
  /** Columns per field, including the leading space. */
  readonly width: number;
  readonly field: (bytes: Uint8Array, at: number) => string;
  /** Append the printable characters (suffix `z`). */
  readonly withText: boolean;
}

const LETTERS: ReadonlyMap<number, string> = new Map(
  Object.entries({ ...CONTROL_ESCAPES, 0: "\0" }).map(([name, c]) => [c.charCodeAt(0), `\\${name}`]),
);

const letter = (byte: number): string =>
  LETTERS.get(byte) ??
  (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : byte.toString(8).padStart(3, "0"));

/** Reads a little-endian integer. Bytes past the end are zero. */
function valueAt(bytes: Uint8Array, at: number, size: number): bigint {
  let value = 0n;
  for (let i = size - 1; i >= 0; i--) value = (value << 8n) | BigInt(bytes[at + i] ?? 0);
  return value;
}

const SIZES: Readonly<Record<string, number>> = { C: 1, S: 2, I: 4, L: 8 };
const RADIX: Readonly<Record<string, number>> = { d: 10, u: 10, o: 8, x: 16 };

/** Parses a type such as `x1`, `d2` or `cz`. */
function formOf(text: string): DumpFormat {
  const [, kind, given, mark] = /^([acdfoux])([CSIL]|\d*)(z?)$/.exec(text) ?? [];
  if (kind === undefined) throw new UsageError(`od: invalid type string ‘${text}’`, 1);
  if (kind === "a" || kind === "f") throw new NotModelledError(`od -t ${text}`);
  const withText = mark === "z";
  if (kind === "c") return { size: 1, width: 4, field: (bytes, at) => letter(bytes[at]), withText };
  const size = SIZES[given] ?? Number(given || 4);
  if (![1, 2, 4, 8].includes(size)) throw new UsageError(`od: invalid type string ‘${text}’`, 1);
  const radix = RADIX[kind];
  const largest = ((1n << BigInt(8 * size)) - 1n).toString(radix).length;
  const digits = kind === "d" ? (1n << BigInt(8 * size - 1)).toString().length + 1 : largest;
  const field = (bytes: Uint8Array, at: number): string => {
    const value = valueAt(bytes, at, size);
    const shown = (kind === "d" ? BigInt.asIntN(8 * size, value) : value).toString(radix);
    return kind === "o" || kind === "x" ? shown.padStart(digits, "0") : shown;
  };
  return { size, width: digits + 1, field, withText };
}

/** The traditional single-letter options and their types. */
const TRADITIONAL_TYPES: Readonly<Record<string, string>> = {
  b: "o1",
  c: "c",
  d: "u2",
  o: "o2",
  s: "d2",
  x: "x2",
  i: "d4",
  l: "d8",
};

/** Formats one row, padding its fields to the width of the widest format. */
function line(part: Uint8Array, form: DumpFormat, row: number, columns: number): string {
  const fields = row / form.size;
  const spare = columns - fields * form.width;
  let text = "";
  for (let i = 0; i * form.size < part.length; i++) {
    const before = Math.floor((spare * (fields - i)) / fields);
    const after = Math.floor((spare * (fields - i - 1)) / fields);
    text += form.field(part, i * form.size).padStart(form.width + before - after);
  }
  if (!form.withText) return text;
  const shown = Array.from(part, (byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : "."));
  return `${text.padEnd(columns)}  >${shown.join("")}<`;
}

export const od: Utility = (argv, context) => {
  // The value of -w is optional and must be attached.
  const words = argv.map((word) => (word === "-w" ? "-w32" : word));
  const options = getopt("od", words, "vbcdosxil", "AtNjw", {
    "--address-radix": "A",
    "--format": "t",
    "--read-bytes": "N",
    "--skip-bytes": "j",
    "--width": "w",
    "--output-duplicates": "v",
  });
  const { flags, values, operands } = options;
  const old = Object.keys(TRADITIONAL_TYPES).filter((one) => flags.has(one));
  const types = (values.get("t") ?? []).flatMap((text) => text.match(/[a-z](?:[CSIL]|\d*)z?/g) ?? [text]);
  const forms = [...old.map((one) => TRADITIONAL_TYPES[one]), ...types].map(formOf);
  if (forms.length === 0) forms.push(formOf("o2"));
  const from = Number(lastValue(options, "j") ?? 0);
  const length = Number(lastValue(options, "N") ?? Number.POSITIVE_INFINITY);
  const bytes = utf8Encode(wholeText("od", operands, context)).subarray(from, from + length);
  const base = { n: 0, d: 10, x: 16, o: 8 }[lastValue(options, "A") ?? "o"] ?? 8;
  const address = (at: number): string =>
    base === 0 ? "" : (at + from).toString(base).padStart(base === 16 ? 6 : 7, "0");
  const row = Number(lastValue(options, "w") ?? 16);
  const columns = Math.max(...forms.map(({ size, width }) => (row / size) * width));
  const text = rowsOf(bytes, row, flags.has("v"), (part, at) =>
    forms
      .map(
        (form, i) =>
          (i === 0 ? address(at) : " ".repeat(address(at).length)) + line(part, form, row, columns),
      )
      .join("\n"),
  );
  return output(text + (base === 0 ? "" : `${address(bytes.length)}\n`));
};
