/**
 * The connlabel match (libxt_connlabel.c, net/netfilter/xt_connlabel.c) tests and sets a connection's 128
 * label bits.
 */

import { SysError } from "../../../../util/errors.ts";
import { parseNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import type { Conn } from "../../conntrack/conn.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface ConnlabelMatch {
  readonly name: "connlabel";
  readonly bit: number;
  readonly set: boolean;
  readonly invert: boolean;
}

/** XT_CONNLABEL_MAXBIT */
const MAX_BIT = 127;
const WORDS = 4;

/** Parses a label number. Names need /etc/xtables/connlabel.conf, which Debian does not ship. */
function labelBit(text: string, warn: (line: string) => void): number {
  const bit = parseNumber(text);
  if (bit !== null) return bit;
  warn("Warning: cannot open /etc/xtables/connlabel.conf: No such file or directory");
  return parameterProblem(`label '${text}' not found or invalid value`);
}

function hasLabel(conn: Conn, bit: number): boolean {
  const labels = conn.extended?.labels ?? null;
  return labels !== null && ((labels[bit >> 5] >>> (bit & 31)) & 1) === 1;
}

function setLabel(conn: Conn, bit: number): void {
  const ext = conn.extend();
  ext.labels ??= new Int32Array(WORDS);
  ext.labels[bit >> 5] |= 1 << (bit & 31);
}

export const CONNLABEL: XtMatch<ConnlabelMatch> = {
  name: "connlabel",
  family: "both",
  options: [
    { name: "label", arg: true, invert: true, mandatory: true, minLength: 1 },
    { name: "set", arg: false },
  ],
  init: () => ({ name: "connlabel", bit: 0, set: false, invert: false }),
  parse: ({ name, value, invert, warn }) =>
    name === "set" ? { set: true } : { bit: labelBit(value, warn), invert },
  reads: ({ set }) => (set ? undefined : "path"),
  save: ({ bit, set, invert }) => `${not(invert)} --label "${bit}"${set ? " --set" : ""}`,
  print: ({ bit, set, invert }) => ` connlabel${not(invert)} ${bit}${set ? " set" : ""}`,
  check: ({ bit }) => {
    if (bit > MAX_BIT) throw new SysError("ERANGE", "connlabel");
  },
  holds: () => HOLDS_CONNTRACK,
  run:
    ({ bit, set, invert }) =>
    (skb) => {
      const conn = ctOf(skb);
      if (conn === null) return matchIf(invert);
      if (hasLabel(conn, bit)) return matchIf(!invert);
      if (!set) return matchIf(invert);
      setLabel(conn, bit);
      return matchIf(!invert);
    },
};
