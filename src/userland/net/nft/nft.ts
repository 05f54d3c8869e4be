/** The nft command, version 1.0.6. All commands of one invocation or file form one transaction. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { asStatement, noteMade } from "../../../engine/core/provenance.ts";
import {
  NftError,
  nftAddChain,
  nftAddCounter,
  nftAddRule,
  nftAddTable,
  nftChain,
  nftDeleteChain,
  nftDeleteCounter,
  nftDeleteRule,
  nftDeleteTable,
  nftDeleteTableHandle,
  nftFlushChain,
  nftFlushRuleset,
  nftFlushTable,
  nftRenameChain,
  nftTable,
  nftTransaction,
  nftValidate,
} from "../../../engine/ctl/nft.ts";
import { nftAddObject, nftDeleteObject } from "../../../engine/ctl/nft-object.ts";
import {
  nftAddElements,
  nftAddSet,
  nftDeleteElements,
  nftDeleteSet,
  nftFlushSet,
} from "../../../engine/ctl/nft-set.ts";
import { selectorsIn } from "../../../engine/netfilter/nft/nft-family.ts";
import { NFT_EGRESS, type NftTable, nftOf } from "../../../engine/netfilter/nft/nft-table.ts";
import { WorkingFiles } from "../../../host/fs/working-files.ts";
import { NotModelledError, strerror, UsageError, withError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { CHAIN_END, type NftCommand } from "./command.ts";
import type { Includes } from "./definitions.ts";
import { doubtFlush } from "./flush-doubt.ts";
import { empties, IptablesTables } from "./iptables-tables.ts";
import { ruleText } from "./list.ts";
import type { ListOptions } from "./list-options.ts";
import { CommandParser } from "./parse/parser.ts";
import { getElements, list, listObjects, reset, setNamed } from "./query.ts";
import { errorText, NftTextError, type SourceLocation } from "./tokens.ts";

interface NftArgs {
  readonly text: string;
  /** Name of the input file, or "" for the command line. */
  readonly source: string;
  readonly version: boolean;
  readonly handles: boolean;
  readonly numeric: boolean;
  readonly stateless: boolean;
  /** Dry run (-c). */
  readonly check: boolean;
  readonly includes: Includes;
}

function parse(argv: readonly string[], context: ToolContext): NftArgs {
  const letters = new Set<string>();
  const words: string[] = [];
  const includeDirs: string[] = [];
  let file: string | null = null;
  for (let i = 0; i < argv.length; i++) {
    const long: Readonly<Record<string, string>> = {
      "--handle": "a",
      "--numeric": "n",
      "--stateless": "s",
      "--version": "v",
      "--check": "c",
    };
    const letter = Object.hasOwn(long, argv[i]) ? long[argv[i]] : undefined;
    if (argv[i] === "--") {
      words.push(...argv.slice(i + 1));
      break;
    }
    if (letter !== undefined) letters.add(letter);
    else if (argv[i] === "-I" || argv[i] === "--includepath") includeDirs.push(argv[++i] ?? missing("I"));
    else if (argv[i] === "-f" || argv[i] === "--file") file = argv[++i] ?? missing("f");
    else if (/^-[acnsv]+$/.test(argv[i])) for (const one of argv[i].slice(1)) letters.add(one);
    else if (/^-[^0-9]/.test(argv[i]) && words.length === 0) throw new NotModelledError(`nft ${argv[i]}`);
    else words.push(argv[i]);
  }
  const version = letters.has("v");
  if (file === null && words.length === 0 && !version) throw new UsageError("nft: no command specified");
  const { text, source } = file === null ? { text: words.join(" "), source: "" } : readFile(context, file);
  return {
    text,
    source,
    version,
    handles: letters.has("a"),
    numeric: letters.has("n"),
    stateless: letters.has("s"),
    check: letters.has("c"),
    includes: (name) => included(context, name, includeDirs),
  };
}

function missing(letter: string): never {
  throw new UsageError(`nft: option requires an argument -- '${letter}'`);
}

function readFile(context: ToolContext, name: string): { text: string; source: string } {
  if (name === "-" || name === "/dev/stdin") return { text: context.stdin, source: "/dev/stdin" };
  const text = context.files.get(name);
  if (text === undefined)
    throw new UsageError(
      `internal:0:0-0: Error: Could not open file "${name}": No such file or directory\n\n`,
    );
  return { text, source: name };
}

/**
 * Resolves an `include` name. Explicit paths are used as given; other names are searched in /etc, the -I
 * directories and the working directory. A wildcard may match no file.
 */
function included(
  { files }: ToolContext,
  name: string,
  includeDirs: readonly string[],
): readonly string[] | null {
  const plain = /^(\/|\.\.?\/)/.test(name);
  const candidates = plain
    ? [name.replace(/^\.\//, "")]
    : [...["/etc", ...includeDirs].map((dir) => `${dir}/${name}`), name];
  const pattern = (glob: string): RegExp =>
    new RegExp(
      `^${glob
        .replace(/[.+^${}()|[\]\\]/g, "\\$&")
        .replaceAll("*", "[^/]*")
        .replaceAll("?", "[^/]")}$`,
    );
  for (const glob of candidates) {
    if (files.has(glob)) return [files.get(glob)!];
    // The files beside the lab have no keys until they are read.
    const directory = glob.replace(/[^/]*$/, "");
    const beside =
      files instanceof WorkingFiles ? files.entriesOf(directory || ".").map((one) => directory + one) : [];
    const found = [...new Set([...files.keys(), ...beside])]
      .filter((file) => pattern(glob).test(file))
      .sort();
    if (found.length > 0) return found.map((file) => files.get(file)!);
  }
  return /[*?]/.test(name) ? [] : null;
}

function run(args: NftArgs, { ns, machine }: ToolContext): ToolOutput | string {
  if (args.version) return "nftables v1.0.6 (Lester Gooch #5)\n";
  const { handles, numeric, stateless } = args;
  const printed: string[] = [];
  const parser = new CommandParser(ns, args.text, args.includes);
  const commands = parser.parse();
  const errors: NftTextError[] = [...parser.errors];
  const iptables = new IptablesTables(ns, ns.kernel.usesNfTables());
  const attempt = (command: NftCommand): void => {
    try {
      const native = (): string => execute({ ns, handles, numeric, stateless }, command);
      printed.push(withLocation(command, () => iptables.execute(command, native)));
    } catch (error) {
      if (!(error instanceof NftTextError)) throw error;
      errors.push(error);
    }
  };
  try {
    if (errors.length === 0)
      nftTransaction(ns, () => {
        for (const command of commands) {
          const at = command.rule?.locations[0] ?? command.locations.command;
          const { text, line } = at.included ?? { text: args.text, line: at.line };
          asStatement(text, line + 1, line + 1, () => attempt(command));
        }
        if (args.check || errors.length > 0) throw new Rollback();
        iptables.commit();
        for (const command of commands.filter(({ verb }) => verb === "flush" || verb === "delete"))
          doubtFlush(machine, ns, `${command.verb} ${command.noun}`, (table) => empties(command, table));
      });
  } catch (error) {
    if (!(error instanceof Rollback)) throw error;
  }
  if (errors.length === 0) return printed.join("");
  // Syntax errors are printed first. Kernel errors are printed only if there are no other errors.
  const byStage = [0, 1, 2].map((stage) => errors.filter(({ message }) => stageOf(message) === stage));
  const shown = byStage[0].length + byStage[1].length > 0 ? [...byStage[0], ...byStage[1]] : byStage[2];
  const lines = args.text.split("\n");
  return {
    stdout: "",
    stderr: shown.map((error) => errorText(lines, args.source, error)).join(""),
    status: 1,
  };
}

/**
 * Runs commands in one transaction. `load` gets each of them, with the function that executes a command or throws its
 * error. Throws NftTextError if the resulting tables are invalid, and then changes nothing.
 */
export function loadCommands(
  ns: NetNs,
  commands: readonly NftCommand[],
  load: (command: NftCommand, run: (command: NftCommand) => void) => void,
): void {
  const options = { ns, handles: false, numeric: false, stateless: false };
  // Validating a table after each rule takes quadratic time.
  const changed = new Map<NftTable, NftCommand>();
  try {
    nftTransaction(ns, () => {
      for (const command of commands) {
        load(command, (one) => withLocation(one, () => execute(options, one)));
        const table = nftOf(ns).find(command.ref.family, command.ref.table);
        if (table === undefined || changed.has(table)) continue;
        table.isValidatedLater = true;
        changed.set(table, command);
      }
      for (const [table, command] of changed) {
        table.isValidatedLater = false;
        try {
          nftValidate(table);
        } catch (error) {
          if (!(error instanceof NftError)) throw error;
          const culprit = commands.find(({ rule }) => rule?.statements.some((one) => one === error.culprit));
          throw new NftTextError(kernelErrorText(command, error), (culprit ?? command).locations.command);
        }
      }
    });
  } finally {
    for (const table of changed.keys()) table.isValidatedLater = false;
  }
}

const SYNTAX =
  /^(syntax error|unknown identifier|redefinition|undefined symbol|File not found|Include nested|unknown chain)/;

/** Returns the stage that detects an error: 0 for the parser, 1 for evaluation, 2 for the kernel. */
function stageOf(message: string): number {
  if (SYNTAX.test(message)) return 0;
  return message.startsWith("Could not process rule") ? 2 : 1;
}

/** Thrown to roll back the transaction after a dry run or an error. */
class Rollback extends Error {}

/** Runs `work` and attaches a source location to any kernel error. */
function withLocation<T>(command: NftCommand, work: () => T): T {
  const errorOf = (error: NftError) =>
    new NftTextError(kernelErrorText(command, error), locationOf(command, error));
  return withError(NftError, work, errorOf);
}

/**
 * Formats a kernel error. nft detects a missing table or chain itself, before it contacts the kernel, except
 * when deleting it.
 */
function kernelErrorText({ verb, noun }: NftCommand, { code, place }: NftError): string {
  if (place === "overlap") return "interval overlaps with an existing one";
  if (place === "interval") return "element does not exist";
  const named =
    place === "table" || place === "chain" || place === "counter" || place === "set" || place === "object";
  const isSet = noun === "set" || noun === "map";
  const adds = verb === "add" || verb === "insert";
  const checkedByNft =
    verb === "list" ||
    (adds && (isSet || noun === "rule" || noun === "chain")) ||
    (verb === "flush" && isSet);
  return code === "ENOENT" && named && checkedByNft
    ? strerror(code)
    : `Could not process rule: ${strerror(code)}`;
}

function locationOf({ locations, rule }: NftCommand, { place, statement }: NftError): SourceLocation {
  if (place === "statement") return rule!.locations[statement];
  if (place === "element" || place === "overlap" || place === "interval")
    return locations.elements[statement];
  if (place === "table") return locations.table;
  if (place === "handle") return locations.handle;
  return place === "command" ? locations.command : locations.name;
}

/** Runs one command and returns its output. */
function execute(options: ListOptions, command: NftCommand): string {
  const { ns } = options;
  const { verb, noun, ref, name, object } = command;
  if (noun === "objects") return listObjects(options, command);
  if (verb === "get") return getElements(options, command);
  if (verb === "rename") {
    nftRenameChain(ns, ref, name, command.to);
    return "";
  }
  if (verb === "list") return list(options, command);
  if (verb === "reset") return reset(options, command);
  if (verb === "flush") {
    if (noun === "ruleset") nftFlushRuleset(ns, command.family);
    else if (noun === "table") nftFlushTable(ns, ref);
    else if (noun === "chain") nftFlushChain(ns, ref, name);
    else nftFlushSet(ns, ref, setNamed(ns, command).name);
  } else if (verb === "delete") {
    if (noun === "table" && ref.table === "") nftDeleteTableHandle(ns, ref.family, command.handle);
    else if (noun === "table") nftDeleteTable(ns, ref);
    else if (noun === "object") nftDeleteObject(ns, ref, object!, name);
    else if (noun === "chain") nftDeleteChain(ns, ref, name);
    else if (noun === "counter") nftDeleteCounter(ns, ref, name);
    else if (noun === "set" || noun === "map") nftDeleteSet(ns, ref, name);
    else if (noun === "element") nftDeleteElements(ns, ref, name, command.elements);
    else nftDeleteRule(ns, ref, name, command.handle);
  } else if (noun === "rule") addRule(ns, command);
  else add(ns, command);
  return "";
}

function add(
  ns: NetNs,
  {
    verb,
    noun,
    ref,
    name,
    comment,
    base,
    drops,
    packets,
    bytes,
    spec,
    elements,
    flags,
    object,
    work,
  }: NftCommand,
): void {
  const create = verb === "create";
  if (noun === "table") nftAddTable(ns, ref, create, comment, flags);
  else if (noun === "object") nftAddObject(ns, ref, object!, name, work!, create);
  else if (noun === "chain") nftAddChain(ns, ref, name, base, drops, create, comment);
  else if (noun === "counter") nftAddCounter(ns, ref, name, packets, bytes, create, comment);
  else if (noun === "set" || noun === "map") nftAddSet(ns, ref, name, spec!, elements, create);
  else nftAddElements(ns, ref, name, elements, create);
}

/** Adds a rule, after its anonymous chains. */
function addRule(ns: NetNs, command: NftCommand): void {
  const { ref, name, rulePlace, rule } = command;
  const { comment, sets, chains } = rule!;
  const statements = rule!.statements.map((statement) => {
    const body = chains.find(({ verdict }) => verdict === statement);
    if (body === undefined) return statement;
    const bound = nftTable(ns, ref).addAnonymousChain();
    for (const one of body.rules) {
      const inner = { ...command, name: bound.name, rule: one, rulePlace: CHAIN_END };
      withLocation(inner, () => addRule(ns, inner));
    }
    return { ...statement, chain: bound.name, bound };
  });
  const options = { ns, handles: false, numeric: false, stateless: true };
  const text = () => ruleText(options, ref, { statements, comment, handle: 0 });
  nftAddRule(ns, ref, name, rulePlace, { statements, comment, text }, sets);
  noteMade(text);
  const hook: number | undefined = nftChain(ns, ref, name).base?.hook;
  if (hook === NFT_EGRESS && statements.flatMap(selectorsIn).some((one) => one.text === "meta length"))
    ns.kernel.noteNotModelled(
      "`meta length` in an egress chain",
      "it leaves out the link-layer header",
      "filters",
    );
}

export const nft: Tool<NftArgs> = {
  name: "nft",
  parse,
  run,
};
