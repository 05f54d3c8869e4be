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
import { moduleLoad } from "../../../engine/ctl/module.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { byName, byNumber, type EndpointFormatter, hostNames } from "./names.ts";
import { IPVSADM_USAGE, type IpvsadmArgs, parseIpvsadm } from "./parse.ts";
import { renderConns, renderList, renderRules } from "./render.ts";

const NO_IPVS =
  "Can't initialize ipvs: Protocol not available\nAre you sure that IP Virtual Server is built in the kernel or as module?";
const NO_SCHEDULER = "Scheduler or persistence engine not found";

/** The messages for kernel errors, by operation and errno (ipvs_strerror in libipvs.c). */
const ERROR_MESSAGES: Record<string, Record<string, string>> = {
  "service add": { EEXIST: "Service already exists", ENOENT: NO_SCHEDULER },
  "service edit": { ESRCH: "No such service", ENOENT: NO_SCHEDULER },
  "service delete": { ESRCH: "No such service" },
  "dest add": {
    ESRCH: "Service not defined",
    EEXIST: "Destination already exists",
    EINVAL: "Invalid operation.  Possibly wrong module version, address not unicast, ...",
  },
  "dest edit": { ESRCH: "Service not defined", ENOENT: "No such destination" },
  other: { ESRCH: "No such service" },
  "dest delete": { ESRCH: "Service not defined", ENOENT: "No such destination" },
};

const VERSION_OPTIONS: readonly (string | undefined)[] = ["-v", "--version"];
const HELP_OPTIONS: readonly (string | undefined)[] = ["-h", "--help"];
const VERSION = "ipvsadm v1.31 2019/12/24 (compiled with popt and IPVS v1.2.1)\n";

/** A request for the version or usage text. */
interface TextArgs {
  readonly kind: "text";
  readonly text: string;
}

function parse(argv: readonly string[], context: ToolContext): IpvsadmArgs | TextArgs {
  if (VERSION_OPTIONS.includes(argv[0])) return { kind: "text", text: VERSION };
  if (HELP_OPTIONS.includes(argv[0])) return { kind: "text", text: VERSION + IPVSADM_USAGE };
  return parseIpvsadm(argv, hostNames(context));
}

export const ipvsadm: Tool<IpvsadmArgs | TextArgs, string> = {
  name: "ipvsadm",
  parse,
  run: (args, context) => (args.kind === "text" ? args.text : perform(args, context)),
  render: (stdout) => ({ stdout, stderr: "", status: 0 }),
  failure,
};

function failure(error: Error, args: IpvsadmArgs | TextArgs | null): ToolOutput | null {
  if (error instanceof UsageError) return { stdout: "", stderr: `${error.message}\n`, status: error.status };
  if (!(error instanceof SysError) || args === null) return null;
  const operands = "verb" in args ? ERROR_MESSAGES[`${args.kind} ${args.verb}`] : ERROR_MESSAGES.other;
  return { stdout: "", stderr: `${operands[error.code] ?? strerror(error.code)}\n`, status: 255 };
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
  render: (stdout) => ({ stdout, stderr: "", status: 0 }),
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
  render: (stdout) => ({ stdout, stderr: "", status: 0 }),
  failure,
};

function perform(args: IpvsadmArgs, context: ToolContext): string {
  const ns = context.ns;
  if (!moduleLoad(context.machine.kernel, "ip_vs")) throw new UsageError(NO_IPVS, 2);
  if ("key" in args && args.key?.family === 6) requireIp6(ns, "an IPv6 virtual service");
  switch (args.kind) {
    case "list":
      return list(args, ns, args.format.numeric ? byNumber : byName(hostNames(context)));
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
  if (format.timeouts) {
    const { tcp, tcpFin, udp } = getTimeouts(ns);
    return `Timeout (tcp tcpfin udp): ${tcp} ${tcpFin} ${udp}\n`;
  }
  if (format.daemon) return "";
  if (format.conns) return renderConns(connList(ns), formatEndpoint, format);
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

/** Runs one command per line. `#` starts a comment. */
function restore(context: ToolContext, text: string): string {
  const hosts = hostNames(context);
  for (const line of text.split("\n")) {
    const args = line.replace(/#.*/, "").trim().split(/\s+/);
    if (args[0] !== "") perform(parseIpvsadm(args, hosts), context);
  }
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
