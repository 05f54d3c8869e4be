/** Infers the services of an overlay network from dumps. Any one node may be wrong, so the nodes and tasks vote. */

import { addressesOf } from "../../../engine/ctl/address.ts";
import type { DestInfo, ServiceInfo } from "../../../engine/ctl/ipvs.ts";
import { protoName } from "../../../engine/trace/comment.ts";
import { onlyValue } from "../../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../../lab/rules/view.ts";
import type { PortConfig } from "../../../swarm/api/objects.ts";
import { distinct, groupBy } from "../../../util/group-by.ts";
import { portOfRule } from "../mesh-rules.ts";
import { isForFrontend, keyOf } from "./balancer.ts";
import { isOnAbsentPeer } from "./entries.ts";
import type { IntendedService, Members, Promises } from "./intent.ts";
import type { Endpoint } from "./overlays.ts";

type Portless = Omit<IntendedService, "ports">;

/** Returns the IPVS service of a VIP on each node. If no MARK rule leads to one, those without a VIP are candidates. */
function listsOf({ balancers }: Members, vip: number): ServiceInfo[] {
  const marked = balancers.flatMap((one) => one.serviceOf(vip) ?? []);
  return marked.length > 0 ? marked : balancers.flatMap((one) => one.unmarked());
}

/** Returns an endpoint for each real server. One with the weight 0 is stopping, and counts only if no other remains. */
function votesOf({ overlay }: Members, lists: readonly ServiceInfo[]): Endpoint[] {
  const holders = (dests: readonly DestInfo[]): Endpoint[] =>
    dests.flatMap(({ addr }) => overlay.endpoints.filter(({ ip }) => ip === addr));
  const all = lists.flatMap(({ dests }) => dests);
  const enabled = all.filter(({ weight }) => weight > 0);
  return holders(enabled.length > 0 ? enabled : all);
}

/** A service has one VIP on a network, so the clearest majorities choose first. Marks differ between nodes. */
function namedServices(members: Members, vips: readonly number[]): Portless[] {
  const { owners } = members;
  const claims = vips.flatMap((vip) => {
    const votes = votesOf(members, listsOf(members, vip)).filter((endpoint) => owners.get(endpoint));
    const groups = groupBy(votes, (endpoint) => owners.get(endpoint)!);
    return groups.map((own) => ({ vip, own, share: own.length / votes.length }));
  });
  const services: Portless[] = [];
  for (const { vip, own } of claims.sort((a, b) => b.share - a.share || b.own.length - a.own.length)) {
    const name = owners.get(own[0])!;
    if (!services.some((one) => one.vip === vip || one.name === name))
      services.push({ name, vip, tasks: [...new Set(own)] });
  }
  return services;
}

/** Pairs the only VIP that leads to no task of its own with the only service that has no VIP. */
function byElimination(members: Members, vips: readonly number[], known: readonly Portless[]): Portless[] {
  const { overlay, owners, balancers } = members;
  const isOrphan = (vip: number): boolean => {
    const lists = listsOf(members, vip);
    const isElsewhere = lists.some(({ dests }) => dests.some(({ addr }) => isOnAbsentPeer(overlay, addr)));
    const isUnnamed = votesOf(members, lists).some((one) => !owners.has(one));
    return !isElsewhere && !isUnnamed && balancers.every((one) => one.markOf(vip) !== undefined);
  };
  const orphans = vips.filter(isOrphan);
  const names = [...new Set(owners.values())].filter(
    (name) => name && !known.some((one) => one.name === name),
  );
  if (orphans.length !== 1 || names.length !== 1) return [];
  const tasks = overlay.endpoints.filter((one) => owners.get(one) === names[0]);
  return [{ name: names[0], vip: orphans[0], tasks }];
}

/** Without the names of containers, the tasks are the real servers of at least half of the nodes. */
function unnamedService(members: Members, vip: number): Portless {
  const lists = members.balancers.flatMap((one) => one.serviceOf(vip) ?? []);
  const votes = groupBy(votesOf(members, lists), ({ ip }) => `${ip}`);
  const tasks = votes.filter(({ length }) => 2 * length >= lists.length).map(([task]) => task);
  return { name: "", vip, tasks: tasks.filter((task) => !members.owners.has(task)) };
}

const redirectsOf = ({ tasks }: Portless): RuleView[] =>
  tasks.flatMap(({ ns }) => rulesOf(ns, "nat")).filter(({ action }) => action === "REDIRECT");

/** The tasks name their own port in a REDIRECT rule, and again in the rules that accept it. Returns 0 if none does. */
function targetOf(service: Portless, port: PortConfig): number {
  const accepted = service.tasks
    .flatMap(({ ns }) => rulesOf(ns, "filter"))
    .filter(
      (rule) => rule.action === "ACCEPT" && protoName(onlyValue(rule, "protocol") ?? 0) === port.protocol,
    )
    .flatMap((rule) => onlyValue(rule, "dport") ?? onlyValue(rule, "sport") ?? []);
  const own = redirectsOf(service).flatMap((rule) => (isForFrontend(rule, port) && rule.nat?.minPort) || []);
  return own.find((one) => accepted.includes(one)) ?? (new Set(accepted).size === 1 ? accepted[0] : 0);
}

/** A node votes for the service whose VIP has the mark of a port, and the tasks vote for the ports that they redirect. */
function withPorts({ balancers }: Members, services: readonly Portless[]): IntendedService[] {
  const claims = services.flatMap((service) => {
    const redirected = distinct(redirectsOf(service).flatMap(portOfRule), keyOf);
    const marked = balancers.flatMap((one) => one.portsWith(one.markOf(service.vip)));
    const groups = groupBy([...redirected, ...marked], keyOf);
    return groups.map((votes) => ({ port: votes[0], service, votes: votes.length }));
  });
  const winners = distinct(
    claims.filter(({ votes }) => 2 * votes > balancers.length).sort((a, b) => b.votes - a.votes),
    ({ port }) => keyOf(port),
  );
  return services.map((service) => ({
    ...service,
    ports: winners
      .filter((one) => one.service === service)
      // The address in a REDIRECT rule is that of a task.
      .map(({ port: { hostIp, ...port } }) => ({
        ...port,
        mode: "ingress",
        targetPort: targetOf(service, port),
      })),
  }));
}

export function dumpedServices(members: Members): Promises {
  const { balancers, owners, isIngress } = members;
  const aliases = balancers.flatMap(({ endpoint }) => addressesOf(endpoint.dev).slice(1));
  const vips = distinct([
    ...aliases.map(({ local }) => local),
    ...balancers.flatMap((one) => one.markedVips()),
  ]);
  const services = namedServices(members, vips);
  const remaining = (): number[] => vips.filter((vip) => !services.some((one) => one.vip === vip));
  services.push(...byElimination(members, remaining(), services));
  const isStray = (vip: number): boolean =>
    votesOf(members, listsOf(members, vip)).some((one) => owners.get(one));
  services.push(...remaining().flatMap((vip) => (isStray(vip) ? [] : unnamedService(members, vip))));
  return {
    services: isIngress ? withPorts(members, services) : services.map((one) => ({ ...one, ports: [] })),
    strayVips: remaining(),
  };
}
