/**
 * The bpf match (libxt_bpf.c, net/netfilter/xt_bpf.c) runs a classic BPF program, given as `LENGTH,CODE JT JF
 * K,…`.
 */
import { NotModelledError } from "../../../../util/errors.ts";
import { BPF_WORDS, bpfCheckClassic, bpfNotModelled, bpfRun } from "../../../core/bpf.ts";
import { requireCiphertext } from "../../../core/stand-in-cipher.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { rejectRule } from "../checks.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";

export interface BpfMatch {
  readonly name: "bpf";
  /** Four numbers per instruction. */
  readonly program: readonly number[];
}

const MAX_INSTRUCTIONS = 64;

/** The mask of each instruction field. Like sscanf, parsing truncates larger values. */
const FIELDS = [0xffff, 0xff, 0xff, 0xffffffff];

function parseProgram(text: string): number[] {
  const head = /^\s*([+-]?\d+),/.exec(text);
  if (head === null) return parameterProblem("bpf: error parsing program length");
  const length = Number(head[1]) & 0xffff;
  if (length === 0) parameterProblem("bpf: illegal zero length program");
  if (length > MAX_INSTRUCTIONS) parameterProblem("bpf: number of instructions exceeds maximum");
  const program: number[] = [];
  const instructions = text.split(",").slice(1);
  for (const [i, one] of instructions.entries()) {
    if (one === "" && i === instructions.length - 1) break;
    if (i >= length) parameterProblem("bpf: real program length exceeds the encoded length parameter");
    const numbers = /^\s*([+-]?\d+)\s+([+-]?\d+)\s+([+-]?\d+)\s+([+-]?\d+)/.exec(one);
    if (numbers === null) return parameterProblem(`bpf: error at instr ${i}`);
    program.push(...FIELDS.map((mask, field) => (Number(numbers[field + 1]) & mask) >>> 0));
  }
  if (program.length !== length * BPF_WORDS)
    parameterProblem("bpf: parsed program length is less than the encoded length parameter");
  return program;
}

/** Formats the instructions, without the leading length. */
function instructionsText(program: readonly number[]): string {
  const instructions: string[] = [];
  for (let at = 0; at < program.length; at += BPF_WORDS)
    instructions.push(program.slice(at, at + BPF_WORDS).join(" "));
  return instructions.join(",");
}

export const BPF: XtMatch<BpfMatch> = {
  name: "bpf",
  family: "both",
  options: [
    { name: "bytecode", arg: true },
    { name: "object-pinned", arg: true },
  ],
  noOptionError: "bpf: one of --bytecode or --pinned is required",
  init: () => ({ name: "bpf", program: [] }),
  parse: ({ name, value }) => {
    if (name === "object-pinned") parameterProblem("bpf: failed to get bpf object");
    const program = parseProgram(value);
    const missing = bpfNotModelled(program);
    if (missing >= 0) throw new NotModelledError(`iptables -m bpf: ancillary load ${missing}`);
    return { program };
  },
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "content",
  save: ({ program }) => ` --bytecode "${program.length / BPF_WORDS},${instructionsText(program)}"`,
  // libxt_bpf omits the leading space and prints a trailing NUL.
  print: ({ program }) => `match bpf ${instructionsText(program)}\0`,
  check: ({ program }) => {
    if (!bpfCheckClassic(program)) rejectRule("bpf");
  },
  run: ({ program }) => {
    const ops = Int32Array.from(program);
    const count = program.length / BPF_WORDS;
    return (skb) => {
      requireCiphertext(skb);
      return matchIf(bpfRun(ops, 0, count, skb) !== 0);
    };
  },
};
