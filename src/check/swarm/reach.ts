/**
 * Checks connectivity between swarm nodes: 2377/tcp to managers, gossip on 7946/tcp and 7946/udp, VXLAN on
 * 4789/udp or the configured data path port, and ESP for encrypted overlays.
 */

import { xfrmPolicyDump, xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { IPPROTO_ESP, IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { forgetEsp, type ProbeLoss } from "../../inspect/probe/probe.ts";
import type { Overlay } from "../../inspect/swarm/intent/overlays.ts";
import { onlyNetworks } from "../../inspect/swarm/state.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { controlPortsOf } from "../../lab/swarm/nodes.ts";
import { GOSSIP_PORT } from "../../swarm/gossip/packets.ts";
import { MANAGER_PORT } from "../../swarm/manager/manager-port.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Finding } from "../duties/finding.ts";
import { type Focus, involves, orderedPairs } from "../duties/focus.ts";
import type { SwarmCheck, UsableNetwork } from "./networks.ts";
import { type NodeProbe, probeNodes } from "./probes.ts";

interface PortCheck extends NodeProbe {
  /** The purpose of the port. */
  readonly use: string;
}

/** `encrypted` are the overlays that IPsec may protect now, and `needsEsp` says that it may do so later. `plain` is a VNI in cleartext. */
function portChecks(
  from: ClusterNode,
  to: ClusterNode,
  encrypted: readonly Overlay[],
  needsEsp: boolean,
  plain: number,
): PortCheck[] {
  const control = { from, to, address: to.address, vni: 0 };
  const data = { ...control, address: to.dataPath, proto: IPPROTO_UDP, port: to.dataPort };
  const checks: PortCheck[] = controlPortsOf(to).map((port) => ({ ...control, ...port }));
  checks.push({ ...data, tunnel: plain, use: "overlay networks" });
  if (needsEsp) checks.push({ ...data, proto: IPPROTO_ESP, port: 0, use: "encrypted overlay networks" });
  for (const { vni, parts } of encrypted)
    if ([from, to].every((node) => parts.some((part) => part.node === node)))
      checks.push({ ...data, tunnel: vni, use: `overlay network with VNI ${vni}`, vni });
  return checks;
}

/** Such as `7946/udp`. */
const serviceText = ({ proto, port }: PortCheck): string =>
  proto === IPPROTO_ESP ? "ESP" : `${port}/${proto === IPPROTO_TCP ? "tcp" : "udp"}`;

export const atText = ({ place }: ProbeLoss) => (place === null ? "" : ` at ${interfaceLabel(place)}`);

export const pairsOf = (all: readonly ClusterNode[], focus: Focus) => {
  const nodes = all.filter(({ isTranslated }) => !isTranslated);
  return orderedPairs(nodes).filter(([from, to]) => involves(focus, from.name, to.name));
};

/** Reports whether the node has IPsec states or policies, which implies an encrypted overlay. */
export const hasIpsec = ({ machine }: ClusterNode): boolean =>
  xfrmStateDump(machine.hostNs).length + xfrmPolicyDump(machine.hostNs).length > 0;

interface FailedCheck {
  readonly check: PortCheck;
  readonly loss: ProbeLoss;
}

/**
 * Omits 2377/tcp losses to nodes whose dumps do not show their role, if all other nodes reach at least one
 * node on that port.
 */
function withoutWorkers(nodes: readonly ClusterNode[], failed: readonly FailedCheck[]): FailedCheck[] {
  const isManagerProbe = ({ check }: FailedCheck) =>
    serviceText(check) === `${MANAGER_PORT}/tcp` && check.to.isManager === null;
  const blocked = new Set(failed.filter(isManagerProbe).map(({ check }) => check.to));
  return blocked.size < nodes.length ? failed.filter((one) => !isManagerProbe(one)) : [...failed];
}

/** Omits the loss of a per-VNI probe if a general probe on the same path was dropped for the same reason. */
function withoutRepeats(failed: readonly FailedCheck[]): FailedCheck[] {
  return failed.filter(
    ({ check, loss }) =>
      check.vni === 0 ||
      !failed.some(
        (other) =>
          other.check.vni === 0 &&
          other.check.from === check.from &&
          other.check.to === check.to &&
          (other.loss.reason === loss.reason ||
            (other.loss.cause === "BAD_CSUM" && loss.cause === "BAD_CSUM")),
      ),
  );
}

export function checkReach({ lab, nodes, overlays, networks, vni: plain, focus }: SwarmCheck): Finding[] {
  // Probe every VNI: the sender's IPsec policy encrypts those of encrypted overlays.
  const encrypted = nodes.some(hasIpsec) ? overlays : [];
  const secured = networks.filter(({ isEncrypted }) => isEncrypted);
  // Docker can leave IPsec states behind when it removes a network, so only a marking rule shows a need for ESP.
  const securedBetween = (...pair: ClusterNode[]): UsableNetwork[] =>
    secured.filter((one) => pair.every((node) => one.nodes.includes(node)));
  const hasEsp = encrypted.length + secured.length > 0;
  const checks = pairsOf(nodes, focus).flatMap(([from, to]) =>
    portChecks(from, to, encrypted, securedBetween(from, to).length > 0, plain),
  );
  // ESP has no ports, so one packet opens a stateful firewall for the opposite direction. Each direction starts afresh.
  const rounds = groupBy(checks, ({ from, to }) => String(hasEsp && from.name < to.name));
  const failed = rounds
    .flatMap((round) => {
      if (hasEsp) forgetEsp(lab);
      const losses = probeNodes(lab, round);
      return round.flatMap((check, i) => (losses[i] === null ? [] : [{ check, loss: losses[i] }]));
    })
    .sort((a, b) => checks.indexOf(a.check) - checks.indexOf(b.check));
  return withoutRepeats(withoutWorkers(nodes, failed)).map(({ check, loss }) => {
    const { from, to, port, proto, vni, use } = check;
    const blocksControl = port === GOSSIP_PORT || port === MANAGER_PORT;
    const isEncrypted = proto === IPPROTO_ESP || secured.some((one) => one.vni === vni);
    const concerned = proto === IPPROTO_ESP ? securedBetween(from, to) : vni ? [{ vni }] : [];
    return {
      ends: [from.name, to.name],
      problem: `${serviceText(check)} (${use}): ${loss.isReply ? "reply dropped" : "dropped"}${atText(loss)}: ${loss.reason}`,
      cause: loss.fault,
      duty: blocksControl ? "control" : isEncrypted ? "encryption" : "overlay",
      link: { from: from.name, to: to.name, state: "fails", ...onlyNetworks(lab, concerned) },
      blocksControl,
    };
  });
}
