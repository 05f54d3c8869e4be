/** Security associations (struct xfrm_state; net/xfrm/xfrm_state.c, xfrm_replay.c). */
import type { LazyCipher } from "../core/flow-cache/lazy-encap.ts";
import type { Sim } from "../sim/sim.ts";
import { EPOCH_SECONDS } from "../sim/wall-clock.ts";
import type { AeadCipher } from "./aead.ts";
import type { XfrmMark, XfrmSelector } from "./xfrm-selector.ts";

/** Transport mode protects a packet's payload. Tunnel mode wraps the whole packet in a new IP header. */
export type XfrmMode = "transport" | "tunnel";

/** The state flags that affect tunnel mode. */
export const XFRM_STATE_NOECN = 1;
export const XFRM_STATE_DECAP_DSCP = 2;
export const XFRM_STATE_NOPMTUDISC = 4;

/** The UDP header that carries an SA's packets through NAT (RFC 3948; struct xfrm_encap_tmpl). */
export interface XfrmEncap {
  readonly sport: number;
  readonly dport: number;
  /** The address before NAT, as int32. Linux only stores it. */
  readonly originalAddr: number;
}

/** The parameters of an SA. Addresses and the SPI are int32. */
export interface XfrmStateSpec {
  readonly saddr: number;
  readonly daddr: number;
  readonly spi: number;
  readonly reqid: number;
  /** Defaults to transport mode. */
  readonly mode?: XfrmMode;
  /** The ID of the xfrm interface that the state belongs to. Defaults to 0, for none. */
  readonly ifId?: number;
  readonly encap?: XfrmEncap;
  readonly mark: XfrmMark;
  readonly sel: XfrmSelector;
  /** XFRM_STATE_* flags. */
  readonly flags: number;
  readonly seq: number;
  /** The size of the replay window, up to 32 packets. 0 disables replay protection. */
  readonly replayWindow: number;
  readonly algorithm: string;
  /** The AES key, followed by 4 bytes of salt. */
  readonly key: Uint8Array;
  /** The key as a command gave it, which listings show. `key` may be its substitute. */
  readonly givenKey?: Uint8Array;
  /** Whether `key` is the user's own, which no capture may hold. */
  readonly isKeySecret?: boolean;
  /** The length of the integrity check value in bits: 64, 96 or 128. */
  readonly icvBits: number;
  readonly limits: XfrmLimits;
}

/** Lifetime limits, where Infinity means none (struct xfrm_lifetime_cfg). */
export interface XfrmLimits {
  readonly softBytes: number;
  readonly hardBytes: number;
  readonly softPackets: number;
  readonly hardPackets: number;
}

export const NO_LIMITS: XfrmLimits = {
  softBytes: Number.POSITIVE_INFINITY,
  hardBytes: Number.POSITIVE_INFINITY,
  softPackets: Number.POSITIVE_INFINITY,
  hardPackets: Number.POSITIVE_INFINITY,
};

/**
 * Lifetime usage (struct xfrm_lifetime_cur). Times are Unix seconds, and `useTime` is 0 before the first use.
 */
export class XfrmLifetime {
  bytes = 0;
  packets = 0;
  addTime: number;
  useTime = 0;

  constructor(addTime: number) {
    this.addTime = addTime;
  }
}

/** Converts virtual time to Unix seconds. */
export function realSeconds(nowNs: number): number {
  return EPOCH_SECONDS + Math.floor(nowNs / 1e9);
}

export class XfrmState {
  readonly spec: XfrmStateSpec;
  readonly isTunnel: boolean;
  ifId: number;
  readonly sel: XfrmSelector;
  limits: XfrmLimits;
  /** Null for plain ESP. */
  encap: XfrmEncap | null;
  readonly cipher: AeadCipher;
  /** The deferred form of {@link cipher}, created for the first packet that needs it. */
  sealer: LazyCipher | null = null;
  /** The GCM nonce: the key's salt, followed by the current packet's IV. */
  readonly nonce = new Uint8Array(12);
  /** The two int32 halves of the value that is XORed with sequence numbers to make IVs (crypto/seqiv.c). */
  readonly ivSaltHi: number;
  readonly ivSaltLo: number;
  readonly current: XfrmLifetime;
  /** Anti-replay state: the highest number received, the last number sent, and the bitmap of the window. */
  replaySeq = 0;
  replayOseq = 0;
  replayBitmap = 0;
  /** Counts of rejected packets: too old, duplicated, and failing the integrity check. */
  statReplayWindow = 0;
  statReplay = 0;
  statIntegrityFailed = 0;
  /** The time of the last packet, in ns. */
  lastUsedNs = 0;
  /** Whether a hard limit has been reached, so that all packets are dropped. */
  expired = false;
  /** Whether a soft limit has been reached, so that new lookups prefer another state. */
  isDying = false;
  /** The shared secpath of packets that passed only this state. */
  readonly secPath: readonly XfrmState[];

  constructor(spec: XfrmStateSpec, cipher: AeadCipher, ivSaltHi: number, ivSaltLo: number, addTime: number) {
    this.spec = spec;
    this.isTunnel = spec.mode === "tunnel";
    this.ifId = spec.ifId ?? 0;
    this.sel = spec.sel;
    this.limits = spec.limits;
    this.encap = spec.encap ?? null;
    this.cipher = cipher;
    this.nonce.set(spec.key.subarray(spec.key.length - 4));
    this.ivSaltHi = ivSaltHi;
    this.ivSaltLo = ivSaltLo;
    this.current = new XfrmLifetime(addTime);
    this.secPath = [this];
  }

  get icvBytes(): number {
    return this.spec.icvBits >> 3;
  }

  /** Whether a further packet may reach a limit. */
  get hasLimitAhead(): boolean {
    const { hardBytes, hardPackets, softBytes, softPackets } = this.limits;
    if (Math.min(hardBytes, hardPackets) < Infinity) return true;
    return !this.isDying && Math.min(softBytes, softPackets) < Infinity;
  }

  /**
   * Notes the first use, and returns false if a hard limit has been reached (xfrm_state_check_expire). The caller
   * must then remove the state.
   */
  checkExpire(nowNs: number): boolean {
    const { current, limits } = this;
    if (current.useTime === 0) current.useTime = realSeconds(nowNs);
    if (current.bytes >= limits.hardBytes || current.packets >= limits.hardPackets) this.expired = true;
    if (current.bytes >= limits.softBytes || current.packets >= limits.softPackets) this.isDying = true;
    return !this.expired;
  }

  count(lengthBytes: number, { now }: Sim): void {
    this.lastUsedNs = now;
    this.current.bytes += lengthBytes;
    this.current.packets++;
  }

  /** Reports whether a received int32 sequence number is acceptable (xfrm_replay_check). */
  replayCheck(seq: number): boolean {
    const { replayWindow } = this.spec;
    if (replayWindow === 0) return true;
    if (seq === 0) return false;
    const behind = (this.replaySeq >>> 0) - (seq >>> 0);
    if (behind < 0) return true;
    if (behind >= replayWindow) {
      this.statReplayWindow++;
      return false;
    }
    if ((this.replayBitmap & (1 << behind)) !== 0) {
      this.statReplay++;
      return false;
    }
    return true;
  }

  /** Marks a sequence number as received (xfrm_replay_advance). */
  replayAdvance(seq: number): void {
    const { replayWindow } = this.spec;
    if (replayWindow === 0) return;
    const ahead = (seq >>> 0) - (this.replaySeq >>> 0);
    if (ahead > 0) {
      this.replayBitmap = ahead < replayWindow ? (this.replayBitmap << ahead) | 1 : 1;
      this.replaySeq = seq;
    } else this.replayBitmap |= 1 << -ahead;
  }
}
