/** Finds the rules that count packets, and asks the engine which probes meet one. */

import { type HookEntry, type HookFn, NF_ACCEPT, NF_INET_LOCAL_OUT } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { PacketTrace } from "../../engine/core/trace.ts";
import { ipsetAll } from "../../engine/ctl/ipset.ts";
import { IpSet } from "../../engine/netfilter/ipset/ip-set.ts";
import { ruleVisitor } from "../../engine/netfilter/rule-visits.ts";
import { withRuleWatcher } from "../../engine/netfilter/rule-watch.ts";
import { MS } from "../../engine/sim/sim.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import type { Probe } from "../../inspect/probe/probe.ts";
import { sendProbe } from "../../inspect/probe/probe-packet.ts";
import { fieldOf } from "../../inspect/reach/watch/watcher.ts";
import { identityOf } from "../../inspect/state/missing-rules.ts";
import { hooksOf } from "../../lab/import/families.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespacesOf } from "../../lab/network/underlay.ts";
import { COUNTS, conditionsOn, tests } from "../../lab/rules/conditions.ts";
import { DESTINATION, has, prefixRange, type Ranges, rangesOf, SOURCE } from "../../lab/rules/ranges.ts";
import { everyRule, positionText, type RuleView } from "../../lab/rules/view.ts";
import { filterStateOf } from "./node-state.ts";

/** Time for a packet to cross the world. */
export const FLIGHT_NS = 500 * MS;

/** Reports whether a rule treats equal packets differently, by their rate, their sum or chance. */
export const counts = (rule: RuleView): boolean => tests(rule, ...COUNTS, "recent");

/** NAT sees only the first packet of a flow, and kube-proxy's table only balances. */
const seesStreams = ({ orchestrators }: Lab, { stage, table }: RuleView): boolean =>
  stage !== "nat" && !orchestrators.managesRules(table);

/** A namespace with counting rules. */
interface Counter {
  readonly rules: readonly RuleView[];
  /** Equal for namespaces whose rules treat a packet alike. */
  readonly kind: number;
  /** The addresses that each of its conditions and IP sets lists. */
  readonly lists: readonly Ranges[];
}

function countersIn(lab: Lab): Map<NetNs, Counter> {
  const counters = new Map<NetNs, Counter>();
  const kinds: string[] = [];
  for (const ns of namespacesOf(lab)) {
    const all = everyRule(ns).filter((rule) => seesStreams(lab, rule));
    const rules = all.filter((rule) => counts(rule) && !onlyLogs(rule));
    if (rules.length === 0) continue;
    const conditions = all.flatMap((rule) => conditionsOn(rule, "src", "dst"));
    const sets = ipsetAll(ns).map(({ set }) =>
      set instanceof IpSet ? set.entries().map(({ addr, length }) => prefixRange(addr, length)) : [],
    );
    const state = [...all.map(identityOf), ...filterStateOf(ns)].join("\n");
    if (!kinds.includes(state)) kinds.push(state);
    const lists = [...conditions.map(({ ranges = [] }) => ranges), ...sets].map(rangesOf);
    counters.set(ns, { rules, kind: kinds.indexOf(state), lists });
  }
  return counters;
}

export const onlyLogs = ({ action, origin }: RuleView): boolean =>
  (action === "LOG" || action === "NFLOG") &&
  (origin.tool === "nft"
    ? origin.rule!.statements.every(({ kind }) => kind !== "dynamic" && kind !== "set")
    : origin.rule!.spec.matches.every(({ name }) => name !== "recent"));

/** Sends each probe once with a trace, which `onSent` gets before any rule does. */
function sendTraced<T extends Probe>(
  lab: Lab,
  probes: readonly T[],
  onSent: (trace: PacketTrace, probe: T) => void,
): void {
  lab.pool.tracers++;
  for (const [ns, own] of Map.groupBy(probes, ({ from }) => from)) {
    let current = own[0];
    const fn: HookFn = (_, skb) => {
      onSent(skb.trace!.origin, current);
      return NF_ACCEPT;
    };
    const entry: HookEntry = { name: "check", hook: NF_INET_LOCAL_OUT, priority: -0x80000000, fn };
    const hooks = hooksOf(ns, ipFamily(current.address));
    hooks.register(entry);
    for (current of own) sendProbe(current, current.port || 1);
    hooks.unregister(entry);
    // All senders at once could fill a router's queue.
    lab.wait(Math.ceil(own.length / 10) * MS);
  }
  lab.wait(FLIGHT_NS);
  lab.pool.tracers--;
}

export interface Counted<T> {
  readonly probe: T;
  /** Equal for probes that meet equal rules, with interfaces and addresses that no rule there tells apart. */
  kind: string;
  /** The machines of those rules. */
  machines: string;
}

/** Returns the probes that a rule counts. Virtual time passes if the lab has such rules. */
export function countedProbes<T extends Probe>(lab: Lab, probes: () => readonly T[]): Counted<T>[] {
  const counters = countersIn(lab);
  if (counters.size === 0) return [];
  const views = new Map(
    [...counters.values()].flatMap(({ rules }) => rules.map((one) => [one.origin.rule!, one])),
  );
  const sent = new Map<PacketTrace, Counted<T>>();
  const visitor = ruleVisitor(
    (rule) => views.has(rule),
    ({ rule, failed }, { ns, skb, inDev, outDev }) => {
      const counted = sent.get(skb.trace!.origin);
      if (counted === undefined || failed.length > 0) return;
      const { kind, lists } = counters.get(ns)!;
      const ends = [SOURCE, DESTINATION].map((field) =>
        lists.map((list) => Number(has(list, fieldOf(skb, field)))),
      );
      counted.kind += `${[kind, positionText(views.get(rule)!), counted.probe.proto, inDev?.name, outDev?.name, ends]};`;
      counted.machines += `${ns.kernel.name} `;
    },
  );
  withRuleWatcher(visitor, () =>
    sendTraced(lab, probes(), (trace, probe) => sent.getOrInsert(trace, { probe, kind: "", machines: "" })),
  );
  return [...sent.values()].filter(({ kind }) => kind !== "");
}
