/** The `bridge` command and its `fdb` object (iproute2 6.1 bridge/fdb.c). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import { FDB_FLAGS, type FdbDumpEntry, fdbDump } from "../../../engine/ctl/fdb.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { formatMac } from "../../../engine/wire/address.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { contextIn, type Tool, type ToolContext, type ToolOutput } from "../../command/tool.ts";
import { invarg, isCommand } from "../ip/args.ts";
import { namedNetns } from "../ip/ip-netns.ts";
import { rtnetlinkFailure } from "../ip/ip-options.ts";
import {
  aliasedField,
  type Field,
  field,
  fieldsJson,
  fieldsText,
  listField,
  wordField,
} from "../ip/link-detail.ts";
import { toJson } from "../ip/link-format.ts";
import { prettyLines } from "../ip/pretty-json.ts";
import { formatUsage } from "../usage.ts";
import { type BridgeArgs, FAILED, parseBridge, requireDevice } from "./bridge-args.ts";
import { changeFdb, FDB_CHANGES } from "./fdb-change.ts";
import { fdbGet } from "./fdb-get.ts";
import { runLink } from "./link.ts";
import { runVlan } from "./vlan.ts";

/** Exit status when the kernel rejects `bridge fdb get`. */
const GET_FAILED = 254;

function isFdbGet(args: BridgeArgs | null): boolean {
  return args?.object === "fdb" && args.operands[0] === "get";
}

const RUNNERS = { fdb: runFdb, link: runLink, vlan: runVlan, version: () => "bridge utility, 6.1.0\n" };

export const bridge: Tool<BridgeArgs> = {
  name: "bridge",
  parse: parseBridge,
  run(args, caller) {
    const context = args.netns === "" ? caller : contextIn(caller, namedNetns(caller, args.netns));
    const result = RUNNERS[args.object](args, context);
    const isJson = args.json && args.object !== "version";
    return isJson && args.pretty && typeof result === "string" ? prettyLines(result) : result;
  },
  failure: (error, args) => rtnetlinkFailure(error, isFdbGet(args) ? GET_FAILED : FAILED),
};

const FDB_USAGE = formatUsage("bridge fdb [COMMAND] [MAC] [dev DEV] [OPTION]...", {
  Commands: ["show", "get", "add", "append", "replace", "delete"],
  Options: [
    "self",
    "master",
    "permanent",
    "static",
    "dynamic",
    "vlan N",
    "dst ADDRESS",
    "port PORT",
    "vni N",
    "via DEV",
    ...Object.keys(FDB_FLAGS),
  ],
  Filters: ["br DEV", "brport DEV", "vlan N", "state STATE", "dynamic"],
});

/** Subcommands in the order in which do_fdb matches abbreviations. */
const FDB_VERBS = ["add", "append", "replace", "delete", "get", "show", "lst", "list", "flush"];

function runFdb(args: BridgeArgs, context: ToolContext): ToolOutput | string {
  const [command = "show", ...rest] = args.operands;
  const verb = FDB_VERBS.find((name) => command !== "" && name.startsWith(command));
  if (verb === "show" || verb === "list" || verb === "lst") return showFdb(rest, args, context);
  if (verb === undefined || !(verb in FDB_CHANGES)) {
    if (command === "help") return { stdout: "", stderr: FDB_USAGE, status: FAILED };
    if (verb === "get") return formatEntries([fdbGet(rest, context)], true, args);
    if (verb === "flush") throw new NotModelledError(`bridge fdb ${command}`);
    throw new UsageError(`Command "${command}" is unknown, try "bridge fdb help".`, FAILED);
  }
  changeFdb(verb, rest, context);
  return "";
}

/**
 * Adds the state named by `arg` to the filter. Learned entries are listed without a state, so theirs is "".
 */
function addStateFilter(arg: string, states: Set<string>): void {
  if (isCommand(arg, "permanent")) states.add("permanent");
  else if (isCommand(arg, "static", "temp")) states.add("static");
  else if (isCommand(arg, "reachable", "dynamic")) states.add("");
  else if (isCommand(arg, "stale")) states.add("stale");
  else if (arg === "all") for (const state of ["permanent", "static", "", "stale"]) states.add(state);
  else throw invarg("invalid state", arg);
}

function showFdb(operands: readonly string[], args: BridgeArgs, context: ToolContext): string {
  const filter: { dev?: NetDevice; br?: NetDevice } = {};
  let vlan = 0;
  let dynamic = false;
  const states = new Set<string>();
  // iproute2 ignores all other arguments, including a bare device name.
  for (let i = 0; i < operands.length; i++) {
    const arg = operands[i];
    if (arg === "br") filter.br = requireDevice(operands[++i], context);
    else if (arg === "brport" || arg === "dev") filter.dev = requireDevice(operands[++i], context);
    else if (arg === "vlan") vlan = Number(operands[++i]);
    else if (arg === "state") addStateFilter(operands[++i] ?? "", states);
    else if (arg === "dynamic") dynamic = true;
  }
  const entries = fdbDump(context.ns, filter).filter(
    (entry) =>
      (vlan === 0 || entry.vlan === vlan) &&
      (states.size === 0 || states.has(entry.state)) &&
      !(dynamic && entry.state === "permanent"),
  );
  return formatEntries(entries, filter.dev === undefined, args);
}

function formatEntries(
  entries: readonly FdbDumpEntry[],
  withDev: boolean,
  { json, stats }: BridgeArgs,
): string {
  const fieldsOf = (entry: FdbDumpEntry): Field[] => entryFields(entry, withDev, stats);
  if (json) return `${toJson(entries.map(fieldsOf).map(fieldsJson))}\n`;
  return entries.map((entry) => `${fieldsText(fieldsOf(entry))}${entry.state}\n`).join("");
}

/** With `stats`, the text includes the seconds since the last use and update. */
function entryFields(entry: FdbDumpEntry, withDev: boolean, stats: boolean): Field[] {
  const mac = formatMac(entry.macHi, entry.macLo);
  const age = (atNs: number): number => Math.floor((entry.dev.ns.kernel.sim.now - atNs) / SEC);
  const fields = [wordField(mac, "mac", mac)];
  if (withDev) fields.push(aliasedField("dev", "ifname", entry.dev.name));
  if (entry.dst !== null) fields.push(field("dst", formatIp(entry.dst)));
  if (entry.vlan !== 0) fields.push(field("vlan", entry.vlan));
  if (entry.port !== null) fields.push(field("port", entry.port));
  if (entry.vni !== null) fields.push(field("vni", entry.vni));
  if (entry.via !== null) fields.push(aliasedField("via", "viaIf", entry.via.listedName));
  if (entry.linkNetnsid >= 0) fields.push(aliasedField("link-netnsid", "linkNetNsId", entry.linkNetnsid));
  if (stats && (entry.master !== null || entry.dst !== null))
    fields.push(aliasedField("used", null, `${age(entry.usedNs)}/${age(entry.updatedNs)}`));
  fields.push(listField("flags", flagsOf(entry)));
  if (entry.master !== null) fields.push(field("master", entry.master.name));
  return [...fields, aliasedField(null, "state", entry.state)];
}

function flagsOf({ master, flags }: FdbDumpEntry): string[] {
  const names = Object.entries(FDB_FLAGS).flatMap(([name, bit]) => ((flags & bit) === 0 ? [] : name));
  return master === null ? ["self", ...names] : names;
}
