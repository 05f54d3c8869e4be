/** Follows the gateways between a machine and the internet, to find where others can call it. */

import { mayOpen } from "../../inspect/failure/machine-owner.ts";
import type { Lab } from "../../lab/lab.ts";
import { ANYWHERE, exitOf } from "../../lab/network/translation.ts";
import {
  type Attachment,
  applianceOn,
  contains,
  gatewayOn,
  isNatGateway,
  isPrivate,
  isTunnelDevice,
  matchingRoute,
  ownerOf,
  routeTo,
  segmentOf,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { onlyValue } from "../../lab/rules/conditions.ts";
import { rulesOf } from "../../lab/rules/view.ts";

const MAX_ROUTERS = 8;

/** A NAT gateway or firewall in front of a machine. Addresses are int32 values. */
export interface Crossing {
  readonly gateway: string;
  /** The machine's address on either side of it. */
  readonly inside: number;
  readonly outside: number;
  /** Other hosts have the same outside address. */
  readonly isShared: boolean;
}

export interface Position {
  readonly name: string;
  /** Its IPv4 addresses on NICs and tunnels. */
  readonly own: readonly Attachment[];
  /** The one that leads to the internet. */
  readonly uplink: Attachment;
  /** The name of that address's segment. */
  readonly site: string;
  /** The nearest comes first. */
  readonly crossings: readonly Crossing[];
  /** The int32 address from which the internet sees it; null if that is private. */
  readonly publicAddress: number | null;
  /** The first gateway at which the operator cannot open a port for it. */
  readonly closedAt: string | undefined;
}

export type Positions = ReadonlyMap<string, Position>;

/** A router whose address a node advertises is meant to translate, even if it has lost its rules. */
const isAdvertised = (lab: Lab, own: readonly Attachment[]): boolean =>
  lab.orchestrators
    .nodes()
    .some(({ name, address }) => own.some(({ machine, addr }) => addr === address && machine !== name));

/** Returns the address that a router's rules, or a node itself, give to one host. One that no packet can reach is a typo. */
function ownAddressOf(
  lab: Lab,
  own: readonly Attachment[],
  inside: number,
  shared: number,
): number | undefined {
  const isOwn = (address: number | undefined): boolean => own.some(({ addr }) => addr === address);
  const node = lab.orchestrators.nodes().find(({ name }) => name === ownerOf(lab, inside)?.machine);
  const arrives = (address: number): boolean =>
    address === node?.dataPath ||
    own.some((link) => contains(link, address)) ||
    underlayOf(lab).some(({ dev }) => {
      const route = matchingRoute(dev.ns, address);
      return route !== undefined && isOwn(route.gateway) && (route.prefixLen > 0 || route.gateway === shared);
    });
  const forwarded = rulesOf(own[0].dev.ns, "nat")
    .filter(({ action, nat }) => action === "DNAT" && nat?.minAddr === inside)
    .flatMap((rule) => onlyValue(rule, "dst") ?? []);
  return [...forwarded.filter(arrives), ...[node?.dataPath].filter(isOwn)].find(
    (address) => address !== shared,
  );
}

function crossingAt(lab: Lab, gateway: string, own: readonly Attachment[], inside: number): Crossing | null {
  const preset = gatewayOn(lab, gateway);
  const { hostNs } = lab.machine(gateway);
  // A node that could not join advertises nothing yet, but its forwards show the same intent.
  const forwards = (): boolean =>
    own.some(({ addr }) => !isPrivate(addr)) &&
    rulesOf(hostNs, "nat").some(
      (rule) =>
        rule.nat?.minAddr === inside && lab.orchestrators.isControlPort(onlyValue(rule, "dport") ?? 0),
    );
  if (preset === null && !isNatGateway(lab, gateway) && !isAdvertised(lab, own) && !forwards()) return null;
  const shared = exitOf(lab, gateway, own)!.addr;
  const settings = applianceOn(lab, gateway)?.settings;
  const dedicated =
    settings === undefined
      ? ownAddressOf(lab, own, inside, shared)
      : (settings.public.find(({ insideAddr }) => insideAddr === inside)?.publicAddr ??
        (settings.mapping === "none" ? inside : undefined));
  return { gateway, inside, outside: dedicated ?? shared, isShared: dedicated === undefined };
}

function crossingsOf(lab: Lab, all: readonly Attachment[], uplink: Attachment): Crossing[] {
  const crossings: Crossing[] = [];
  let { machine } = uplink;
  for (let i = 0; i < MAX_ROUTERS; i++) {
    const route = routeTo(lab.machine(machine).hostNs, ANYWHERE)?.dst;
    const segment = route && segmentOf(lab, route.dev);
    const next = all.find(({ addr, dev }) => addr === route?.gateway && segmentOf(lab, dev) === segment);
    // A host on the outside of a gateway may still have it as its default route.
    if (next === undefined || gatewayOn(lab, next.machine)?.outside === next.dev) break;
    // Two sites' gateways may be each other's default route, and neither is behind the other.
    const onward = routeTo(next.dev.ns, ANYWHERE)?.dst;
    if (
      onward?.dev === next.dev &&
      all.some(({ dev, addr }) => dev === route!.dev && addr === onward.gateway)
    )
      break;
    machine = next.machine;
    const own = all.filter((one) => one.machine === next.machine && !isTunnelDevice(one.dev));
    const inside = crossings.at(-1)?.outside ?? uplink.addr;
    const crossing = crossingAt(lab, machine, own, inside);
    if (crossing !== null && (isPrivate(inside) || !crossing.isShared)) crossings.push(crossing);
  }
  return crossings;
}

/** Returns the position of each running machine that has an IPv4 address on a NIC. */
export function positionsOf(lab: Lab): Positions {
  const all = underlayOf(lab);
  const positions = new Map<string, Position>();
  for (const { name, isOn, hostNs } of lab.machines.values()) {
    const own = all.filter(({ machine }) => machine === name);
    const nics = own.filter(({ dev }) => !isTunnelDevice(dev));
    if (!isOn || nics.length === 0) continue;
    const exit = routeTo(hostNs, ANYWHERE)?.dst.dev;
    const routed = nics.find(({ dev }) => dev === exit) ?? nics[0];
    const uplink = isPrivate(routed.addr) ? (nics.find(({ addr }) => !isPrivate(addr)) ?? routed) : routed;
    const crossings = uplink === routed ? crossingsOf(lab, all, uplink) : [];
    const outermost = crossings.at(-1)?.outside ?? uplink.addr;
    positions.set(name, {
      name,
      own,
      uplink,
      site: segmentOf(lab, uplink.dev)?.name ?? name,
      crossings,
      publicAddress: isPrivate(outermost) ? null : outermost,
      closedAt: crossings.find(({ gateway, inside }) => !mayOpen(lab, gateway, inside))?.gateway,
    });
  }
  return positions;
}

export const sharesAddress = ({ crossings }: Position): boolean => crossings.some(({ isShared }) => isShared);

/** Returns the public hosts that are neither routers nor among `nodes`. */
export const publicHosts = (lab: Lab, positions: Positions, nodes: readonly string[]): Position[] =>
  lab.spec.machines
    .filter(({ name, forward, nat }) => !forward && nat === undefined && !nodes.includes(name))
    .flatMap(({ name }) => positions.get(name) ?? [])
    .filter((host) => host.publicAddress !== null && !sharesAddress(host));
