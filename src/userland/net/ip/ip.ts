/**
 * `ip [OPTIONS] OBJECT ...`: parses the global options and dispatches on the object name (iproute2 6.1
 * ip/ip.c).
 */
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import { usageOutput } from "../../command/run-tool.ts";
import { contextIn, type Tool, type ToolContext, type ToolOutput } from "../../command/tool.ts";
import { ArgReader, invarg } from "./args.ts";
import { runBatch } from "./batch.ts";
import { ipAddr } from "./ip-addr.ts";
import { ipLink } from "./ip-link.ts";
import { ipMonitor } from "./ip-monitor.ts";
import { ipNeigh } from "./ip-neigh.ts";
import { ipNetns, namedNetns } from "./ip-netns.ts";
import { ipNexthop } from "./ip-nexthop.ts";
import { DEFAULT_IP_OPTIONS, type IpOptions, rtnetlinkFailure } from "./ip-options.ts";
import { ipRoute } from "./ip-route.ts";
import { ipRule } from "./ip-rule.ts";
import { ipTunnel } from "./ip-tunnel.ts";
import { ipXfrm } from "./ip-xfrm.ts";
import { prettyLines } from "./pretty-json.ts";
import { tableNamesOf } from "./table-names.ts";

const VERSION = "ip utility, iproute2-6.1.0, libbpf 1.1.2\n";

type Handler = (
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
) => ToolOutput | string | Coroutine<ToolOutput>;

/** Objects in the order in which abbreviations are matched. */
const OBJECTS = (
  "address addrlabel maddress route rule neighbor neighbour ntable link l2tp fou ila macsec tunnel " +
  "tuntap token tcp_metrics monitor xfrm mroute mrule netns netconf vrf sr nexthop mptcp ioam stats help"
).split(" ");

/** The other objects are not modelled. */
const HANDLERS: Readonly<Record<string, Handler | undefined>> = {
  address: ipAddr,
  route: ipRoute,
  rule: ipRule,
  neighbor: ipNeigh,
  neighbour: ipNeigh,
  link: ipLink,
  tunnel: ipTunnel,
  monitor: ipMonitor,
  xfrm: ipXfrm,
  netns: ipNetns,
  nexthop: ipNexthop,
};

export interface IpArgs {
  readonly options: IpOptions;
  readonly object: string;
  readonly argv: readonly string[];
  /** The namespace given with `-n`, or "". */
  readonly netns: string;
  readonly version: boolean;
  /** The file given with `-batch`, or "". */
  readonly batch: string;
  readonly force: boolean;
}

type MutableOptions = { -readonly [K in keyof IpOptions]: IpOptions[K] };

function parse(argv: readonly string[], context: ToolContext): IpArgs {
  const options: MutableOptions = { ...DEFAULT_IP_OPTIONS, tables: tableNamesOf(context) };
  let netns = "";
  let version = false;
  let batch = "";
  let force = false;
  const reader = new ArgReader(argv);
  while (reader.peek().startsWith("-")) {
    const typed = reader.next();
    if (typed === "--") break;
    const arg = typed.startsWith("--") ? typed.slice(1) : typed;
    if (arg === "-n" || abbreviates(arg, "-netns", 4)) netns = reader.next();
    else if (abbreviates(arg, "-family", 2)) options.family = parseFamily(reader.next());
    else if (abbreviates(arg, "-batch", 2)) batch = reader.next();
    else if (abbreviates(arg, "-loops", 2) || abbreviates(arg, "-rcvbuf", 3)) reader.at++;
    else if (abbreviates(arg, "-force", 3)) force = true;
    else if (abbreviates(arg, "-Version", 2)) version = true;
    else if (arg === "-echo") throw new NotModelledError("ip -echo");
    else if (!parseFlag(options, arg))
      throw new UsageError(`Option "${typed}" is unknown, try "ip -help".`, 255);
  }
  if (reader.done && !version && batch === "") throw new NotModelledError("ip help");
  const [object = "", ...rest] = reader.rest();
  return { options, object, argv: rest, netns, version, batch, force };
}

function parseFamily(name: string): IpOptions["family"] {
  if (name === "inet") return 4;
  if (name === "inet6") return 6;
  if (["link", "mpls", "bridge"].includes(name)) throw new NotModelledError(`ip -f ${name}`);
  throw invarg("invalid protocol family", name);
}

function abbreviates(arg: string, name: string, shortest: number): boolean {
  return arg.length >= shortest && name.startsWith(arg);
}

function parseFlag(options: MutableOptions, arg: string): boolean {
  if (arg === "-4") options.family = 4;
  else if (arg === "-6") options.family = 6;
  else if (abbreviates(arg, "-brief", 3)) options.brief = true;
  else if (abbreviates(arg, "-details", 2)) options.details = true;
  else if (abbreviates(arg, "-statistics", 2) || arg === "-stats") {
    options.moreStats = options.stats;
    options.stats = true;
  } else if (abbreviates(arg, "-oneline", 2)) options.oneline = true;
  else if (abbreviates(arg, "-json", 2)) options.json = true;
  else if (abbreviates(arg, "-pretty", 2)) options.pretty = true;
  else if (abbreviates(arg, "-human-readable", 2)) options.human = true;
  else if (abbreviates(arg, "-iec", 2)) options.iec = true;
  else if (abbreviates(arg, "-all", 2)) options.all = true;
  else if (abbreviates(arg, "-resolve", 2) || abbreviates(arg, "-Numeric", 2) || abbreviates(arg, "-help", 4))
    throw new NotModelledError(`ip ${arg}`);
  else if (["-0", "-M", "-B"].includes(arg)) throw new NotModelledError(`ip ${arg}`);
  else if (abbreviates(arg, "-timestamp", 2)) options.timestamp = "long";
  else if (abbreviates(arg, "-tshort", 3)) options.timestamp = "short";
  else return /^-c(?:olor)?(?:=(?:never|auto))?$/.test(arg);
  return true;
}

function run(args: IpArgs, context: ToolContext): ToolOutput | Coroutine<ToolOutput> {
  if (args.version) return { stdout: VERSION, stderr: "", status: 0 };
  const target = args.netns === "" ? context : contextIn(context, namedNetns(context, args.netns, 255));
  if (args.batch === "") {
    const result = runObject(args.object, args.argv, args.options, target);
    const { json, pretty } = args.options;
    return json && pretty && "stdout" in result ? { ...result, stdout: prettyLines(result.stdout) } : result;
  }
  return runBatch(args.batch, args.force, target, ([object, ...argv]) => {
    try {
      return runObject(object, argv, args.options, target);
    } catch (error) {
      if (error instanceof UsageError) return usageOutput(error);
      if (!(error instanceof SysError)) throw error;
      return failure(error);
    }
  });
}

function runObject(
  object: string,
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): ToolOutput | Coroutine<ToolOutput> {
  const found = OBJECTS.find((name) => name.startsWith(object));
  if (found === undefined) throw new UsageError(`Object "${object}" is unknown, try "ip help".`, 1);
  if (options.family === 6 && context.ns.ipv6 !== null && found === "tunnel")
    throw new NotModelledError("ip -6 tunnel");
  const handler = HANDLERS[found];
  if (handler === undefined) throw new NotModelledError(`ip ${found}`);
  const result = handler(argv, options, context);
  return typeof result === "string" ? { stdout: result, stderr: "", status: 0 } : result;
}

/** Formats a kernel error, which makes `ip` exit with status 2. */
function failure(error: SysError): ToolOutput {
  return rtnetlinkFailure(error, 2);
}

export const ip: Tool<IpArgs, ToolOutput> = {
  name: "ip",
  parse,
  run,
  failure,
};
