/** The receive path of a WireGuard device (drivers/net/wireguard/receive.c). */

import { countRx } from "../../core/dev.ts";
import { DROP, type DropReason } from "../../core/drop-reason.ts";
import { FLOW_NONE, FLOW_WAITS_SHARED } from "../../core/flow-cache/flow-id.ts";
import { rec } from "../../core/flow-cache/recorder.ts";
import type { Skb } from "../../core/skb.ts";
import { skbScrubPacket } from "../../core/skb-scrub.ts";
import { MIB, snmpInc } from "../../core/snmp.ts";
import { TRACE_WIREGUARD_IN } from "../../core/trace.ts";
import { inetOfSkb } from "../../inet/inet-net.ts";
import type { UdpSock } from "../../socket/udp-sock.ts";
import { ipEcnDecapsulate } from "../../wire/ecn.ts";
import { ETH_P_IP, ETH_P_IPV6 } from "../../wire/ethernet.ts";
import { ipDaddr, ipSaddr, ipTos, ipTotLen, isIp6Header } from "../../wire/inet.ts";
import { IP_HLEN, ipVersion } from "../../wire/ipv4.ts";
import { IP6_HLEN } from "../../wire/ipv6.ts";
import { UDP_HLEN, udpSport } from "../../wire/udp.ts";
import type { WgDevice } from "./device.ts";
import {
  AUTHTAG_LEN,
  DATA_HLEN,
  dataReceiverIndex,
  INITIATION_LEN,
  INITIATION_PAUSE_NS,
  MESSAGE_DATA,
  MESSAGE_HANDSHAKE_INITIATION,
  MESSAGE_HANDSHAKE_RESPONSE,
  MINIMUM_LEN,
  messageType,
  RESPONSE_LEN,
} from "./messages.ts";
import { consumeInitiation, hasValidMac } from "./noise.ts";
import type { WgPeer } from "./peer.ts";
import { wireIdentity, wirePublicKey } from "./wire-keys.ts";

/** The socket's encap_rcv handler. Always consumes the packet. */
export function wgReceive(sk: UdpSock, skb: Skb): boolean {
  if (rec !== null) rec.deliver(receiveReplayed, sk, skb);
  const wg = sk.userData as WgDevice;
  const { view } = skb;
  const off = skb.transOff + UDP_HLEN;
  const lenBytes = skb.tail - off;
  const type = lenBytes < 4 ? 0 : messageType(view, off);
  if (type === MESSAGE_DATA && lenBytes >= MINIMUM_LEN) {
    receiveData(wg, skb, off);
    return true;
  }
  const isInitiation = type === MESSAGE_HANDSHAKE_INITIATION && lenBytes === INITIATION_LEN;
  const isResponse = type === MESSAGE_HANDSHAKE_RESPONSE && lenBytes === RESPONSE_LEN;
  const isValid = (isInitiation || isResponse) && receiveHandshake(wg, skb, off, isInitiation);
  if (isValid) skb.consume();
  else skb.drop(DROP.WIREGUARD_BAD_MESSAGE);
  return true;
}

/** The end of a cached path. */
function receiveReplayed(skb: Skb, sk: UdpSock): void {
  const underlay = inetOfSkb(sk.ns, skb);
  wgReceive(sk, skb);
  snmpInc(underlay, MIB.UdpInDatagrams);
}

/** Handles a handshake message. Returns false if it is for other keys, replayed or rate-limited. */
function receiveHandshake(wg: WgDevice, skb: Skb, off: number, isInitiation: boolean): boolean {
  const { identity } = wg;
  const message = skb.bytes.slice(off, skb.tail);
  if (identity === null || !hasValidMac(message, wireIdentity(wg.keys, identity).publicKey)) return false;
  const peer = isInitiation ? handleInitiation(wg, skb, message) : handleResponse(wg, skb, message);
  if (peer === null) return false;
  countRx(wg.dev, message.length);
  peer.rxBytes += message.length;
  peer.onAuthenticated();
  return true;
}

function handleInitiation(wg: WgDevice, skb: Skb, message: Uint8Array): WgPeer | null {
  const ring = wg.keys;
  const found = consumeInitiation(wireIdentity(ring, wg.identity!), message, (publicKey) => {
    const sender = wg.peers.find(({ keys }) =>
      wirePublicKey(ring, keys.publicKey).every((byte, i) => byte === publicKey[i]),
    );
    return sender && { sender, keys: sender.wireKeys() };
  });
  if (found === null) return null;
  const { timestamp, pending } = found;
  const peer = found.peer.sender;
  const { now } = wg.sim;
  const isNew = compare(timestamp, peer.latestTimestamp) > 0;
  if (!isNew || now - peer.lastInitiationNs < INITIATION_PAUSE_NS) return null;
  peer.latestTimestamp.set(timestamp);
  peer.lastInitiationNs = now;
  roam(peer, skb);
  peer.respond(pending, skb.daemon);
  return peer;
}

function handleResponse(wg: WgDevice, skb: Skb, message: Uint8Array): WgPeer | null {
  const index = new DataView(message.buffer).getUint32(8, true);
  const peer = wg.byIndex.get(index)?.peer;
  if (peer === undefined || !peer.handleResponse(message, index)) return null;
  roam(peer, skb);
  peer.handshakeComplete();
  // The responder may only use the new keys after it has received a message with them.
  peer.sendKeepalive();
  return peer;
}

function compare(a: Uint8Array, b: Uint8Array): number {
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return a[i] - b[i];
  return 0;
}

/** Updates a peer's endpoint to the source of its latest authenticated packet. */
function roam({ endpoint }: WgPeer, { view, netOff, transOff, iif }: Skb): void {
  endpoint.addr = ipSaddr(view, netOff);
  endpoint.port = udpSport(view, transOff);
  endpoint.source = ipDaddr(view, netOff);
  endpoint.sourceIf = iif;
}

function receiveData(wg: WgDevice, skb: Skb, off: number): void {
  const { view } = skb;
  const keypair = wg.byIndex.get(dataReceiverIndex(view, off))?.keypair ?? null;
  const isOpen = keypair?.isFresh(wg.sim.now) === true && keypair.open(skb, off);
  if (keypair === null || !isOpen) {
    skb.drop(DROP.WIREGUARD_BAD_MESSAGE);
    return;
  }
  const { peer } = keypair;
  const outerTos = ipTos(view, skb.netOff);
  const lenBytes = skb.tail - off;
  roam(peer, skb);
  peer.receivedWith(keypair);
  peer.onAuthenticated();
  if (lenBytes > MINIMUM_LEN) peer.onData();
  const reason = lenBytes > MINIMUM_LEN ? decapsulate(wg, peer, skb, off, outerTos) : null;
  if (reason !== null) {
    wg.rxErrors++;
    skb.drop(reason);
    return;
  }
  const { addr, port } = peer.endpoint;
  if (skb.trace !== null) skb.trace.add(TRACE_WIREGUARD_IN, addr, port, keypair.keys.handshake ?? null);
  countRx(wg.dev, lenBytes);
  peer.rxBytes += lenBytes;
  if (lenBytes === MINIMUM_LEN) skb.consume();
  else {
    const { kernel } = wg.net;
    if (!skb.hasFlowId) {
      kernel.flowCache.missUpstream(skb);
      skb.flow = FLOW_WAITS_SHARED;
    }
    kernel.netifRx(skb);
  }
}

/**
 * Decapsulates a decrypted packet, leaving `data` at its IP header. Returns a drop reason, or null on
 * success.
 */
function decapsulate(wg: WgDevice, peer: WgPeer, skb: Skb, off: number, outerTos: number): DropReason | null {
  const { view } = skb;
  const data = off + DATA_HLEN;
  const lenBytes = skb.tail - AUTHTAG_LEN - data;
  const family = wg.net.ipv6 !== null && isIp6Header(view, data) ? 6 : 4;
  if (lenBytes < (family === 6 ? IP6_HLEN : IP_HLEN) || ipVersion(view, data) !== family) return DROP.IP_HDR;
  const inner = ipTotLen(view, data);
  if (inner < IP_HLEN || inner > lenBytes) return DROP.PKT_TOO_SMALL;
  if (wg.allowedIps.find(ipSaddr(view, data), family) !== peer) return DROP.WIREGUARD_WRONG_SOURCE;
  const tos = ipTos(view, data);
  ipEcnDecapsulate(view, data, outerTos);
  // A flow ID stands for the headers and their offset. A congestion mark changes the one, and reassembly the other.
  skb.flow = ipTos(view, data) === tos && skb.lazyCipherOff === off ? skb.innerFlow : FLOW_NONE;
  skb.innerFlow = FLOW_NONE;
  skbScrubPacket(skb, true);
  skb.data = data;
  skb.tail = data + inner;
  skb.macOff = data;
  skb.netOff = data;
  skb.hash = 0;
  skb.csumLevel = skb.hasFlowId ? skb.innerCsumLevel : 0;
  skb.protocol = family === 6 ? ETH_P_IPV6 : ETH_P_IP;
  skb.dev = wg.dev;
  return null;
}
