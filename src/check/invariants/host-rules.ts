/** Tests whether the rules that a host has lost matter to its containers. */

import { formatIp, type IpAddr, type IpFamily, ipFamily } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import { bridgesOf, type References, RuleComparison } from "../../inspect/causes/lost-rules.ts";
import { REMOTE } from "../../inspect/probe/probe.ts";
import { chainText, keysIn } from "../../inspect/state/missing-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, contains, isPrivate, placeOf, underlayOf } from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { type Doubt, guessed } from "../../lab/verdict.ts";
import type { CheckLists, Finding } from "../duties/finding.ts";
import { REMOTE6 } from "./tunnel-leaks.ts";

type Host = Pick<ClusterNode, "name" | "machine">;

const remotesOf = (family?: IpFamily): IpAddr[] =>
  [REMOTE, REMOTE6].filter((remote) => family === undefined || ipFamily(remote) === family);

/** Reports whether a machine lacks IPv4 rules of its orchestrator, whether or not a request needs them. */
export const lacksRules = (lab: Lab, machine: string, referencesOf: References): boolean =>
  new RuleComparison(lab, referencesOf, 4).lostOn(machine).length > 0;

/** Tries what no probe covers on the nodes that lack rules: from a container of each bridge to the next, and outwards. */
export function checkLostRules(
  lab: Lab,
  nodes: readonly Host[],
  referencesOf: References,
  family?: IpFamily,
): Finding[] {
  return remotesOf(family).flatMap((remote) => checkFamily(lab, nodes, referencesOf, remote));
}

/**
 * The same for dumped hosts without a cluster. A dump lacks the peers whose replies would show the loss of NAT, so a
 * chain that has lost all its rules is at least a doubt.
 */
export function checkHostRules(
  lab: Lab,
  machines: readonly Machine[],
  referencesOf: References,
  family?: IpFamily,
): CheckLists<"findings" | "doubts"> {
  const hosts = machines.map((machine) => ({ name: machine.name, machine }));
  const findings = checkLostRules(lab, hosts, referencesOf, family);
  const comparisons = remotesOf(family).map(
    (remote) => new RuleComparison(lab, referencesOf, ipFamily(remote)),
  );
  const doubts = hosts.flatMap(({ name }): Doubt | [] => {
    const flushed = comparisons
      .flatMap((comparison) => comparison.lostOn(name))
      .filter(({ rule, reference }) => !reference.assumption && !keysIn(rule, rule.chain)?.length)
      .filter(({ rule }) => rule.table === "nat" && rule.action !== "RETURN");
    if (flushed.length === 0 || findings.some(({ ends }) => ends[0] === name)) return [];
    const { program } = flushed[0].reference;
    const chains = [...new Set(flushed.map(({ rule }) => chainText(rule)))];
    return guessed(
      `${name} lacks the rules that ${program} writes in ${chains.join(", ")}, as after a flush, so its containers may not reach other machines, and its open ports may change`,
      `restart ${program}, and collect the dump again`,
    );
  });
  return { findings, doubts };
}

/** `remote` is a public address, which selects the family. */
function checkFamily(lab: Lab, nodes: readonly Host[], referencesOf: References, remote: IpAddr): Finding[] {
  const comparison = new RuleComparison(lab, referencesOf, ipFamily(remote));
  const names = nodes.map(({ name }) => name);
  return nodes.flatMap(({ name, machine: { kernel, hostNs } }): Finding | [] => {
    if (comparison.lostOn(name).length === 0) return [];
    const others = underlayOf(lab, remote)
      .filter(({ machine }) => machine !== name)
      .map(({ addr }) => addr);
    const outside = [others.find(isPrivate), others.findLast((addr) => !isPrivate(addr)) ?? remote];
    const containers = kernel.namespaces
      .filter((ns) => ns !== hostNs && lab.orchestrators.roleOf(ns.name) === "container")
      .flatMap(addressesIn);
    for (const bridge of bridgesOf(lab, name, remote)) {
      const [client, peer] = containers.filter(({ addr }) => contains(bridge, addr));
      if (client === undefined) continue;
      const { ns } = client.dev;
      for (const address of [peer?.addr, ...outside].filter((one) => one !== undefined)) {
        const request = { from: () => ns, source: client.addr, address, service: null };
        const cause = comparison.examine(request, [name, ...names]);
        const problem = `${placeOf(ns)} does not reach ${formatIp(address)}`;
        if (cause !== null) return { ends: [name], problem, cause };
      }
    }
    return [];
  });
}
