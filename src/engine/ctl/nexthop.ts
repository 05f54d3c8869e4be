/** Edits nexthop objects, like RTM_NEWNEXTHOP, RTM_DELNEXTHOP and RTM_GETNEXTHOP (net/ipv4/nexthop.c). */
import { SysError } from "../../util/errors.ts";
import { RTN_UNICAST } from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { RouteExceptions } from "../core/route-exceptions.ts";
import { RT_SCOPE_UNIVERSE, RT_TABLE_MAIN } from "../inet/fib.ts";
import type { Nexthop, NexthopMember } from "../inet/nexthop.ts";
import { type Ipv4Net, ipv4Of } from "../ipv4/ipv4-net.ts";
import { fibCheck } from "../ipv4/route/fib-semantics.ts";
import { nexthopCheckRoutes, nexthopRemove, nexthopUpdateRoutes } from "../ipv4/route/nexthop-routes.ts";
import { ip6CheckHop } from "../ipv6/fib6.ts";
import { ipv6Of } from "../ipv6/ipv6-net.ts";
import type { IpFamily } from "../wire/ip-address.ts";

export interface NexthopSpec {
  readonly family: IpFamily;
  /** 0 selects an unused ID. */
  readonly id: number;
  readonly gateway: number;
  readonly dev: NetDevice | null;
  readonly onlink: boolean;
  readonly blackhole: boolean;
  readonly members: readonly NexthopMember[];
  readonly protocol: number;
}

function throwInvalid(text: string): never {
  throw new SysError("EINVAL", `Error: ${text}`);
}

/**
 * Adds a nexthop. Throws EEXIST if the ID is in use and `replace` is false. Only a group can replace a group.
 */
export function nexthopAdd(ns: NetNs, spec: NexthopSpec, replace: boolean): void {
  const net = ipv4Of(ns);
  const { nexthops } = net;
  checkAttributes(spec);
  checkMembers(net, spec.members);
  const existing = nexthops.find(spec.id);
  if (existing !== undefined && !replace) throw new SysError("EEXIST");
  const isGroup = spec.members.length > 0;
  if (existing !== undefined && (existing.kind === "group") !== isGroup)
    throwInvalid(
      isGroup
        ? "Can not replace a nexthop with a nexthop group."
        : "Can not replace a nexthop group with a nexthop.",
    );
  if (existing !== undefined && spec.blackhole) checkSoleMember(net, spec.id);
  const created = makeNexthop(net, spec);
  if (existing !== undefined) nexthopCheckRoutes(net, created);
  nexthops.put({ ...created, id: spec.id === 0 ? nexthops.unusedId() : spec.id });
  if (existing !== undefined) nexthopUpdateRoutes(net);
}

/** Checks that the required attributes are present, and that the device can send (rtm_to_nh_config). */
function checkAttributes({ gateway, dev, blackhole, members }: NexthopSpec): void {
  if (members.length > 0 || blackhole) return;
  if (gateway === 0 && dev === null) throwInvalid("Invalid address family.");
  if (dev === null) throwInvalid("Device attribute required for non-blackhole and non-fdb nexthops.");
  if (!dev.isUp) throw new SysError("ENETDOWN", "Error: Nexthop device is not up.");
  if (!dev.carrier) throw new SysError("ENETDOWN", "Error: Carrier for nexthop device is down.");
}

/** Validates the members of a group (nh_check_attr_group). */
function checkMembers({ nexthops }: Ipv4Net, members: readonly NexthopMember[]): void {
  if (members.some(({ id }, i) => members.findIndex((other) => other.id === id) !== i))
    throwInvalid("Nexthop id can not be used twice in a group.");
  for (const { id } of members) {
    const member = nexthops.find(id);
    if (member === undefined) throw new SysError("EINVAL", "Error: Invalid nexthop id.");
    if (member.kind === "group") throwInvalid("Hash-threshold group can not be a nexthop within a group.");
    if (member.kind === "blackhole" && members.length > 1)
      throwInvalid("Blackhole nexthop can not be used in a group with more than 1 path.");
  }
}

/** Checks that a blackhole nexthop is the only member of each of its groups (replace_nexthop_single). */
function checkSoleMember({ nexthops }: Ipv4Net, id: number): void {
  for (const one of nexthops.list)
    if (one.kind === "group" && one.members.length > 1 && one.members.some((member) => member.id === id))
      throwInvalid("Blackhole nexthop can not be a member of a group with more than one path.");
}

function makeNexthop(net: Ipv4Net, spec: NexthopSpec): Nexthop {
  const { family, id, gateway, dev, onlink, protocol, members } = spec;
  if (members.length > 0) return { kind: "group", id, protocol, members };
  if (spec.blackhole) {
    // A blackhole nexthop uses the loopback device (nh_create_ipv4).
    if (net.ns.device("lo")?.isUp !== true)
      throw new SysError("ENETDOWN", "Error: Device for nexthop is not up.");
    return { kind: "blackhole", family, id, protocol };
  }
  if (family === 6) {
    const path = ip6CheckHop(ipv6Of(net.ns), RT_TABLE_MAIN, { gateway, dev, onlink, weight: 1 });
    return { kind: "hop", family, id, protocol, path: { ...path, exceptions: new RouteExceptions() } };
  }
  const checked = fibCheck(net, {
    table: RT_TABLE_MAIN,
    dst: 0,
    prefixLen: 0,
    tos: 0,
    type: RTN_UNICAST,
    metric: 0,
    protocol,
    scope: RT_SCOPE_UNIVERSE,
    prefSrc: 0,
    gateway,
    dev,
    onlink,
  });
  const path = { gateway, dev: checked.dev!, nhScope: checked.nhScope, onlink, weight: 1 };
  return { kind: "hop", family, id, protocol, path: { ...path, exceptions: new RouteExceptions() } };
}

/** Deletes a nexthop and the routes that depend on it. Throws ENOENT if it does not exist. */
export function nexthopDel(ns: NetNs, id: number): void {
  const net = ipv4Of(ns);
  if (net.nexthops.find(id) === undefined) throw new SysError("ENOENT");
  nexthopRemove(net, (nexthop) => nexthop.id === id);
}

/** Returns all nexthops, ordered by ID. */
export function nexthopDump(ns: NetNs): readonly Nexthop[] {
  return ipv4Of(ns).nexthops.list;
}
