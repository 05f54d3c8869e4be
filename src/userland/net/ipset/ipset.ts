/** `ipset` 7.17: manages the namespace's IP sets through engine/ctl/ipset.ts. */
import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  ipsetAdd,
  ipsetAddMember,
  ipsetAll,
  ipsetCreate,
  ipsetDel,
  ipsetDelMember,
  ipsetDestroy,
  ipsetFlush,
  ipsetGet,
  ipsetHasMember,
  ipsetRename,
  ipsetSwap,
  ipsetTest,
} from "../../../engine/ctl/ipset.ts";
import { SET_YES } from "../../../engine/netfilter/ipset/ip-set.ts";
import { IpsetError, type IpsetReason } from "../../../engine/netfilter/ipset/set-type.ts";
import { UsageError, withError } from "../../../util/errors.ts";
import { hashString } from "../../../util/hash.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { IPSET_USAGE, type IpsetArgs, parseIpset, splitLine } from "./args.ts";
import { parseElements } from "./elements.ts";
import { parseElementOptions, parseMemberPosition } from "./entry-args.ts";
import { syntaxError, usageError } from "./errors.ts";
import { listText, saveText } from "./list.ts";
import { createOptions, setType } from "./types.ts";

const VERSION = "ipset v7.17";

/** The messages that ipset prints for kernel errors (lib/errcode.c). */
const ERROR_MESSAGES: Readonly<Record<IpsetReason, string>> = {
  "no such set": "The set with the given name does not exist",
  "set exists": "Set cannot be created: set with the same name already exists",
  "second name": "Set cannot be renamed: a set with the new name already exists",
  busy: "Set cannot be destroyed: it is in use by a kernel component",
  referenced: "Set cannot be renamed: it is in use by another system",
  "type mismatch": "The sets cannot be swapped: their type does not match",
  exists: "Element cannot be added to the set: it's already added",
  missing: "Element cannot be deleted from the set: it's not added",
  full: "Hash is full, cannot add more elements",
  "null element": "Null-valued element, cannot be stored in a hash type of set",
  "bad cidr": "The value of the CIDR parameter of the IP address is invalid",
  "no timeout": "Timeout cannot be used: set was created without timeout support",
  "no skbinfo": "Skbinfo mapping cannot be used: set was created without skbinfo support",
  "no counters": "Packet/byte counters cannot be used: set was created without counter support",
  "no comment": "Comment cannot be used: set was created without comment support",
  "out of range": "Element is out of the range of the set",
  "range size": "The range you specified exceeds the size limit of the set type",
  "no member": "Set to be added/deleted/tested as element does not exist.",
  loop: "Sets with list:set type cannot be added to the set.",
  "list full": "The set is full, more elements cannot be added.",
  "no reference": "The set to which you referred with 'before' or 'after' is not added to the set.",
};
const NO_SECOND_SET = "Sets cannot be swapped: the second set does not exist";
const MAX_NAME = 31;
const MAX_BITMAP = 65536;

function errorText({ reason }: IpsetError, args: IpsetArgs | null): string {
  return reason === "second name" && args?.command === "swap" ? NO_SECOND_SET : ERROR_MESSAGES[reason];
}

function create(ns: NetNs, { name, operands, exist }: IpsetArgs): void {
  if (name.length > MAX_NAME) throw syntaxError(`setname '${name}' is longer than ${MAX_NAME} characters`);
  const type = setType(operands[0]);
  const options = createOptions(type, operands.slice(1), hashString(`${ns.name} ${name}`));
  if (
    type.name === "bitmap:ip" &&
    options.range[1] - options.range[0] >= MAX_BITMAP * 2 ** (32 - options.netmask)
  )
    throw new IpsetError("range size");
  ipsetCreate(ns, name, type, options, exist);
}

function add(ns: NetNs, { name, operands, exist }: IpsetArgs): void {
  const { set } = ipsetGet(ns, name);
  if (set.type.kind === "list") {
    ipsetAddMember(ns, name, operands[0], parseMemberPosition(operands.slice(1)), exist);
    return;
  }
  const elements = parseElements(set.type, set.options, operands[0]);
  const options = parseElementOptions(set.type, operands.slice(1));
  for (const element of elements) ipsetAdd(ns, name, element, options, exist);
}

function del(ns: NetNs, { name, operands, exist }: IpsetArgs): void {
  const { set } = ipsetGet(ns, name);
  try {
    if (set.type.kind === "list") ipsetDelMember(ns, name, operands[0]);
    else for (const element of parseElements(set.type, set.options, operands[0])) ipsetDel(ns, name, element);
  } catch (error) {
    if (!(exist && error instanceof IpsetError && error.reason === "missing")) throw error;
  }
}

function test(ns: NetNs, { name, operands, quiet }: IpsetArgs): ToolOutput {
  const { set } = ipsetGet(ns, name);
  const found =
    set.type.kind === "list"
      ? ipsetHasMember(ns, name, operands[0])
      : ipsetTest(ns, name, parseElements(set.type, set.options, operands[0])[0]) === SET_YES;
  const text = found ? `Warning: ${operands[0]} is in set ${name}.` : `${operands[0]} is NOT in set ${name}.`;
  return { stdout: "", stderr: quiet ? "" : `${text}\n`, status: found ? 0 : 1 };
}

function list(ns: NetNs, args: IpsetArgs): string {
  const sets = args.name === "" ? ipsetAll(ns) : [ipsetGet(ns, args.name)];
  if (args.command === "save" || args.output === "save")
    return sets.map((set) => saveText(ns, set, args.sorted)).join("");
  if (args.namesOnly) return sets.map(({ name }) => `${name}\n`).join("");
  return sets.map((set) => listText(ns, set, args)).join("\n");
}

/** Runs one command per line. It stops at the first error and does not undo earlier lines. */
function restore(args: IpsetArgs, context: ToolContext): void {
  const text = args.file === "" ? context.stdin : context.files.get(args.file);
  if (text === undefined)
    throw new UsageError(`Cannot open ${args.file} for reading: No such file or directory`, 1);
  text.split("\n").forEach((line, i) => {
    const operands = splitLine(line);
    if (operands.length === 0 || operands[0].startsWith("#") || operands[0] === "COMMIT") return;
    const given = parseIpset(operands);
    try {
      perform({ ...given, exist: given.exist || args.exist }, context);
    } catch (error) {
      if (error instanceof IpsetError)
        throw new UsageError(`Error in line ${i + 1}: ${errorText(error, given)}`, 1);
      if (error instanceof UsageError && error.status === 1)
        throw new UsageError(`Error in line ${i + 1}: ${error.message}`, 1);
      throw error;
    }
  });
}

const CHANGES: Readonly<Record<string, (ns: NetNs, args: IpsetArgs) => void>> = {
  create,
  add,
  del,
  destroy: (ns, { name }) => ipsetDestroy(ns, name === "" ? null : name),
  flush: (ns, { name }) => ipsetFlush(ns, name === "" ? null : name),
  rename: (ns, { name, operands }) => ipsetRename(ns, name, operands[0]),
  swap: (ns, { name, operands }) => ipsetSwap(ns, name, operands[0]),
};

/** Runs a `create` or `add` line of `ipset save`. Throws UsageError or NotModelledError. */
export function restoreSavedLine(ns: NetNs, line: string): void {
  const args = parseIpset(splitLine(line));
  if (args.command !== "create" && args.command !== "add")
    throw usageError("expected the output of `ipset save`");
  const errorOf = (error: IpsetError) => new UsageError(errorText(error, args), 1);
  withError(IpsetError, () => CHANGES[args.command](ns, args), errorOf);
}

function perform(args: IpsetArgs, context: ToolContext): ToolOutput {
  const { command } = args;
  const { ns } = context;
  const output = (stdout: string): ToolOutput => ({ stdout, stderr: "", status: 0 });
  if (command === "test") return test(ns, args);
  if (command === "list" || command === "save") {
    const text = list(ns, args);
    if (args.file === "") return output(text);
    context.files.set(args.file, text);
  } else if (command === "restore") restore(args, context);
  else if (command === "version") return output(`${VERSION}, protocol version: 7\n`);
  else if (command === "help") return output(`${VERSION}\n\n${IPSET_USAGE}`);
  else CHANGES[command]?.(ns, args);
  return output("");
}

export const ipset: Tool<IpsetArgs, ToolOutput> = {
  name: "ipset",
  parse: (argv, { machine }) => {
    if (argv.some((arg) => /^--?r(?:esolve)?$/.test(arg)))
      machine.kernel.noteNotModelled("ipset -resolve", "addresses are listed as numbers", "none");
    return parseIpset(argv);
  },
  run: perform,
  failure: (error, args) =>
    error instanceof IpsetError ? errorOutput(errorText(error, args), 1, args) : null,
  usageFailure: ({ message, status }, args) => errorOutput(message, status, args),
};

function errorOutput(text: string, status: number, args: IpsetArgs | null): ToolOutput {
  return { stdout: "", stderr: args?.quiet === true ? "" : `${VERSION}: ${text}\n`, status };
}
