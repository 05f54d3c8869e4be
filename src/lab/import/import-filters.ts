/** Makes opaque what acts on a device's packets outside netfilter: tc filters, lossy qdiscs and BPF programs. */
import * as z from "zod";
import { qdiscSet } from "../../engine/ctl/qdisc.ts";
import { type DeviceSide, registerOpaqueFilter } from "../../engine/netfilter/nft/nft-device-chain.ts";
import { ALWAYS, type NetemChange } from "../../engine/sched/netem.ts";
import { ROOT } from "../../engine/sched/qdisc.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { FAMILIES } from "../../engine/wire/ip-number.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { importLegacyFilters } from "./import-legacy-filters.ts";
import { type ImportedNs, lineOf } from "./imported-ns.ts";
import { isBondSlave, kindOf } from "./link-json.ts";
import { addOpaqueHooks } from "./opaque-hook.ts";
import type { Problems } from "./problems.ts";

type AddFilter = (device: string, side: DeviceSide, line: number, name: string) => void;

/** Returns null for anything else, because some releases of these tools print text or invalid JSON. */
export function listOf<T>(text: string | undefined, schema: z.ZodType<T>): T[] | null {
  return ignoringErrors(() => z.array(schema).parse(JSON.parse(text?.trim() || "[]")), null);
}

const control = z.object({ type: z.string() }).optional();
const action = z.object({
  kind: z.string().optional(),
  mirred_action: z.string().optional(),
  to_dev: z.string().optional(),
  control_action: control,
});
const filter = z.object({
  protocol: z.string().optional(),
  kind: z.string(),
  options: z.object({ actions: z.array(action).optional() }).optional(),
});

/** Reports whether a filter does more to the packets of a family than classify, copy or slow them. */
function changesFate(
  at: ImportedNs,
  { protocol = "all", kind, options }: z.infer<typeof filter>,
  family: IpFamily,
): boolean {
  if (["arp", "lldp", family === 4 ? "ipv6" : "ip"].includes(protocol.toLowerCase())) return false;
  // An ifb device gives a packet back to its first device.
  const isIfb = (name?: string): boolean =>
    at.links.some((link) => link.ifname === name && link.linkinfo?.info_kind === "ifb");
  const isHarmless = ({ kind, mirred_action, to_dev, control_action }: z.infer<typeof action>): boolean =>
    kind === "police" ||
    isIfb(to_dev) ||
    ((kind === "gact" ||
      kind === "sample" ||
      (mirred_action === "mirror" &&
        at.links.some((link) => link.ifname === to_dev && kindOf(link) !== "veth"))) &&
      /^(?:pass|pipe|continue)$/.test(control_action?.type ?? ""));
  return kind === "bpf" || !(options?.actions ?? []).every(isHarmless);
}

function importTcFilters(at: ImportedNs, add: AddFilter, problems: Problems): void {
  const section = at.dump.sections.get("tc-filter");
  const rows = section?.text.split("\n") ?? [];
  rows.forEach((row, i) => {
    const [, device, direction, json] = /^(\S+) (ingress|egress|root) (.*)/.exec(row) ?? [];
    const [family] = FAMILIES.filter(
      (own) => listOf(json, filter)?.some((one) => changesFate(at, one, own)) !== false,
    );
    if (family === 6)
      addOpaqueHooks(
        at.ns,
        problems.opaque(section!.line + i, "tc filter", `the tc filter of ${device}`),
        [6],
      );
    if (family !== 4) return;
    const isIfb = at.links.find(({ ifname }) => ifname === device)?.linkinfo?.info_kind === "ifb";
    for (const source of isIfb ? rows.filter((other) => other.includes(`"to_dev":"${device}"`)) : [row])
      add(
        source.split(" ")[0],
        isIfb || direction === "ingress" ? "ingressHook" : "egressHook",
        section!.line + i,
        "tc filter",
      );
  });
  if (section !== undefined) return;
  for (const { kind, dev } of listOf(
    at.dump.sections.get("qdisc")?.text,
    z.object({ kind: z.string(), dev: z.string() }),
  ) ?? [])
    if (kind === "clsact" || kind === "ingress") add(dev, "ingressHook", lineOf(at, "qdisc"), "tc filter");
}

const netem = z.object({
  kind: z.string(),
  dev: z.string(),
  root: z.boolean().optional(),
  options: z.record(z.string(), z.unknown()).optional(),
});
const totalLoss = z.object({ loss: z.literal(1) });
const DROPS_ALL: NetemChange = { limit: 1000, latencyNs: 0, jitterNs: 0, loss: ALWAYS, duplicate: 0, gap: 0 };

/** A few probes would meet a random loss only by chance, so only a total one is imported. */
function importNetem(at: ImportedNs, add: AddFilter): void {
  for (const { kind, dev: name, root, options = {} } of listOf(at.dump.sections.get("qdisc")?.text, netem) ??
    []) {
    if (kind !== "netem" || !Object.keys(options).some((key) => /^(loss|corrupt)/.test(key))) continue;
    const dev = at.ns.device(name);
    if (dev !== undefined && root && totalLoss.safeParse(options["loss-random"]).success)
      qdiscSet(dev, "replace", { parent: ROOT, handle: 0 }, { kind, options: DROPS_ALL });
    else add(name, "egressHook", lineOf(at, "qdisc"), "random loss in the netem qdisc");
  }
}

/** A queue or a bucket that is smaller than a packet drops it at any rate. */
function importSmallQueues(at: ImportedNs, add: AddFilter): void {
  for (const { kind, dev: name, root, options } of listOf(at.dump.sections.get("qdisc")?.text, netem) ?? []) {
    const dev = at.ns.device(name);
    const { limit, burst } = options ?? {};
    if (dev === undefined) continue;
    if (root && (kind === "pfifo" || kind === "bfifo") && limit === 0)
      qdiscSet(dev, "replace", { parent: ROOT, handle: 0 }, { kind, limit });
    else if (kind === "tbf" && typeof burst === "number" && burst < dev.mtu)
      add(name, "egressHook", lineOf(at, "qdisc"), "burst below the MTU in the tbf qdisc");
  }
}

const attached = z.array(z.object({ devname: z.string(), kind: z.string().optional() })).default([]);
const bpfNet = z.object({ xdp: attached, tc: attached, netfilter: z.array(z.unknown()).default([]) });

function importPrograms(at: ImportedNs, add: AddFilter, problems: Problems): void {
  const { sections } = at.dump;
  for (const name of ["addr", "link"])
    for (const { ifname = "", xdp } of listOf(
      sections.get(name)?.text,
      z.looseObject({ ifname: z.string().optional() }),
    ) ?? [])
      if (xdp !== undefined) add(ifname, "ingressHook", lineOf(at, name), "XDP program");
  const line = lineOf(at, "bpf");
  const listing = listOf(sections.get("bpf")?.text, bpfNet);
  if (listing?.some(({ netfilter }) => netfilter.length > 0) !== false)
    addOpaqueHooks(at.ns, problems.opaque(line, "BPF program", "a BPF program"));
  for (const { xdp, tc } of listing ?? [])
    for (const { devname, kind = "" } of [...xdp, ...tc])
      add(devname, kind.includes("egress") ? "egressHook" : "ingressHook", line, "BPF program");
  // Since Linux 6.6, Cilium attaches its programs with tcx, which only bpftool lists.
  if (!sections.has("bpf") && at.links.some(({ ifname }) => ifname === "cilium_host"))
    for (const link of at.links)
      if (kindOf(link) === "nic" || link.ifname.startsWith("lxc"))
        add(link.ifname, "ingressHook", lineOf(at, "addr"), "Cilium program");
}

/** Call it after the nftables rules are loaded. */
export function importFilters(at: ImportedNs, problems: Problems): void {
  const add: AddFilter = (device, side, line, name) => {
    const link = at.links.find(({ ifname }) => ifname === device);
    const dev = at.ns.device(link !== undefined && isBondSlave(link) ? link.master! : device);
    if (dev !== undefined)
      registerOpaqueFilter(dev, side, problems.opaque(line, name, `the ${name} of ${device}`));
  };
  importLegacyFilters(at, problems);
  importTcFilters(at, add, problems);
  importNetem(at, add);
  importSmallQueues(at, add);
  importPrograms(at, add, problems);
  for (const { ifname } of at.links.filter(isBondSlave))
    for (const side of ["ingressHook", "egressHook"] as const)
      if (at.ns.device(ifname)?.[side]) add(ifname, side, lineOf(at, "nft-ruleset"), "nftables chain");
}
