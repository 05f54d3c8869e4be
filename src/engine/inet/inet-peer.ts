/**
 * Per-peer state (net/ipv4/inetpeer.c). As in the kernel, ICMP errors, redirects and no-route
 * errors share one token bucket.
 */

import type { Kernel } from "../core/kernel.ts";
import { SEC } from "../sim/sim.ts";

/** Bucket capacity, in messages. */
const XRLIM_BURST_FACTOR = 6;
/**
 * Number of peers at which the table is cleared. The kernel derives inet_peer_threshold from the memory size.
 */
const PEERS_MAX = 65536;

export class InetPeer {
  rateTokensNs = 0;
  rateLastNs: number;
  redirects = 0;
  /** The number of fragments from this peer. */
  rid = 0;

  /** Starts with a full bucket, as if the last message had been sent a minute ago. */
  constructor(nowNs: number) {
    this.rateLastNs = nowNs - 60 * SEC;
  }

  /** Consumes a token if one is available. The bucket gains one every `timeoutNs` (inet_peer_xrlim_allow). */
  allow(nowNs: number, timeoutNs: number, burst = XRLIM_BURST_FACTOR): boolean {
    this.rateTokensNs = Math.min(this.rateTokensNs + nowNs - this.rateLastNs, burst * timeoutNs);
    this.rateLastNs = nowNs;
    if (this.rateTokensNs < timeoutNs) return false;
    this.rateTokensNs -= timeoutNs;
    return true;
  }
}

export class InetPeers {
  private readonly byAddr = new Map<number, InetPeer>();
  private readonly kernel: Pick<Kernel, "invalidateFlows">;

  constructor(kernel: Pick<Kernel, "invalidateFlows">) {
    this.kernel = kernel;
  }

  /** Returns the peer for an address, creating it if needed. */
  get(addr: number, nowNs: number): InetPeer {
    let peer = this.byAddr.get(addr);
    if (peer === undefined) {
      if (this.byAddr.size >= PEERS_MAX) {
        this.kernel.invalidateFlows();
        this.byAddr.clear();
      }
      peer = new InetPeer(nowNs);
      this.byAddr.set(addr, peer);
    }
    return peer;
  }
}
