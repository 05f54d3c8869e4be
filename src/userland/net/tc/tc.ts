/** `tc` (iproute2 6.1): configures egress qdiscs, classes and filters. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import {
  classful,
  type Mode,
  type QdiscSpec,
  qdiscByHandle,
  qdiscDelete,
  qdiscSet,
  qdiscsOf,
} from "../../../engine/ctl/qdisc.ts";
import { classDelete, classSet, filterAdd, filterDelete } from "../../../engine/ctl/traffic-class.ts";
import { Htb } from "../../../engine/sched/htb.ts";
import { PRIOMAP, Prio } from "../../../engine/sched/prio.ts";
import { majorOf, ROOT } from "../../../engine/sched/qdisc.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { rtnetlinkFailure } from "../ip/ip-options.ts";
import { namedNamespace } from "../netns-files.ts";
import { formatUsage } from "../usage.ts";
import { fqCodelOptions, fqOptions } from "./fair.ts";
import { buildFilter, filtersText, handleTest, parseFilterArgs } from "./filter.ts";
import { classOptions, classStatistics, classText, htbOptions, inDumpOrder } from "./htb.ts";
import { qdiscText, statistics } from "./list.ts";
import { netemOptions } from "./netem.ts";
import { tbfOptions } from "./tbf.ts";
import { classIdText, illegal, parseClassId, parseSize } from "./units.ts";

const USAGE = formatUsage("tc [OPTION]... OBJECT [COMMAND] [ARGUMENT]...", {
  Objects: ["qdisc", "class", "filter"],
  Options: ["-statistics", "-netns NETNS"],
});
const QDISC_USAGE = formatUsage("tc qdisc [COMMAND] dev DEV [root|parent ID] [handle ID] [QDISC]", {
  Commands: ["show", "add", "change", "replace", "del"],
  Qdiscs: [
    "netem",
    "tbf rate RATE burst SIZE limit SIZE",
    "htb",
    "prio",
    "pfifo",
    "bfifo",
    "pfifo_fast",
    "sfq",
    "fq",
    "fq_codel",
  ],
});
const SHOW = /^(?:show|list|ls|lst|sho|sh|li|l)$/;
const DELETE = /^(?:delete|del|dele|delet)$/;

interface TcArgs {
  readonly object: "qdisc" | "class" | "filter";
  readonly command: string;
  readonly operands: readonly string[];
  readonly withStats: boolean;
  readonly netns: string | null;
}

function parseTc(argv: readonly string[]): TcArgs {
  const args = [...argv];
  let withStats = false;
  let netns: string | null = null;
  while (args[0]?.startsWith("-")) {
    const option = args.shift()!;
    if (/^-s(?:t.*)?$|^-statistics$|^-stats$/.test(option)) withStats = true;
    else if (/^-(?:n|netns)$/.test(option)) netns = args.shift() ?? null;
    else if (!/^-(?:p|pretty|N|numeric|nm|names)$/.test(option)) throw new NotModelledError(`tc ${option}`);
  }
  const name = args.shift() ?? "help";
  const object = (["qdisc", "class", "filter"] as const).find((one) => one.startsWith(name));
  if (name === "help") throw new UsageError(USAGE, 0);
  if (/^(?:chain|action|actions|monitor|exec)$/.test(name)) throw new NotModelledError(`tc ${name}`);
  if (object === undefined) throw new UsageError(`Object "${name}" is unknown, try "tc help".`, 255);
  const command = args.shift() ?? "show";
  return { object, command, operands: args, withStats, netns };
}

/** The `dev`, `root`, `parent`, `handle` and `classid` arguments, which precede the type in any order. */
interface Location {
  readonly dev: string;
  readonly parent: number;
  readonly handle: number;
  readonly rest: readonly string[];
}

function fail(message: string): never {
  throw new UsageError(message, 1);
}

function parseLocation({ operands, object }: TcArgs): Location {
  const found = { dev: "", parent: 0, handle: 0 };
  const rest: string[] = [];
  for (let i = 0; i < operands.length; i++) {
    const arg = operands[i];
    if (arg === "dev") found.dev = operands[++i] ?? "";
    else if (arg === "root") found.parent = ROOT;
    else if (arg === "parent") found.parent = parseClassId(operands[++i] ?? "") ?? illegal(arg);
    else if ((arg === "handle" && object === "qdisc") || (arg === "classid" && object === "class"))
      found.handle =
        parseClassId(/:/.test(operands[i + 1] ?? "") ? operands[++i] : `${operands[++i]}:`) ?? illegal(arg);
    else if (arg === "ingress" || arg === "clsact") throw new NotModelledError(`tc ${object} ${arg}`);
    else if (object === "filter" && /^(?:protocol|prio|pref|preference|handle)$/.test(arg))
      rest.push(arg, operands[++i] ?? "");
    else {
      rest.push(...operands.slice(i));
      break;
    }
  }
  return { ...found, rest };
}

function deviceOf(ns: NetNs, name: string): NetDevice {
  if (name === "") throw new SysError("ENODEV", "");
  return devLoad(ns, name) ?? fail(`Cannot find device "${name}"`);
}

function bands(args: readonly string[]): QdiscSpec {
  const at = args.indexOf("priomap");
  const option = args[args[0] === "bands" ? 2 : 0];
  if (option !== undefined && option !== "priomap") fail(`What is "${option}"?`);
  const count = args[0] === "bands" ? Number(args[1]) : 3;
  const map = at < 0 ? PRIOMAP : args.slice(at + 1).map(Number);
  if (!Number.isInteger(count) || count < 2 || count > 16) fail('Illegal "bands"');
  if (map.some((band) => !(band >= 0 && band < count))) fail('"priomap" element is out of bands');
  return { kind: "prio", bands: count, priomap: [...map, ...PRIOMAP.slice(map.length)] };
}

function specOf([kind, ...args]: readonly string[]): QdiscSpec {
  switch (kind) {
    case "netem":
      return { kind, options: netemOptions(args) };
    case "tbf":
      return { kind, options: tbfOptions(args) };
    case "htb":
      return { kind, ...htbOptions(args) };
    case "prio":
      return bands(args);
    case "pfifo":
    case "bfifo": {
      const unknown = args[args[0] === "limit" ? 2 : 0];
      if (unknown !== undefined) fail(`${kind}: unknown parameter "${unknown}"`);
      return { kind, limit: args.length === 0 ? null : parseSize(args[1] ?? "", "limit") };
    }
    case "fq":
      return { kind, options: fqOptions(args) };
    case "fq_codel":
      return { kind, options: fqCodelOptions(args) };
    case "sfq":
    case "pfifo_fast": {
      const isPerturbed = args[0] === "perturb" && kind === "sfq";
      const more = isPerturbed ? args[2] : args[0];
      if (more !== undefined) throw new NotModelledError(`tc qdisc ${kind} ${more}`);
      if (isPerturbed && !/^\d+$/.test(args[1] ?? "")) fail('Illegal "perturb"');
      return isPerturbed ? { kind, perturbSec: Number(args[1]) } : { kind };
    }
    default:
      if (
        /^(?:fq_pie|codel|cake|red|choke|hfsc|drr|mq|mqprio|multiq|noqueue|pie|taprio|etf|cbq|gred|plug)$/.test(
          kind,
        )
      )
        throw new NotModelledError(`tc qdisc ${kind}`);
      throw new SysError("ENOENT", "Error: Specified qdisc kind is unknown.");
  }
}

const modeOf = (command: string): Mode | null =>
  command === "add" || command === "change" || command === "replace" ? command : null;

function qdisc(args: TcArgs, ns: NetNs): string {
  const { dev, parent, handle, rest } = parseLocation(args);
  if (args.command === "help") throw new UsageError(QDISC_USAGE, 0);
  if (SHOW.test(args.command)) {
    const devices = dev === "" ? ns.devices() : [deviceOf(ns, dev)];
    return devices.map((one) => qdiscText(one, dev === "", args.withStats)).join("");
  }
  const mode = modeOf(args.command);
  if (DELETE.test(args.command)) qdiscDelete(deviceOf(ns, dev), { parent, handle }, rest[0] ?? null);
  else if (mode === null)
    throw new UsageError(`Command "${args.command}" is unknown, try "tc qdisc help".`, 255);
  else if (rest.length === 0) throw new SysError("EEXIST", "Error: Exclusivity flag on, cannot modify.");
  else {
    const spec = specOf(rest);
    qdiscSet(deviceOf(ns, dev), mode, { parent, handle }, spec);
  }
  return "";
}

function classesText(dev: NetDevice, withStats: boolean): string {
  let text = "";
  for (const one of qdiscsOf(dev)) {
    if (one instanceof Htb)
      for (const own of inDumpOrder(one.classes.values()))
        text += `${classText(own)}\n${withStats ? classStatistics(own) : ""}`;
    else if (one instanceof Prio && one.kind === "prio")
      text += one.bands
        .map((band, i) => {
          const leaf = band.handle === 0 ? "" : `leaf ${classIdText(band.handle)} `;
          return `class prio ${classIdText(one.handle | (i + 1))} parent ${classIdText(one.handle)} ${leaf}\n${withStats ? statistics(band) : ""}`;
        })
        .join("");
  }
  return text;
}

function classes(args: TcArgs, ns: NetNs): string {
  const { dev, parent, handle, rest } = parseLocation(args);
  if (SHOW.test(args.command)) return dev === "" ? "" : classesText(deviceOf(ns, dev), args.withStats);
  const device = deviceOf(ns, dev);
  const owner = qdiscByHandle(device, handle === 0 ? parent : handle);
  if (!(owner instanceof Htb) || (parent > 0 && majorOf(parent) !== majorOf(handle)))
    throw new SysError("EINVAL", "");
  if (DELETE.test(args.command)) {
    classDelete(owner, handle);
    return "";
  }
  const mode = modeOf(args.command);
  if (mode === null) throw new UsageError(`Command "${args.command}" is unknown, try "tc class help".`, 255);
  if (rest[0] !== "htb") throw new NotModelledError(`tc class ${rest[0] ?? ""}`);
  classSet(ns, owner, handle, parent, classOptions(rest.slice(1), owner.quantumRatio), mode);
  return "";
}

function filters(args: TcArgs, ns: NetNs): string {
  const { dev, parent, rest } = parseLocation(args);
  const device = deviceOf(ns, dev);
  const root = qdiscsOf(device)[0];
  const handle = parent === 0 || parent === ROOT ? (root?.handle ?? 0) : parent;
  if (SHOW.test(args.command)) {
    const shown = qdiscByHandle(device, handle);
    if (parent === ROOT || !(shown instanceof Htb || shown instanceof Prio)) return "";
    const location = parent === 0 ? `parent ${classIdText(handle)} ` : "";
    return filtersText(shown.filters, location, args.withStats);
  }
  const { filters: list } = classful(ns, dev, handle);
  if ((handle & 0xffff) !== 0) throw new NotModelledError("tc filter attached to a class");
  const operands = parseFilterArgs(rest);
  if (args.command === "add") filterAdd(list, buildFilter(operands, list));
  else if (DELETE.test(args.command))
    filterDelete(list, operands.priority, operands.handle === "" ? null : handleTest(operands.handle));
  else throw new NotModelledError(`tc filter ${args.command}`);
  return "";
}

function namespaceOf({ netns }: TcArgs, context: ToolContext): NetNs {
  if (netns === null) return context.ns;
  return (
    namedNamespace(context, netns) ??
    fail(`Cannot open network namespace "${netns}": No such file or directory`)
  );
}

const OBJECTS = { qdisc, class: classes, filter: filters };

export const tc: Tool<TcArgs, string> = {
  name: "tc",
  parse: parseTc,
  run: (args, context) => OBJECTS[args.object](args, namespaceOf(args, context)),
  failure(error, args) {
    const output = rtnetlinkFailure(error, 2);
    const more = args?.object === "filter" ? "We have an error talking to the kernel\n" : "";
    return { ...output, stderr: output.stderr + more };
  },
};
