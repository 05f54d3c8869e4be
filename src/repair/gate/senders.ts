/** Chooses the places from which the gate compares working traffic. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { ipNumber } from "../../engine/wire/ip-number.ts";
import { labAddresses } from "../../inspect/reach/defaults.ts";
import type { Task } from "../../inspect/reach/explore.ts";
import type { Survey } from "../../inspect/reach/hosts/search.ts";
import type { ReachQuery } from "../../inspect/reach/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf, onlyReserves, realListenersOf } from "../../lab/listeners.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import { addressesIn, placeOf, routesOf, underlayOf } from "../../lab/network/underlay.ts";
import { conditionsOn, mayMatch, tests } from "../../lab/rules/conditions.ts";
import {
  addressTexts,
  DESTINATION,
  intersect,
  prefixRange,
  rangesOf,
  routeRange,
  setOf,
  single,
  subtract,
  UNROUTED,
  union,
} from "../../lab/rules/ranges.ts";
import { distinct } from "../../util/group-by.ts";
import { stepsOf } from "../trial/goal.ts";
import { AbsentHost } from "./absent-host.ts";
import { type Exposure, queryFrom } from "./exposure.ts";
import { type Changed, changedIn, ruleChange } from "./rule-change.ts";
import { STRANGER } from "./stand-ins.ts";

/** Each search of a cluster is costly, and its checks cover the other pairs of nodes. */
const MAX_NODES = 2;
const HTTPS_PORT = 443;

export interface TrafficSender {
  /** `MACHINE[/NETNS]`, or null for a host that the lab lacks. */
  readonly from: string | null;
  readonly query: ReachQuery;
  readonly survey?: Survey;
}

/** Returns an absent host for each source prefix and input interface that a changed or deleted rule names. */
function absentHosts(before: Lab, { old, now }: Changed): TrafficSender[] {
  const { gone } = ruleChange(old, now);
  const prefixes = gone
    .flatMap((rule) => conditionsOn(rule, "src"))
    .flatMap(({ isNegated, ranges = [] }) => (isNegated ? [] : ranges));
  return addressesIn(old).flatMap(({ dev: { name }, addr, prefixLen }): TrafficSender | [] => {
    const isNamed = gone.some((rule) => tests(rule, "in") && mayMatch(rule, { in: name }));
    const link = prefixRange(addr, prefixLen);
    const routed = routesOf(old).filter((route) => route.dev?.name === name && route.prefixLen > 0);
    const named = intersect(
      rangesOf([...prefixes, ...(isNamed ? [link] : [])]),
      union(routed.map(routeRange)),
    );
    const sources = subtract(named, union([labAddresses(before), UNROUTED, setOf(link)]));
    if (sources.length === 0 || !addressesIn(now).some((one) => one.addr === addr && one.dev.name === name))
      return [];
    // It calls its neighbours directly.
    const neighbours = subtract(link, single(ipNumber(addr)));
    const narrow = ({ box, entries, ...task }: Task): Task => ({
      ...task,
      box: box.with(DESTINATION, subtract(box[DESTINATION], neighbours)),
      entries: [entries[0].ns.device(name) ?? []].flat().map((dev) => new AbsentHost(dev)),
    });
    return {
      from: null,
      query: { from: placeOf(old), source: addressTexts(sources).join(), to: "any" },
      survey: { narrow },
    };
  });
}

/** Some nodes, the changed ones and those of other segments first, call the servers of all hosts, and the internet. */
function nodeSenders({ before, after, moves, clients }: Exposure): TrafficSender[] {
  const hosts = underlayOf(before).filter(({ machine }) => after.machine(machine).isOn);
  const nodes = before.spec.machines.filter(
    ({ name }) =>
      before.orchestrators.nodes().some((node) => node.name === name) &&
      hosts.some(({ machine }) => machine === name) &&
      !clients.includes(name),
  );
  const changed = nodes.filter(({ name }) => stepsOf(moves).some(({ machine }) => machine === name));
  const ports = hosts
    .flatMap(({ dev: { ns } }) => [...listenersOf(before, ns), ...realListenersOf(before, ns)])
    .flatMap((one) => (onlyReserves(before, one) ? [] : one.port));
  return distinct([
    ...changed.slice(0, 1),
    ...distinct(nodes, ({ nics }) => nics[0]?.segment),
    ...changed,
    ...nodes,
  ])
    .slice(0, MAX_NODES)
    .map(({ name }) => {
      const others = hosts.flatMap(({ machine, addr }) => (machine === name ? [] : formatIp(addr)));
      const [to, called] = [[...others, STRANGER], distinct([...ports, HTTPS_PORT])];
      return { from: name, query: { from: name, to: to.join(), ports: called.join() } };
    });
}

export function trafficSenders(exposure: Exposure): TrafficSender[] {
  const { before, after, moves, clients } = exposure;
  const changed = changedIn(before, after, stepsOf(moves)).filter(({ old }) => actsAsHost(before, old));
  return [
    ...clients.map((from) => ({ from, query: queryFrom(from, [before, after]) })),
    ...nodeSenders(exposure),
    ...changed.flatMap((one) => absentHosts(before, one)),
  ];
}
