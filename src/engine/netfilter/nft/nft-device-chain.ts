/**
 * The `ingress` and `egress` hooks of devices (nf_hook_ingress, nf_hook_egress, nft_chain_filter.c). Ingress
 * runs before the bridge and the IP layer, and egress runs last. Only `netdev` chains see frames that are not IP.
 */

import { DROP } from "../../core/drop-reason.ts";
import { rec } from "../../core/flow-cache/recorder.ts";
import { type HookFn, NF_ACCEPT, NF_DROP } from "../../core/hooks.ts";
import type { DeviceHook, NetDevice } from "../../core/net-device.ts";
import { ipv6Opaque, type Opaque, opaqueDrop } from "../../core/opaque.ts";
import type { Skb } from "../../core/skb.ts";
import { ETH_P_IP, ETH_P_IPV6 } from "../../wire/ethernet.ts";
import { isNdiscType } from "../../wire/icmpv6.ts";
import { IPPROTO_ICMPV6 } from "../../wire/ipv4.ts";
import { IP6_HLEN, IP6_NEXT_HEADER, NEXTHDR_DEST, NEXTHDR_HOP, NEXTHDR_ROUTING } from "../../wire/ipv6.ts";
import { NFT_INGRESS, type NftChain } from "./nft-table.ts";

const EXTENSIONS = ipv6Opaque("an extension header in an ingress or egress chain");

/** Returns the opaque object that ends an IPv6 packet, or null. Neighbour discovery passes a filter, as ARP does. */
function opaqueFor6({ bytes }: Skb, ip: number, filter: Opaque | null): Opaque | null {
  const next = bytes[ip + IP6_NEXT_HEADER];
  if (next === NEXTHDR_HOP || next === NEXTHDR_ROUTING || next === NEXTHDR_DEST) return filter ?? EXTENSIONS;
  return next === IPPROTO_ICMPV6 && isNdiscType(bytes[ip + IP6_HLEN]) ? null : filter;
}

/** The chains on one hook of a device, in priority order. Among equals, the newest is first. */
class DeviceChains implements DeviceHook {
  /** A filter that is not modelled, such as an XDP program. */
  opaque: Opaque | null = null;
  private chains: readonly NftChain[] = [];
  private readonly dev: NetDevice;
  private walk: HookFn | null = null;
  private readonly incoming: boolean;

  constructor(dev: NetDevice, incoming: boolean) {
    this.dev = dev;
    this.incoming = incoming;
  }

  add(chain: NftChain, walk: HookFn): void {
    this.walk = walk;
    this.chains = [chain, ...this.chains].sort((a, b) => a.base!.priority - b.base!.priority);
  }

  /** Removes a chain. Returns true if none is left. */
  remove(chain: NftChain): boolean {
    this.chains = this.chains.filter((one) => one !== chain);
    return this.chains.length === 0 && this.opaque === null;
  }

  passes(skb: Skb, headerLen: number): boolean {
    const is6 = skb.protocol === ETH_P_IPV6 && this.dev.ns.ipv6 !== null;
    if (skb.protocol === ETH_P_IPV6 && !is6) return true;
    const isIp = is6 || skb.protocol === ETH_P_IP;
    const opaque = is6 ? opaqueFor6(skb, skb.data + headerLen, this.opaque) : this.opaque;
    if (isIp && opaque !== null) {
      opaqueDrop(this.dev.ns, skb, opaque);
      return false;
    }
    if (rec !== null) rec.abort("an ingress or egress chain");
    const inDev = this.incoming ? this.dev : null;
    const outDev = this.incoming ? null : this.dev;
    if (headerLen > 0) skb.macOff = skb.data;
    skb.data += headerLen;
    for (const chain of this.chains) {
      if (!isIp && chain.table.family !== "netdev") continue;
      const { hook } = chain.base!;
      const verdict = this.walk!(this.dev.ns, skb, hook, inDev, outDev, chain);
      if (verdict === NF_DROP) skb.drop(DROP.NETFILTER_DROP);
      if (verdict !== NF_ACCEPT) return false;
    }
    skb.data -= headerLen;
    return true;
  }
}

export type DeviceSide = "ingressHook" | "egressHook";

function chainsAt(dev: NetDevice, side: DeviceSide): DeviceChains {
  dev[side] ??= new DeviceChains(dev, side === "ingressHook");
  return dev[side] as DeviceChains;
}

/** Ends all IP packets except neighbour discovery on one side of a device at an opaque object. */
export function registerOpaqueFilter(dev: NetDevice, side: DeviceSide, opaque: Opaque): void {
  chainsAt(dev, side).opaque ??= opaque;
}

/** Attaches a chain to a device and returns a function that detaches it. */
export function registerDeviceChain(dev: NetDevice, chain: NftChain, walk: HookFn): () => void {
  const side = chain.base!.hook === (NFT_INGRESS as number) ? "ingressHook" : "egressHook";
  chainsAt(dev, side).add(chain, walk);
  return () => {
    if ((dev[side] as DeviceChains | null)?.remove(chain) === true) dev[side] = null;
  };
}
