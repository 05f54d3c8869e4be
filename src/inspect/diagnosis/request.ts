/** The one chain that finds why a request failed, once its connections are known. Commands and `load` select those. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { firstResult } from "../../util/first-result.ts";
import { distinct } from "../../util/group-by.ts";
import { staleEntryFault } from "../causes/conntrack.ts";
import { isFragmentationNeeded } from "../causes/mtu.ts";
import { proxyProtocolFault } from "../causes/proxy-protocol.ts";
import { unroutedRequestFault } from "../causes/proxy-refusal.ts";
import { congestionFault } from "../causes/switch.ts";
import { tlsFault } from "../causes/tls.ts";
import { type Detector, type Fault, type FinishedCommand, isKnown } from "../failure/failure.ts";
import { isBroken } from "../failure/outcome.ts";
import { asFailed, type Diagnoser, type Observed, stage } from "./diagnoser.ts";
import { localPortFault, nameFault, unsentFault } from "./no-connection.ts";
import { backendFailureOf, withUpstreams } from "./ownership.ts";
import { proxyBackendFault, upstreamFault } from "./proxy-backend.ts";
import {
  asFollowed,
  hasWaited,
  lateReplyFault,
  relaysOf,
  replySourceFault,
  unsentReplyFault,
} from "./udp-replies.ts";

/** The program that made a request, and what it knows of the result. */
export interface Caller extends Pick<FinishedCommand, "machine" | "startNs" | "endNs" | "exitNs"> {
  /** Undefined if it is not known, or gone. */
  readonly ns: NetNs | undefined;
  /** It reported a failure. Otherwise the request has failed only if a connection did so outright. */
  readonly hasFailed: boolean;
  /** A lack of source ports may have stopped it. */
  readonly hasNoPort: boolean;
  /** The name or address that it called; "" if that is not known. */
  readonly host: string;
  /** The name that it could not resolve, if it has said so. */
  readonly unresolved: string | undefined;
  /** It failed at a lookup, whether or not it named it. */
  readonly isUnresolved: boolean;
  /** Returns the addresses that it may have called. */
  addresses(): readonly IpAddr[];
}

export interface Request {
  readonly client: Caller;
  /** The connections that it opened for the request. */
  readonly own: readonly Observed[];
  /** Its lookups, and older connections that it used. */
  readonly earlier: readonly Observed[];
  /** All connections of that time, among which are those of its proxies. */
  readonly others: readonly Observed[];
}

/** The number of failed connections of one request that are examined. */
export const MAX_CONNECTIONS = 50;

/** Reports whether a connection failed, or lost packets other than those that path MTU discovery dealt with. */
const isFailed = ({ outcome, packets, keyPacket }: Observed) =>
  keyPacket >= 0 &&
  !(
    outcome === "lossy" &&
    packets[keyPacket].path.end?.cause === "PKT_TOO_BIG" &&
    packets.some((one) => isFragmentationNeeded(one) && one.path.arrived)
  );

const isConclusive = (one: Observed): boolean => isFailed(one) && one.outcome !== "lossy";

/** Reports whether the last data of a TCP connection came from its client. */
const awaitsResponse = ({ packets }: Observed): boolean =>
  packets.findLast(({ summary }) => summary.tcp?.dataBytes)?.isReply === false;

/** Returns the connections that explain a request's failure: its own if any failed, or else those that it led to. */
function failedConnections(
  own: readonly Observed[],
  requests: readonly Observed[],
  client: Caller,
): Observed[] {
  if (!client.hasFailed) {
    const failedOf = (all: readonly Observed[]): Observed[] =>
      all
        .map((one) => (one.outcome === "one-way" ? asFailed(one) : one))
        .map((one) => asFollowed(one, client))
        .filter(isConclusive);
    const failed = failedOf(own);
    if (failed.length > 0) return failed;
    // A UDP relay tells its client nothing.
    if (!own.some(awaitsResponse)) return failedOf(relaysOf(own, requests));
    // A TCP proxy that loses its server closes the client's connection normally, or leaves it open.
    return requests.filter((one) => isBroken(one.outcome) && isFailed(one));
  }
  const ranks = [
    own.filter(isConclusive),
    own.filter(isFailed),
    requests.filter(isConclusive),
    own.map(asFailed).filter(isFailed),
  ];
  return ranks.find((rank) => rank.length > 0) ?? [];
}

/** Finds a request that lost no packet, but reached the wrong socket or a server that rejects its first bytes. */
function deliveredFault(diagnoser: Diagnoser, requests: readonly Observed[], client: Caller): Fault | null {
  const { machine, hasFailed } = client;
  const isOwn = ({ connection }: Observed) => connection.at.machine === machine;
  if (!requests.some(isOwn)) return null;
  const ask = (one: Observed, ...detectors: Detector[]): Fault | null =>
    firstResult(detectors, (detect) => diagnoser.faultOfDelivered(one, detect));
  const missedReplyFault: Detector = (failure) =>
    unsentReplyFault(failure) ?? lateReplyFault(failure, client);
  const examined = requests.slice(0, MAX_CONNECTIONS);
  const found = firstResult(examined, (one) => {
    const missed = one.connection.protocol === "udp" && hasWaited(one, client) && ask(one, missedReplyFault);
    if (missed) return missed;
    if (one.outcome === "one-way" && isOwn(one)) return ask(one, stage("cluster"), staleEntryFault);
    return hasFailed ? ask(one, proxyProtocolFault) : null;
  });
  if (found !== null || !hasFailed) return found;
  // An unexpected PROXY header on a later connection also breaks a handshake, so TLS comes last.
  return firstResult(examined, (one) =>
    ask(one, tlsFault, ...(isOwn(one) ? [stage("delivered")] : []), unroutedRequestFault),
  );
}

/** Finds a long queue on the path of a request that lost no packet. */
const queuedFault = (diagnoser: Diagnoser, own: readonly Observed[]): Fault | null =>
  own.slice(0, 1).flatMap((one) => diagnoser.faultOfDelivered(one, congestionFault) ?? [])[0] ?? null;

/** Returns the faults that a request met, with their remedies; none if neither its packets nor the lab show one. */
export function requestFaults(diagnoser: Diagnoser, { client, own, earlier, others }: Request): Fault[] {
  const { lab } = diagnoser;
  const requests = withUpstreams(lab, own, others);
  const failed = failedConnections(own, requests, client).slice(0, MAX_CONNECTIONS);
  const faults = failed.map((one) => diagnoser.faultOf(one, replySourceFault));
  const known = distinct(faults.filter(isKnown), (one) => `${one.code} ${one.machine}`);
  if (known.length > 0) return known;
  // A proxy passes on the error of the next one, so the last record is the nearest to the cause.
  const proxied = requests.findLast((one) => backendFailureOf(lab, one) !== undefined);
  const broken = failed.filter(({ outcome }) => isBroken(outcome));
  const all = [...earlier, ...own];
  const other =
    localPortFault(lab, client) ??
    nameFault(diagnoser, all, client) ??
    deliveredFault(diagnoser, requests, client) ??
    (proxied && proxyBackendFault(diagnoser, proxied)) ??
    upstreamFault(diagnoser, broken, requests, MAX_CONNECTIONS) ??
    faults[0] ??
    (client.hasFailed ? queuedFault(diagnoser, own) : null) ??
    unsentFault(diagnoser, all, client);
  return other ? [other] : [];
}
