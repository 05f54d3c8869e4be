/**
 * The five netfilter hooks of a family (include/uapi/linux/netfilter.h, netfilter_ipv4.h). Upper layers register
 * entries per namespace, and `nfHook` runs them in priority order. An empty hook costs one array read.
 */

import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { ipFragOff } from "../wire/inet.ts";
import { IP_MF, IP_OFFSET } from "../wire/ipv4.ts";
import { DROP } from "./drop-reason.ts";
import { rec } from "./flow-cache/recorder.ts";
import type { Kernel } from "./kernel.ts";
import type { NetDevice } from "./net-device.ts";
import type { NetNs } from "./net-ns.ts";
import type { Skb } from "./skb.ts";

export const NF_INET_PRE_ROUTING = 0;
export const NF_INET_LOCAL_IN = 1;
export const NF_INET_FORWARD = 2;
export const NF_INET_LOCAL_OUT = 3;
export const NF_INET_POST_ROUTING = 4;
export const NF_INET_NUMHOOKS = 5;
/** A hook number, NF_INET_*. */
export type Hook = 0 | 1 | 2 | 3 | 4;

export const NF_DROP = 0;
export const NF_ACCEPT = 1;
export const NF_STOLEN = 2;
export const NF_STOP = 5;
/** A hook's verdict. After NF_DROP, `nfHook` frees the packet. After NF_STOLEN, the entry owns it. */
export type Verdict = 0 | 1 | 2 | 5;

export const NF_IP_PRI_RAW_BEFORE_DEFRAG = -450;
export const NF_IP_PRI_CONNTRACK_DEFRAG = -400;
export const NF_IP_PRI_RAW = -300;
export const NF_IP_PRI_CONNTRACK = -200;
export const NF_IP_PRI_MANGLE = -150;
export const NF_IP_PRI_NAT_DST = -100;
export const NF_IP_PRI_FILTER = 0;
export const NF_IP_PRI_SECURITY = 50;
export const NF_IP_PRI_NAT_SRC = 100;
export const NF_IP_PRI_CONNTRACK_CONFIRM = 0x7fffffff;

/**
 * A hook function. `inDev` is null for locally generated packets, and `outDev` is null before routing. `priv`
 * comes from the entry.
 */
export type HookFn = (
  ns: NetNs,
  skb: Skb,
  hook: Hook,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
  priv: unknown,
) => Verdict;

/** Preconditions of an entry. `nfHook` skips the entry for packets that do not meet its precondition. */
const HOOK_NEEDS_NOTHING = 0;
export const HOOK_NEEDS_CT = 1;
export const HOOK_NEEDS_NF_BRIDGE = 2;
export const HOOK_NEEDS_FRAGMENT = 3;
export type HookNeed = 0 | 1 | 2 | 3;

export interface HookEntry {
  readonly name: string;
  readonly hook: Hook;
  readonly priority: number;
  readonly fn: HookFn;
  /** The value passed to `fn` (nf_hook_entry->priv). */
  readonly priv?: unknown;
  readonly needs?: HookNeed;
  /**
   * What decides the fate of a new connection: only its path (see reads.ts), a chain of filter or NAT rules, IPVS's
   * services, or a NAT gateway's mappings. `reach` calls the result approximate if this is omitted.
   */
  readonly reads?: "path" | "rules" | "nat rules" | "services" | "mappings";
  /** Whether the entry inserts new connections into the conntrack table. */
  readonly confirms?: boolean;
  /** Whether the entry reports to `rec.shared` all that differs between connections. If not, no shared path passes it. */
  readonly shareable?: boolean;
}

/** Makes a hook function abort the recording of a shared path. A test in {@link nfHook} would slow all others down. */
function unshared(fn: HookFn): HookFn {
  return (ns, skb, hook, inDev, outDev, priv) => {
    rec?.shared?.abort("a hook without steps");
    return fn(ns, skb, hook, inDev, outDev, priv);
  };
}

/**
 * A normalised {@link HookEntry}. All slots have the same V8 hidden class, which keeps `nfHook` monomorphic.
 */
class HookSlot {
  readonly priority: number;
  readonly needs: HookNeed;
  readonly fn: HookFn;
  readonly priv: unknown;

  constructor({ priority, needs, fn, priv, shareable = false }: HookEntry) {
    this.priority = priority;
    this.needs = needs ?? HOOK_NEEDS_NOTHING;
    this.fn = shareable ? fn : unshared(fn);
    this.priv = priv ?? null;
  }
}

export class HookTable {
  private readonly kernel: Pick<Kernel, "invalidateFlows">;
  private readonly entries: HookEntry[][] = [[], [], [], [], []];
  /** The slots of each hook, in the order that {@link nfHook} runs them. Read-only outside this class. */
  readonly slots: HookSlot[][] = [[], [], [], [], []];

  constructor(kernel: Pick<Kernel, "invalidateFlows">) {
    this.kernel = kernel;
  }

  /** Registers an entry. Among equal priorities, the newest entry runs first (nf_hook_entries_grow). */
  register(entry: HookEntry): void {
    this.kernel.invalidateFlows();
    const list = this.entries[entry.hook];
    let i = list.length;
    while (i > 0 && list[i - 1].priority >= entry.priority) i--;
    list.splice(i, 0, entry);
    this.slots[entry.hook].splice(i, 0, new HookSlot(entry));
  }

  unregister(entry: HookEntry): void {
    const list = this.entries[entry.hook];
    const i = list.indexOf(entry);
    if (i < 0) return;
    this.kernel.invalidateFlows();
    list.splice(i, 1);
    this.slots[entry.hook].splice(i, 1);
  }

  get isEmpty(): boolean {
    return this.entries.every((list) => list.length === 0);
  }

  /** Returns the entries of a hook in the order that they run. */
  list(hook: Hook): readonly HookEntry[] {
    return this.entries[hook];
  }
}

/** Reports whether a packet meets one of the rarer preconditions. */
function meetsNeed(needs: typeof HOOK_NEEDS_NF_BRIDGE | typeof HOOK_NEEDS_FRAGMENT, skb: Skb): boolean {
  if (needs === HOOK_NEEDS_NF_BRIDGE) return skb.nfBridge !== null;
  return (ipFragOff(skb.view, skb.netOff) & (IP_MF | IP_OFFSET)) !== 0;
}

/**
 * Runs the entries of `hook`. Unless the result is NF_ACCEPT, the packet has been dropped or stolen.
 * `skb.protocol` selects the family.
 */
export function nfHook(
  ns: NetNs,
  hook: Hook,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): Verdict {
  const list = (skb.protocol === ETH_P_IPV6 ? ns.hooks6 : ns.hooks).slots[hook];
  for (let i = 0; i < list.length; i++) {
    const slot = list[i];
    const { needs } = slot;
    if (needs === HOOK_NEEDS_CT ? skb.ct === null : needs !== HOOK_NEEDS_NOTHING && !meetsNeed(needs, skb))
      continue;
    const verdict = slot.fn(ns, skb, hook, inDev, outDev, slot.priv);
    if (verdict === NF_ACCEPT) continue;
    if (verdict === NF_DROP) {
      skb.drop(DROP.NETFILTER_DROP);
      return NF_DROP;
    }
    return verdict === NF_STOP ? NF_ACCEPT : NF_STOLEN;
  }
  return NF_ACCEPT;
}
