/** `bridge vlan`: shows and changes the VLANs of bridges and ports (iproute2 6.1 bridge/vlan.c). */
import { bridgeOf, bridgePortOf, type VlanGroup } from "../../../engine/bridge/br-private.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import { VLAN_VID_MASK } from "../../../engine/core/vlan.ts";
import { bridgeVlanAdd, bridgeVlanDel } from "../../../engine/ctl/link-bridge.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { ArgReader, isCommand } from "../ip/args.ts";
import { toJson } from "../ip/link-format.ts";
import { atoi, type BridgeArgs, FAILED, requireDevice } from "./bridge-args.ts";

/** Width of the port name column. */
const NAME_WIDTH = 16;

interface Request {
  dev?: string;
  vid?: string;
  /** The other words. iproute2 ignores those that it does not know. */
  readonly words: Set<string>;
}

export function runVlan(args: BridgeArgs, context: ToolContext): string {
  const [command = "show", ...rest] = args.operands;
  if (isCommand(command, "add")) change(bridgeVlanAdd, parseRequest(rest), context);
  else if (isCommand(command, "delete")) change(bridgeVlanDel, parseRequest(rest), context);
  else if (isCommand(command, "show", "lst", "list")) return show(parseRequest(rest), args, context);
  else if (isCommand(command, "set", "tunnelshow", "global", "help"))
    throw new NotModelledError(`bridge vlan ${command}`);
  else throw new UsageError(`Command "${command}" is unknown, try "bridge vlan help".`, FAILED);
  return "";
}

function parseRequest(argv: readonly string[]): Request {
  const request: Request = { words: new Set() };
  for (const reader = new ArgReader(argv); !reader.done;) {
    const arg = reader.next();
    if (arg === "dev" || arg === "vid") request[arg] = reader.next();
    else request.words.add(arg);
  }
  return request;
}

function change(apply: typeof bridgeVlanAdd, { dev: name, vid, words }: Request, context: ToolContext): void {
  if (words.has("tunnel_info")) throw new NotModelledError("bridge vlan tunnel_info");
  if (name === undefined || vid === undefined)
    throw new UsageError("Device and VLAN ID are required arguments.", FAILED);
  const dev = requireDevice(name, context, "bridge device");
  const [first, last] = vid.split("-").map(atoi);
  if (first > VLAN_VID_MASK) throw new UsageError(`Invalid VLAN ID "${first}"`, FAILED);
  if (last > VLAN_VID_MASK || first >= last)
    throw new UsageError(`Invalid VLAN range "${first}-${last}"`, FAILED);
  if (last !== undefined && words.has("pvid"))
    throw new UsageError("pvid cannot be configured for a vlan range", FAILED);
  const applyIf = (owner: object | null): void => {
    if (owner === null) throw new SysError("EOPNOTSUPP");
    apply(dev, { first, last: last ?? first, isPvid: words.has("pvid"), isUntagged: words.has("untagged") });
  };
  if (words.has("master") || !words.has("self")) applyIf(bridgePortOf(dev));
  if (words.has("self")) applyIf(bridgeOf(dev));
}

interface Run {
  readonly first: number;
  last: number;
  readonly flags: readonly string[];
}

/** Returns the VLANs in order. With `merges`, consecutive ones with equal flags form one run. */
function runsOf(vlans: VlanGroup, merges: boolean): Run[] {
  const runs: Run[] = [];
  for (const vid of vlans.ids()) {
    const flags = [
      ...(vid === vlans.pvid ? ["PVID"] : []),
      ...(vlans.isUntagged(vid) ? ["Egress Untagged"] : []),
    ];
    const previous = runs.at(-1);
    if (merges && previous?.last === vid - 1 && previous.flags.join() === flags.join()) previous.last = vid;
    else runs.push({ first: vid, last: vid, flags });
  }
  return runs;
}

/** What `-d` adds. Only `bridge vlan set` could change it. */
const DETAILS = { state: "forwarding", mcast_router: 1 };

function runJson({ first, last, flags }: Run, details: boolean): object {
  const hasFlags = flags.length > 0 || (last > first && !details);
  return {
    vlan: first,
    ...(last > first && { vlanEnd: last }),
    ...(hasFlags && { flags }),
    ...(details && DETAILS),
  };
}

function show(
  request: Request,
  { stats, details, json, compress }: BridgeArgs,
  context: ToolContext,
): string {
  if (stats) throw new NotModelledError("bridge -s vlan");
  const devices: NetDevice[] =
    request.dev === undefined ? context.ns.devices() : [requireDevice(request.dev, context)];
  const vid = atoi(request.vid ?? "0");
  const rows = devices.flatMap((dev) => {
    const owner = bridgeOf(dev) ?? bridgePortOf(dev);
    const all = owner === null ? [] : runsOf(owner.vlans, compress || details);
    const runs = all.filter(({ first, last }) => vid === 0 || (first <= vid && vid <= last));
    return runs.length === 0 ? [] : { ifname: dev.name, runs };
  });
  if (json)
    return `${toJson(rows.map(({ ifname, runs }) => ({ ifname, vlans: runs.map((run) => runJson(run, details)) })))}\n`;
  const line = (name: string, text: string): string => `${name.padEnd(NAME_WIDTH)}  ${text}\n`;
  const more = details ? line("", `  ${Object.entries(DETAILS).flat().join(" ")} `) : "";
  const lines = rows.flatMap(({ ifname, runs }) =>
    runs.map(
      ({ first, last, flags }, i) =>
        line(i === 0 ? ifname : "", [last > first ? `${first}-${last}` : first, ...flags].join(" ")) + more,
    ),
  );
  return line("port", "vlan-id  ") + lines.join("");
}
