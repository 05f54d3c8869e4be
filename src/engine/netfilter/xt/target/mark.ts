/**
 * The MARK and CONNMARK targets (libxt_MARK.c, libxt_CONNMARK.c; xt_mark.c and xt_connmark.c in
 * net/netfilter).
 */

import type { NetNs } from "../../../core/net-ns.ts";
import type { Skb } from "../../../core/skb.ts";
import { exclusiveOptions, type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { hex, markOption, numberOption } from "../../../libxtables/values.ts";
import { setConnmark } from "../../conntrack/connmark.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { pathOnly, XT_CONTINUE, type XtTarget } from "../extension.ts";

/** Sets the packet mark to `(skb.mark & ~mask) ^ mark`. */
export interface MarkTarget {
  readonly name: "MARK";
  readonly mark: number;
  readonly mask: number;
}

export interface ConnmarkTarget {
  readonly name: "CONNMARK";
  readonly mode: "set" | "save" | "restore";
  readonly mark: number;
  /** Mode "set" uses only `ctMask`. Modes "save" and "restore" use both masks. */
  readonly ctMask: number;
  readonly nfMask: number;
  /** The number of bits to shift the mark left. A negative value shifts right. */
  readonly shift: number;
}

const MARK_ORDER = ["set-mark", "and-mark", "or-mark", "xor-mark", "set-xmark"];
const MARK_OPTIONS = ["set-xmark", "set-mark", "and-mark", "or-mark", "xor-mark"];

/** Converts a mark option to the value and mask of `(mark & ~mask) ^ value`. */
function markOperands(extension: string, opt: ParsedOption): { mark: number; mask: number } {
  if (opt.name === "set-xmark" || opt.name === "set-mark") {
    const [mark, mask] = markOption(extension, opt);
    return { mark, mask: opt.name === "set-mark" ? mask | mark : mask };
  }
  const bits = numberOption(extension, opt, 0, 0xffffffff) | 0;
  if (opt.name === "and-mark") return { mark: 0, mask: ~bits };
  return { mark: bits, mask: opt.name === "or-mark" ? bits : 0 };
}

/** Describes `(mark & ~mask) ^ value` as the simplest equivalent operation. */
function markChange(mark: number, mask: number): string {
  if (mark === 0) return `and ${hex(~mask)}`;
  if (mark === mask) return `or ${hex(mark)}`;
  if (mask === 0) return `xor ${hex(mark)}`;
  return mask === -1 ? `set ${hex(mark)}` : `xset ${hex(mark)}/${hex(mask)}`;
}

export const MARK: XtTarget<MarkTarget> = {
  name: "MARK",
  family: "both",
  options: exclusiveOptions(MARK_OPTIONS),
  order: MARK_ORDER,
  noOptionError: "MARK: One of the --set-xmark, --{and,or,xor,set}-mark options is required",
  init: () => ({ name: "MARK", mark: 0, mask: 0 }),
  parse: (opt) => markOperands("MARK", opt),
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: ({ mark, mask }) => ` --set-xmark ${hex(mark)}/${hex(mask)}`,
  print: ({ mark, mask }) => ` MARK ${markChange(mark, mask)}`,
  run:
    ({ mark, mask }) =>
    (skb) => {
      skb.mark = (skb.mark & ~mask) ^ mark;
      return XT_CONTINUE;
    },
};

function parseConnmark(opt: ParsedOption): Partial<ConnmarkTarget> {
  const { name } = opt;
  if (name === "save-mark" || name === "restore-mark")
    return { mode: name === "save-mark" ? "save" : "restore" };
  if (MARK_OPTIONS.includes(name)) {
    const { mark, mask } = markOperands("CONNMARK", opt);
    return { mode: "set", mark, ctMask: mask };
  }
  if (name.endsWith("-shift-mark")) {
    const bits = numberOption("CONNMARK", opt, 0, MAX_SHIFT);
    return { shift: name.startsWith("left") ? bits : -bits };
  }
  const mask = numberOption("CONNMARK", opt, 0, 0xffffffff) | 0;
  if (name === "mask") return { ctMask: mask, nfMask: mask };
  return name === "ctmask" ? { ctMask: mask } : { nfMask: mask };
}

const MAX_SHIFT = 32;
const CONNMARK_MODES = [...MARK_OPTIONS, "save-mark", "restore-mark"];

/** Shifts a mark. As on x86, only the low five bits of the count are used. */
function shifted(mark: number, shift: number): number {
  return shift < 0 ? mark >>> -shift : mark << shift;
}

function apply({ mode, mark, ctMask, nfMask, shift }: ConnmarkTarget, ns: NetNs, skb: Skb): void {
  const conn = ctOf(skb);
  if (conn === null) return;
  if (mode === "set") setConnmark(ns, conn, shifted((conn.mark & ~ctMask) ^ mark, shift) | 0);
  else if (mode === "save") setConnmark(ns, conn, (conn.mark & ~ctMask) ^ shifted(skb.mark & nfMask, shift));
  else skb.mark = (skb.mark & ~nfMask) ^ shifted(conn.mark & ctMask, shift);
}

/** Formats the shift, as in ` left-shift-mark 8`. */
function shiftText({ shift }: ConnmarkTarget, prefix: string): string {
  return shift === 0 ? "" : ` ${prefix}${shift < 0 ? "right" : "left"}-shift-mark ${Math.abs(shift)}`;
}

function copyText({ mode, ctMask, nfMask }: ConnmarkTarget): string {
  if (ctMask === -1 && nfMask === -1) return mode;
  if (ctMask === nfMask) return `${mode} mask ${hex(nfMask)}`;
  return mode === "save"
    ? `save nfmask ${hex(nfMask)} ctmask ~${hex(ctMask)}`
    : `restore ctmask ${hex(ctMask)} nfmask ~${hex(nfMask)}`;
}

export const CONNMARK: XtTarget<ConnmarkTarget> = {
  name: "CONNMARK",
  family: "both",
  options: [
    ...exclusiveOptions(MARK_OPTIONS, CONNMARK_MODES),
    { name: "save-mark", arg: false, excludes: CONNMARK_MODES.filter((name) => name !== "save-mark") },
    { name: "restore-mark", arg: false, excludes: CONNMARK_MODES.filter((name) => name !== "restore-mark") },
    { name: "left-shift-mark", arg: true },
    { name: "right-shift-mark", arg: true },
    { name: "ctmask", arg: true, excludes: ["mask"] },
    { name: "nfmask", arg: true, excludes: ["mask"] },
    { name: "mask", arg: true, excludes: ["ctmask", "nfmask"] },
  ],
  order: ["set-mark", "save-mark", "restore-mark", ...MARK_ORDER.slice(1), "ctmask", "nfmask", "mask"],
  init: () => ({ name: "CONNMARK", mode: "set", mark: 0, ctMask: -1, nfMask: -1, shift: 0 }),
  parse: parseConnmark,
  finish: (spec, seen) =>
    CONNMARK_MODES.some((name) => seen.has(name))
      ? spec
      : parameterProblem("CONNMARK target: No operation specified"),
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: (spec) =>
    (spec.mode === "set"
      ? ` --set-xmark ${hex(spec.mark)}/${hex(spec.ctMask)}`
      : ` --${spec.mode}-mark --nfmask ${hex(spec.nfMask)} --ctmask ${hex(spec.ctMask)}`) +
    shiftText(spec, "--"),
  print: (spec) =>
    ` CONNMARK ${spec.mode === "set" ? markChange(spec.mark, spec.ctMask) : copyText(spec)}${shiftText(spec, "")}`,
  holds: () => HOLDS_CONNTRACK,
  run: (spec) => (skb, ns) => {
    apply(spec, ns, skb);
    return XT_CONTINUE;
  },
};
