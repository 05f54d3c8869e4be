/** Parses and formats the HTB qdisc and its classes (q_htb.c). */

import type { Htb, HtbClass, HtbOptions } from "../../../engine/sched/htb.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { ArgReader } from "../ip/args.ts";
import {
  burstText,
  classIdText,
  illegal,
  parseCount,
  parseRate,
  parseSize,
  rateText,
  TICK_NS,
  ticksOf,
} from "./units.ts";

const MTU = 1600;
const MIN_QUANTUM = 1000;
const MAX_QUANTUM = 200_000;

/** Parses the qdisc's options. The default class is hexadecimal. */
export function htbOptions(args: readonly string[]): { defaultClass: number; quantumRatio: number } {
  let defaultClass = 0;
  let quantumRatio = 10;
  for (const reader = new ArgReader(args); !reader.done;) {
    const name = reader.next();
    if (name === "default")
      defaultClass = /^(?:0x)?[0-9a-f]+$/i.test(reader.peek())
        ? Number.parseInt(reader.next(), 16)
        : illegal(name);
    else if (name === "r2q") quantumRatio = parseCount(reader.next(), name);
    else if (name === "direct_qlen" || name === "offload") throw new NotModelledError(`tc htb ${name}`);
    else throw new UsageError(`What is "${name}"?`, 1);
  }
  return { defaultClass, quantumRatio };
}

/** Parses a class's options. `quantumRatio` is the qdisc's r2q. */
export function classOptions(args: readonly string[], quantumRatio: number): HtbOptions {
  const given = new Map<string, string>();
  for (const reader = new ArgReader(args); !reader.done;) {
    const name = reader.next();
    if (/^(?:overhead|linklayer|mpu)$/.test(name)) throw new NotModelledError(`tc class htb ${name}`);
    if (!/^(?:rate|ceil|c?(?:burst|buffer|maxburst)|prio|quantum|mtu)$/.test(name))
      throw new UsageError(`What is "${name}"?`, 1);
    given.set(name.replace(/buffer|maxburst/, "burst"), reader.next());
  }
  const rateArg = given.get("rate");
  if (rateArg === undefined) throw new UsageError('"rate" is required.', 1);
  const rate = parseRate(rateArg);
  const ceil = parseRate(given.get("ceil") ?? rateArg, "ceil");
  const mtu = given.has("mtu") ? parseCount(given.get("mtu")!, "mtu") : MTU;
  const size = (name: string) => (given.has(name) ? parseSize(given.get(name)!, name) : mtu);
  const quantum = Math.min(MAX_QUANTUM, Math.max(MIN_QUANTUM, Math.trunc(rate / quantumRatio)));
  return {
    rate,
    ceil,
    bufferNs: ticksOf(size("burst"), rate) * TICK_NS,
    ceilBufferNs: ticksOf(size("cburst"), ceil) * TICK_NS,
    priority: given.has("prio") ? parseCount(given.get("prio")!, "prio") : 0,
    quantum: given.has("quantum") ? parseCount(given.get("quantum")!, "quantum") : quantum,
  };
}

export function htbText({ quantumRatio, defaultClass, directPackets, directLimit }: Htb): string {
  const other = defaultClass === 0 ? "0" : `0x${defaultClass.toString(16)}`;
  return `r2q ${quantumRatio} default ${other} direct_packets_stat ${directPackets} direct_qlen ${directLimit}`;
}

/**
 * Sorts classes, given in creation order, into the kernel's dump order by replaying its growing hash table
 * (qdisc_class_hash).
 */
export function inDumpOrder<T extends { readonly id: number }>(classes: Iterable<T>): T[] {
  let lists: T[][] = [[], [], [], []];
  let count = 0;
  const put = (one: T) => {
    const folded = one.id ^ (one.id >>> 8);
    lists[(folded ^ (folded >>> 4)) & (lists.length - 1)].unshift(one);
  };
  for (const one of classes) {
    put(one);
    if (++count * 4 <= lists.length * 3) continue;
    const all = lists.flat();
    lists = Array.from({ length: lists.length * 2 }, () => []);
    all.forEach(put);
  }
  return lists.flat();
}

export function classText({ id, parent, options, queue }: HtbClass): string {
  const location = parent === null ? "root" : `parent ${classIdText(parent.id)}`;
  const leaf = queue === null || queue.handle === 0 ? "" : `leaf ${classIdText(queue.handle)} `;
  const priority = queue === null ? "" : `prio ${options.priority} `;
  const { rate, ceil, bufferNs, ceilBufferNs } = options;
  return (
    `class htb ${classIdText(id)} ${location} ${leaf}${priority}rate ${rateText(rate)} ceil ${rateText(ceil)} ` +
    `burst ${burstText(bufferNs, rate)} cburst ${burstText(ceilBufferNs, ceil)} `
  );
}

export function classStatistics(one: HtbClass): string {
  const { bytes, packets, dropped, overlimits, lended, borrowed, tokensNs, ceilTokensNs, queue } = one;
  return (
    ` Sent ${bytes} bytes ${packets} pkt (dropped ${dropped}, overlimits ${overlimits} requeues 0) \n` +
    ` backlog ${queue?.backlogBytes ?? 0}b ${queue?.backlogPackets ?? 0}p requeues 0\n` +
    ` lended: ${lended} borrowed: ${borrowed} giants: 0\n` +
    ` tokens: ${Math.trunc(tokensNs / TICK_NS)} ctokens: ${Math.trunc(ceilTokensNs / TICK_NS)}\n\n`
  );
}
