/**
 * A WireGuard session: one key per direction and the replay window (drivers/net/wireguard/noise.c,
 * receive.c).
 */
import { equalBytes } from "@noble/ciphers/utils.js";
import { applyLazyCipher, type LazyCipher } from "../../core/flow-cache/lazy-encap.ts";
import type { Skb } from "../../core/skb.ts";
import { openWithStandIn, sealWithStandIn } from "../../core/stand-in-cipher.ts";
import { inetChecksum } from "../../wire/checksum.ts";
import { setUdpCheck, UDP_HLEN, udpCheck } from "../../wire/udp.ts";
import type { AeadCipher } from "../../xfrm/aead.ts";
import { chaCha } from "./cipher.ts";
import { AUTHTAG_LEN, DATA_HLEN, dataCounter, REJECT_AFTER_NS } from "./messages.ts";
import type { SessionKeys } from "./noise.ts";

const NO_AAD = new Uint8Array(0);
const WINDOW_WORDS = 256;
/** How far a counter may lag behind the highest one received (COUNTER_WINDOW_SIZE). */
const WINDOW = WINDOW_WORDS * 32 - 64;

/** A sliding bitmap of received message counters (RFC 6479). */
class ReplayWindow {
  private highest = 0;
  private readonly words = new Uint32Array(WINDOW_WORDS);

  /** Reports whether a counter is new and inside the window, and marks it as received. */
  accept(counter: number): boolean {
    const position = counter + 1;
    if (position + WINDOW < this.highest) return false;
    const index = Math.floor(position / 32);
    if (position > this.highest) {
      const before = Math.floor(this.highest / 32);
      for (let i = 1; i <= Math.min(index - before, WINDOW_WORDS); i++)
        this.words[(before + i) % WINDOW_WORDS] = 0;
      this.highest = position;
    }
    const bit = 1 << (position & 31);
    const isNew = (this.words[index % WINDOW_WORDS] & bit) === 0;
    this.words[index % WINDOW_WORDS] |= bit;
    return isNew;
  }
}

export class Keypair<P> implements LazyCipher {
  readonly peer: P;
  readonly isInitiator: boolean;
  readonly createdNs: number;
  /** The index that the peer uses for this keypair. */
  readonly remoteIndex: number;
  /** Whether the keypair may no longer be used for sending. */
  isSendDisabled = false;
  readonly keys: SessionKeys;
  private readonly received = new ReplayWindow();
  private sent = 0;
  private readonly sealer: AeadCipher;
  private readonly opener: AeadCipher;
  /** The peer's keypair, once its sending key is known to be the receiving key of this one. */
  private partner: LazyCipher | null = null;
  private readonly nonce = new Uint8Array(12);
  private readonly nonceView = new DataView(this.nonce.buffer);

  constructor(peer: P, keys: SessionKeys, isInitiator: boolean, createdNs: number) {
    this.peer = peer;
    this.keys = keys;
    this.sealer = chaCha(keys.sending);
    this.opener = chaCha(keys.receiving);
    this.remoteIndex = keys.remoteIndex;
    this.isInitiator = isInitiator;
    this.createdNs = createdNs;
  }

  /** Reports whether the keypair has not expired. */
  isFresh(now: number): boolean {
    return now - this.createdNs < REJECT_AFTER_NS;
  }

  nextCounter(): number {
    return this.sent++;
  }

  /** Encrypts the data message at `off` in place, and adds the result to the UDP checksum, which covers only headers. */
  encrypt(skb: Skb, off: number): void {
    const { view, bytes, tail } = skb;
    const udp = off - UDP_HLEN;
    const text = off + DATA_HLEN;
    const tag = tail - AUTHTAG_LEN;
    this.setNonce(dataCounter(view, off));
    if (!sealWithStandIn(this.keys.sending, skb, off, tag))
      this.sealer.seal(this.nonce, NO_AAD, bytes.subarray(text, tag), bytes.subarray(tag, tail));
    setUdpCheck(view, udp, inetChecksum(view, text, tail - text, ~udpCheck(view, udp) & 0xffff));
  }

  /** Decrypts the data message at `off` in place. Returns false if authentication fails or the message is a replay. */
  open(skb: Skb, off: number): boolean {
    const { view, bytes, tail, lazyCipher } = skb;
    const counter = dataCounter(view, off);
    if (lazyCipher !== null && skb.lazyCipherOff === off && this.isPartner(lazyCipher)) skb.lazyCipher = null;
    else {
      applyLazyCipher(skb);
      const tag = tail - AUTHTAG_LEN;
      this.setNonce(counter);
      if (
        !openWithStandIn(this.keys.receiving, skb, off, tag) &&
        !this.opener.open(this.nonce, NO_AAD, bytes.subarray(off + DATA_HLEN, tag), bytes.subarray(tag, tail))
      )
        return false;
    }
    return this.received.accept(counter);
  }

  private isPartner(cipher: LazyCipher): boolean {
    if (
      cipher !== this.partner &&
      cipher instanceof Keypair &&
      equalBytes(cipher.keys.sending, this.keys.receiving)
    )
      this.partner = cipher;
    return cipher === this.partner;
  }

  private setNonce(counter: number): void {
    this.nonceView.setUint32(4, counter, true);
    this.nonceView.setUint32(8, Math.floor(counter / 2 ** 32), true);
  }
}
