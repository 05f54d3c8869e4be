/** The network namespaces that stand for hosts: those of `ip netns`, and the containers that configure their own network. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { xfrmPolicyDump } from "../../engine/ctl/xfrm.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { XFRM_POLICY_FWD } from "../../engine/xfrm/xfrm-policy.ts";
import type { Lab, LabSpec } from "../lab.ts";
import {
  type Attachment,
  addressesIn,
  attachmentsLike,
  contains,
  forwardingName,
  isRouter,
  isTunnelDevice,
  ownerOf,
} from "./underlay.ts";

/** Reports whether `ip netns add` has made a namespace. A CNI plugin puts those of its pods into the same directory. */
export const isNamedHost = (lab: Lab, ns: NetNs): boolean =>
  /^(\/var)?\/run\/netns\//.test(ns.path) &&
  !lab.orchestrators.containers(lab.machine(ns.kernel.name)).some((one) => one.ns === ns);

const isContainerHost = (lab: Lab, ns: NetNs): boolean =>
  ns.name !== "host" &&
  lab.orchestrators.containers(lab.machine(ns.kernel.name)).some((one) => one.ns === ns && one.isNetAdmin);

/** Reports whether a namespace is a machine's own, or stands for a machine. */
export const actsAsHost = (lab: Lab, ns: NetNs): boolean =>
  ns.name === "host" || isNamedHost(lab, ns) || isContainerHost(lab, ns);

/** Returns the addresses of the hosts inside the machines. A container that stands for a host brings the other containers and their bridges. */
export const innerAttachments = (lab: Lab, like: IpAddr): Attachment[] =>
  [...lab.machines.values()].flatMap((machine) => {
    if (!machine.isOn) return [];
    const containers = lab.orchestrators.containers(machine);
    const peers = containers.some(({ isNetAdmin }) => isNetAdmin) ? containers.map(({ ns }) => ns) : [];
    const bridges = peers.length === 0 ? [] : attachmentsLike(machine.hostNs, like);
    return [
      ...machine.kernel.namespaces
        .filter((ns) => ns.name !== "host" && (peers.includes(ns) || isNamedHost(lab, ns)))
        .flatMap((ns) => attachmentsLike(ns, like)),
      ...bridges.filter(({ dev }) => lab.orchestrators.isContainerBridge(dev)),
    ];
  });

/** Returns the named namespace itself, or the host namespace for one of a container or an overlay. */
export const enclosingHost = (lab: Lab, ns: NetNs): NetNs => (isNamedHost(lab, ns) ? ns : ns.kernel.initNs);

/** Returns the interface of a machine, or of a host inside one, that has an address. */
export const hostWith = (lab: Lab, address: number): Attachment | undefined =>
  ownerOf(lab, address) ?? innerAttachments(lab, address).find(({ addr }) => addr === address);

/** Reports whether a namespace is meant to forward between networks. A container inherits ip_forward, so that says nothing about it. */
export function actsAsRouter(lab: Lab, ns: NetNs): boolean {
  if (ns.name === "host") return isRouter(lab, ns.kernel.name);
  const hasLinks = new Set(addressesIn(ns).map(({ dev }) => dev)).size > 1;
  return isNamedHost(lab, ns)
    ? hasLinks || ns.sysctl.get(forwardingName(0)) === "1"
    : hasLinks && isContainerHost(lab, ns);
}

export const isIpsecGateway = (ns: NetNs): boolean =>
  xfrmPolicyDump(ns).some(({ spec }) => spec.dir === XFRM_POLICY_FWD);

/**
 * Reports whether a namespace is a right next hop, once a route or a packet leads to it. A tunnel then counts as a link.
 * Otherwise its end may be a mere client of a VPN, through which no fix must route.
 */
export const joinsLinks = (lab: Lab, ns: NetNs): boolean =>
  actsAsRouter(lab, ns) ||
  isIpsecGateway(ns) ||
  ns.devices().some((dev) => dev.isUp && isTunnelDevice(dev) && !lab.orchestrators.isInternalDevice(dev));

/** Returns the named namespace that a bare name stands for. A machine's name comes first, and it must be unique. */
export function namedHost(lab: Lab, name: string): NetNs | undefined {
  const all = [...lab.machines.values()].flatMap(({ isOn, kernel }) => (isOn && kernel.findNs(name)) || []);
  return !lab.machines.has(name) && all.length === 1 && isNamedHost(lab, all[0]) ? all[0] : undefined;
}

/** Reports whether only the running lab can tell what a sender's name means. */
export const mayNameHost = ({ machines }: LabSpec, name: unknown): name is string =>
  typeof name === "string" &&
  !/[/,]/.test(name) &&
  machines.every((one) => one.name !== name && one.imported === undefined);

/** Returns an address of a named namespace, preferably in a subnet of the client. */
export function namedHostAddress(lab: Lab, name: string, client: NetNs): number | undefined {
  const ns = namedHost(lab, name);
  const all = ns === undefined ? [] : addressesIn(ns).map(({ addr }) => addr);
  return all.find((addr) => addressesIn(client).some((own) => contains(own, addr))) ?? all[0];
}
