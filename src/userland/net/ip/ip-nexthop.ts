/** `ip nexthop`: manages nexthop objects (iproute2 6.1 ip/ipnexthop.c). */
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { type NexthopSpec, nexthopAdd, nexthopDel, nexthopDump } from "../../../engine/ctl/nexthop.ts";
import type { Nexthop, NexthopMember } from "../../../engine/inet/nexthop.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { InetReader, invarg, isCommand, PROTOCOLS, parseDeviceArg, parseNumberArg, SCOPES } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import { toJson } from "./link-format.ts";

/** Runs `ip nexthop` with the arguments that follow the object name. */
export function ipNexthop(argv: readonly string[], options: IpOptions, { ns }: ToolContext): string {
  const [command = "show", ...rest] = argv;
  const reader = new InetReader(rest, ns, options.family);
  if (isCommand(command, "add", "replace")) {
    nexthopAdd(ns, parseSpec(reader, ns), isCommand(command, "replace"));
    return "";
  }
  if (isCommand(command, "delete")) {
    nexthopDel(ns, parseId(reader));
    return "";
  }
  if (isCommand(command, "get")) {
    const id = parseId(reader);
    const found = nexthopDump(ns).filter((one) => one.id === id);
    if (found.length === 0) throw new SysError("ENOENT");
    return formatNexthops(found, options);
  }
  if (isCommand(command, "list", "show", "lst")) return formatNexthops(selectNexthops(reader, ns), options);
  if (isCommand(command, "flush")) return flush(reader, ns);
  if (["help", "bucket"].includes(command)) throw new NotModelledError(`ip nexthop ${command}`);
  throw new UsageError(`Command "${command}" is unknown, try "ip nexthop help".`, 255);
}

function parseId(reader: InetReader): number {
  if (!reader.take("id")) throw new NotModelledError(`ip nexthop: ${reader.peek()}`);
  return parseNumberArg(reader.next(), "invalid id value");
}

function parseSpec(reader: InetReader, ns: NetNs): NexthopSpec {
  const spec = { id: 0, gateway: 0, dev: null as NetDevice | null, onlink: false, blackhole: false };
  let members: readonly NexthopMember[] = [];
  let protocol = 0;
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "id") spec.id = parseNumberArg(reader.next(), "invalid id value");
    else if (arg === "via") spec.gateway = reader.gateway();
    else if (arg === "dev") spec.dev = parseDeviceArg(ns, reader.next());
    else if (arg === "onlink") spec.onlink = true;
    else if (arg === "blackhole") spec.blackhole = true;
    else if (arg === "group") members = parseGroup(reader.next());
    else if (isCommand(arg, "protocol")) protocol = PROTOCOLS.parse(reader.next());
    else throw new NotModelledError(`ip nexthop: ${arg}`);
  }
  if (reader.family === 6) requireIp6(ns, "an IPv6 nexthop");
  return { ...spec, family: reader.family || 4, members, protocol };
}

/** Parses group members in the form `ID[,WEIGHT]/ID[,WEIGHT]...`. */
function parseGroup(text: string): readonly NexthopMember[] {
  return text.split("/").map((one) => {
    const [id, weight = "1"] = one.split(",");
    const parsed = { id: Number(id), weight: Number(weight) };
    const valid = Number.isInteger(parsed.id) && parsed.weight >= 1 && parsed.weight <= 256;
    if (!valid) throw invarg('"group" value is invalid\n', text);
    return parsed;
  });
}

function selectNexthops(reader: InetReader, ns: NetNs): readonly Nexthop[] {
  const family = reader.peek() === "id" ? 0 : reader.family;
  let shown = nexthopDump(ns).filter(
    (one) => family === 0 || (one.kind !== "group" && one.family === family),
  );
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "id") {
      const id = parseNumberArg(reader.next(), "invalid id value");
      shown = shown.filter((one) => one.id === id);
      if (shown.length === 0) throw new SysError("ENOENT");
    } else if (arg === "dev") {
      const dev = parseDeviceArg(ns, reader.next());
      shown = shown.filter((one) => one.kind === "hop" && one.path.dev === dev);
    } else if (arg === "groups") shown = shown.filter(({ kind }) => kind === "group");
    else throw new NotModelledError(`ip nexthop show ${arg}`);
  }
  return shown;
}

function flush(reader: InetReader, ns: NetNs): string {
  let count = 0;
  for (const { id } of selectNexthops(reader, ns)) {
    if (!nexthopDump(ns).some((one) => one.id === id)) continue;
    nexthopDel(ns, id);
    count++;
  }
  return count === 0 ? "Nothing to flush\n" : `Flushed ${count} nexthops\n`;
}

function formatNexthops(nexthops: readonly Nexthop[], options: IpOptions): string {
  if (options.json) return `${toJson(nexthops.map(nexthopJson))}\n`;
  return nexthops.map((one) => `${nexthopText(one, options.details)}\n`).join("");
}

function nexthopText(nexthop: Nexthop, details: boolean): string {
  let text = `id ${nexthop.id} `;
  if (nexthop.kind === "group")
    text += `group ${nexthop.members.map(({ id, weight }) => (weight === 1 ? id : `${id},${weight}`)).join("/")} `;
  else if (nexthop.kind === "blackhole") text += details ? "scope global blackhole " : "blackhole ";
  else {
    const { gateway, dev, nhScope, onlink } = nexthop.path;
    if (gateway !== 0) text += `via ${formatIp(gateway)} `;
    text += `dev ${dev.name} scope ${SCOPES.text(nhScope)} `;
    if (onlink) text += "onlink ";
  }
  if (details || nexthop.protocol !== 0) text += `proto ${PROTOCOLS.text(nexthop.protocol)} `;
  return text;
}

function nexthopJson(nexthop: Nexthop): Record<string, unknown> {
  const out: Record<string, unknown> = { id: nexthop.id };
  if (nexthop.kind === "group")
    out.group = nexthop.members.map(({ id, weight }) => (weight === 1 ? { id } : { id, weight }));
  else if (nexthop.kind === "blackhole") out.blackhole = null;
  else {
    const { gateway, dev, nhScope } = nexthop.path;
    if (gateway !== 0) out.gateway = formatIp(gateway);
    out.dev = dev.name;
    out.scope = SCOPES.text(nhScope);
  }
  if (nexthop.protocol !== 0) out.protocol = PROTOCOLS.text(nexthop.protocol);
  out.flags = nexthop.kind === "hop" && nexthop.path.onlink ? ["onlink"] : [];
  return out;
}
