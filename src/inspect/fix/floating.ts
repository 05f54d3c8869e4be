/** Recognizes the remedies that would work only until keepalived moves an address, or writes its IPVS table again. */

import { type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Contender, contendersFor, contendersIn, isHeld, isOnLink } from "../../lab/network/floating.ts";
import { addressesIn, contains, routeTo } from "../../lab/network/underlay.ts";
import { editsVirtualServer } from "../../lab/network/virtual-servers.ts";
import type { Cause } from "../types.ts";
import type { Remedy, Step } from "./remedy.ts";

/** Reports whether an address is the contender's own one in the subnet of the floating address. */
export const isOwnAddress = ({ dev, address }: Contender, other: IpAddr): boolean =>
  other !== address && addressesIn(dev.ns).some((one) => one.addr === other && contains(one, address));

/** Returns the floating address that stands for a router's own, if all its contenders can forward to `target`. */
export function floatingGateway(lab: Lab, from: string, own: IpAddr, target: IpAddr): IpAddr | undefined {
  const exitOf = ({ dev: { ns } }: Contender): string | undefined => {
    if (ns.sysctl.get("net.ipv4.ip_forward") !== "1") return undefined;
    const dev = target === 0 ? undefined : routeTo(ns, target)?.dst.dev;
    if (dev === undefined) return "";
    return lab.orchestrators.isInternalDevice(dev) ? undefined : dev.name;
  };
  const contenders = contendersIn(lab);
  if (contenders.some(({ address }) => address === own)) return undefined;
  return contenders.find((one) => {
    const all = contendersFor(lab, one.address);
    const isOutside = all.every(({ machine, netns }) => machine !== from || netns !== "host");
    const exit = isOutside && isOwnAddress(one, own) ? exitOf(one) : undefined;
    return exit !== undefined && all.length > 1 && all.every((other) => exitOf(other) === exit);
  })?.address;
}

function routesAround(lab: Lab, { kind, owner, machine, operands = [] }: Step): boolean {
  const verb = operands.findIndex((word) => word === "add" || word === "replace");
  if (kind !== "route" || owner !== "user" || verb < 0 || !operands.includes("via")) return false;
  const [target, gateway] = [verb, operands.indexOf("via")].map((i) => parseIp(operands[i + 1]) ?? 0);
  return floatingGateway(lab, machine, gateway, target) !== undefined;
}

/** A real server has the address too, but not on the link. A copy that keepalived has not made may be deleted. */
function editsByHand(lab: Lab, { kind, machine, operands = [] }: Step): boolean {
  if (kind !== "interface") return false;
  const contenders = operands.flatMap((word) => contendersFor(lab, parseIp(word) ?? 0));
  if (contenders.length === 0) return false;
  const devices = lab.machine(machine).kernel.namespaces.flatMap((ns) => ns.devices());
  if (devices.some((dev) => operands.includes(dev.name) && !isOnLink(dev))) return false;
  return (
    !operands.includes("del") || contenders.some((one) => one.machine === machine && one.state === "MASTER")
  );
}

const addressesOf = (text: string | null): IpAddr[] =>
  (text?.match(/\d+(?:\.\d+){3}/g) ?? []).flatMap((word) => parseIp(word) ?? []);

/** A line is not wrong because its floating address is absent, or because one contender would answer in its place. */
function replacesAddress(lab: Lab, { present, working }: NonNullable<Cause["correction"]>): boolean {
  const kept = addressesOf(working);
  return addressesOf(present)
    .flatMap((address) => (kept.includes(address) ? [] : contendersFor(lab, address)))
    .some((one) => !isHeld(lab, one.address) || kept.some((other) => isOwnAddress(one, other)));
}

/** Reports whether a remedy sets by hand what keepalived maintains, or leads the traffic of a floating address to one contender. */
export function defeatsFailover(lab: Lab, remedy: Remedy, correction?: Cause["correction"]): boolean {
  if (remedy.steps.some((one) => editsVirtualServer(lab, one))) return true;
  if (contendersIn(lab).length === 0) return false;
  return (
    (correction !== undefined && replacesAddress(lab, correction)) ||
    remedy.steps.some((one) => editsByHand(lab, one) || (!remedy.isRestoration && routesAround(lab, one)))
  );
}
