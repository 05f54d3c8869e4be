/** Compares a load balancer with a service: it must send the requests to all of the tasks, and to nothing else. */

import { addressesOf } from "../../../engine/ctl/address.ts";
import type { DestInfo, ServiceInfo } from "../../../engine/ctl/ipvs.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { Lab } from "../../../lab/lab.ts";
import { addressesIn } from "../../../lab/network/underlay.ts";
import { type Doubt, skipped } from "../../../lab/verdict.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { shortList } from "../../../util/list-text.ts";
import { fault } from "../../failure/failure.ts";
import { localFinding, type Mismatch } from "../../failure/mismatch.ts";
import { objectAt } from "../../failure/object.ts";
import { ipAddr, iptables, restoration, type Step, step } from "../../fix/remedy.ts";
import { deletion } from "../../fix/rule-edits.ts";
import type { CauseCode } from "../../types.ts";
import { dockerRestart } from "../state.ts";
import type { Balancer, Frontend } from "./balancer.ts";
import { isOnAbsentPeer } from "./entries.ts";
import type { IntendedNetwork, IntendedService } from "./intent.ts";
import { type Endpoint, endpointText } from "./overlays.ts";

/** A VIP or a published port of a service, on one node. */
export interface Offer {
  readonly network: IntendedNetwork;
  readonly balancer: Balancer;
  readonly service: IntendedService;
  readonly frontend: Frontend;
}

export interface OfferFinding extends Mismatch {
  /** The int32 real servers that must not get requests as they do. */
  readonly wrongServers: readonly number[];
  /** One of those belongs to another service, which may answer. */
  readonly hasStranger: boolean;
  /** Only a failed request makes it a fault, because other rules could serve the frontend. */
  readonly needsFailure: boolean;
}

/** One difference from the intended state. `text` follows the name of the load balancer. */
interface Difference {
  readonly text: string;
  /** They write what dockerd would have written. */
  readonly steps: readonly Step[];
}

export const frontendText = (frontend: Frontend, { name }: IntendedService): string =>
  (typeof frontend === "number"
    ? `the VIP ${formatIp(frontend)}`
    : `the port ${frontend.publishedPort}/${frontend.protocol}`) + (name && ` of ${name}`);

/** The ingress network has VIPs too, but the rules of its tasks admit only the published ports. */
export const offersOf = (network: IntendedNetwork, balancer: Balancer): Offer[] =>
  network.services.flatMap((service) =>
    (network.isIngress ? service.ports : [service.vip]).map((frontend) => ({
      network,
      balancer,
      service,
      frontend,
    })),
  );

/** With direct server return, the tasks have the VIP too. */
export const isDirect = ({ vip, tasks }: IntendedService): boolean =>
  tasks.some(({ ns }) => addressesIn(ns).some(({ addr }) => addr === vip));

function editServer(
  { balancer, service }: Offer,
  verb: "a" | "e" | "d",
  mark: number,
  { addr, port }: Pick<DestInfo, "addr" | "port">,
): Step[] {
  const options = verb === "d" ? "" : ` ${isDirect(service) ? "-g" : "-m"} -w 1`;
  const line = `ipvsadm -${verb} -f ${mark} -r ${formatIp(addr)}:${port}${options}`;
  return step("ipvs", balancer.endpoint.ns, `${mark}`, line);
}

const holdersOf = ({ network }: Offer, { addr }: DestInfo): Endpoint[] =>
  network.overlay.endpoints.filter(({ ip }) => ip === addr);

/** IPVS counts a closed connection for 120 s, so a lower limit refuses even one connection per second. */
const MIN_THRESHOLD = 120;

function wrongSetting(service: IntendedService, { port, forward, upperThreshold }: DestInfo): string | null {
  if (port !== 0) return `the wrong port, ${port}`;
  if (forward !== (isDirect(service) ? "Route" : "Masq")) return `the wrong forwarding method, ${forward}`;
  return upperThreshold > 0 && upperThreshold < MIN_THRESHOLD ? `--u-threshold ${upperThreshold}` : null;
}

/** Tells why a real server must not get the requests of a service, if that is known. */
function flawOf(offer: Offer, dest: DestInfo): "stale" | "stranger" | "settings" | null {
  const { network, service } = offer;
  const holders = holdersOf(offer, dest);
  if (dest.weight === 0) return null;
  if (holders.length === 0) return isOnAbsentPeer(network.overlay, dest.addr) ? null : "stale";
  if (holders.every((one) => (network.owners.get(one) ?? service.name) !== service.name)) return "stranger";
  const isTask = holders.some((one) => service.tasks.includes(one));
  return isTask && wrongSetting(service, dest) !== null ? "settings" : null;
}

function serverDifferences(offer: Offer, { key: { fwmark: mark }, dests }: ServiceInfo): Difference[] {
  const subject = frontendText(offer.frontend, offer.service);
  const add = (addr: number): Step[] =>
    editServer(offer, dests.some((one) => one.addr === addr && one.port === 0) ? "e" : "a", mark, {
      addr,
      port: 0,
    });
  const wrong = dests.flatMap((dest): Difference | [] => {
    const flaw = flawOf(offer, dest);
    if (flaw === null) return [];
    const holders = holdersOf(offer, dest).map(endpointText).join(", ");
    const target = {
      stale: `the stale real server ${formatIp(dest.addr)}, which no task has`,
      stranger: `${holders}, outside that service`,
      settings: `${holders} with ${wrongSetting(offer.service, dest)}`,
    }[flaw];
    const steps = [
      ...(flaw === "settings" ? add(dest.addr) : []),
      ...(flaw === "settings" && dest.port === 0 ? [] : editServer(offer, "d", mark, dest)),
    ];
    return { text: `sends requests for ${subject} to ${target}`, steps };
  });
  const missing = offer.service.tasks.filter(
    ({ ip }) => !dests.some(({ addr, weight }) => addr === ip && weight > 0),
  );
  if (missing.length === 0) return wrong;
  const text = `sends no request for ${subject} to ${shortList(missing.map(endpointText))}`;
  return [...wrong, { text, steps: missing.flatMap(({ ip }) => add(ip)) }];
}

/** Returns the IPVS service that dockerd has created for a service. A wrong MARK rule can lead to another. */
function ownService({ balancer, service, frontend }: Offer): ServiceInfo | undefined {
  const isTask = ({ addr }: DestInfo): boolean => service.tasks.some(({ ip }) => ip === addr);
  const marked = balancer.serviceOf(frontend);
  if (marked?.dests.some(isTask)) return marked;
  const isFree = (one: ServiceInfo): boolean =>
    one === balancer.serviceOf(service.vip) || balancer.unmarked().includes(one);
  return balancer.services.find((one) => one.dests.some(isTask) && isFree(one)) ?? marked;
}

function markDifference({ network, balancer, service, frontend }: Offer, mark: number): Difference[] {
  const present = balancer.markOf(frontend);
  if (present === mark) return [];
  const subject = frontendText(frontend, service);
  const owner = network.services.find((one) => one !== service && balancer.markOf(one.vip) === present);
  const match =
    typeof frontend === "number"
      ? `INPUT -d ${formatIp(frontend)}`
      : `PREROUTING -p ${frontend.protocol} --dport ${frontend.publishedPort}`;
  const steps = [
    ...iptables(balancer.endpoint.ns, "mangle", `-A ${match} -j MARK --set-mark ${mark}`),
    ...balancer.rulesFor(frontend).flatMap((rule) => deletion(rule)),
  ];
  const wrong = `gives ${subject} the mark ${present}${owner?.name ? ` of ${owner.name}` : ""}, instead of ${mark}`;
  return [{ text: present === undefined ? `has no MARK rule for ${subject}` : wrong, steps }];
}

function addressDifference({ balancer: { endpoint }, service, frontend }: Offer): Difference[] {
  if (typeof frontend !== "number" || addressesOf(endpoint.dev).some(({ local }) => local === frontend))
    return [];
  const steps = ipAddr(endpoint.ns, "add", `${formatIp(frontend)}/32`, endpoint.dev.name);
  return [{ text: `has no address for ${frontendText(frontend, service)}`, steps }];
}

function findingOf(
  lab: Lab,
  { balancer }: Offer,
  code: CauseCode,
  differences: readonly Difference[],
): Mismatch {
  const { node, ns } = balancer.endpoint;
  const problem = differences
    .slice(0, 2)
    .map(({ text }) => text)
    .join(", and ");
  const isComplete = differences.every(({ steps }) => steps.length > 0);
  const remedies = [
    ...(isComplete ? [restoration(...differences.map(({ steps }) => steps))] : []),
    ...dockerRestart(lab, node.name),
  ];
  const cause = fault(code, objectAt(ns, "ipvs"), `The load balancer of ${node.name} ${problem}`, remedies);
  return { ...localFinding(`${ns.name} ${problem}`, cause), isStaleState: true };
}

function absentService(lab: Lab, offer: Offer): OfferFinding | null {
  const { network, balancer, service, frontend } = offer;
  const { ns, node } = balancer.endpoint;
  // dockerd creates no service whose port it could not publish, and that has its own cause.
  const isRefused =
    network.isIngress && (dockerdOf(node.machine)?.controller.ingressPorts.errors.size ?? 0) > 0;
  if (service.tasks.length === 0 || isRefused) return null;
  // Only dockerd may choose a new mark.
  const mark = balancer.markOf(frontend);
  const steps =
    mark === undefined
      ? []
      : [
          ...step("ipvs", ns, `${mark}`, `ipvsadm -A -f ${mark} -s rr`),
          ...service.tasks.flatMap(({ ip }) => editServer(offer, "a", mark, { addr: ip, port: 0 })),
        ];
  const text = `has no IPVS service for ${frontendText(frontend, service)}${mark === undefined ? "" : ` (FWM ${mark})`}`;
  return {
    ...findingOf(lab, offer, "no-backend", [
      { text, steps },
      ...(mark === undefined ? [] : addressDifference(offer)),
    ]),
    wrongServers: [],
    hasStranger: false,
    needsFailure: !network.balancers.some((other) => other.serviceOf(frontend) !== undefined),
  };
}

/** Returns null if the load balancer has what dockerd writes for an offer. */
export function checkOffer(lab: Lab, offer: Offer): OfferFinding | null {
  const own = ownService(offer);
  if (own === undefined) return absentService(lab, offer);
  const servers = serverDifferences(offer, own);
  const differences = [...addressDifference(offer), ...markDifference(offer, own.key.fwmark), ...servers];
  if (differences.length === 0) return null;
  const wrong = offer.balancer.serviceOf(offer.frontend)?.dests.filter((dest) => flawOf(offer, dest)) ?? [];
  return {
    ...findingOf(lab, offer, "overlay-state", differences),
    wrongServers: wrong.map(({ addr }) => addr),
    hasStranger: wrong.some((dest) => flawOf(offer, dest) === "stranger"),
    needsFailure: servers.length + wrong.length === 0,
  };
}

/** Returns the faults of a load balancer that need no probe. The ports of a service share their real servers. */
export function checkRealServers(lab: Lab, network: IntendedNetwork, balancer: Balancer): Mismatch[] {
  const found = new Map<IntendedService, Mismatch>();
  for (const offer of offersOf(network, balancer)) {
    const finding = found.has(offer.service) ? null : checkOffer(lab, offer);
    if (finding?.needsFailure === false) found.set(offer.service, finding);
  }
  return [...found.values()];
}

export const strayDoubts = ({ strayVips, overlay }: IntendedNetwork): Doubt[] =>
  strayVips.map((vip) =>
    skipped(
      `the VIP ${formatIp(vip)} in VNI ${overlay.vni} leads to tasks of a service that has another VIP, so its own service is unknown`,
      "look for that address in `docker service inspect` on a manager",
    ),
  );
