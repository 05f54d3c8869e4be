/** Turns a captured connection into a command of the lab, runs it, and finds where it ends. */
import type { Hop, Journey } from "../../../engine/trace/journey.ts";
import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import type { Trail } from "../../../lab/diagnosis/trail.ts";
import type { LoadedLabFile } from "../../../lab/file/run.ts";
import { Trial } from "../../../questions/explain/trial.ts";
import { sh } from "../plan.ts";
import type { Namespace } from "./dumped-host.ts";
import type { Machine, Network } from "./network.ts";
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
}

/** More than a segment on a link with jumbo frames. */
const LARGE_BYTES = 20000;
const TIMEOUT_SEC = 10;

function tcpCommand({ connection: { outcome, signs }, form: { daddr, dport }, place }: Flow): string {
  const [host, url] = [formatIp(daddr), `http://${formatIpPort(daddr, dport)}`];
  const curl = (seconds: number): string => `curl -sS -m ${seconds} -o /dev/null`;
  if (outcome === "unanswered" || outcome === "refused") return `nc -z -w 5 ${host} ${dport}`;
  if (signs.idle !== undefined) {
    const idleSec = Math.ceil(signs.idle.idleNs / 1e9);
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
function placeOf({ hops, fate }: Journey, isReply: boolean, files: readonly string[]): Place {
  const last = hops.findLast(({ machine }) => files.includes(machine));
  if (last === undefined) return { isReply, file: null, hasLeft: true };
  const isOnWire = fate.reason === "MTU" && last === hops.at(-1);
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

/** Runs a request in a fresh lab. `files` are the captures of dumped machines and hosts. */
export function replay(loaded: LoadedLabFile, request: LabRequest, files: readonly string[]): Replay {
  const { machine, namespace, command, flow } = request;
  const attempt = new Trial(loaded, { machine: machine.name, netns: namespace?.name, command }).attempt();
  const { status } = attempt.result;
  // Only the trails of a fault name the packet that stalled.
  const trails = [...attempt.faults.flatMap(({ trails = [] }) => trails), ...attempt.trails(machine.name)];
  const arp = trails.find(({ connection, lost }) => connection.protocol === "arp" && lost !== null);
  const own = trails.find(
    ({ connection }) =>
      connection.address === flow.form.daddr && connection.protocol === flow.connection.protocol,
  );
  const trail = flow.connection.loss?.kind === "arp" ? (arp ?? own) : own;
  if (status === 0) return { status, trail, place: null, isSame: false };
  const place =
    trail === undefined ? { isReply: false, file: machine.name, hasLeft: false } : endOf(trail, files);
  const real = flow.place;
  const isRefused = !place.isReply && trail?.connection.packets.some(({ isReply }) => isReply);
  const isOtherOutcome =
    flow.connection.loss === null &&
    trail?.connection.protocol === "tcp" &&
    flow.connection.outcome === (isRefused ? "unanswered" : "refused");
  const isSame =
    !isOtherOutcome &&
    place.isReply === real.isReply &&
    place.file === real.file &&
    place.hasLeft === real.hasLeft;
  return { status, trail, place, isSame };
}
