/** The NIC drivers and kernel releases that are known to break overlays. Not every such host is affected, so they give warnings. */

import type { NodeDump } from "../dump.ts";
import { rowsOf } from "./sections.ts";

interface KnownProblem {
  /** The driver of a device in the host namespace, as `ethtool -i` names it. */
  readonly driver: string;
  /** The first kernel release without the problem. Distributions may have fixed earlier ones. */
  readonly fixedIn?: readonly [major: number, minor: number];
  /** It needs an offload for each of these patterns. */
  readonly offloads: readonly RegExp[];
  readonly effect: string;
  /** The arguments of `ethtool -K DEVICE`. */
  readonly fix: string;
}

const KNOWN_PROBLEMS: readonly KnownProblem[] = [
  // https://github.com/moby/moby/issues/41775 and https://github.com/projectcalico/calico/issues/4727
  {
    driver: "vmxnet3",
    offloads: [/^tx-checksum-ip/, /^tx-udp_tnl/],
    effect: "on some versions of ESXi, TCP and UDP inside VXLAN then get wrong checksums",
    fix: "tx-checksum-ip-generic off",
  },
  // https://github.com/k3s-io/k3s/issues/2013
  {
    driver: "vxlan",
    fixedIn: [5, 7],
    offloads: [/^tx-checksum-ip/],
    effect: "before Linux 5.7, masqueraded VXLAN packets can then get wrong checksums",
    fix: "tx-checksum-ip-generic off",
  },
];

export interface AffectedDevice extends KnownProblem {
  readonly device: string;
}

/** Each row of the section `nics` has a device, its driver, and the offloads that are on, or `unknown`. */
export function knownProblemsOf({ kernel, namespaces: [host] }: NodeDump): AffectedDevice[] {
  const [major, minor] = kernel.split(".").map((part) => Number.parseInt(part, 10));
  return rowsOf(host, "nics").flatMap(([device, driver, ...enabled]) =>
    KNOWN_PROBLEMS.filter(
      ({ driver: known, fixedIn, offloads }) =>
        known === driver &&
        (fixedIn === undefined || (major - fixedIn[0] || minor - fixedIn[1]) < 0) &&
        offloads.every((pattern) => enabled.some((one) => one === "unknown" || pattern.test(one))),
    ).map((problem) => ({ ...problem, device })),
  );
}
