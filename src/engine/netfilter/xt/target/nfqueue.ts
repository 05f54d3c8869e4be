/**
 * The NFQUEUE target (libxt_NFQUEUE.c, net/netfilter/xt_NFQUEUE.c). No program listens on a queue, so packets
 * are dropped, or accepted with --queue-bypass.
 */
import { NF_ACCEPT, NF_DROP } from "../../../core/hooks.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberOption, numberRangeOption } from "../../../libxtables/values.ts";
import { rejectRule } from "../checks.ts";
import type { XtTarget } from "../extension.ts";

export interface NfqueueTarget {
  readonly name: "NFQUEUE";
  readonly queue: number;
  /** The number of queues, starting at `queue`. */
  readonly count: number;
  readonly bypass: boolean;
  readonly cpuFanout: boolean;
}

function formatOptions({ queue, count, bypass, cpuFanout }: NfqueueTarget, prefix: string): string {
  return (
    (count > 1 ? ` ${prefix}balance ${queue}:${queue + count - 1}` : ` ${prefix}num ${queue}`) +
    (bypass ? ` ${prefix}bypass` : "") +
    (cpuFanout ? ` ${prefix}cpu-fanout` : "")
  );
}

export const NFQUEUE: XtTarget<NfqueueTarget> = {
  name: "NFQUEUE",
  family: "both",
  options: [
    { name: "queue-num", arg: true, excludes: ["queue-balance"] },
    { name: "queue-balance", arg: true, excludes: ["queue-num"] },
    { name: "queue-bypass", arg: false },
    { name: "queue-cpu-fanout", arg: false, needs: "queue-balance" },
  ],
  init: () => ({ name: "NFQUEUE", queue: 0, count: 1, bypass: false, cpuFanout: false }),
  parse: (opt) => {
    if (opt.name === "queue-num") return { queue: numberOption("NFQUEUE", opt, 0, 0xffff), count: 1 };
    if (opt.name === "queue-bypass") return { bypass: true };
    if (opt.name === "queue-cpu-fanout") return { cpuFanout: true };
    const [first, last] = numberRangeOption("NFQUEUE", opt, 0xffff);
    if (!opt.value.includes(":")) parameterProblem(`Bad range "${opt.value}"`);
    if (first >= last) parameterProblem(`${first} should be less than ${last}`);
    return { queue: first, count: last - first + 1 };
  },
  cacheable: true,
  save: (spec) => formatOptions(spec, "--queue-"),
  print: (spec) => ` NFQUEUE${formatOptions(spec, "")}`,
  check: ({ count }) => {
    // The count is a 16-bit field.
    if (count > 0xffff) rejectRule("NFQUEUE");
  },
  run: ({ bypass }) => {
    const verdict = bypass ? NF_ACCEPT : NF_DROP;
    return () => verdict;
  },
};
