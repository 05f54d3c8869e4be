/** Turns a captured connection into a command of the lab, runs it, and finds where it ends. */
import type { Hop, Journey } from "../../engine/trace/journey.ts";
import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { isControlTraffic } from "../../inspect/diagnosis/diagnoser.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import type { Namespace } from "../../lab/file/around/dumped-host.ts";
import type { Machine, Network } from "../../lab/file/around/network.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { strayOf } from "../../lab/import/stray-frame.ts";
import { attemptAfter } from "../../questions/explain/attempt.ts";
import { sh } from "../plan.ts";
import type { Flow, Place } from "./traffic.ts";

export interface LabRequest {
  readonly flow: Flow;
  readonly machine: Machine;
  /** Absent for the host's. */
  readonly namespace: Namespace | undefined;
  readonly command: string;
}

export interface Replay {
  readonly status: number;
  /** Absent if the request sent no packet. */
  readonly trail: Trail | undefined;
  /** Null if the request works. */
  readonly place: Place | null;
  /** It fails as the captured one did. */
  readonly isSame: boolean;
  /** It calls an orchestrator's own port, whose stand-in serves no data. */
  readonly isControl: boolean;
}

/** More than a segment on a link with jumbo frames. */
const LARGE_BYTES = 20000;
const TIMEOUT_SEC = 10;

const curl = (seconds: number): string => `curl -sS -m ${seconds} -o /dev/null`;

/** Reports whether a TCP connection failed before it carried data. */
export const endsAtHandshake = ({ connection: { protocol, outcome } }: Flow): boolean =>
  protocol === "tcp" && (outcome === "unanswered" || outcome === "refused");

/** Returns a command that sends full segments in both directions, as a client may once it can connect. */
export function transferCommand({ form: { daddr, dport } }: Flow): string {
  const url = `http://${formatIpPort(daddr, dport)}/data?size=${LARGE_BYTES}`;
  return `head -c ${LARGE_BYTES} /dev/zero | ${curl(TIMEOUT_SEC)} --data-binary @- "${url}"`;
}

/** Returns the silence before a connection failed, in whole seconds, or null. */
export const idleSecOf = ({ connection: { signs } }: Flow): number | null =>
  signs.idle === undefined ? null : Math.ceil(signs.idle.idleNs / 1e9);

function tcpCommand(flow: Flow): string {
  const { form, place } = flow;
  const { daddr, dport } = form;
  const [host, url] = [formatIp(daddr), `http://${formatIpPort(daddr, dport)}`];
  if (endsAtHandshake(flow)) return `nc -z -w 5 ${host} ${dport}`;
  const idleSec = idleSecOf(flow);
  if (idleSec !== null) {
    return place.isReply
      ? `${curl(idleSec + TIMEOUT_SEC)} ${sh`${`${url}/wait?s=${idleSec}`}`}`
      : `(echo GET / HTTP/1.0; sleep ${idleSec}; echo) | nc -w ${idleSec + TIMEOUT_SEC} ${host} ${dport} | grep -q OK`;
  }
  return place.isReply
    ? `${curl(TIMEOUT_SEC)} ${sh`${`${url}/data?size=${LARGE_BYTES}`}`}`
    : `head -c ${LARGE_BYTES} /dev/zero | ${curl(TIMEOUT_SEC)} --data-binary @- ${sh`${url}`}`;
}

/** The command has the protocol, the ends and the size of the connection, but none of its payload. */
function commandOf(flow: Flow): string {
  const { connection, form, payloadBytes } = flow;
  const host = formatIp(form.daddr);
  if (connection.protocol === "tcp") return tcpCommand(flow);
  if (connection.protocol !== "udp")
    return `ping -c 2 -W 2${payloadBytes > 0 ? ` -s ${payloadBytes}` : ""} ${host}`;
  return `head -c ${Math.max(1, payloadBytes)} /dev/zero | nc -u -w 2 ${host} ${form.dport} | grep -q from=`;
}

/** Returns null if the lab has no machine with the client's address. */
export function requestOf(flow: Flow, network: Network): LabRequest | null {
  const { saddr } = flow.form;
  // Containers of different machines can have the same address.
  const machine = [network.named(flow.firstFile), network.ownerOf(saddr), ...network.machines].find(
    (one) =>
      one?.dumped?.namespaceOf(saddr) !== undefined || one?.nics.some(({ address }) => address === saddr),
  );
  if (machine === undefined) return null;
  const namespace = machine.dumped?.namespaceOf(saddr);
  return {
    flow,
    machine,
    namespace: namespace?.name === "host" ? undefined : namespace,
    command: commandOf(flow),
  };
}

/** Returns the command for the host's prompt. */
export const hostCommand = ({ namespace, command }: LabRequest): string =>
  namespace === undefined ? command : sh`nsenter --net=${namespace.path} sh -c ${command}`;

/** Returns where the captures `files` would last show a packet. */
function placeOf(journey: Journey, isReply: boolean, files: readonly string[]): Place {
  const { fate } = journey;
  const sender = strayOf(journey)?.sender;
  const hops = sender ? journey.hops.slice(0, journey.hops.indexOf(sender) + 1) : journey.hops;
  const last = hops.findLast(({ machine }) => files.includes(machine));
  if (last === undefined) return { isReply, file: null, hasLeft: true };
  const isOnWire = sender !== undefined || (fate.reason === "MTU" && last === hops.at(-1));
  return { isReply, file: last.machine, hasLeft: fate.machine !== last.machine || isOnWire };
}

function endOf({ request, lost, connection }: Trail, files: readonly string[]): Place {
  const [client] = request.hops;
  const isClient = ({ machine, netns }: Pick<Hop, "machine" | "netns">): boolean =>
    machine === client.machine && netns === client.netns;
  const journey = lost ?? request;
  const [sender] = journey.hops;
  const isError = journey.packet.protocol.startsWith("icmp") && !connection.protocol.startsWith("icmp");
  if (!isError) return placeOf(journey, !isClient(sender), files);
  // A firewall dropped an ICMP error. The packet that caused it ended at the error's sender.
  const file = journey.hops.find(({ machine }) => files.includes(machine))?.machine ?? null;
  return { isReply: journey.fate.machine !== client.machine, file, hasLeft: file !== sender.machine };
}

/** Reports whether a packet waited for an ARP exchange that was lost inside a tunnel. */
const waitsForTunnel = (trail: Trail | undefined, arp: Trail | undefined): boolean =>
  trail !== arp && arp?.isCarrier === true && trail?.lost?.fate.nextHop !== undefined;

/** Returns the places at which captures can show the end of a connection. The first is where its cause is. */
function endsOf(
  trail: Trail,
  arp: Trail | undefined,
  { spec }: LoadedLabFile,
  files: readonly string[],
): Place[] {
  const end = endOf(trail, files);
  // The real machine still knew its neighbour, so its packet met what stops the lab's ARP.
  if (waitsForTunnel(trail, arp)) {
    const carried = endOf(arp!, files);
    return [{ ...carried, isReply: carried.isReply !== end.isReply }, end];
  }
  // The next hop captures a frame for another MAC address if the link floods it.
  const nextHop = trail.lost && strayOf(trail.lost)?.nextHop;
  const owners = spec.machines.filter(({ nics }) => nics.some(({ address }) => address === nextHop));
  return [end, ...owners.map(({ name }) => ({ ...end, file: name, hasLeft: false }))];
}

/** Runs a request in a fresh lab. `files` are the captures of dumped machines and hosts. */
export function replay(loaded: LoadedLabFile, request: LabRequest, files: readonly string[]): Replay {
  const { machine, namespace, command, flow } = request;
  const attempt = attemptAfter(loaded, { machine: machine.name, netns: namespace?.name, command });
  const { status } = attempt.result;
  // Only the trails of a fault name the packet that stalled.
  const trails = [...attempt.faults.flatMap(({ trails = [] }) => trails), ...attempt.trails(machine.name)];
  const arp = trails.find(({ connection, lost }) => connection.protocol === "arp" && lost !== null);
  const own = trails.find(
    ({ connection }) =>
      connection.address === flow.form.daddr && connection.protocol === flow.connection.protocol,
  );
  const trail = flow.connection.loss?.kind === "arp" ? (arp ?? own) : own;
  const isControl = own !== undefined && isControlTraffic(attempt.lab, own.connection);
  if (status === 0) return { status, trail, place: null, isSame: false, isControl };
  const places =
    trail === undefined
      ? [{ isReply: false, file: machine.name, hasLeft: false }]
      : endsOf(trail, arp, loaded, files);
  const real = flow.place;
  const match = places.find(
    ({ isReply, file, hasLeft }) =>
      isReply === real.isReply && file === real.file && hasLeft === real.hasLeft,
  );
  const place = match ?? places[0];
  const isRefused = !place.isReply && trail?.connection.packets.some(({ isReply }) => isReply);
  // The lab's failed ARP causes an ICMP error, which a machine that knows its neighbour does not send.
  const isOtherOutcome =
    !waitsForTunnel(trail, arp) &&
    flow.connection.loss === null &&
    trail?.connection.protocol === "tcp" &&
    flow.connection.outcome === (isRefused ? "unanswered" : "refused");
  return { status, trail, place, isSame: match !== undefined && !isOtherOutcome, isControl };
}
