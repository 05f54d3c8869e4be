/**
 * Creates, changes and deletes qdiscs by the rules of RTM_NEWQDISC (net/sched/sch_api.c). Errors carry the
 * kernel's messages.
 */

import { NotModelledError, SysError } from "../../util/errors.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { rtnlNotify } from "../core/rtnl-notify.ts";
import { isQueueingDefault } from "../core/sysctl-support.ts";
import { DeviceQueue } from "../sched/device-queue.ts";
import { Fifo } from "../sched/fifo.ts";
import { Fq, type FqOptions } from "../sched/fq.ts";
import { FqCodel, type FqCodelOptions } from "../sched/fq-codel.ts";
import { Htb } from "../sched/htb.ts";
import { Netem, type NetemChange } from "../sched/netem.ts";
import { PRIOMAP, Prio } from "../sched/prio.ts";
import { majorOf, minorOf, type Qdisc, ROOT } from "../sched/qdisc.ts";
import { Sfq } from "../sched/sfq.ts";
import { Tbf, type TbfOptions } from "../sched/tbf.ts";

export type QdiscSpec =
  | { readonly kind: "netem"; readonly options: NetemChange }
  | { readonly kind: "tbf"; readonly options: TbfOptions }
  /** A null limit defaults to the device's transmit queue length. */
  | { readonly kind: "pfifo" | "bfifo"; readonly limit: number | null }
  | { readonly kind: "prio"; readonly bands: number; readonly priomap: readonly number[] }
  | { readonly kind: "htb"; readonly defaultClass: number; readonly quantumRatio: number }
  /** Absent options keep their values. */
  | { readonly kind: "fq_codel"; readonly options: Partial<FqCodelOptions> }
  | { readonly kind: "fq"; readonly options: Partial<FqOptions> }
  | { readonly kind: "sfq" | "pfifo_fast"; readonly perturbSec?: number };

/** The operation that NLM_F_CREATE, NLM_F_EXCL and NLM_F_REPLACE select. */
export type Mode = "add" | "change" | "replace";

export interface QdiscPlace {
  /** {@link ROOT}, a class ID, or 0 if unspecified. */
  readonly parent: number;
  /** The handle, or 0 if unspecified. */
  readonly handle: number;
}

const MAX_QUANTUM = 1 << 20;
const MAX_FLOWS = 65536;

function queueOf(dev: NetDevice): DeviceQueue | null {
  return dev.egress instanceof DeviceQueue ? dev.egress : null;
}

/** Returns the root qdisc, or null if the device has noqueue or the default pfifo_fast. */
function rootQdisc(dev: NetDevice): Qdisc | null {
  return queueOf(dev)?.root ?? null;
}

/** Returns the qdiscs that can queue, with the root first. One from net.core.default_qdisc has the handle 0. */
export function qdiscsOf(dev: NetDevice): Qdisc[] {
  const root = rootQdisc(dev);
  if (root === null) return [];
  const below = (qdisc: Qdisc): Qdisc[] =>
    qdisc.children().flatMap((child) => [...(child.handle === 0 ? [] : [child]), ...below(child)]);
  return [root, ...below(root).sort((a, b) => bucketOf(a.handle) - bucketOf(b.handle))];
}

/** Returns a handle's bucket in the kernel's 16-bucket hash table, which determines the dump order. */
const bucketOf = (handle: number): number => Math.imul(handle, 0x61c88647) >>> 28;

export function qdiscByHandle(dev: NetDevice, handle: number): Qdisc | undefined {
  return qdiscsOf(dev).find((qdisc) => qdisc.handle !== 0 && majorOf(qdisc.handle) === majorOf(handle));
}

function reject(code: "EEXIST" | "ENOENT" | "EINVAL", message: string): never {
  throw new SysError(code, `Error: ${message}.`);
}

function createQdisc(dev: NetDevice, spec: QdiscSpec): Qdisc {
  const { kernel } = dev.ns;
  const { sim, prng, hashKey } = kernel;
  const frameBytes = dev.mtu + dev.hardHeaderLen;
  switch (spec.kind) {
    case "netem": {
      const enqueueAtRoot = (skb: Parameters<Qdisc["enqueue"]>[0]) => void rootQdisc(dev)!.enqueue(skb);
      const netem = new Netem(prng.stream(`netem/${dev.ns.name}/${dev.name}/${sim.now}`), sim, enqueueAtRoot);
      netem.change(spec.options);
      return netem;
    }
    case "tbf":
      return new Tbf(spec.options, sim.now);
    case "pfifo":
      return new Fifo(spec.kind, spec.limit ?? dev.txQueueLen);
    case "bfifo":
      return new Fifo(spec.kind, spec.limit ?? dev.txQueueLen * dev.mtu);
    case "prio":
      return new Prio(spec.kind, spec.bands, spec.priomap, dev.txQueueLen);
    case "pfifo_fast":
      return new Prio(spec.kind, 3, PRIOMAP, dev.txQueueLen);
    case "htb":
      return new Htb(spec.defaultClass, spec.quantumRatio, dev.txQueueLen);
    case "fq":
    case "fq_codel": {
      const qdisc =
        spec.kind === "fq"
          ? new Fq(frameBytes, hashKey, sim, kernel.fqHasFastPath)
          : new FqCodel(frameBytes, hashKey, sim);
      qdisc.change(spec.options);
      return qdisc;
    }
    case "sfq": {
      const { perturbSec = 0 } = spec;
      if (perturbSec > 0)
        kernel.noteNotModelled("tc sfq perturb", "flows that share a queue keep sharing it", "none");
      return new Sfq({ quantum: frameBytes, perturbSec }, hashKey, sim);
    }
  }
}

function changeQdisc(qdisc: Qdisc, spec: QdiscSpec): void {
  if (qdisc.kind !== spec.kind) reject("EINVAL", "Specified qdisc kind does not match existing one");
  if (qdisc instanceof Netem && spec.kind === "netem") qdisc.change(spec.options);
  else if (qdisc instanceof Tbf && spec.kind === "tbf") qdisc.change(spec.options);
  else if (qdisc instanceof Fq && spec.kind === "fq") qdisc.change(spec.options);
  else if (qdisc instanceof FqCodel && spec.kind === "fq_codel") {
    if (spec.options.flows !== undefined) throw new SysError("EINVAL", "");
    qdisc.change(spec.options);
  } else if (qdisc instanceof Fifo && (spec.kind === "pfifo" || spec.kind === "bfifo"))
    qdisc.limit = spec.limit ?? qdisc.limit;
  else if (qdisc instanceof Prio && spec.kind === "prio") {
    if (spec.bands !== qdisc.bands.length) throw new NotModelledError("a change of the number of prio bands");
    qdisc.priomap = spec.priomap;
  } else if (qdisc instanceof Htb) reject("EINVAL", "Change operation not supported by specified qdisc");
}

function checkRanges(spec: QdiscSpec): void {
  if (spec.kind !== "fq" && spec.kind !== "fq_codel") return;
  const { quantum = 1 } = spec.options;
  if (quantum < 1 || quantum > MAX_QUANTUM)
    reject("EINVAL", spec.kind === "fq" ? "sch_fq: invalid quantum" : "Invalid quantum");
  if (spec.kind === "fq_codel" && (spec.options.flows ?? 0) > MAX_FLOWS) throw new SysError("EINVAL", "");
}

function allocHandle(dev: NetDevice): number {
  return ++dev.ns.kernel.lastQdiscMajor << 16;
}

/** Returns the configured qdisc under `parent`, or null if there is none. */
function leafAt(dev: NetDevice, parent: number): Qdisc | null {
  if (parent === ROOT) return rootQdisc(dev)?.handle === 0 ? null : rootQdisc(dev);
  const owner = qdiscByHandle(dev, parent);
  if (owner === undefined) return reject("ENOENT", "Failed to find qdisc with specified classid");
  return qdiscsOf(dev).find((qdisc) => qdisc.parent === parent) ?? null;
}

export function qdiscSet(dev: NetDevice, mode: Mode, { parent, handle }: QdiscPlace, spec: QdiscSpec): void {
  if (parent === 0) reject("EINVAL", "Handle cannot be zero");
  checkRanges(spec);
  const old = leafAt(dev, parent);
  if (handle !== 0 && old?.handle !== handle) {
    if (old !== null && mode === "add") reject("EEXIST", "Exclusivity flag on, cannot modify");
    if (minorOf(handle) !== 0) reject("EINVAL", "Invalid minor handle");
    if (qdiscByHandle(dev, handle) !== undefined) reject("EEXIST", "Exclusivity flag on, cannot override");
  } else if (old !== null && !(mode === "replace" && old.kind !== spec.kind)) {
    if (mode === "add") reject("EEXIST", "Exclusivity flag on, cannot modify");
    changeQdisc(old, spec);
    return;
  }
  if (mode === "change") reject("ENOENT", "Qdisc not found. To create specify NLM_F_CREATE flag");
  const made = createQdisc(dev, spec);
  made.handle = handle === 0 ? allocHandle(dev) : handle;
  made.parent = parent;
  graft(dev, made);
}

function graft(dev: NetDevice, made: Qdisc): void {
  dev.ns.kernel.invalidateFlows();
  rtnlNotify(dev.ns, "other", false, dev);
  if (made.parent !== ROOT) {
    const owner = qdiscByHandle(dev, made.parent)!;
    if (!owner.graft(minorOf(made.parent), made)) throw new SysError("ENOENT", "");
    made.owner = owner;
    return;
  }
  const defaultQdisc = queueOf(dev)?.defaultQdisc ?? dev.qdisc;
  dev.egress?.reset();
  dev.egress = new DeviceQueue(dev, made, defaultQdisc);
  dev.qdisc = made.kind;
}

export function qdiscDelete(dev: NetDevice, { parent, handle }: QdiscPlace, kind: string | null): void {
  const found = parent === 0 ? (qdiscByHandle(dev, handle) ?? null) : leafAt(dev, parent);
  if (parent === 0 && found === null) reject("ENOENT", "Failed to find specified qdisc");
  if (handle !== 0 && found?.handle !== handle) reject("EINVAL", "Invalid handle");
  if (found === null) reject("ENOENT", "Cannot delete qdisc with handle of zero");
  if (kind !== null && kind !== found.kind) reject("EINVAL", "Invalid qdisc name");
  dev.ns.kernel.invalidateFlows();
  rtnlNotify(dev.ns, "other", true, dev);
  if (found.parent !== ROOT) {
    const owner = qdiscByHandle(dev, found.parent)!;
    if (owner.removeChild !== undefined) owner.removeChild();
    else owner.graft(minorOf(found.parent), new Fifo("pfifo", dev.txQueueLen));
    return;
  }
  const queue = queueOf(dev)!;
  queue.reset();
  dev.egress = null;
  dev.qdisc = queue.defaultQdisc;
  qdiscAttachDefault(dev);
}

/**
 * Gives a device that has a queue, but no configured qdisc, one of the kind that net.core.default_qdisc names
 * (attach_default_qdiscs).
 */
export function qdiscAttachDefault(dev: NetDevice, kind = dev.ns.kernel.parameters.defaultQdisc): void {
  if (dev.qdisc !== "noqueue" && dev.egress === null && isQueueingDefault(kind))
    graft(dev, createQdisc(dev, { kind, options: {}, limit: null } as QdiscSpec));
}

/** Returns the classful qdisc with the given handle. Throws ENODEV or EINVAL if there is none. */
export function classful(ns: NetNs, device: string, handle: number): Htb | Prio {
  const dev = ns.device(device);
  if (dev === undefined) throw new SysError("ENODEV", device);
  const found = qdiscByHandle(dev, handle);
  if (found === undefined) return reject("EINVAL", "Parent Qdisc doesn't exists");
  return found instanceof Htb || found instanceof Prio
    ? found
    : reject("EINVAL", "Class doesn't support blocks");
}
