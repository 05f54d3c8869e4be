/**
 * Compares the nodes' routes to the outside. A cluster may have no way out on purpose, and a lab need not have its
 * gateways, so a route is wrong only if another node on the same link shows a better one.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { type Fault, fault } from "../diagnosis/failure.ts";
import { ipRoute, type Remedy, remedy } from "../diagnosis/remedy.ts";
import {
  type Attachment,
  attachmentsIn,
  contains,
  hopText,
  matchingRoute,
  ownerOf,
  routeTo,
  segmentOf,
  subnetText,
} from "../diagnosis/underlay.ts";
import { dumpedNetns } from "../dumped-netns.ts";
import { isUnresolved, learnedMacOf } from "../import/import-routes.ts";
import type { Lab } from "../lab.ts";
import type { CheckResult, Finding } from "./finding.ts";
import { DISCARD_PORT, runProbes } from "./probe.ts";

/** The next hop of a node toward the outside. */
interface NextHop {
  readonly dev: NetDevice;
  /** An int32 address, or 0 on a link without ARP. */
  readonly gateway: number;
  readonly state: "answers" | "silent" | "unknown";
}

type Result = Required<Pick<CheckResult, "findings" | "warnings">>;

function stateOf(lab: Lab, dev: NetDevice, gateway: number): NextHop["state"] {
  const owner = ownerOf(lab, gateway);
  const isReal = lab.spec.machines.some(({ name, isInvented }) => name === owner?.machine && !isInvented);
  if (gateway === 0 || isReal) return "answers";
  const dump = dumpedNetns(lab, dev.ns);
  if (dump === undefined || isUnresolved(dump, dev.name, formatIp4(gateway))) return "silent";
  return learnedMacOf(dump, dev.name, formatIp4(gateway)) === undefined ? "unknown" : "answers";
}

function nextHopOf(lab: Lab, ns: NetNs, address: number): NextHop | undefined {
  const dst = routeTo(ns, address)?.dst;
  return dst && { dev: dst.dev, gateway: dst.gateway, state: stateOf(lab, dst.dev, dst.gateway) };
}

/** Returns the interface by which a namespace could use the next hop of another node. */
const linkTo = (lab: Lab, ns: NetNs, { dev, gateway }: NextHop): Attachment | undefined =>
  attachmentsIn(ns).find(
    (own) =>
      own.addr !== gateway &&
      contains(own, gateway) &&
      segmentOf(lab, dev) !== undefined &&
      segmentOf(lab, own.dev) === segmentOf(lab, dev),
  );

function follow(lab: Lab, ns: NetNs, address: number, better: NextHop): Remedy {
  const { dst = 0, prefixLen = 0, metric = 0 } = matchingRoute(ns, address) ?? {};
  const prefix = prefixLen === 0 ? "default" : subnetText({ addr: dst, prefixLen });
  const hop = hopText(linkTo(lab, ns, better)!.dev, better.gateway);
  return remedy(ipRoute(ns, "replace", prefix, metric === 0 ? hop : `${hop} metric ${metric}`));
}

function unroutedFault(lab: Lab, ns: NetNs, address: number, better: NextHop): Fault {
  const probe = { from: ns, address, proto: IPPROTO_TCP, port: DISCARD_PORT };
  // A route or a policy rule may discard the packets.
  const closed = matchingRoute(ns, address) && runProbes(lab, [probe])[0]?.fault;
  const message = `${ns.kernel.name} has no default route, unlike ${better.dev.ns.kernel.name}, so its containers cannot reach other networks`;
  return closed ?? fault("no-route", ns.kernel.name, message, [follow(lab, ns, address, better)]);
}

function checkHost(lab: Lab, ns: NetNs, address: number, all: readonly NextHop[]): Finding | string | null {
  const { name } = ns.kernel;
  const own = all.find(({ dev }) => dev.ns === ns);
  if (own?.state === "answers") return null;
  const near = all.filter((one) => one !== own && linkTo(lab, ns, one) !== undefined);
  const problem = `container to ${formatIp4(address)}`;
  if (own === undefined) {
    const better = near.find(({ state }) => state === "answers") ?? near[0];
    if (better !== undefined)
      return {
        where: name,
        problem: `${problem}: has no route`,
        cause: unroutedFault(lab, ns, address, better),
      };
    return all.length === 0
      ? null
      : `${name} has no route to the outside, unlike ${all[0].dev.ns.kernel.name}`;
  }
  const gateway = formatIp4(own.gateway);
  const better = near.find((one) => one.state === "answers" && one.gateway !== own.gateway);
  if (better === undefined)
    return own.state === "silent" && dumpedNetns(lab, ns)
      ? `${name} got no ARP reply from its gateway ${gateway}, so its containers may not reach the outside`
      : null;
  const contrast = `${better.dev.ns.kernel.name} uses ${formatIp4(better.gateway)} on the same link`;
  if (own.state === "unknown")
    return `the dumps do not show whether the gateway ${gateway} of ${name} answers, and ${contrast}; test it with \`arping\``;
  const message = `${name} gets no ARP reply from its gateway ${gateway}, and ${contrast}`;
  const cause = fault("no-neighbour", name, message, [follow(lab, ns, address, better)]);
  return { where: name, problem: `${problem}: its next hop does not answer`, cause };
}

/** `address` is an int32 address outside the lab. */
export function checkDefaultRoutes(lab: Lab, hosts: readonly NetNs[], address: number): Result {
  const all = hosts.flatMap((ns) => nextHopOf(lab, ns, address) ?? []);
  const results = hosts.flatMap((ns) => checkHost(lab, ns, address, all) ?? []);
  return {
    findings: results.filter((one) => typeof one !== "string"),
    warnings: results.filter((one) => typeof one === "string"),
  };
}
