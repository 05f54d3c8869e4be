/** Diagnoses a command from a traced capture of its packets, and from the state of the lab just after it. */

import { protoName } from "../../engine/trace/comment.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Lab } from "../lab.ts";
import { staleEntryFault } from "./causes/conntrack.ts";
import { isFragmentationNeeded } from "./causes/mtu.ts";
import { proxyBackendFault } from "./causes/proxy-backend.ts";
import { proxyProtocolFault } from "./causes/proxy-protocol.ts";
import { unroutedRequestFault } from "./causes/proxy-refusal.ts";
import { tlsFault } from "./causes/tls.ts";
import { hidesFailure } from "./command-line.ts";
import { isSyn } from "./connections.ts";
import {
  clusterFault,
  type Diagnoser,
  isControlTraffic,
  type Observed,
  outcomeText,
  stage,
} from "./diagnoser.ts";
import { type Fault, type FinishedCommand, fault, isKnown, placeText } from "./failure.ts";
import { isLookup, localPortFault, nameFault, unsentFault } from "./no-connection.ts";
import { verdictOfFailed } from "./outcome.ts";
import { backendFailureOf, hasBackgroundClient, ownConnections, withUpstreams } from "./ownership.ts";
import type { Cause } from "./types.ts";

/** The number of failed connections of one command that are examined. */
const MAX_CONNECTIONS = 50;

/** Reports whether a connection failed, or lost packets other than those that path MTU discovery dealt with. */
const hasFailed = ({ outcome, packets, keyPacket }: Observed) =>
  keyPacket >= 0 &&
  !(
    outcome === "lossy" &&
    packets[keyPacket].path.end?.cause === "PKT_TOO_BIG" &&
    packets.some((one) => isFragmentationNeeded(one) && one.path.arrived)
  );

/** Reports whether the last data of a TCP connection came from its client. */
const awaitsResponse = ({ packets }: Observed): boolean =>
  packets.findLast(({ summary }) => summary.tcp?.dataBytes)?.isReply === false;

/** Returns the connections that explain a command's failure: its own if any failed, or else those that it led to. */
function failedConnections(
  own: readonly Observed[],
  requests: readonly Observed[],
  { result }: FinishedCommand,
): Observed[] {
  const isConclusive = (one: Observed) => hasFailed(one) && one.outcome !== "lossy";
  const revised = own.map((one) => ({ ...one, ...verdictOfFailed(one.packets, one) }));
  if (result.status === 0) {
    const failed = own.map((one, i) => (one.outcome === "one-way" ? revised[i] : one)).filter(isConclusive);
    if (failed.length > 0 || !own.some(awaitsResponse)) return failed;
    // A TCP proxy that loses its server closes the client's connection normally, or leaves it open.
    return requests.filter(({ outcome }) => outcome === "stalled");
  }
  const ranks = [
    own.filter(isConclusive),
    own.filter(hasFailed),
    requests.filter(isConclusive),
    revised.filter(hasFailed),
  ];
  return ranks.find((rank) => rank.length > 0) ?? [];
}

/** Finds why a proxy has not answered a stalled connection, among the connections that the proxy opened. */
export function upstreamFault(
  diagnoser: Diagnoser,
  requests: readonly Observed[],
  failed: readonly Observed[],
): Fault | undefined {
  const proxies = failed
    .filter(({ outcome }) => outcome === "stalled")
    .map(({ packets }) => placeText(packets[0].path.stops.at(-1)!.at));
  return requests
    .filter(({ connection }) => proxies.includes(placeText(connection.at)))
    .map((one) => ({ ...one, ...verdictOfFailed(one.packets, one) }))
    .filter((one) => hasFailed(one) && one.outcome !== "lossy")
    .slice(0, MAX_CONNECTIONS)
    .map((one) => diagnoser.faultOf(one))
    .find(isKnown);
}

/** Finds a datagram for the client's port that came from another address than the client called, and was discarded. */
function strayReplyFault(diagnoser: Diagnoser, request: Observed): Fault | null {
  const { protocol, sport, dport, target, at } = request.connection;
  const reply = diagnoser.observed
    .map(({ packets }) => packets[0].path)
    .find(({ stops: [{ ends }], end }) => {
      const isMirrored = protoName(ends.proto) === protocol && ends.sport === dport && ends.dport === sport;
      return (
        isMirrored &&
        end?.cause === "NO_SOCKET" &&
        end.place?.machine === at.machine &&
        end.place.netns === at.netns
      );
    })?.stops[0];
  if (reply === undefined) return null;
  const message = `${placeText(reply.at)} replies from ${formatIpPort(reply.ends.saddr, dport)}, but the client called ${target} and discards the reply. The route chooses the source for a socket that is bound to no address, so bind or publish the server on the address that clients call`;
  return diagnoser.faultOfDelivered(request, () => fault("hairpin", reply.at.machine, message));
}

/** Finds a request that lost no packet, but reached the wrong socket or a server that rejects its first bytes. */
function deliveredFault(
  diagnoser: Diagnoser,
  requests: readonly Observed[],
  { machine, result }: FinishedCommand,
): Fault | null {
  const isOwn = ({ connection }: Observed) => connection.at.machine === machine;
  if (!requests.some(isOwn)) return null;
  for (const one of requests.slice(0, MAX_CONNECTIONS)) {
    const isUnanswered = one.outcome === "one-way" && isOwn(one);
    if (!isUnanswered && result.status === 0) continue;
    const found =
      (isUnanswered ? diagnoser.faultOfDelivered(one, clusterFault) : null) ??
      diagnoser.faultOfDelivered(one, isUnanswered ? staleEntryFault : proxyProtocolFault) ??
      (isUnanswered ? strayReplyFault(diagnoser, one) : null);
    if (found !== null) return found;
  }
  // An unexpected PROXY header on a later connection also breaks a handshake, so TLS comes last.
  for (const one of result.status === 0 ? [] : requests.slice(0, MAX_CONNECTIONS)) {
    const found =
      diagnoser.faultOfDelivered(one, tlsFault) ??
      (isOwn(one) ? diagnoser.faultOfDelivered(one, stage("delivered")) : null) ??
      diagnoser.faultOfDelivered(one, unroutedRequestFault);
    if (found !== null) return found;
  }
  return null;
}

/** curl's exit status for an HTTP error with `--fail`. */
const CURL_HTTP_ERROR = 22;

/** Returns the 5xx status that a command received, if any. */
function serverErrorOf(lab: Lab, command: FinishedCommand): number | undefined {
  const own = command.clients.at(-1)?.serverError;
  if (own !== undefined || command.clients.every(({ ns }) => ns !== null)) return own;
  // The shell does not see every program in a container. The machine does, but cannot tell whose it was.
  const error = lab.machine(command.machine).serverError;
  if (error === null || error.startNs < command.startNs || hasBackgroundClient(lab, command))
    return undefined;
  return error.status;
}

/** Treats a 5xx response to curl as `curl -f` would, because a proxy reports a lost backend in that way. */
export function serverErrorFaults(
  lab: Lab,
  diagnoserOf: () => Diagnoser,
  command: FinishedCommand,
): Fault[] | null {
  const { result, text, clients } = command;
  if (result.status !== 0 || text === "" || !clients.some(({ name }) => name === "curl")) return null;
  const status = serverErrorOf(lab, command);
  if (status === undefined) return null;
  const faults = commandFaults(diagnoserOf, { ...command, result: { ...result, status: CURL_HTTP_ERROR } });
  const message = `The server replies with HTTP status ${status}`;
  return faults.map((one) => (isKnown(one) ? one : { ...one, message }));
}

/** Finds that a request which lost no packet can reach another service, or has reached none. */
export function misdirectionFaults(diagnoser: Diagnoser, command: FinishedCommand): Fault[] {
  const { lab, observed } = diagnoser;
  const started = observed.filter(
    (one) => startedDuring(one, command) && !isControlTraffic(lab, one.connection) && !isLookup(lab, one),
  );
  return withUpstreams(lab, ownConnections(lab, started, command), started)
    .slice(0, MAX_CONNECTIONS)
    .flatMap((one) => diagnoser.faultOfDelivered(one, stage("answered")) ?? [])
    .slice(0, 1);
}

/** Reports whether a connection started while a command ran. A packet that waited for ARP appears later. */
function startedDuring(
  { packets: [{ path }] }: Observed,
  { startNs, endNs, machine }: FinishedCommand,
): boolean {
  const { timeNs, at } = path.stops[0];
  return startNs <= timeNs && (timeNs <= endNs || (path.frames.length === 0 && at.machine === machine));
}

/**
 * Returns the faults that a command met, with their remedies; none if it worked. A command that exits with status 0
 * has worked, unless it hides a failure and one of its connections failed outright. `diagnoserOf` is called only
 * if there is something to diagnose.
 */
export function commandFaults(diagnoserOf: () => Diagnoser, command: FinishedCommand): Fault[] {
  const { machine, result, text } = command;
  if (result.status === 0 && text !== "" && !hidesFailure(text, command.clients)) return [];
  const diagnoser = diagnoserOf();
  const { lab } = diagnoser;
  const usesControlPort = lab.orchestrators.controlPorts.some(
    ({ port, usedBy }) => usedBy?.test(text) || new RegExp(`\\b${port}\\b`).test(text),
  );
  const isOwn = ({ connection }: Observed) => connection.at.machine === machine;
  const during = diagnoser.observed.filter(
    (one) =>
      startedDuring(one, command) &&
      (!isControlTraffic(lab, one.connection) || (usesControlPort && isOwn(one))),
  );
  // A TCP connection without a SYN is older than the command.
  const isNew = ({ packets: [{ summary }] }: Observed) => summary.tcp === undefined || isSyn(summary);
  const started = during.filter((one) => !isLookup(lab, one) && isNew(one));
  const opened = ownConnections(lab, started, command);
  const requests = withUpstreams(lab, opened, started);
  const first = opened[0]?.outcome;
  // The command's own connection comes first, and later ones that failed may be those of a job in the background.
  if (result.status === 0 && (first === "answered" || first === "lossy") && hasBackgroundClient(lab, command))
    return [];
  const failed = failedConnections(opened, requests, command).slice(0, MAX_CONNECTIONS);
  const faults = failed.map((one) => diagnoser.faultOf(one));
  // A reply from another address finds no socket, and looks like a request of its own.
  if (faults.every(({ code }) => code === "no-listener"))
    for (const request of requests.slice(0, MAX_CONNECTIONS).filter(isOwn)) {
      const stray = strayReplyFault(diagnoser, request);
      if (stray !== null) return [stray];
    }
  const known = groupBy(faults.filter(isKnown), (one) => `${one.code} ${one.machine}`);
  if (known.length > 0) return known.map(([one]) => one);
  const own = during.filter((one) => isOwn(one) && (opened.includes(one) || !started.includes(one)));
  // A proxy passes on the error of the next one, so the last record is the nearest to the cause.
  const proxied = requests.findLast((one) => backendFailureOf(lab, one) !== undefined);
  const other =
    localPortFault(lab, command) ??
    nameFault(diagnoser, own, command) ??
    deliveredFault(diagnoser, requests, command) ??
    (proxied && proxyBackendFault(diagnoser, proxied)) ??
    upstreamFault(diagnoser, requests, failed) ??
    faults[0] ??
    unsentFault(diagnoser, own, command);
  if (other !== null || result.status === 0) return other ? [other] : [];
  const refusal = lab.orchestrators.first(({ diagnosis }) => diagnosis.commandFault?.(command));
  if (refusal !== null) return [refusal];
  const message = `The command failed with status ${result.status}, but ${own.length === 0 ? "it sent no packet" : "none of its packets was lost"}`;
  const trails = own.slice(-1).map((observed) => diagnoser.trailOf(observed));
  return [{ ...fault("unknown", machine, message), evidence: own.slice(-3).map(outcomeText), trails }];
}

/** Returns the plain cause of a fault that no experiment has tested. */
export const causeOf = ({ code, machine, message, evidence }: Fault): Cause => ({
  code,
  machine,
  message,
  evidence,
  certainty: "suspected",
});
