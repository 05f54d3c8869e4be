/** Gives the NICs of an imported machine their fq or fq_codel, which decides the latency under load. */
import * as z from "zod";
import { qdiscAttachDefault, qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { nicOf } from "../../engine/drivers/nic.ts";
import { Fq } from "../../engine/sched/fq.ts";
import { FqCodel } from "../../engine/sched/fq-codel.ts";
import { US } from "../../engine/sim/sim.ts";
import { listOf } from "./import-filters.ts";
import type { ImportedNs } from "./imported-ns.ts";

const listed = z.object({ kind: z.string(), dev: z.string(), options: z.unknown().optional() });
const count = z.int().positive();
/** Linux keeps these times in units of 1024 ns, so that 5 ms is listed as 4999 µs. */
const time = count.transform((us) => (us + 1) * US);

const fqCodelOptions = z
  .object({
    limit: count,
    flows: count,
    quantum: count,
    target: time,
    interval: time,
    ecn: z.boolean().default(false),
  })
  .transform(({ target, interval, ...same }) => ({ ...same, targetNs: target, intervalNs: interval }));

const fqOptions = z
  .object({
    limit: count,
    flow_limit: count,
    quantum: count,
    maxrate: count.default(0),
    pacing: z.boolean().default(true),
  })
  .transform(({ flow_limit, maxrate, ...same }) => ({ ...same, flowLimit: flow_limit, maxRate: maxrate }));

/** Call it after the sysctls are set. A NIC with several queues (mq) gets the qdisc of one. */
export function importFairQueues({ ns, dump }: ImportedNs): void {
  const all = listOf(dump.sections.get("qdisc")?.text, listed) ?? [];
  for (const dev of ns.devices()) {
    const name = dev.qdisc;
    const own = all.find((one) => one.dev === dev.name && one.kind !== "mq");
    const kind = own?.kind ?? (name === "mq" ? ns.kernel.parameters.defaultQdisc : name);
    if (nicOf(dev) === null || (kind !== "fq" && kind !== "fq_codel")) continue;
    qdiscAttachDefault(dev, kind);
    dev.qdisc = name;
    const [root] = qdiscsOf(dev);
    if (root instanceof FqCodel) root.change(fqCodelOptions.safeParse(own?.options).data ?? {});
    else if (root instanceof Fq) root.change(fqOptions.safeParse(own?.options).data ?? {});
  }
}
