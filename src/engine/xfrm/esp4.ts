/** ESP with AES-GCM (RFC 4303, RFC 4106; net/ipv4/esp4.c, net/ipv6/esp6.c, crypto/seqiv.c). */

import { DROP, type DropReason } from "../core/drop-reason.ts";
import { applyLazyCipher, type LazyCipher } from "../core/flow-cache/lazy-encap.ts";
import type { Skb } from "../core/skb.ts";
import { openWithStandIn, sealWithStandIn } from "../core/stand-in-cipher.ts";
import { ESP_HLEN, writeEsp } from "../wire/esp.ts";
import { ipBaseHeaderLen, ipHeaderLen, ipProtocol, isIp6Header } from "../wire/inet.ts";
import { IPPROTO_ESP, IPPROTO_UDP, setIpProtocol } from "../wire/ipv4.ts";
import { IP6_HLEN, IP6_NEXT_HEADER, ip6HasFragmentHeader } from "../wire/ipv6.ts";
import { UDP_HLEN, writeUdp } from "../wire/udp.ts";
import type { XfrmState } from "./xfrm-state.ts";

const IV_BYTES = 8;
const ESP_HEADER = ESP_HLEN + IV_BYTES;
/** The length of the pad length and next header fields. */
const TRAILER = 2;
const BLOCK = 4;
const IPPROTO_NONE = 59;

const encapBytes = (x: XfrmState): number => (x.encap === null ? 0 : UDP_HLEN);

/**
 * Encrypts the payload of the IP packet at `data` with sequence number `seq` (esp_output). The caller must
 * update the IP length and checksum.
 */
export function espOutput(x: XfrmState, skb: Skb, seq: number): void {
  applyLazyCipher(skb);
  const headerLen = ipHeaderLen(skb.view, skb.data);
  const textBytes = skb.tail - skb.data - headerLen;
  const cipherBytes = (textBytes + TRAILER + BLOCK - 1) & -BLOCK;
  const padBytes = cipherBytes - textBytes - TRAILER;
  const { icvBytes } = x;
  skb.pool.expand(skb, skb.tail - skb.data + padBytes + TRAILER + icvBytes);
  const { view } = skb;
  let at = skb.put(padBytes + TRAILER + icvBytes);
  for (let i = 1; i <= padBytes; i++) view.setUint8(at++, i);
  view.setUint8(at++, padBytes);
  view.setUint8(at++, ipProtocol(view, skb.data));
  const ip = skb.data;
  const off = skb.push(encapBytes(x) + ESP_HEADER);
  // For a few words, a loop is faster than `copyWithin`.
  for (let i = 0; i < headerLen; i += 4) view.setInt32(off + i, view.getInt32(ip + i));
  skb.csumLevel = 0;
  skb.netOff = off;
  skb.transOff = off + headerLen;
  setPayloadProtocol(view, off, x.encap === null ? IPPROTO_ESP : IPPROTO_UDP);
  if (x.encap !== null) writeUdp(view, skb.transOff, x.encap.sport, x.encap.dport, skb.tail - skb.transOff);
  const esp = skb.transOff + encapBytes(x);
  writeEsp(view, esp, x.spec.spi, seq, x.ivSaltHi, x.ivSaltLo ^ seq);
  // A packet that the flow cache replays is usually decrypted before anything reads it.
  if (skb.hasFlowId && skb.trace === null) {
    x.sealer ??= new EspSealer(x);
    skb.lazyCipher = x.sealer;
    skb.lazyCipherOff = esp;
  } else seal(x, skb, esp);
}

function setPayloadProtocol(view: DataView, ip: number, protocol: number): void {
  if (!isIp6Header(view, ip)) setIpProtocol(view, ip, protocol);
  else view.setUint8(ip + (ip6HasFragmentHeader(view, ip) ? IP6_HLEN : IP6_NEXT_HEADER), protocol);
}

/** The deferred encryption of an outbound SA. */
class EspSealer implements LazyCipher {
  private readonly x: XfrmState;
  /** The last inbound SA that had the same key. */
  private partner: XfrmState | null = null;

  constructor(x: XfrmState) {
    this.x = x;
  }

  encrypt(skb: Skb, off: number): void {
    seal(this.x, skb, off);
  }

  isOpenedBy(inbound: XfrmState): boolean {
    if (inbound !== this.partner && haveSameKey(this.x, inbound)) this.partner = inbound;
    return inbound === this.partner;
  }
}

/** Encrypts the text after the ESP header at `esp`, and writes the ICV at the end of the packet. */
function seal(x: XfrmState, skb: Skb, esp: number): void {
  const { bytes, tail } = skb;
  const end = tail - x.icvBytes;
  if (sealWithStandIn(x.spec.key, skb, esp, end)) return;
  setNonce(x, bytes, esp);
  x.cipher.seal(
    x.nonce,
    bytes.subarray(esp, esp + ESP_HLEN),
    bytes.subarray(esp + ESP_HEADER, end),
    bytes.subarray(end, tail),
  );
}

/** Decrypts the text after the ESP header at `esp`. Returns false if the ICV is wrong. */
function open(x: XfrmState, skb: Skb, esp: number): boolean {
  const sealer = skb.lazyCipher;
  if (sealer instanceof EspSealer && skb.lazyCipherOff === esp && sealer.isOpenedBy(x)) {
    skb.lazyCipher = null;
    return true;
  }
  applyLazyCipher(skb);
  const { bytes, tail } = skb;
  const end = tail - x.icvBytes;
  if (openWithStandIn(x.spec.key, skb, esp, end)) return true;
  setNonce(x, bytes, esp);
  return x.cipher.open(
    x.nonce,
    bytes.subarray(esp, esp + ESP_HLEN),
    bytes.subarray(esp + ESP_HEADER, end),
    bytes.subarray(end, tail),
  );
}

function haveSameKey({ spec: a }: XfrmState, { spec: b }: XfrmState): boolean {
  if (a.icvBits !== b.icvBits || a.key.length !== b.key.length) return false;
  for (let i = 0; i < a.key.length; i++) if (a.key[i] !== b.key[i]) return false;
  return true;
}

function setNonce(x: XfrmState, bytes: Uint8Array, esp: number): void {
  for (let i = 0; i < IV_BYTES; i++) x.nonce[4 + i] = bytes[esp + ESP_HLEN + i];
}

/** Returns the longest IP packet that fits in `mtu` after ESP is applied (xfrm_state_mtu). */
export function espMtu(x: XfrmState, mtu: number): number {
  const headerLen = ipBaseHeaderLen(x.spec.daddr);
  const payload = ((mtu - encapBytes(x) - ESP_HEADER - x.icvBytes - headerLen) & -BLOCK) - TRAILER;
  return x.isTunnel ? payload : payload + headerLen;
}

/**
 * Decrypts a packet with its IP header at `netOff` and its ESP header at `transOff` (esp_input). Leaves the
 * payload at `transOff`, directly after the moved IP header. Returns a drop reason, or 0 on success.
 */
export function espInput(x: XfrmState, skb: Skb): DropReason {
  const { view } = skb;
  const esp = skb.transOff;
  const text = esp + ESP_HEADER;
  const { icvBytes } = x;
  const cipherBytes = skb.tail - text - icvBytes;
  if (cipherBytes <= 0 || (cipherBytes & (BLOCK - 1)) !== 0) return DROP.XFRM_STATE;
  const end = text + cipherBytes;
  if (!open(x, skb, esp)) {
    x.statIntegrityFailed++;
    return DROP.XFRM_STATE;
  }
  const padBytes = view.getUint8(end - 2);
  const next = view.getUint8(end - 1);
  // Dummy packets only provide traffic flow confidentiality and are discarded (RFC 4303 2.6).
  if (padBytes + TRAILER >= cipherBytes || next === IPPROTO_NONE) return DROP.XFRM_STATE;
  const headerLen = esp - encapBytes(x) - skb.netOff;
  const ip = text - headerLen;
  for (let i = headerLen - 4; i >= 0; i -= 4) view.setInt32(ip + i, view.getInt32(skb.netOff + i));
  skb.tail = end - TRAILER - padBytes;
  skb.netOff = ip;
  skb.transOff = text;
  skb.data = text;
  setPayloadProtocol(view, ip, next);
  // Only a packet with a valid checksum gets a flow ID. In transport mode behind NAT, Linux trusts the checksum,
  // because NAT has changed addresses that it covers (RFC 3948 3.1.2).
  skb.csumLevel = (x.isTunnel ? skb.hasFlowId : x.encap !== null) ? 1 : 0;
  return 0;
}
