/** Finds the connection that made one request of a load fail, among those of all the others. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetworkCapture } from "../../engine/network-capture.ts";
import { proxyBackendFault } from "../../lab/diagnosis/causes/proxy-backend.ts";
import { unroutedRequestFault } from "../../lab/diagnosis/causes/proxy-refusal.ts";
import { tlsFault } from "../../lab/diagnosis/causes/tls.ts";
import { Diagnoser, isControlTraffic, type Observed, stage } from "../../lab/diagnosis/diagnoser.ts";
import { type Fault, fault, isKnown, placeText } from "../../lab/diagnosis/failure.ts";
import { causeOf, upstreamFault } from "../../lab/diagnosis/index.ts";
import { vetted } from "../../lab/diagnosis/observation.ts";
import { verdictOfFailed } from "../../lab/diagnosis/outcome.ts";
import { backendFailureOf, openedFor, receiverOf } from "../../lab/diagnosis/ownership.ts";
import type { Cause } from "../../lab/diagnosis/types.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Request } from "./client.ts";
import { congestionFault, switchDropFault } from "./link-cause.ts";
import type { LoadPlan } from "./plan.ts";

const DNS_PORT = 53;
const MAX_PROXIES = 4;

const sentNs = ({ path }: Observed["packets"][number]): number => path.stops[0].timeNs;

/** Finds a long queue on the path of a connection that lost no packet. */
function queueFault(lab: Lab, { packets }: Observed): Fault | null {
  if (packets.some(({ path }) => path.end !== null && !path.end.byReceiver)) return null;
  const machines = packets.flatMap(({ path }) => path.stops.map(({ at }) => at.machine));
  return congestionFault(lab, machines);
}

/** Returns null if the capture does not show the request, or if it is still open and nothing has stopped it yet. */
export function requestCause(
  lab: Lab,
  plan: LoadPlan,
  request: Request,
  { recorder }: NetworkCapture,
  nics: ReadonlyMap<NetDevice, string>,
): Cause | null {
  const diagnoser = new Diagnoser(lab, recorder);
  const candidates = diagnoser.observed.filter(({ connection }) => !isControlTraffic(lab, connection));
  const isDuring = ({ packets }: Observed): boolean =>
    packets.some(
      (packet) => request.startNs <= sentNs(packet) && sentNs(packet) <= (request.endNs ?? Infinity),
    );
  const own = candidates
    .filter(isDuring)
    .find(
      ({ connection: { at, sport, dport } }) =>
        at.machine === plan.machine &&
        (request.failure === "dns" ? dport === DNS_PORT : sport === request.sport),
    );
  if (own === undefined) return null;
  const isOpen = request.endNs === null;
  const faultOf = (one: Observed): Fault => {
    const found = diagnoser.faultOf(one, switchDropFault(nics, recorder));
    return isKnown(found) ? found : (queueFault(lab, one) ?? found);
  };
  const shown = (found: Fault, { connection }: Observed): Cause =>
    causeOf(vetted(lab, [found], connection.at)[0]);
  let proxied = own;
  let hop = [own];
  for (let depth = 0; depth <= MAX_PROXIES; depth++) {
    // A proxy that has no server left connects only for its health checks, which may precede the request.
    const failed = hop.filter(({ keyPacket }) => keyPacket >= 0);
    for (const one of [...failed.filter(isDuring).slice(0, 3), ...failed.slice(-3)]) {
      const found = faultOf(one);
      const isExplained = isOpen ? found.code === "link-down" : found.code !== "unknown";
      if (isExplained || one.packets[one.keyPacket].path.end !== null) return shown(found, one);
    }
    const nearest = hop.findLast((one) => isDuring(one) && backendFailureOf(lab, one) !== undefined);
    proxied = nearest ?? proxied;
    const receivers = new Set(hop.map((one) => placeText(receiverOf(one))));
    hop = nearest
      ? openedFor(lab, nearest, candidates)
      : candidates.filter(({ connection }) => receivers.has(placeText(connection.at)));
  }
  if (isOpen) return null;
  const rejection =
    diagnoser.faultOfDelivered(own, request.failure === "tls" ? tlsFault : stage("delivered")) ??
    diagnoser.faultOfDelivered(own, unroutedRequestFault) ??
    proxyBackendFault(diagnoser, proxied);
  if (rejection !== null) return shown(rejection, own);
  const revised = { ...own, ...verdictOfFailed(own.packets, own) };
  if (revised.keyPacket >= 0) {
    const found = faultOf(revised);
    const upstream = isKnown(found)
      ? found
      : upstreamFault(diagnoser, candidates.filter(isDuring), [revised]);
    return shown(upstream ?? found, own);
  }
  const at = receiverOf(own);
  const message =
    request.failure === "closed"
      ? `${placeText(at)} closed the connection without a complete response`
      : `The request reached ${placeText(at)}, and no traced packet was lost`;
  const found =
    (request.failure === "closed" ? null : queueFault(lab, own)) ?? fault("unknown", at.machine, message);
  return shown({ ...found, trails: [diagnoser.trailOf(own)] }, own);
}
