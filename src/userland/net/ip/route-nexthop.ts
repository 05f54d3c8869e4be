/** Parses and formats multipath routes (iproute2 6.1 ip/iproute.c parse_nexthops, print_rta_multipath). */
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import type { FibAlias } from "../../../engine/inet/fib.ts";
import { isHopDown } from "../../../engine/inet/fib-table.ts";
import type { FibPathRequest } from "../../../engine/ipv4/route/fib-semantics.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { deviceNamed, type InetReader, invarg } from "./args.ts";

const MAX_WEIGHT = 256;
const UNMODELLED: ReadonlySet<string> = new Set(["realms", "encap", "via6", "as"]);

/** Parses all arguments after the first `nexthop`. */
export function parseNexthops(reader: InetReader, ns: NetNs): FibPathRequest[] {
  const paths: FibPathRequest[] = [];
  for (let arg = "nexthop"; ; arg = reader.next()) {
    if (arg !== "nexthop")
      throw new UsageError(`Error: "nexthop" or end of line is expected instead of "${arg}"`, 255);
    if (reader.done) throw new UsageError('Error: unexpected end of line after "nexthop"', 255);
    paths.push(parseNexthop(reader, ns));
    if (reader.done) return paths;
  }
}

function parseNexthop(reader: InetReader, ns: NetNs): FibPathRequest {
  const path = { gateway: 0, dev: null as FibPathRequest["dev"], onlink: false, weight: 1 };
  while (!reader.done) {
    if (reader.take("via")) path.gateway = reader.gateway();
    else if (reader.take("dev")) path.dev = namedDevice(reader.next(), ns);
    else if (reader.take("weight")) path.weight = parseWeight(reader.next());
    else if (reader.take("onlink")) path.onlink = true;
    else if (UNMODELLED.has(reader.peek())) throw new NotModelledError(`ip route: nexthop ${reader.peek()}`);
    else break;
  }
  return path;
}

function namedDevice(name: string, ns: NetNs): FibPathRequest["dev"] {
  if (devLoad(ns, name) === undefined)
    throw new UsageError(`Cannot find device "${name}"\nError: cannot parse nexthop`, 255);
  return deviceNamed(ns, name);
}

function parseWeight(text: string): number {
  const weight = Number(text);
  if (!/^\d+$/.test(text) || weight < 1 || weight > MAX_WEIGHT) throw invarg('"weight" is invalid\n', text);
  return weight;
}

/** Returns the flag names of a next hop. */
export function hopFlags(alias: FibAlias): string[] {
  const flags: string[] = [];
  if (alias.dead || (alias.dev !== null && isHopDown(alias))) flags.push("dead");
  if (alias.onlink) flags.push("onlink");
  if (alias.dead || alias.linkDown) flags.push("linkdown");
  return flags;
}

/** Formats one line per next hop. `line` is the line separator. */
export function nexthopsText({ paths }: FibAlias, line: string): string {
  return paths
    .map((path) => {
      const via = path.gateway === 0 ? "" : `via ${formatIp(path.gateway)} `;
      const flags = hopFlags(path)
        .map((flag) => `${flag} `)
        .join("");
      return `${line}\tnexthop ${via}dev ${path.dev!.name} weight ${path.weight} ${flags}`;
    })
    .join("");
}

export function nexthopsJson({ paths }: FibAlias): Record<string, unknown>[] {
  return paths.map((path) => ({
    ...(path.gateway === 0 ? {} : { gateway: formatIp(path.gateway) }),
    dev: path.dev!.name,
    weight: path.weight,
    flags: hopFlags(path),
  }));
}
