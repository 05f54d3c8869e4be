/** `ipvsadm` 1.31: manages the namespace's virtual services through `engine/ctl`. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  connList,
  destAdd,
  destDel,
  destEdit,
  flush,
  getTimeouts,
  serviceAdd,
  serviceDel,
  serviceEdit,
  serviceList,
  setTimeouts,
  zero,
} from "../../../engine/ctl/ipvs.ts";
import { syncDaemonStart, syncDaemonStop } from "../../../engine/ctl/ipvs-sync.ts";
import { moduleLoad } from "../../../engine/ctl/module.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { renderDaemons } from "./daemon.ts";
import { byName, byNumber, type EndpointFormatter, hostNames } from "./names.ts";
import { IPVSADM_USAGE, tryHelp } from "./options.ts";
import { type IpvsadmArgs, NO_SCHEDULER, parseIpvsadm } from "./parse.ts";
import { renderConns, renderList, renderRules } from "./render.ts";

const NO_IPVS =
  "Can't initialize ipvs: Protocol not available\nAre you sure that IP Virtual Server is built in the kernel or as module?";

const INVALID = "Invalid operation.  Possibly wrong module version, address not unicast, ...";

/** The messages for kernel errors, by operation and errno (ipvs_strerror in libipvs.c). */
const ERROR_MESSAGES: Record<string, Record<string, string>> = {
  "service add": { EEXIST: "Service already exists", ENOENT: NO_SCHEDULER },
  "service edit": { ESRCH: "No such service", ENOENT: NO_SCHEDULER },
  "service delete": { ESRCH: "No such service" },
  "dest add": {
    ESRCH: "Service not defined",
    EEXIST: "Destination already exists",
    EINVAL: INVALID,
  },
  "dest edit": { ESRCH: "Service not defined", ENOENT: "No such destination" },
  "daemon start": { EEXIST: "Daemon has already run", EINVAL: INVALID },
  "daemon stop": { ESRCH: "No daemon is running" },
  other: { ESRCH: "No such service" },
  "dest delete": { ESRCH: "Service not defined", ENOENT: "No such destination" },
};

const VERSION = "ipvsadm v1.31 2019/12/24 (compiled with popt and IPVS v1.2.1)\n";

export const ipvsadm: Tool<IpvsadmArgs, string> = {
  name: "ipvsadm",
  parse: (argv, context) => parseIpvsadm(argv, hostNames(context)),
  run: perform,
  failure,
};

function failure(error: SysError, args: IpvsadmArgs | null): ToolOutput | null {
  if (args === null) return null;
  return { stdout: "", stderr: `${messageOf(error, args)}\n`, status: 255 };
}

function messageOf({ code, detail }: SysError, args: IpvsadmArgs): string {
  if (args.kind === "restore") return detail;
  return ERROR_MESSAGES["verb" in args ? `${args.kind} ${args.verb}` : "other"][code] ?? strerror(code);
}

/** `ipvsadm-restore`: clears the table and then runs `ipvsadm -R`. */
export const ipvsadmRestore: Tool<IpvsadmArgs, string> = {
  name: "ipvsadm-restore",
  parse: () => ({ kind: "restore" }),
  run: (_, context) => {
    const { stdin } = context;
    flush(context.ns);
    return restore(context, stdin);
  },
  failure,
};

const SAVE_USAGE = "Usage: ipvsadm-save [-n]";

/** `ipvsadm-save`: a wrapper for `ipvsadm -S`. */
export const ipvsadmSave: Tool<IpvsadmArgs, string> = {
  name: "ipvsadm-save",
  parse: (argv) => {
    if (argv.some((arg) => arg.startsWith("-") && arg !== "-n")) throw new UsageError(SAVE_USAGE, 1);
    return { kind: "save", numeric: argv.includes("-n") };
  },
  run: perform,
  failure,
};

function perform(args: IpvsadmArgs, context: ToolContext): string {
  const ns = context.ns;
  if (!moduleLoad(context.machine.kernel, "ip_vs")) throw new UsageError(NO_IPVS, 2);
  if ("key" in args && args.key?.family === 6) requireIp6(ns, "an IPv6 virtual service");
  switch (args.kind) {
    case "version":
      return VERSION;
    case "help":
      return VERSION + IPVSADM_USAGE;
    case "list":
      return list(args, ns, args.format.has("numeric") ? byNumber : byName(hostNames(context)));
    case "save":
      return renderRules(serviceList(ns), args.numeric ? byNumber : byName(hostNames(context)));
    case "restore":
      return restore(context, context.stdin);
    case "clear":
      flush(ns);
      return "";
    case "zero":
      zero(ns, args.key ?? undefined);
      return "";
    case "set":
      setTimeouts(ns, ...args.seconds);
      return "";
    case "daemon":
      if (args.verb === "start") syncDaemonStart(ns, args.role, args.options);
      else syncDaemonStop(ns, args.role);
      return "";
    case "service":
      changeService(args, ns);
      return "";
    case "dest":
      changeDest(args, ns);
      return "";
  }
}

function list(
  { format, key }: Extract<IpvsadmArgs, { kind: "list" }>,
  ns: NetNs,
  formatEndpoint: EndpointFormatter,
): string {
  if (format.has("timeout")) {
    const { tcp, tcpFin, udp } = getTimeouts(ns);
    return `Timeout (tcp tcpfin udp): ${tcp} ${tcpFin} ${udp}\n`;
  }
  if (format.has("daemon")) return renderDaemons(ns);
  if (format.has("connection")) return renderConns(connList(ns), formatEndpoint, format);
  const services = serviceList(ns);
  if (key === null) return renderList(services, format, formatEndpoint);
  const one = services.filter((service) => JSON.stringify(service.key) === JSON.stringify(key));
  if (one.length === 0) throw new UsageError("No such service", 1);
  return withoutTitle(renderList(one, format, formatEndpoint));
}

/** Removes the version line, which ipvsadm prints only when it lists all services. */
function withoutTitle(text: string): string {
  return text.slice(text.indexOf("\n") + 1);
}

/** Runs one command per line, where `#` starts a comment. It continues after an error of the kernel, and has the last line's status. */
function restore(context: ToolContext, text: string): string {
  const hosts = hostNames(context);
  let rejection: SysError | null = null;
  for (const line of text.split("\n")) {
    const argv = line.replace(/#.*/, "").trim().split(/\s+/);
    if (argv[0] === "") continue;
    if (rejection !== null) (context.printError ?? context.print)(`${rejection.detail}\n`);
    const args = parseIpvsadm(argv[0] === "ipvsadm" ? argv.slice(1) : argv, hosts);
    if (args.kind === "restore") throw tryHelp();
    try {
      perform(args, context);
      rejection = null;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      rejection = new SysError(error.code, messageOf(error, args));
    }
  }
  if (rejection !== null) throw rejection;
  return "";
}

function changeService(args: Extract<IpvsadmArgs, { kind: "service" }>, ns: NetNs): void {
  if (args.verb === "add") serviceAdd(ns, args.key, args.options);
  else if (args.verb === "edit") serviceEdit(ns, args.key, args.options);
  else serviceDel(ns, args.key);
}

function changeDest(args: Extract<IpvsadmArgs, { kind: "dest" }>, ns: NetNs): void {
  if (args.verb === "add") destAdd(ns, args.key, args.dest);
  else if (args.verb === "edit") destEdit(ns, args.key, args.dest);
  else destDel(ns, args.key, args.dest.addr, args.dest.port);
}
