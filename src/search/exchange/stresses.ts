/** The properties of real networks that authors leave out of labs, as changes to a trial. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { formatIp, type IpAddr, isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_GRE, IPPROTO_IPIP } from "../../engine/wire/ipv4.ts";
import { override } from "../../inspect/snapshot/in-snapshot.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, hasAddress, isRouter, namespacesOf, placeOf } from "../../lab/network/underlay.ts";
import { socketsIn } from "./exchange.ts";
import { type Frame, isIcmp } from "./frames.ts";
import type { Dependency } from "./types.ts";

/** One such property in one place. If an exchange fails under it, `row` is true. */
export interface Stress {
  readonly row: Dependency;
  /** The links drop the frames that equal this one. */
  readonly dropped?: Frame;
  /** Changes a namespace or a socket. The testbed's snapshot undoes it. */
  apply?(): void;
}

/** Linux uses the larger of this value and that of the interface, so a loose interface stays loose. */
const RP_FILTER = "net.ipv4.conf.all.rp_filter";

const TUNNEL_NAMES: ReadonlyMap<number, string> = new Map([
  [IPPROTO_IPIP, "IP-in-IP"],
  [IPPROTO_GRE, "GRE"],
  [IPPROTO_ESP, "ESP"],
]);

function lostIcmp({ from, daddr, mtu }: Frame): Dependency | null {
  if (mtu === null) return null;
  const message = `${from} sends ICMP "too big" (MTU ${mtu}) to ${formatIp(daddr)}. If a firewall drops it, large transfers hang. Clamp the MSS, or lower the sender's MTU.`;
  return { kind: "icmp", place: from, message };
}

function blockedProtocol({ from, daddr, protocol }: Frame): Dependency | null {
  const name = TUNNEL_NAMES.get(protocol);
  if (name === undefined) return null;
  const message = `${from} sends ${name} (IP protocol ${protocol}) to ${formatIp(daddr)}. Rules for TCP, UDP and ICMP do not admit it, and some clouds never do. Allow that protocol, or use a tunnel over UDP.`;
  return { kind: "protocol", place: from, message };
}

/** A cloud knows only the declared address of a NIC. The lab's routers stand for the network itself. */
function isForeign(lab: Lab, machine: string, segment: string, addr: IpAddr): boolean {
  const { nics, isInvented } = lab.spec.machines.find(({ name }) => name === machine)!;
  if (isInvented || (nics.length > 1 && isRouter(lab, machine))) return false;
  const attached = nics.filter((nic) => nic.segment === segment);
  return attached.length > 0 && !attached.some((nic) => hasAddress(nic, addr));
}

/** The same for a namespace, whose first address on an interface counts as declared. */
function isForeignTo(dev: NetDevice, addr: IpAddr): boolean {
  const isLink = ({ ops }: NetDevice): boolean =>
    ["nic", "veth", "bridge", "vlan", "macvlan"].includes(ops.kind);
  const hasOtherLink = addressesIn(dev.ns).some((one) => one.dev !== dev && isLink(one.dev));
  const forwards = hasOtherLink && dev.ns.sysctl.get("net.ipv4.ip_forward") === "1";
  return !forwards && (addressesOf(dev)[0]?.local ?? addr) !== addr;
}

function sourceCheck(
  lab: Lab,
  { segment, devices, from, to, hasVlan, saddr, daddr }: Frame,
): Dependency | null {
  // A lab cannot declare the addresses of a VLAN, nor those of IPv6 autoconfiguration.
  if (hasVlan || isIp6(saddr)) return null;
  const check = (
    place: string,
    verb: string,
    addr: IpAddr,
    dev: NetDevice | undefined,
  ): Dependency | null => {
    if (!(dev === undefined ? isForeign(lab, place, segment, addr) : isForeignTo(dev, addr))) return null;
    const message = `${place} ${verb} ${formatIp(addr)}, which is not its address on ${segment}. A cloud drops that, unless you assign the address or turn off its source check.`;
    return { kind: "foreign-address", place, message };
  };
  return check(from, "sends from", saddr, devices?.[0]) ?? check(to, "receives for", daddr, devices?.[1]);
}

function statefulFirewall(
  { segment, from, to, saddr, daddr }: Frame,
  all: readonly Frame[],
): Dependency | null {
  const isReverse = (other: Frame): boolean =>
    other.segment === segment &&
    other.from === to &&
    other.to === from &&
    other.saddr === daddr &&
    other.daddr === saddr;
  if (all.some(isReverse)) return null;
  const message = `${formatIp(saddr)} > ${formatIp(daddr)} goes from ${from} to ${to} on ${segment}, but the other direction does not. A stateful firewall there drops the connection. Route both directions alike, or do not track them.`;
  return { kind: "asymmetry", place: to, message };
}

function strictFilter(ns: NetNs): Stress {
  const place = placeOf(ns);
  const message = `${place} gets packets on an interface that does not lead back to their source. rp_filter=1, the default of RHEL, drops them. Correct the route, or loosen the filter.`;
  return { row: { kind: "rp-filter", place, message }, apply: () => ns.sysctl.set(RP_FILTER, "1") };
}

/** A dump shows the real setting, and an invented machine has none. */
const unfilteredNamespaces = (lab: Lab): NetNs[] =>
  lab.spec.machines
    .filter(({ name, imported, isInvented }) => !imported && !isInvented && lab.machine(name).isOn)
    .flatMap(({ name }) => lab.machine(name).kernel.namespaces)
    .filter((ns) => ns.sysctl.get(RP_FILTER) === "0");

/** Exchanges assume that a stand-in's real program replies from the called address. */
const routedReplies = (lab: Lab): Stress[] =>
  namespacesOf(lab)
    .flatMap(socketsIn)
    .filter((sk) => sk instanceof UdpSock)
    .filter(({ replySource, rcvSaddr }) => replySource === "unknown" && rcvSaddr === 0)
    .map((sk) => {
      const place = placeOf(sk.ns);
      const message = `The server on ${sk.sport}/udp of ${place} is a stand-in, and the route gives its replies another source than the client called. The real one must reply from the called address (IP_PKTINFO), or be bound to it.`;
      const row: Dependency = { kind: "reply-source", place, message };
      return { row, apply: () => override(sk, { replySource: "route" }) };
    });

/** Returns the stresses that could matter to a trial with these frames: one list for each kind, in the frames' order. */
export function stressesFor(lab: Lab, frames: readonly Frame[], hasUdp: boolean): Stress[][] {
  const dropping = (some: readonly Frame[], rowOf: (frame: Frame) => Dependency | null): Stress[] =>
    some.flatMap((dropped) => {
      const row = rowOf(dropped);
      return row === null ? [] : { row, dropped };
    });
  // ICMP errors travel in one direction, from any address, and their loss has its own row.
  const traffic = frames.filter(({ protocol }) => !isIcmp(protocol));
  return [
    dropping(frames, lostIcmp),
    dropping(traffic, blockedProtocol),
    dropping(traffic, (frame) => sourceCheck(lab, frame)),
    dropping(traffic, (frame) => statefulFirewall(frame, traffic)),
    unfilteredNamespaces(lab).map(strictFilter),
    hasUdp ? routedReplies(lab) : [],
  ];
}
