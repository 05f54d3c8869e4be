/** Replays the client side of a capture file into an interface. */
import { aString, partialOptions, recordOf, someBytes } from "../../../util/arguments.ts";
import { RTN_LOCAL } from "../../core/dst.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { Skb } from "../../core/skb.ts";
import { inetAddrType } from "../../ipv4/route/route.ts";
import type { EmulatedNetwork } from "../../network.ts";
import { viewOf } from "../../packet/decode.ts";
import { encode } from "../../packet/encode.ts";
import { anAddress } from "../../packet/fields.ts";
import { readCapture } from "../../pcap/read-capture.ts";
import { endpointsAt } from "../../trace/inner-packet.ts";
import type { Journey } from "../../trace/journey.ts";
import { formatMac } from "../../wire/address.ts";
import { csumReplace4 } from "../../wire/checksum.ts";
import { ETH_P_IP } from "../../wire/ethernet.ts";
import { formatIp } from "../../wire/ip-address.ts";
import {
  ipDaddr,
  ipProtocol,
  ipSaddr,
  ipTotLen,
  l4CheckOff,
  setIpDaddr,
  setIpSaddr,
} from "../../wire/ipv4.ts";
import { TCP_ACK, TCP_SYN, tcpFlags } from "../../wire/tcp.ts";
import { udpCheck } from "../../wire/udp.ts";
import { Probe, SEND_OPTIONS } from "../probe.ts";
import { checkEthernet, receiveFrame } from "../send.ts";
import { clientPackets } from "./clients.ts";
import { whyNothingIsSent } from "./nothing-sent.ts";
import { finishChecksums, segmentsOf } from "./offloads.ts";
import { type Recorded, recordedPackets } from "./recording.ts";
import { TcpServers } from "./tcp-servers.ts";

const IP_CHECK = 10;

const replayOptions = partialOptions({ ...SEND_OPTIONS, interface: aString, rewrite: recordOf(anAddress) });

/** Updates the checksums incrementally, so that a damaged one stays damaged. */
function rewriteAddresses({ view, headers }: Recorded, addresses: ReadonlyMap<number, number>): void {
  const next = headers.at(1);
  const isSummed = next?.name === "tcp" || (next?.name === "udp" && udpCheck(view, next.off) !== 0);
  for (const [get, set] of [
    [ipSaddr, setIpSaddr],
    [ipDaddr, setIpDaddr],
  ] as const) {
    const from = get(view, 0);
    const to = addresses.get(from);
    if (to === undefined) continue;
    set(view, 0, to);
    csumReplace4(view, IP_CHECK, from, to);
    if (isSummed) csumReplace4(view, next.off + l4CheckOff(ipProtocol(view, 0)), from, to);
  }
}

/** Returns the VLAN device for a packet's tags. Like the MAC addresses, any other tag belongs to the recorded link. */
const receiverOf = (dev: NetDevice, { vlans }: Recorded): NetDevice =>
  vlans.reduce((lower, key) => lower.vlans?.get(key) ?? lower, dev);

const frameFor = ({ ns, addrHi, addrLo }: NetDevice, payload: Uint8Array): Skb =>
  ns.kernel.pool.from(encode({ layer: "ethernet", dst: formatMac(addrHi, addrLo), type: ETH_P_IP, payload }));

const isSynAck = ({ view, tcp }: Recorded): boolean =>
  tcp >= 0 && (tcpFlags(view, tcp) & (TCP_SYN | TCP_ACK)) === (TCP_SYN | TCP_ACK);

/** Returns a function that adds a note for the first event of each kind. */
function noteTaker({ notes }: EmulatedNetwork): (kind: string, example?: string) => void {
  const kinds = new Set<string>();
  return (kind, example) => {
    if (!kinds.has(kind)) notes.add(`replay: ${example === undefined ? "" : `${example}: `}${kind}`);
    kinds.add(kind);
  };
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
  const note = noteTaker(network);
  const recorded = recordedPackets(file, wanted, note);
  const isOwn = ({ view }: Recorded): boolean =>
    inetAddrType(dev.ns, addresses.get(ipSaddr(view, 0)) ?? ipSaddr(view, 0)) === RTN_LOCAL;
  const packets = clientPackets(recorded, isOwn);
  for (const from of addresses.keys())
    if (!recorded.some(({ view }) => ipSaddr(view, 0) === from || ipDaddr(view, 0) === from))
      note(`rewrite: no outer IP header of the file has the address ${formatIp(from)}`);
  const synAck = packets.find(isSynAck);
  if (synAck !== undefined)
    note(
      "the sender of this SYN-ACK counts as the client, because no SYN was replayed",
      `frame ${synAck.number}`,
    );
  const namespaces = [...network.kernels.values()].flatMap((kernel) => kernel.namespaces);
  const journeys = Probe.run(network, "replay", limits, (probe) => {
    const servers = new TcpServers(network, probe.recorder, dev, packets);
    for (const [i, packet] of packets.entries()) {
      network.wait(i === 0 ? 0 : Math.max(0, packet.offsetNs - packets[i - 1].offsetNs));
      const receiver = receiverOf(dev, packet);
      checkEthernet(receiver, "replay");
      const isOffloaded = finishChecksums(packet);
      rewriteAddresses(packet, addresses);
      const ends = endpointsAt(packet.view, packet.ip);
      const clients = namespaces.filter((ns) => inetAddrType(ns, ends.saddr) === RTN_LOCAL);
      for (const ns of clients) probe.claimReplies(ns, ends);
      if (clients.length === 0 && packet.tcp >= 0)
        note(
          "no host has this client's address, so its handshakes may fail; add one, or use `rewrite`",
          formatIp(ends.saddr),
        );
      const maxBytes = Math.min(servers.adapt(packet, clients.length > 0), receiver.mtu);
      // A packet that was already on the wire keeps its size, whatever the MSS.
      const isFinal = !isOffloaded && packet.bytes.length <= receiver.mtu;
      for (const segment of isFinal ? [packet.bytes] : segmentsOf(packet, maxBytes, network.pool)) {
        if ((ipTotLen(viewOf(segment), 0) || segment.length) > receiver.mtu)
          note(
            "it exceeds the MTU, and cannot be segmented; capture with offloads off, or raise the MTU",
            `frame ${packet.number}`,
          );
        servers.awaitWindow(packet, segment);
        const obstacle = servers.obstacleTo(packet);
        if (obstacle !== null) note(obstacle, `frame ${packet.number}`);
        const skb = frameFor(receiver, segment);
        probe.track(skb);
        receiveFrame(receiver, skb);
      }
    }
  });
  if (packets.length > 0) return journeys;
  const reason = whyNothingIsSent(recorded);
  note(reason);
  return [];
}
