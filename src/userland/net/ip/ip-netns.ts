/** `ip netns`: manages the named namespaces in /run/netns (iproute2 6.1 ip/ipnetns.c). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { noteMade } from "../../../engine/core/provenance.ts";
import { netnsSetId } from "../../../engine/ctl/netns.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { namedNamespace, namedNamespaces, namespaceOfFile } from "../netns-files.ts";
import { invarg, spelledOut } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import { toJson } from "./link-format.ts";

/** Returns the `ip netns` name of a namespace, or null if it has none. */
const netnsName = (ns: NetNs | null, context: ToolContext): string | null =>
  [...namedNamespaces(context)].find(([, one]) => one === ns)?.[0] ?? null;

/**
 * Replaces `link-netnsid` and `new-netnsid` in `text` with namespace names where they exist
 * (get_name_from_nsid).
 */
export function withNetnsNames(text: string, context: ToolContext): string {
  return text.replace(/ (link|new)-netnsid (\d+)/g, (number, what: string, id: string) => {
    const name = netnsName(context.ns.peerNetns[Number(id)], context);
    return name === null ? number : ` ${what}-netns ${name}`;
  });
}

/** Opens a namespace by name, as `ip -n` and `ip netns exec` do. */
export function namedNetns(context: ToolContext, name: string, status = 1): NetNs {
  const found = name.includes("/") ? namespaceOfFile(name, context) : namedNamespace(context, name);
  if (found === undefined) {
    throw new UsageError(`Cannot open network namespace "${name}": No such file or directory`, status);
  }
  return found;
}

/** Runs `ip netns` with the arguments that follow the object name. */
export function ipNetns(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): string | Coroutine<ToolOutput> {
  const [word = "list", ...rest] = argv;
  const command = spelledOut(word, COMMANDS);
  const { kernel } = context.machine;
  if (!options.all && rest.length > 0 && isInvalidName(rest[0]))
    throw new UsageError(`Invalid netns name "${rest[0]}"`, 255);
  if (["list", "show", "lst"].includes(command)) return listNetns(options, context);
  if (command === "add") {
    const name = requireName(rest);
    if (namedNamespace(context, name) !== undefined) {
      throw new UsageError(`Cannot create namespace file "/run/netns/${name}": File exists`, 1);
    }
    kernel.createNs(name, `/run/netns/${name}`);
    return "";
  }
  if (command === "delete") {
    for (const name of options.all ? [...namedNamespaces(context).keys()] : [requireName(rest)])
      deleteNetns(name, context);
    return "";
  }
  if (command === "exec" && options.all) {
    if (rest.length === 0) throw new UsageError("No command specified", 255);
    return execInAll(rest, context);
  }
  if (command === "exec") {
    if (rest.length === 0) throw new UsageError("No netns name specified", 1);
    if (rest.length === 1) throw new UsageError("No command specified", 255);
    return context.exec(rest.slice(1), namedNetns(context, rest[0], 255));
  }
  if (command === "pids") {
    const ns = namedNetns(context, requireName(rest));
    const pids = context.machine.processes.filter((process) => process.ns === ns).map(({ pid }) => pid);
    return pids.map((pid) => `${pid}\n`).join("");
  }
  if (command === "identify") {
    const pid = rest[0] === undefined || rest[0] === "self" ? context.process.pid : Number(rest[0]);
    const process = context.machine.processes.find((one) => one.pid === pid);
    if (process === undefined)
      throw new UsageError(`Cannot open network namespace: No such file or directory`, 1);
    const name = netnsName(process.ns, context);
    return `${name ?? ""}\n`;
  }
  if (command === "set") return setId(rest, context);
  if (["attach", "monitor", "list-id", "help"].includes(command)) {
    throw new NotModelledError(`ip netns ${command}`);
  }
  throw new UsageError(`Command "${command}" is unknown, try "ip netns help".`, 255);
}

function deleteNetns(name: string, context: ToolContext): void {
  const found = namedNamespace(context, name);
  if (found === undefined) {
    const text = `Cannot remove namespace file "/run/netns/${name}": No such file or directory`;
    throw new UsageError(text, 1);
  }
  // If the name is a symlink, remove only the link. Otherwise the file was the namespace's only reference.
  if (!context.files.symlinks.delete(`/run/netns/${name}`)) {
    const { kernel, processes } = context.machine;
    if (processes.some((one) => one.ns === found && one.exitStatus === null && one !== context.process))
      kernel.noteNotModelled(
        "a program in a deleted namespace",
        "the namespace ends at once, but Linux keeps it for the program",
        "listens",
      );
    kernel.deleteNs(found);
  }
  noteMade(context.machine.kernel, `removal of ${name}`);
}

function isInvalidName(name: string): boolean {
  return name === "" || name.length > 255 || name.includes("/") || name === "." || name === "..";
}

/** Runs a command in every named namespace, newest first, and ignores its exit status. */
function* execInAll(argv: readonly string[], context: ToolContext): Coroutine<ToolOutput> {
  for (const [name, ns] of [...namedNamespaces(context)].reverse()) {
    context.print(`\nnetns: ${name}\n`);
    const { stdout, stderr } = yield* context.exec(argv, ns);
    context.print(stdout);
    context.printError?.(stderr);
  }
  return { stdout: "", stderr: "", status: 0 };
}

/**
 * Assigns the ID by which the current namespace refers to another. `auto` picks the lowest free ID
 * (RTM_NEWNSID).
 */
function setId(args: readonly string[], context: ToolContext): string {
  const name = requireName(args);
  if (args.length === 1) throw new UsageError("No nsid specified", 1);
  const [, text] = args;
  if (text !== "auto" && !/^\d+$/.test(text)) throw invarg('Invalid "netnsid" value', text);
  netnsSetId(context.ns, namedNetns(context, name), text === "auto" ? null : Number(text));
  return "";
}

function requireName(args: readonly string[]): string {
  if (args.length === 0) throw new UsageError("No netns name specified", 1);
  return args[0];
}

/** Lists the named namespaces, newest first, with their IDs in the current namespace. */
function listNetns(options: IpOptions, context: ToolContext): string {
  const rows = [...namedNamespaces(context)]
    .reverse()
    .map(([name, ns]) => ({ name, id: context.ns.peerNetns.indexOf(ns) }));
  if (options.json) {
    return `${toJson(rows.map(({ name, id }) => (id < 0 ? { name } : { name, id })))}\n`;
  }
  return rows.map(({ name, id }) => (id < 0 ? `${name}\n` : `${name} (id: ${id})\n`)).join("");
}

/** In the order in which abbreviations match. */
const COMMANDS = "list show lst list-id help add set delete identify pids exec monitor attach".split(" ");
