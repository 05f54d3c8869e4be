/** The request arrives, but no socket listens on its port. */

import { type IpFamily, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import { type Listener, listenersOf, listenerText, realListenersOf } from "../../lab/listeners.ts";
import { actsAsHost, actsAsRouter } from "../../lab/network/named-hosts.ts";
import { portText, protocolOf } from "../../lab/network/wire-packet.ts";
import { replacesAddress } from "../../lab/rules/action.ts";
import { rulesAt, specText } from "../../lab/rules/view.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { isBroken } from "../failure/outcome.ts";
import { changesDestination } from "./nat.ts";

const accepts = ({ protocol, addr }: Listener, { wire }: Failure): boolean =>
  protocol === protocolOf(wire) && (addr === 0 || addr === wire.daddr);

/** Returns the ports on which the packet's receiver would have accepted it. */
export function openPorts(failure: Failure): number[] {
  const { lab, ns, wire } = failure;
  return (ns === undefined ? [] : listenersOf(lab, ns, ipFamily(wire.daddr)))
    .filter((listener) => accepts(listener, failure))
    .map(({ port }) => port)
    .filter((port) => !lab.orchestrators.isControlPort(port));
}

export function noListenerFault(failure: Failure): Fault | null {
  const { lab, reason, packet, ns, journey, wire, outcome } = failure;
  if (reason !== "NO_SOCKET" || (packet.isReply && !wire.isTunnel) || isBroken(outcome)) return null;
  const [family, other] = isIp6(wire.daddr) ? ([6, 4] as const) : ([4, 6] as const);
  const allOf = (one: IpFamily) =>
    ns ? [...listenersOf(lab, ns, one), ...realListenersOf(lab, ns, one)] : [];
  const real = ns === undefined ? [] : realListenersOf(lab, ns, family);
  const object = objectAt(journey.fate, "socket", portText(wire));
  if (real.some((listener) => accepts(listener, failure) && listener.port === wire.dport)) {
    const message = `The request reaches ${portText(wire)} of ${placeText(journey.fate)}, where the real node has a server. A dump holds no programs: start one with the key \`listen\` of a lab file`;
    return fault("no-listener", object, message);
  }
  const others = [...new Set(allOf(family).map(listenerText))].join(", ");
  const hasPort = ({ protocol, port }: Listener) => protocol === protocolOf(wire) && port === wire.dport;
  const detail =
    allOf(other).some(hasPort) && !allOf(family).some(hasPort)
      ? `; the server listens only over IPv${other}`
      : others && `; it listens on ${others}`;
  const rule = journey.hops
    .flatMap(rulesAt)
    .findLast(({ action, hook }) => replacesAddress(action, "destination") && hook !== -1);
  const origin =
    rule?.ns.name === "host" &&
    `. A NAT rule of ${rule.ns.kernel.name} sent the request there: ${specText(rule)}`;
  const isUnforwarded =
    ns !== undefined &&
    actsAsHost(lab, ns) &&
    actsAsRouter(lab, ns) &&
    journey.hops.length > 1 &&
    !changesDestination(failure.lastHop);
  const message = `Nothing listens on ${portText(wire)} of ${placeText(journey.fate)}${isIp6(wire.daddr) ? " over IPv6" : ""}${isUnforwarded ? ", and no rule of that router forwards it" : ""}${detail}${origin || ""}`;
  return { ...fault("no-listener", object, message), lacksServer: true };
}
