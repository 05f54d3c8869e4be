/** Replays the client side of a capture file into an interface. */
import { aString, badArgument, partialOptions, recordOf, someBytes } from "../../util/arguments.ts";
import { suggestion } from "../../util/suggestion.ts";
import { RTN_LOCAL } from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import { inetAddrType } from "../ipv4/route/route.ts";
import type { EmulatedNetwork } from "../network.ts";
import { viewOf } from "../packet/decode.ts";
import { encode } from "../packet/encode.ts";
import { anAddress } from "../packet/fields.ts";
import { SLL_HLEN, SLL2_HLEN } from "../pcap/cooked-frame.ts";
import type { CapturedFrame, CaptureFile } from "../pcap/frame.ts";
import {
  LINKTYPE_ETHERNET,
  LINKTYPE_IPV4,
  LINKTYPE_LINUX_SLL,
  LINKTYPE_LINUX_SLL2,
  LINKTYPE_RAW,
  linkTypeText,
} from "../pcap/link-type.ts";
import { readCapture } from "../pcap/read-capture.ts";
import { MS, SEC } from "../sim/sim.ts";
import { conversationKey, type Endpoints, endpointsAt } from "../trace/inner-packet.ts";
import type { Journey } from "../trace/journey.ts";
import { formatMac } from "../wire/address.ts";
import { csumReplace4 } from "../wire/checksum.ts";
import { ETH_HLEN, ETH_P_IP, ethType } from "../wire/ethernet.ts";
import {
  IP_HLEN,
  IP_OFFSET,
  IPPROTO_TCP,
  IPPROTO_UDP,
  ipChecksumSet,
  ipDaddr,
  ipFragOff,
  ipHeaderLen,
  ipProtocol,
  ipSaddr,
  ipTotLen,
  ipVersion,
  l4CheckOff,
  setIpDaddr,
  setIpSaddr,
} from "../wire/ipv4.ts";
import {
  TCP_ACK,
  TCP_CHECK,
  TCP_FIN,
  TCP_HLEN,
  TCP_SYN,
  tcpAckSeq,
  tcpDoff,
  tcpFlags,
  tcpSeq,
} from "../wire/tcp.ts";
import { Probe, SEND_OPTIONS } from "./probe.ts";
import { checkEthernet, receiveFrame } from "./send.ts";

/** For each link type: the length of its header, and the offset of the EtherType in it. */
const LINK_HEADERS: ReadonlyMap<number, readonly [lenBytes: number, typeOff: number]> = new Map([
  [LINKTYPE_ETHERNET, [ETH_HLEN, ETH_HLEN - 2]],
  [LINKTYPE_LINUX_SLL, [SLL_HLEN, SLL_HLEN - 2]],
  [LINKTYPE_LINUX_SLL2, [SLL2_HLEN, 0]],
  [LINKTYPE_RAW, [0, 0]],
  [LINKTYPE_IPV4, [0, 0]],
]);
/** How long a segment waits for the data that it acknowledges, when the network is slower than the recording. */
const ACK_WAIT_NS = SEC;
const TCP_ACK_SEQ = 8;
const TCPOPT_NOP = 1;
const TCPOPT_SACK = 5;

const replayOptions = partialOptions({ ...SEND_OPTIONS, interface: aString, rewrite: recordOf(anAddress) });

/** An IPv4 packet of the file, in a frame that is addressed to the interface. */
interface Recorded {
  /** Time since the first frame of the file. */
  readonly offsetNs: number;
  readonly frame: Uint8Array;
  readonly ends: Endpoints;
}

function framesOf({ interfaces, frames }: CaptureFile, wanted: string | undefined): CapturedFrame[] {
  const nameOf = ({ interfaceId }: CapturedFrame): string =>
    interfaces[interfaceId].name || String(interfaceId);
  const names = [...new Set(frames.map(nameOf))];
  if (wanted === undefined && names.length > 1)
    throw badArgument("replay: interface", `the file has several; choose one of ${names.join(", ")}`);
  if (wanted !== undefined && !names.includes(wanted))
    throw badArgument(
      "replay: interface",
      `the file has no frames of \`${wanted}\`${suggestion(wanted, names)}`,
    );
  return frames.filter((frame) => wanted === undefined || nameOf(frame) === wanted);
}

/** Returns the offset of the transport header in a frame, or -1 for a non-first fragment or one with less than `lenBytes`. */
function transportOff(view: DataView, lenBytes: number): number {
  const l4 = ETH_HLEN + ipHeaderLen(view, ETH_HLEN);
  return (ipFragOff(view, ETH_HLEN) & IP_OFFSET) === 0 && l4 + lenBytes <= view.byteLength ? l4 : -1;
}

function rewriteAddresses(view: DataView, addresses: ReadonlyMap<number, number>): void {
  const protocol = ipProtocol(view, ETH_HLEN);
  const l4 =
    protocol === IPPROTO_TCP || protocol === IPPROTO_UDP ? transportOff(view, l4CheckOff(protocol) + 2) : -1;
  const sumOff = l4 + l4CheckOff(protocol);
  for (const [get, set] of [
    [ipSaddr, setIpSaddr],
    [ipDaddr, setIpDaddr],
  ] as const) {
    const from = get(view, ETH_HLEN);
    const to = addresses.get(from);
    if (to === undefined) continue;
    set(view, ETH_HLEN, to);
    ipChecksumSet(view, ETH_HLEN);
    if (l4 >= 0 && (protocol === IPPROTO_TCP || view.getUint16(sumOff) !== 0))
      csumReplace4(view, sumOff, from, to);
  }
}

function packetsOf(
  file: CaptureFile,
  frames: readonly CapturedFrame[],
  dev: NetDevice,
  addresses: ReadonlyMap<number, number>,
): Recorded[] {
  return frames.flatMap(({ bytes, origLen, interfaceId, sec, nsec }, i) => {
    const { linkType } = file.interfaces[interfaceId];
    const header = LINK_HEADERS.get(linkType);
    if (header === undefined)
      throw badArgument(
        "replay: capture",
        `expected Ethernet, raw IP or Linux cooked frames, found ${linkTypeText(linkType)}`,
      );
    const [ip, typeOff] = header;
    const view = viewOf(bytes);
    if (
      bytes.length < ip + IP_HLEN ||
      ipVersion(view, ip) !== 4 ||
      (ip > 0 && view.getUint16(typeOff) !== ETH_P_IP)
    )
      return [];
    if (bytes.length < origLen)
      throw badArgument(
        "replay: capture",
        `frame ${i + 1} is truncated to ${bytes.length} of ${origLen} bytes; capture with -s 0`,
      );
    const payload = bytes.subarray(ip, ip + 0xffff);
    const frame = encode({
      layer: "ethernet",
      dst: formatMac(dev.addrHi, dev.addrLo),
      type: ETH_P_IP,
      payload,
    });
    if (ipHeaderLen(view, ip) <= payload.length) rewriteAddresses(viewOf(frame), addresses);
    return [
      {
        offsetNs: (sec - frames[0].sec) * SEC + nsec - frames[0].nsec,
        frame,
        ends: endpointsAt(viewOf(frame), ETH_HLEN),
      },
    ];
  });
}

/** Keeps the packets of the side that spoke first in each conversation, unless that side is the interface's own. */
function clientPackets(packets: readonly Recorded[], { ns }: NetDevice): Recorded[] {
  const clients = new Map<string, Endpoints>();
  return packets.filter(({ ends }) => {
    if (inetAddrType(ns, ends.saddr) === RTN_LOCAL) return false;
    const client = clients.get(conversationKey(ends)) ?? ends;
    clients.set(conversationKey(ends), client);
    return client.saddr === ends.saddr && client.sport === ends.sport;
  });
}

/** Maps the recorded acknowledgements of each TCP connection to the sequence numbers of the emulated server. */
class AckShifter {
  private readonly probe: Probe;
  private readonly network: EmulatedNetwork;
  /** By conversation: the acknowledgements that the recorded and the emulated SYN-ACK ask for, and the highest one due. */
  private readonly servers = new Map<string, { recorded?: number; actual?: number; sent: number }>();
  private framesRead = 0;

  constructor(probe: Probe, network: EmulatedNetwork) {
    this.probe = probe;
    this.network = network;
  }

  /** Adjusts a client's segment in place. Virtual time advances until the server has sent what it acknowledges. */
  shift({ frame, ends }: Recorded): void {
    const view = viewOf(frame);
    const tcp = ends.proto === IPPROTO_TCP ? transportOff(view, TCP_HLEN) : -1;
    if (tcp < 0) return;
    const key = flowOf(ends);
    if ((tcpFlags(view, tcp) & (TCP_SYN | TCP_ACK)) === TCP_SYN) this.servers.set(key, { sent: 0 });
    const server = this.servers.get(key);
    if (server === undefined || (tcpFlags(view, tcp) & TCP_ACK) === 0) return;
    const recorded = (server.recorded ??= tcpAckSeq(view, tcp));
    const isDue = (): boolean => {
      this.readServers();
      return (
        server.actual !== undefined &&
        ((server.sent - server.actual - tcpAckSeq(view, tcp) + recorded) | 0) >= 0
      );
    };
    for (let waitedNs = 0; !isDue() && waitedNs < ACK_WAIT_NS; waitedNs += MS) this.network.wait(MS);
    if (server.actual === undefined) return;
    for (const off of [tcp + TCP_ACK_SEQ, ...sackEdges(view, tcp)]) {
      const from = view.getInt32(off);
      const to = (from + server.actual - recorded) | 0;
      view.setInt32(off, to);
      csumReplace4(view, tcp + TCP_CHECK, from, to);
    }
  }

  private readServers(): void {
    const { recorder } = this.probe;
    for (; this.framesRead < recorder.frameCount; this.framesRead++) {
      const view = viewOf(recorder.frameBytes(this.framesRead));
      const isIp =
        recorder.frameLinkType(this.framesRead) === LINKTYPE_ETHERNET &&
        view.byteLength >= ETH_HLEN + IP_HLEN &&
        ethType(view, 0) === ETH_P_IP;
      const tcp = isIp && ipProtocol(view, ETH_HLEN) === IPPROTO_TCP ? transportOff(view, TCP_HLEN) : -1;
      if (tcp < 0) continue;
      const { saddr, sport, daddr, dport, ...rest } = endpointsAt(view, ETH_HLEN);
      const server = this.servers.get(
        flowOf({ ...rest, saddr: daddr, sport: dport, daddr: saddr, dport: sport }),
      );
      if (server === undefined) continue;
      const flags = tcpFlags(view, tcp);
      const lenBytes =
        ETH_HLEN +
        ipTotLen(view, ETH_HLEN) -
        tcp -
        tcpDoff(view, tcp) +
        ((flags & (TCP_SYN | TCP_FIN)) === 0 ? 0 : 1);
      const next = (tcpSeq(view, tcp) + lenBytes) | 0;
      if ((flags & TCP_SYN) !== 0 && server.actual === undefined) server.actual = server.sent = next;
      else if (((next - server.sent) | 0) > 0) server.sent = next;
    }
  }
}

const flowOf = ({ saddr, sport, daddr, dport }: Endpoints): string => `${saddr} ${sport} ${daddr} ${dport}`;

/** Returns the offsets of the sequence numbers in a segment's SACK option. */
function sackEdges(view: DataView, tcp: number): number[] {
  const end = Math.min(tcp + tcpDoff(view, tcp), view.byteLength);
  for (let off = tcp + TCP_HLEN; off + 2 <= end; ) {
    const lenBytes = view.getUint8(off) === TCPOPT_NOP ? 1 : Math.max(2, view.getUint8(off + 1));
    if (view.getUint8(off) === TCPOPT_SACK && off + lenBytes <= end)
      return Array.from({ length: (lenBytes - 2) >> 2 }, (_, i) => off + 2 + 4 * i);
    off += lenBytes;
  }
  return [];
}

export function replay(
  network: EmulatedNetwork,
  dev: NetDevice,
  capture: Uint8Array,
  options: unknown,
): Journey[] {
  checkEthernet(dev, "replay");
  const { interface: wanted, rewrite = {}, ...limits } = replayOptions(options, "replay");
  const addresses = new Map(
    Object.entries(rewrite).map(([from, to]) => [anAddress(from, "replay: rewrite"), to]),
  );
  const file = readCapture(someBytes(capture, "replay: capture"), "replay: capture");
  const frames = framesOf(file, wanted);
  const recorded = packetsOf(file, frames, dev, addresses);
  if (recorded.length === 0 && frames.length > 0)
    throw badArgument(
      "replay: capture",
      "the file has no IPv4 packets; inject() sends single IPv6 or ARP frames",
    );
  const packets = clientPackets(recorded, dev);
  const namespaces = [...network.kernels.values()].flatMap((kernel) => kernel.namespaces);
  return Probe.run(network, "replay", limits, (probe) => {
    const shifter = new AckShifter(probe, network);
    for (const [i, packet] of packets.entries()) {
      network.wait(i === 0 ? 0 : Math.max(0, packet.offsetNs - packets[i - 1].offsetNs));
      shifter.shift(packet);
      for (const ns of namespaces)
        if (inetAddrType(ns, packet.ends.saddr) === RTN_LOCAL) probe.claimReplies(ns, packet.ends);
      const skb = network.pool.from(packet.frame);
      probe.track(skb);
      receiveFrame(dev, skb);
    }
  });
}
