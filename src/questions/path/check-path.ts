/** `meshwire check --from --to`: measures the limits of one path by experiment, and gives the verdict. */
import { NAT_NO_PORT } from "../../engine/netfilter/conntrack/conn-history.ts";
import { MS } from "../../engine/sim/sim.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { mayBeProxy } from "../../host/proxy-programs.ts";
import { awaitWorkloads } from "../../lab/check/check-lab.ts";
import type { Fault } from "../../lab/diagnosis/failure.ts";
import type { Lab } from "../../lab/lab.ts";
import { placeOf } from "../../lab/reach/traced-rules.ts";
import { type Doubt, judge } from "../../lab/verdict.ts";
import { groupBy } from "../../util/group-by.ts";
import { sourceOf, targetOf } from "../ends.ts";
import { steadyLink, withContainersKept, withLinks } from "./conditions.ts";
import { discover } from "./discovery.ts";
import { assumedValues } from "./origin.ts";
import type { PathPlan } from "./plan.ts";
import { Prober } from "./prober.ts";
import { isRelay, namespacesOn, type Route } from "./routes.ts";
import { Survey } from "./survey.ts";
import type { AssumedValue, PathCheck, PathLimits } from "./types.ts";

const START_NS = 200 * MS;

/** A {@link PathCheck} whose causes still have their remedies. */
export interface PathResult extends Omit<PathCheck, "causes"> {
  readonly faults: readonly Fault[];
}

function unseenNetwork({ spec }: Lab, routes: readonly Route[]): Doubt[] {
  const machines = new Set(namespacesOn(routes).map(({ kernel }) => kernel.name));
  const isDumped = spec.machines.some(({ imported }) => imported?.standIns);
  if (!isDumped || machines.size < 2) return [];
  const what = "the dumps do not show the network between the machines, which can have lower limits";
  return [
    { kind: "guessed", what, remedy: "import the dumps into a lab file that has its routers and gateways" },
  ];
}

function proxyWarnings(lab: Lab, routes: readonly Route[]): string[] {
  return routes.flatMap(({ backend }) => {
    const { owner } = backend;
    if (owner === null) return [];
    if (isRelay(lab, backend))
      return `the path ends at ${owner.comm}, which sees the address above and calls the container from its own; to check the rest, call the container directly`;
    if (!mayBeProxy(owner.comm)) return [];
    return `the path ends at ${owner.comm}; if it is a proxy, its own timeouts and the path to its backends were not checked; check that path with --from ${placeOf(backend.ns)}`;
  });
}

/** The engine lacks nf_nat_used_tuple_harder, which evicts an entry in TIME_WAIT when ports run out. */
function portReuseWarnings({ target }: Prober, path: PathLimits | null): string[] {
  if (target.protocol !== "tcp" || path?.rate?.setting !== NAT_NO_PORT.setting) return [];
  return [
    "the rate is that of Linux 6.1; newer kernels can reuse NAT ports in TIME_WAIT, and may sustain a much higher rate",
  ];
}

/** A gateway that sets no limit might set one with other values, so every gateway on the path counts. */
function assumedOn(routes: readonly Route[], path: PathLimits | null): AssumedValue[] {
  const isFragmented = path !== null && path.largeTransfer.fragmentedBy.length > 0;
  return routes
    .flatMap(({ gateways }) => gateways)
    .flatMap(({ ns, timer, isOutbound }) =>
      assumedValues(ns, [
        timer,
        ...(timer === "tcp" ? ["expired", "half-closed"] : []),
        ...(isOutbound ? ["ports", "quota", "per-destination", "rest"] : []),
        ...(isFragmented ? ["fragments"] : []),
      ]),
    );
}

/** Returns the assumed values with which gateways dropped the packets of faults. */
function assumedBehind(lab: Lab, faults: readonly Fault[]): AssumedValue[] {
  const hops = faults.flatMap(({ trails = [] }) => trails).flatMap(({ lost }) => lost?.hops ?? []);
  return hops.flatMap(({ machine, decisions }) => {
    const keys = decisions.flatMap((one) => (one.kind === "gateway" ? (one.key ?? []) : []));
    return keys.length === 0 ? [] : assumedValues(lab.machine(machine).hostNs, keys);
  });
}

const distinct = <T>(items: readonly T[], keyOf: (item: T) => string): T[] =>
  groupBy(items, keyOf).map(([first]) => first);

function examine(prober: Prober, plan: PathPlan, progress: (text: string) => void): PathResult {
  const { lab, from, target } = prober;
  const since = lab.notes.mark();
  progress("finding the backends");
  const discovery = discover(prober);
  const { routes } = discovery;
  const survey = new Survey(prober, discovery, plan, progress);
  const path = routes.length === 0 ? null : survey.run();
  const all = distinct([...discovery.faults, ...survey.faults], ({ code, machine }) => `${code} ${machine}`);
  const faults = all.filter(({ undecided }) => undecided === undefined);
  const proxies = proxyWarnings(lab, routes);
  const hasFailed = faults.length > 0 || survey.assertions.some(({ holds }) => holds === false);
  return {
    ...judge(hasFailed && lab.doubts("failed", since).length === 0, [
      ...lab.doubts("delivered", since),
      ...all.flatMap(({ undecided }) => undecided ?? []),
      ...discovery.doubts,
      ...survey.doubts,
      ...unseenNetwork(lab, routes),
    ]),
    from: placeOf(from),
    to: `${formatIpPort(target.addr, target.port)}/${target.protocol}`,
    path,
    faults,
    assertions: survey.assertions,
    endsAtProxy: proxies.length > 0,
    assumed: distinct(
      [...assumedOn(routes, path), ...assumedBehind(lab, faults)],
      ({ machine, key }) => `${machine} ${key}`,
    ),
    warnings: [...new Set([...proxies, ...portReuseWarnings(prober, path), ...prober.warnings])],
  };
}

/** Checks one path of a running lab. Hours of virtual time pass. Throws UsageError for an unknown client or name. */
export function checkPath(lab: Lab, plan: PathPlan, progress: (text: string) => void = () => {}): PathResult {
  awaitWorkloads(lab);
  // A server that the last command started in the background needs time to listen.
  lab.wait(START_NS);
  const from = sourceOf(lab, plan.from);
  const prober = new Prober({ lab, from, target: targetOf(lab, plan.to, from) });
  try {
    return withContainersKept(lab, () => withLinks(lab, steadyLink, () => examine(prober, plan, progress)));
  } finally {
    prober.stop();
  }
}
