/** A packet of a script ends at the stand-in for the internet. The cause is before it, or the lab cannot decide. */

import { addressesOf } from "../../engine/ctl/address.ts";
import type { Hop, Journey } from "../../engine/trace/journey.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { absentUplink, uplinkRemedy } from "../../lab/absent-interfaces.ts";
import type { Lab } from "../../lab/lab.ts";
import { isOnInternet6, selectsIp6 } from "../../lab/network/internet6.ts";
import {
  addressesIn,
  contains,
  interfacesWith,
  namespaceOf,
  subnetText,
} from "../../lab/network/underlay.ts";
import { SCRIPT_HOST } from "../../lab/sender.ts";
import {
  hasInventedAddress,
  INTERNET,
  isOnInternet,
  NO_INTERNET6,
  PUBLIC_NAME,
  UPLINK,
} from "../../lab/uplink.ts";
import { causeWithUplinkRoles, withRealNic } from "../../lab/uplink-names.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { remedy, type Step } from "../fix/remedy.ts";
import { downLinkFault } from "./link.ts";
import { routeFault } from "./routing.ts";
import { entryRemoval, masquerading } from "./source-nat.ts";

/** Returns the hop at which a packet left the script's namespaces for the stand-in. */
const exitOf = (lab: Lab, { hops, fate }: Journey): Hop | undefined =>
  lab.spec.uplink && fate.machine === INTERNET
    ? hops.findLast(({ machine }) => machine !== INTERNET)
    : undefined;

export function unmasqueradedFault({ lab, request, connection }: Failure): Fault | null {
  const hop = exitOf(lab, request);
  if (hop === undefined || !isOnInternet(lab, hop.after.daddr) || hasInventedAddress(lab, hop.after.src))
    return null;
  const source = hop.after.saddr;
  const [[inside], ns] = [interfacesWith(lab, source), namespaceOf(lab, hop.machine, hop.netns)];
  if (inside === undefined || ns === undefined) return null;
  const subnet = subnetText(inside);
  const message = `${placeText(hop)} does not masquerade the packets of ${subnet}, so they leave the uplink with the source ${hop.after.src}, which replies cannot reach`;
  const rule = masquerading(lab, ns, subnet, hop.interfaces.at(-1)!, source);
  return fault("nat-no-mapping", objectAt(ns, "source-nat", subnet), message, [
    remedy(rule, entryRemoval(ns, hop.before, connection.protocol)),
  ]);
}

/** Finds a packet for the script's own network that has followed the default route. */
export function leakedPacketFault(failure: Failure): Fault | null {
  const { lab, journey, wire } = failure;
  const hop = exitOf(lab, journey);
  const ns = hop && namespaceOf(lab, hop.machine, hop.netns);
  if (!hop || !ns || isOnInternet(lab, wire.daddr)) return null;
  const down = addressesIn(ns).find((own) => !own.dev.isUp && contains(own, wire.daddr));
  if (down !== undefined) return downLinkFault(down.dev);
  const [owner] = interfacesWith(lab, wire.daddr);
  const where =
    owner === undefined
      ? "No namespace has that address"
      : `That address is in ${owner.dev.ns.name || "a namespace without a name"}`;
  const message = `${placeText(hop)} has no route to ${formatIp(wire.daddr)} except through the uplink. ${where}`;
  return routeFault(failure, ns, wire.daddr, message);
}

/** Reports whether a script has joined the real network of its NIC, with a bridge, a macvlan or an address of its own. */
function sharesLink(lab: Lab): boolean {
  const nic = lab.machine(SCRIPT_HOST).hostNs.device(lab.spec.uplink!.name);
  if (nic === undefined || nic.master !== null || lab.devices().some(({ link }) => link === nic)) return true;
  return addressesOf(nic).some(({ local }) => formatIp(local) !== UPLINK.address);
}

const guessed = (
  what: string,
  remedy = "describe that network in a lab file, and run the script from it",
): Doubt => ({ kind: "guessed", what, remedy });

/** Reports whether a request has failed only where the uplink would need IPv6: at the host's route, or for want of an AAAA record. */
function needsInternet6(
  lab: Lab,
  { code, object, unrouted, trails: [trail] = [] }: Fault,
  command: string,
): boolean {
  if (code === "dns") return PUBLIC_NAME.test(object.key) && selectsIp6(command.split(/\s+/));
  const address = unrouted ?? trail?.connection.address;
  if (address === undefined || !isOnInternet6(lab, address)) return false;
  if (trail === undefined) return object.netns === "host";
  const { fate } = trail.request;
  const isOnUplink = fate.hopAddr !== undefined && interfacesWith(lab, fate.hopAddr).length === 0;
  return fate.netns === "host" && (code === "no-route" || fate.machine === INTERNET || isOnUplink);
}

/** Returns a doubt if the fault of a command depends on the real network behind a script's uplink. */
export function uplinkDoubt(lab: Lab, found: Fault, command: string): Doubt | null {
  if (lab.spec.uplink === undefined) return null;
  if (needsInternet6(lab, found, command)) return NO_INTERNET6;
  const { machine, trails: [trail] = [] } = found;
  if (trail === undefined) return null;
  const { request, lost, connection } = trail;
  const { address } = connection;
  const isForeign = (one?: number): boolean => one !== undefined && interfacesWith(lab, one).length === 0;
  const passesHost = request.hops.some(({ netns }) => netns === "host");
  const nic = passesHost && isOnInternet(lab, address) ? absentUplink(lab) : undefined;
  if (nic !== undefined)
    return guessed(`the script names the NIC ${nic}, which ${SCRIPT_HOST} lacks`, uplinkRemedy(nic));
  if (isForeign(lost?.fate.hopAddr) && sharesLink(lab))
    return guessed(`${lost!.fate.nextHop} may be a host on the real network of the uplink`);
  if (machine !== INTERNET) return null;
  const source = exitOf(lab, request)?.after.src ?? UPLINK.address;
  return source === UPLINK.address
    ? guessed(
        "the request has left through the uplink, where a stand-in serves only ping, HTTP, HTTPS and DNS",
        "ask for one of those",
      )
    : guessed(`the request leaves with the source ${source}, which may be the address of your computer`);
}

/** Words a script's fault and its remedies for the user's computer, whose uplink differs from the lab's. */
export function forRealUplink(lab: Lab, found: Fault): Fault {
  const real = (step: Step): Step =>
    step.netns === null ? { ...step, line: withRealNic(lab, step.line) } : step;
  const remedies = found.remedies.map((one) => ({ ...one, steps: one.steps.map(real) }));
  return { ...causeWithUplinkRoles(lab, found), remedies };
}
