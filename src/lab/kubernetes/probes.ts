/** Sends the probes of `meshwire check` from pods and nodes, and diagnoses those that fail. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressAdd } from "../../engine/ctl/address.ts";
import { linkAdd, linkGet, linkSetMaster, linkSetUp } from "../../engine/ctl/link.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { RawSock } from "../../engine/ipv4/raw-sock.ts";
import { skRouteOutput } from "../../engine/ipv4/sock-route.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { ip, tcp, udp } from "../../engine/packet/build.ts";
import { encode } from "../../engine/packet/encode.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { formatIp4, prefixToMask } from "../../engine/wire/address.ts";
import { IP_HLEN, IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { TCP_HLEN } from "../../engine/wire/tcp.ts";
import { SysError } from "../../util/errors.ts";
import { fragmentationFault, isFragmentationNeeded } from "../diagnosis/causes/mtu.ts";
import { missingRouteFault } from "../diagnosis/causes/routing.ts";
import { Diagnoser, type Observed } from "../diagnosis/diagnoser.ts";
import type { Fault } from "../diagnosis/failure.ts";
import { hasUnexpectedSource, type MarkedPacket } from "../diagnosis/outcome.ts";
import type { Attachment } from "../diagnosis/underlay.ts";
import type { Lab } from "../lab.ts";
import type { NodeState } from "./causes/cluster-state.ts";

/** A TCP SYN or a UDP datagram. A closed port answers a SYN too, so no server is needed. */
export interface Probe {
  readonly from: NetNs;
  readonly protocol: number;
  /** An int32. */
  readonly address: number;
  readonly port: number;
  /** The Service that it calls, or "" if that has no name. A node must then translate the destination. */
  readonly service?: string;
  /** The IP length of a full-size probe, in bytes. */
  readonly lengthBytes?: number;
}

export interface ProbeFailure {
  readonly fault: Fault;
  /** The packet that shows it; undefined if the probe could not be sent. */
  readonly packet: MarkedPacket | undefined;
  /** The destination after all translations, as an int32. */
  readonly endpoint: number;
  /** The sender received the ICMP error "fragmentation needed". */
  readonly isSignalled?: boolean;
}

/** Source ports identify the probes. They lie below the node ports, and move on so that no old conntrack entry applies. */
const FIRST_PORT = 1024;
const PORTS = 28_000;
const BATCH = 2000;
/** More probes at once could overflow the queue of a neighbour whose address is being resolved. */
const BURST = 64;
const BURST_GAP_NS = SEC / 8;
/** Time to wait for replies and for ARP resolution to fail. */
const WAIT_NS = 4 * SEC;

/** Attaches a pod for probes to a node's bridge, as the CNI plugin would.  */
export function addProbePod({ ns: host, name, pods, tunnel }: NodeState, bridge: Attachment): Attachment {
  const { kernel } = host;
  const { prefixLen } = bridge;
  let addr = (bridge.addr | ~prefixToMask(prefixLen)) - 1;
  while (pods.some((pod) => pod.addr === addr)) addr--;
  const mtu = Math.max(0, ...pods.map(({ dev }) => dev.mtu)) || (tunnel ?? bridge.dev).mtu;
  // A bridge without an address of its own would adopt a lower one from its new port.
  const address = { hi: 0xfeff, lo: -1 };
  kernel.enter();
  try {
    const ns = kernel.createNs("pod-meshwire-check", "");
    const port = linkAdd(host, {
      kind: "veth",
      name: "vethcheck",
      address,
      mtu,
      peer: "eth0",
      peerNs: ns,
      peerMtu: mtu,
    });
    const dev = linkGet(ns, "eth0");
    linkSetMaster(port, bridge.dev);
    for (const end of [port, dev]) linkSetUp(end);
    addressAdd(dev, { local: addr, prefixLen });
    routeAdd(ns, { dst: 0, dstLen: 0, gateway: bridge.addr });
    return { machine: name, dev, addr, prefixLen };
  } finally {
    kernel.leave();
  }
}

export function removeProbePod({ dev: { ns } }: Attachment): void {
  ns.kernel.enter();
  ns.kernel.deleteNs(ns);
  ns.kernel.leave();
}

/** Returns false if the sender has no route. */
function send({ from, protocol, address, port, lengthBytes = 0 }: Probe, sport: number): boolean {
  const ports = { sport, dport: port };
  const data = new Uint8Array(Math.max(0, lengthBytes - IP_HLEN - TCP_HLEN));
  const segment = protocol === IPPROTO_TCP ? tcp({ ...ports, seq: 1, window: 1024 }, data) : udp(ports, data);
  const sock = new RawSock(from, protocol);
  try {
    const src = formatIp4(skRouteOutput(sock, address).source);
    sock.sendHeaderIncluded(encode(ip({ src, dst: formatIp4(address), df: true }, segment)), address);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    // A rule that drops the packet fails the call too, but leaves a trace.
    return error.code === "EPERM";
  } finally {
    sock.close();
  }
  return true;
}

const isReceived = ({ path: { arrived, end } }: MarkedPacket): boolean => arrived || end?.byReceiver === true;

/** Returns the index of the packet that shows a probe's failure, or -1. */
function keyPacketOf(probe: Probe, { connection, packets }: Observed): number {
  const { after } = hopsOf(packets[0].path).at(-1)!;
  const isTranslated = after.daddr !== probe.address || after.dport !== probe.port;
  if (!isReceived(packets[0]) || (probe.service !== undefined && !isTranslated)) return 0;
  if (probe.protocol !== IPPROTO_TCP || probe.lengthBytes !== undefined) return -1;
  const index = packets.findIndex(({ isReply, summary }) => isReply && summary.tcp !== undefined);
  if (index < 0) return 0;
  const reply = packets[index];
  const { at } = reply.path.stops.at(-1)!;
  const isBack = at.machine === connection.at.machine && at.netns === connection.at.netns;
  return isBack && isReceived(reply) && !hasUnexpectedSource(connection, reply) ? -1 : index;
}

function failureOf(diagnoser: Diagnoser, probe: Probe, observed: Observed): ProbeFailure | null {
  const [request] = observed.packets;
  const endpoint = hopsOf(request.path).at(-1)!.after.daddr;
  const keyPacket = keyPacketOf(probe, observed);
  if (keyPacket >= 0) {
    const fault = diagnoser.faultOf({ ...observed, outcome: "unanswered", keyPacket });
    const isSignalled = observed.packets.some(
      (packet) => isFragmentationNeeded(packet) && isReceived(packet),
    );
    return { fault, packet: observed.packets[keyPacket], endpoint, isSignalled };
  }
  const vni = eventsOf(request.path.trace.records, "tunnel").find((event) => event.vni !== undefined)?.vni;
  if (probe.lengthBytes === undefined || vni === undefined) return null;
  const fault = diagnoser.faultOfDelivered(observed, (failure) => fragmentationFault({ ...failure, vni }));
  return fault && { fault, packet: request, endpoint };
}

function runBatch(lab: Lab, probes: readonly Probe[]): (ProbeFailure | null)[] {
  const first = FIRST_PORT + ((Math.floor(lab.sim.now / WAIT_NS) * BATCH) % PORTS);
  const capture = new NetworkCapture(lab, "check", { promiscuous: false, traces: true });
  const sent = probes.map((probe, i) => {
    if (i > 0 && i % BURST === 0) lab.wait(BURST_GAP_NS);
    return send(probe, first + i);
  });
  lab.wait(WAIT_NS);
  capture.stop();
  const diagnoser = new Diagnoser(lab, capture.recorder);
  const bySender = new Map(
    diagnoser.observed.toReversed().map((observed) => {
      const { at, sport } = observed.connection;
      return [`${at.machine} ${at.netns} ${sport}`, observed];
    }),
  );
  return probes.map((probe, i) => {
    const { from, address } = probe;
    const observed = bySender.get(`${from.kernel.name} ${from.name} ${first + i}`);
    if (observed !== undefined) return failureOf(diagnoser, probe, observed);
    return sent[i]
      ? null
      : { fault: missingRouteFault(diagnoser, from, address), packet: undefined, endpoint: address };
  });
}

/** Returns the failure of each probe, or null if it passed. Virtual time passes. */
export function runProbes(lab: Lab, probes: readonly Probe[]): (ProbeFailure | null)[] {
  const batches = Array.from({ length: Math.ceil(probes.length / BATCH) }, (_, i) =>
    probes.slice(i * BATCH, (i + 1) * BATCH),
  );
  return batches.flatMap((batch) => runBatch(lab, batch));
}
