/** nsenter(1) from util-linux 2.38: runs a command in another network namespace. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Coroutine } from "../../host/process.ts";
import { SysError, UsageError } from "../../util/errors.ts";
import { readOptions, type Syntax, tryHelp } from "../command/options.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";
import { namespaceOfFile } from "./netns-files.ts";

interface NsenterArgs {
  /** Path of the namespace, or null to stay in the caller's. */
  readonly path: string | null;
  readonly command: readonly string[];
}

/** The other namespace types have no effect, because a machine has only one of each. */
const SYNTAX: Syntax = {
  letters: "+at:n::m::u::i::p::C::F",
  longs: {
    all: "a",
    target: "t",
    net: "n",
    mount: "m",
    uts: "u",
    ipc: "i",
    pid: "p",
    cgroup: "C",
    "no-fork": "F",
  },
  usage: tryHelp("nsenter"),
};

function parse(argv: readonly string[]): NsenterArgs {
  const { options, operands } = readOptions("nsenter", argv, SYNTAX);
  const given = new Map(options.map(({ option, value }) => [option, value]));
  const target = given.get("t");
  if (target !== undefined && !/^[0-9]+$/.test(target))
    throw new UsageError(`nsenter: failed to parse pid: '${target}'`);
  if (target === undefined && given.has("a"))
    throw new UsageError("nsenter: no target PID specified for --all");
  if (target === undefined && given.get("n") === "")
    throw new UsageError("nsenter: neither filename nor target pid supplied for ns/net");
  const path = given.get("n") || (given.has("n") || given.has("a") ? `/proc/${target}/ns/net` : null);
  return { path, command: operands.length > 0 ? operands : ["bash"] };
}

/** Resolves a namespace file, falling back to the namespace's name in the lab. */
function namespaceAt(path: string, context: ToolContext): NetNs {
  const name = path.slice(path.lastIndexOf("/") + 1);
  const found =
    namespaceOfFile(path, context) ??
    (path.startsWith("/proc/")
      ? undefined
      : context.machine.kernel.namespaces.find(
          (ns) => ns.name === name || (ns.path !== "" && ns.path.endsWith(`/${name}`)),
        ));
  if (found === undefined) throw new SysError("ENOENT", path);
  return found;
}

function* run(args: NsenterArgs, context: ToolContext): Coroutine<ToolOutput> {
  const ns = args.path === null ? context.ns : namespaceAt(args.path, context);
  return yield* context.exec(args.command, ns);
}

export const nsenter: Tool<NsenterArgs, ToolOutput> = {
  name: "nsenter",
  parse,
  run,
  failure(_error, args): ToolOutput | null {
    if (args?.path == null) return null;
    return {
      stdout: "",
      stderr: `nsenter: cannot open ${args.path}: No such file or directory\n`,
      status: 1,
    };
  },
};
