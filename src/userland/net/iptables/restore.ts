/** The commands iptables-restore and ip6tables-restore (iptables/iptables-restore.c). */
import { usageText, waitWarning } from "../../../engine/iptables-cli/command.ts";
import { type RestoreArgs, RestoreError, Restorer } from "../../../engine/iptables-cli/restore.ts";
import { Getopt, type LongOption } from "../../../engine/libxtables/getopt.ts";
import { type Family, programOf } from "../../../engine/libxtables/options.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { NotModelledError, UsageError, withError } from "../../../util/errors.ts";
import type { Tool, ToolOutput } from "../../command/tool.ts";

const LONG: readonly LongOption[] = [
  { name: "counters", arg: "none", key: "c" },
  { name: "verbose", arg: "none", key: "v" },
  { name: "version", arg: "none", key: "V" },
  { name: "test", arg: "none", key: "t" },
  { name: "help", arg: "none", key: "h" },
  { name: "noflush", arg: "none", key: "n" },
  { name: "modprobe", arg: "required", key: "M" },
  { name: "table", arg: "required", key: "T" },
  { name: "wait", arg: "optional", key: "w" },
  { name: "wait-interval", arg: "optional", key: "W" },
];

function parse(
  argv: readonly string[],
  context: { stdin: string; files: Files },
  family: Family,
): RestoreArgs {
  const program = `${programOf(family)}-restore`;
  const getopt = new Getopt(argv, "bcvVthnwWM:T:");
  const seen = new Set<string>();
  const files: string[] = [];
  let table: string | null = null;
  let warnings = "";
  for (let opt = getopt.next(LONG); opt.kind !== "end"; opt = getopt.next(LONG)) {
    if (opt.kind === "word") files.push(opt.word);
    else if (opt.kind !== "option")
      throw new RestoreError(
        `${program}: ${getoptMessage(opt)}\nTry \`${program} -h' for more information.\n`,
        1,
      );
    else if (opt.key === "T") table = opt.value;
    else if (opt.key === "h" || opt.key === "V") throw new NotModelledError(`${program} -${opt.key}`);
    else if (opt.key === "w" || opt.key === "W")
      warnings += waitOption(opt.key, opt.value ?? getopt.argument(), program);
    else if (opt.key === "b") warnings += "-b/--binary option is not implemented\n";
    else if (opt.key === "v" && seen.has("v")) throw new NotModelledError(`${program} -vv`);
    if (opt.kind === "option") seen.add(opt.key);
  }
  files.push(...argv.slice(getopt.index));
  if (files.length > 1) throw new RestoreError("Unknown arguments found on commandline\n", 1);
  const text = files.length === 0 ? context.stdin : context.files.get(files[0]);
  if (text === undefined) throw new RestoreError(`Can't open ${files[0]}: No such file or directory\n`, 1);
  if (seen.has("W") && !seen.has("w"))
    throw new RestoreError(`${warnings}Option --wait-interval requires option --wait\n`, 1);
  const [counters, noflush, test, verbose] = ["c", "n", "t", "v"].map((key) => seen.has(key));
  return { family, counters, noflush, test, verbose, table, text, warnings };
}

/** Validates the value of -w or -W and returns any warning for stderr. */
function waitOption(letter: "w" | "W", value: string | null, program: string): string {
  const errorOf = ({ message }: UsageError) =>
    new RestoreError(usageText(program, message, "Error occurred at line: 0\n"), 2);
  return withError(UsageError, () => waitWarning(letter, value), errorOf);
}

/** Returns the message of getopt_long(3) for an option that it rejects. */
export function getoptMessage(opt: { kind: "missing" | "unknown"; text: string }): string {
  const long = opt.text.startsWith("--");
  const missing = long
    ? `option '${opt.text}' requires an argument`
    : `option requires an argument -- '${opt.text.slice(1)}'`;
  const unknown = long ? `unrecognized option '${opt.text}'` : `invalid option -- '${opt.text.slice(1)}'`;
  return opt.kind === "missing" ? missing : unknown;
}

const toolOf = (family: Family): Tool<RestoreArgs, ToolOutput> => ({
  name: `${programOf(family)}-restore`,
  parse: (argv, context) => parse(argv, context, family),
  run: (args, { ns }) => {
    const restorer = new Restorer(ns, args);
    const stdout = restorer.run();
    return { stdout, stderr: args.warnings + restorer.warnings.join(""), status: 0 };
  },
  usageFailure: (error, args): ToolOutput | null =>
    error instanceof RestoreError
      ? { stdout: error.stdout, stderr: (args?.warnings ?? "") + error.message, status: error.status }
      : null,
});

export const iptablesRestoreTool = toolOf("ip");
export const ip6tablesRestoreTool = toolOf("ip6");
