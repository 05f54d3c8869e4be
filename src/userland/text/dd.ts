/** dd of coreutils 9.1. */

import { sysErrorText, UsageError } from "../../util/errors.ts";
import { bytewise, joinedText } from "../../util/utf8.ts";
import { helpError } from "../command/options.ts";
import { output, type Utility } from "./utility.ts";

const UNITS: Record<string, number> = {
  "": 1,
  c: 1,
  w: 2,
  b: 512,
  k: 1024,
  K: 1024,
  kB: 1000,
  M: 1 << 20,
  MB: 1e6,
};

function size(text: string): number {
  const found = /^(\d+)([A-Za-z]*)$/.exec(text);
  const unit = found === null ? undefined : UNITS[found[2]];
  if (found === null || unit === undefined) throw new UsageError(`dd: invalid number: ‘${text}’`, 1);
  return Number(found[1]) * unit;
}

export const dd: Utility = (argv, context) => {
  const operands = new Map(argv.map((word) => [word.replace(/=.*/s, ""), word.replace(/^[^=]*=?/s, "")]));
  for (const key of operands.keys())
    if (!["if", "of", "bs", "ibs", "obs", "count", "skip", "status", "conv", "iflag", "oflag"].includes(key))
      throw helpError("dd", `unrecognized operand ‘${key}’`);
  const block = size(operands.get("bs") ?? operands.get("ibs") ?? "512");
  const from = size(operands.get("skip") ?? "0") * block;
  const source = bytewise(operands.has("if") ? context.read(operands.get("if")!) : context.stdin);
  const infinite = /^\/dev\/(?:zero|u?random)$/.test(operands.get("if") ?? "");
  const count = operands.has("count") ? size(operands.get("count")!) * block : source.length;
  const have = infinite ? source.repeat(Math.ceil((from + count) / source.length)) : source;
  const taken = have.slice(from, from + count);
  const text = joinedText(taken);
  const target = operands.get("of");
  if (target !== undefined) {
    const failed = sysErrorText(() => context.write(target, text));
    if (failed !== null) throw new UsageError(`dd: failed to open '${target}': ${failed}`, 1);
  }
  const [full, part] = [Math.floor(taken.length / block), Number(taken.length % block > 0)];
  const summary =
    operands.get("status") === "none" ? "" : `${full}+${part} records in\n${full}+${part} records out\n`;
  return output(target === undefined ? text : "", 0, summary);
};
