/** Maps the addresses that nodes advertise to the nodes, through the NAT gateways of a lab. Addresses are int32 values. */

import { parseIp4 } from "../../engine/wire/address.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { dumpedFlows } from "../dumped-netns.ts";
import type { Lab } from "../lab.ts";
import { lists, mayMatch, onlyValue, tests } from "../rules/conditions.ts";
import { rulesOf } from "../rules/view.ts";
import { pathFrom } from "./paths.ts";
import {
  type Attachment,
  addressesIn,
  applianceOn,
  contains,
  gatewayOn,
  isInvented,
  isNatGateway,
  isPrivate,
  ownerOf,
  routeTo,
  segmentOf,
  underlayOf,
} from "./underlay.ts";

/** An address that only a default route matches (RFC 2544). */
export const ANYWHERE = parseIp4("198.19.255.1")!;

/** Returns the address by which a router sends to the internet. One without a default route uses a public or its last one. */
export function exitOf(
  lab: Lab,
  router: string,
  among: readonly Attachment[] = underlayOf(lab),
): Attachment | undefined {
  const own = among.filter(({ machine }) => machine === router);
  const exit = gatewayOn(lab, router)?.outside ?? routeTo(lab.machine(router).hostNs, ANYWHERE)?.dst.dev;
  return own.find(({ dev }) => dev === exit) ?? own.find(({ addr }) => !isPrivate(addr)) ?? own.at(-1);
}

/** Returns the routers along a machine's default route, nearest first. */
export function routersOf(lab: Lab, name: string): string[] {
  const all = underlayOf(lab);
  const chain = new Set([name]);
  for (const machine of chain) {
    const route = routeTo(lab.machine(machine).hostNs, ANYWHERE)?.dst;
    const segment = route && segmentOf(lab, route.dev);
    const next = all.find(
      ({ addr, dev }) => addr === route?.gateway && (segmentOf(lab, dev) ?? segment) === segment,
    );
    // A host on the outside of a gateway may still have it as its default route.
    if (next !== undefined && gatewayOn(lab, next.machine)?.outside !== next.dev) chain.add(next.machine);
  }
  return [...chain].slice(1);
}

/** Reports whether a router has a NAT rule or a one-to-one entry for an address. */
export const translates = (lab: Lab, router: string, address: number): boolean =>
  applianceOn(lab, router)?.settings.public.some(({ publicAddr }) => publicAddr === address) ||
  rulesOf(lab.machine(router).hostNs, "nat").some(
    (rule) => tests(rule, "dst") && lists(rule, { dst: address }),
  );

/** Returns the public address of the first NAT gateway among `routers` that has one. Stand-ins do not count. */
export const publicExit = (lab: Lab, routers: readonly string[]): Attachment | undefined =>
  routers
    .filter((name) => isNatGateway(lab, name) && !isInvented(lab, name))
    .flatMap((name) => exitOf(lab, name) ?? [])
    .find(({ addr }) => !isPrivate(addr));

/** Reports whether a machine is called at an address that only a NAT which the lab lacks can explain. */
export function isUnmapped(lab: Lab, name: string, address: number): boolean {
  const own = addressesIn(lab.machine(name).hostNs);
  if (own.some((one) => contains(one, address)) || ownerOf(lab, address) !== undefined) return false;
  const routers = isIp6(address) ? [] : routersOf(lab, name);
  return !routers.some((one) => translates(lab, one, address)) && publicExit(lab, routers) === undefined;
}

/**
 * Returns the public address at which a node with the address `local` is meant to be called, if a gateway hides it from
 * one of its `peers`: that gateway forwards one of the `ports` to it, or has been called on one.
 */
export function forwardedAddress(
  lab: Lab,
  peers: readonly string[],
  local: number,
  ports: readonly number[],
): number | undefined {
  const [gateway] = peers.flatMap((peer) => hidingGateway(lab, peer, local) ?? []);
  if (gateway === undefined) return undefined;
  const { hostNs } = lab.machine(gateway);
  const shared = exitOf(lab, gateway)?.addr;
  const settings = applianceOn(lab, gateway)?.settings;
  if (settings !== undefined) {
    const isOpen = settings.open.some(({ insideAddr, port }) => insideAddr === local && ports.includes(port));
    return (
      settings.public.find(({ insideAddr }) => insideAddr === local)?.publicAddr ??
      (isOpen ? shared : undefined)
    );
  }
  const packets = ports.flatMap((dport) =>
    [IPPROTO_UDP, IPPROTO_TCP].map((protocol) => ({ dport, protocol })),
  );
  const forward = rulesOf(hostNs, "nat").find(
    (rule) =>
      rule.action === "DNAT" && rule.nat?.minAddr === local && packets.some((one) => mayMatch(rule, one)),
  );
  if (forward !== undefined) return onlyValue(forward, "dst") ?? shared;
  return dumpedFlows(lab, hostNs).find(
    ({ address, port, server }) => ports.includes(port) && [local, address].includes(server),
  )?.address;
}

/** Returns the outside address of the NAT gateway that hides `target` from a machine, or undefined. */
export function gatewayBefore(lab: Lab, machine: string, target: Attachment): Attachment | undefined {
  if (!isPrivate(target.addr)) return undefined;
  return pathFrom(lab, machine, target).find(
    ({ to }) => to !== target && !isPrivate(to.addr) && isNatGateway(lab, to.machine, to.addr),
  )?.to;
}

/** Returns the name of the NAT gateway that hides a private address from a machine, or undefined. */
export function hidingGateway(lab: Lab, machine: string, address: number): string | undefined {
  const owner = ownerOf(lab, address);
  return owner && gatewayBefore(lab, machine, owner)?.machine;
}
