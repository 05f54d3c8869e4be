/**
 * Attributes time to namespaces and netfilter hooks. The clock is read whenever a packet enters or leaves a
 * device, and before and after each hook function (tables, conntrack, NAT, IPVS). The interval between two
 * readings is charged to the packet's location. The cost of reading the clock is measured and subtracted.
 */

import { type Hook, type HookEntry, type HookFn, NF_INET_NUMHOOKS } from "../../engine/core/hooks.ts";
import type { NetDevice, Tap } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { addTap, removeTap } from "../../engine/pcap/tap.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceName } from "../../questions/ends.ts";
import { sum } from "../../util/sum.ts";

export interface PlaceTime {
  /** The namespace, as `machine/netns`. */
  readonly namespace: string;
  /** The name of a hook function, or "" for all other work in the namespace. */
  readonly table: string;
  readonly ns: number;
}

const READINGS = 1_000_000;
/** Longer intervals are discarded: they mean that another process or the garbage collector had the CPU. */
const INTERRUPTED_MS = 0.1;
const OUTSIDE = 0;

/** The cost of reading the clock is the same for all set-ups. */
let readingCostMs: number | undefined;

class Stopwatch {
  private readonly places: { readonly namespace: string; readonly table: string }[] = [
    { namespace: "", table: "" },
  ];
  private readonly ms: number[] = [0];
  private readonly readings: number[] = [0];
  private at = OUTSIDE;
  private sinceMs = 0;

  place(namespace: string, table: string): number {
    const known = this.places.findIndex((one) => one.namespace === namespace && one.table === table);
    if (known >= 0) return known;
    this.ms.push(0);
    this.readings.push(0);
    return this.places.push({ namespace, table }) - 1;
  }

  /** Charges time to `place` from now on, and returns the previous place. */
  enter(place: number): number {
    const now = performance.now();
    const before = this.at;
    if (now - this.sinceMs < INTERRUPTED_MS) this.ms[before] += now - this.sinceMs;
    this.readings[before]++;
    this.at = place;
    this.sinceMs = now;
    return before;
  }

  /** Discards all measurements. */
  reset(): void {
    this.ms.fill(0);
    this.readings.fill(0);
  }

  /** Returns the cost of one reading, measured with an otherwise idle stopwatch. */
  private static readingMs(): number {
    const watch = new Stopwatch();
    const place = watch.place("", "reading");
    for (let i = 0; i < READINGS; i++) watch.enter(place);
    return watch.ms[place] / watch.readings[place];
  }

  /** Divides `wholeNs` among the places, in proportion to their times. */
  sharesOf(wholeNs: number): PlaceTime[] {
    readingCostMs ??= Stopwatch.readingMs();
    const costMs = readingCostMs;
    const times = this.ms.map((ms, i) => Math.max(ms - this.readings[i] * costMs, 0)).slice(1);
    const total = sum(times) || 1;
    return this.places.slice(1).map((place, i) => ({ ...place, ns: (wholeNs * times[i]) / total }));
  }
}

/** Reads the clock at each frame of a device. Returns a function that ends this. */
function timeDevice(watch: Stopwatch, dev: NetDevice): () => void {
  const place = watch.place(namespaceName(dev.ns), "");
  const tap: Tap = { frame: () => watch.enter(place) };
  addTap(dev, tap);
  return () => removeTap(dev, tap);
}

/** Wraps each function of a hook in clock readings. Returns a function that restores the originals. */
function timeHook(watch: Stopwatch, ns: NetNs, hook: Hook): () => void {
  const plain = [...ns.hooks.list(hook)];
  const timed = plain.map((entry): HookEntry => {
    const place = watch.place(namespaceName(ns), entry.name);
    const fn: HookFn = (net, skb, number, inDev, outDev, priv) => {
      const before = watch.enter(place);
      const verdict = entry.fn(net, skb, number, inDev, outDev, priv);
      watch.enter(before);
      return verdict;
    };
    return { ...entry, fn };
  });
  replaceEntries(ns, plain, timed);
  return () => replaceEntries(ns, timed, plain);
}

/**
 * Replaces hook entries. Among equal priorities the last one registered runs first, so they are registered in
 * reverse.
 */
function replaceEntries(ns: NetNs, old: readonly HookEntry[], replacements: readonly HookEntry[]): void {
  for (const entry of old) ns.hooks.unregister(entry);
  for (const entry of [...replacements].reverse()) ns.hooks.register(entry);
}

export function withoutFlowCache<T>(lab: Lab, work: () => T): T {
  const caches = [...lab.kernels.values()].map(({ flowCache }) => flowCache).filter(({ enabled }) => enabled);
  for (const cache of caches) cache.enabled = false;
  const result = work();
  for (const cache of caches) cache.enabled = true;
  return result;
}

/**
 * Runs `work` once to warm up and once to measure, and returns each place's share of `wholeNs`. The readings slow a
 * packet down several times, so only their proportions count. The packets start in `from`. The flow cache is disabled
 * meanwhile, because replayed packets skip the devices and hooks.
 */
export function timePlaces(lab: Lab, from: NetNs, work: () => void, wholeNs: number): PlaceTime[] {
  const watch = new Stopwatch();
  const undo: (() => void)[] = [];
  for (const { kernel } of lab.machines.values())
    for (const ns of kernel.namespaces) {
      for (const dev of ns.devices()) undo.push(timeDevice(watch, dev));
      for (let hook = 0; hook < NF_INET_NUMHOOKS; hook++) undo.push(timeHook(watch, ns, hook as Hook));
    }
  withoutFlowCache(lab, () => {
    watch.enter(watch.place(namespaceName(from), ""));
    work();
    watch.reset();
    work();
    watch.enter(OUTSIDE);
  });
  for (const restore of undo) restore();
  return watch.sharesOf(wholeNs);
}
