/** The u32 match (libxt_u32.c, net/netfilter/xt_u32.c) tests 32-bit words at offsets from the IP header. */
import { rec } from "../../../core/flow-cache/recorder.ts";
import type { Skb } from "../../../core/skb.ts";
import { requireCiphertext } from "../../../core/stand-in-cipher.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";
import { U32Parser, type U32Test, u32Text } from "./u32-expression.ts";

export interface U32Match {
  readonly name: "u32";
  readonly tests: readonly U32Test[];
  readonly invert: boolean;
}

/** Reports whether all tests pass. A test that reads beyond the packet fails. */
function matches(tests: readonly U32Test[], skb: Skb): boolean {
  requireCiphertext(skb);
  for (let i = 0; i < tests.length; i++) if (!testPasses(tests[i], skb)) return false;
  return true;
}

/** Returns the bits of a loaded word that affect the steps from `first` up to the next `@`. */
function significantBits(location: U32Test["location"], first: number): number {
  let end = first;
  while (end < location.length && location[end].op !== "@") end++;
  let bits = -1;
  while (--end >= first) {
    const { op, value } = location[end];
    if (op === "&") bits &= value;
    else if (op === "<<") bits >>>= value;
    else bits <<= value;
  }
  return bits;
}

function testPasses({ location, values }: U32Test, { view, data, tail }: Skb): boolean {
  const lastWord = tail - data - 4;
  let base = 0;
  let position = location[0].value >>> 0;
  if (rec !== null) rec.reads(position, significantBits(location, 1));
  if (position > lastWord) return false;
  let value = view.getInt32(data + position);
  for (let step = 1; step < location.length; step++) {
    const { op, value: number } = location[step];
    if (op === "&") value &= number;
    else if (op === "<<") value <<= number;
    else if (op === ">>") value >>>= number;
    else {
      base += value >>> 0;
      position = number >>> 0;
      if (rec !== null) rec.reads(base + position, significantBits(location, step + 1));
      if (base + position > lastWord) return false;
      value = view.getInt32(data + base + position);
    }
  }
  const found = value >>> 0;
  for (let i = 0; i < values.length; i++) if (found >= values[i][0] && found <= values[i][1]) return true;
  return false;
}

export const U32: XtMatch<U32Match> = {
  name: "u32",
  family: "both",
  options: [{ name: "u32", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "u32", tests: [], invert: false }),
  parse: ({ value, invert }) => ({ tests: new U32Parser(value).tests(), invert }),
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "content",
  save: ({ tests, invert }) => `${not(invert)} --u32 "${u32Text(tests)}"`,
  print: ({ tests, invert }) => ` u32 ${invert ? "! " : ""}"${u32Text(tests)}"`,
  run:
    ({ tests, invert }) =>
    (skb) =>
      matchIf(matches(tests, skb) !== invert),
};
