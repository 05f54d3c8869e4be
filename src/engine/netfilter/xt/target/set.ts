/**
 * The SET target (libxt_SET.c, net/netfilter/xt_set.c) adds a packet's element to an IP set, deletes it, or
 * copies its mark and priority to the packet.
 */
import type { NetDevice } from "../../../core/net-device.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import type { Skb } from "../../../core/skb.ts";
import { parseNumber } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { NO_OPTIONS } from "../../ipset/element.ts";
import { SET_YES, type SetLookupOptions } from "../../ipset/ip-set.ts";
import { ipSetsOf } from "../../ipset/ip-sets.ts";
import { IpsetError } from "../../ipset/set-type.ts";
import { forbidHooks, IN, PRE, rejectRule } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { parseSetReference, type SetReference, setReferenceText } from "../set-dirs.ts";

export interface SetTarget {
  readonly name: "SET";
  readonly add: SetReference | null;
  readonly del: SetReference | null;
  readonly map: SetReference | null;
  /** The skbinfo fields to copy to the packet. */
  readonly mark: boolean;
  readonly prio: boolean;
  readonly queue: boolean;
  /** Whether to refresh an existing element. */
  readonly exist: boolean;
  /** Timeout in seconds, or null for the set's default. */
  readonly timeout: number | null;
}

const MAX_TIMEOUT = 0xfffffffe;

const MAPPED = ["mark", "prio", "queue"] as const;

function parse(opt: ParsedOption, spec: SetTarget): Partial<SetTarget> {
  const { name, value } = opt;
  const mapped = MAPPED.find((what) => name === `map-${what}`);
  if (mapped !== undefined) return { [mapped]: true };
  if (name === "exist") return { exist: true };
  if (name === "timeout") {
    const timeout = parseNumber(value);
    if (timeout === null || timeout > MAX_TIMEOUT)
      parameterProblem(`Invalid value for option --timeout or out of range 0-${MAX_TIMEOUT}`);
    return { timeout };
  }
  const what = name.slice(0, 3) as "add" | "del" | "map";
  if (spec[what] !== null) parameterProblem(`--${name} can be specified only once`);
  return { [what]: parseSetReference(opt) };
}

function finish(spec: SetTarget): SetTarget {
  const { add, del, map, exist, timeout } = spec;
  if (add === null && del === null && map === null)
    parameterProblem("You must specify either `--add-set' or `--del-set' or `--map-set'");
  if (add === null && exist) parameterProblem("Flag `--exist' can be used with `--add-set' only");
  if (add === null && timeout !== null)
    parameterProblem("Option `--timeout' can be used with `--add-set' only");
  const mapped = MAPPED.filter((what) => spec[what]);
  if (map === null && mapped.length > 0)
    parameterProblem(`Flag \`--map-${mapped[0]}' can be used with \`--map-set' only`);
  if (map !== null && mapped.length === 0)
    parameterProblem("You must specify flags `--map-mark' or '--map-prio` or `--map-queue'");
  return spec;
}

function change(
  { add, del, exist, timeout }: SetTarget,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): void {
  for (const use of [add, del]) {
    if (use === null) continue;
    const found = ipSetsOf(ns).get(use.set).target(skb, use.parts, use.sources, inDev, outDev);
    if (found === null) continue;
    const [set, element] = found;
    try {
      if (use === del) set.del(element);
      else {
        const { counters, timeout: defaultTimeout } = set.options;
        // The packet that adds an element counts as its first hit (IP_SET_INIT_KEXT).
        const first = counters ? { packets: 1, bytes: skb.length } : {};
        set.add(
          element,
          { ...NO_OPTIONS, ...first, timeout: defaultTimeout === null ? null : timeout },
          exist,
        );
      }
    } catch (error) {
      // Ignore duplicates, missing elements and full sets, as the kernel does.
      if (!(error instanceof IpsetError)) throw error;
    }
  }
}

/**
 * Copies an element's mark and priority to the packet. NIC queues are not modelled, so --map-queue has no
 * effect.
 */
function mapPacket(
  { map, mark, prio }: SetTarget,
  query: SetLookupOptions,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): void {
  if (map === null) return;
  if (ipSetsOf(ns).get(map.set).testPacket(skb, map.parts, query, inDev, outDev) !== SET_YES) return;
  const info = query.skbinfo!;
  if (mark) skb.mark = (skb.mark & ~info.mask) ^ info.mark;
  if (prio) skb.priority = info.priority;
}

function formatOptions(spec: SetTarget, prefix: string): string {
  const { add, del, map, exist, timeout } = spec;
  return (
    (add === null ? "" : ` ${prefix}add-set ${setReferenceText(add)}`) +
    (exist ? ` ${prefix}exist` : "") +
    (timeout === null ? "" : ` ${prefix}timeout ${timeout}`) +
    (del === null ? "" : ` ${prefix}del-set ${setReferenceText(del)}`) +
    (map === null ? "" : ` ${prefix}map-set ${setReferenceText(map)}`) +
    MAPPED.map((what) => (spec[what] ? ` ${prefix}map-${what}` : "")).join("")
  );
}

export const SET: XtTarget<SetTarget> = {
  name: "SET",
  family: "both",
  options: [
    { name: "add-set", arg: true, invert: true, multi: true },
    { name: "del-set", arg: true, invert: true, multi: true },
    { name: "exist", arg: false, invert: true, multi: true },
    { name: "timeout", arg: true, invert: true, multi: true },
    { name: "map-set", arg: true, invert: true, multi: true },
    ...["map-mark", "map-prio", "map-queue"].map((name) => ({
      name,
      arg: false,
      invert: true,
      multi: true,
    })),
  ],
  init: () => ({
    name: "SET",
    add: null,
    del: null,
    map: null,
    mark: false,
    prio: false,
    queue: false,
    exist: false,
    timeout: null,
  }),
  parse,
  finish,
  save: (spec) => formatOptions(spec, "--"),
  print: (spec) => formatOptions(spec, ""),
  check: ({ map, prio, queue }, ctx) => {
    if (map === null) return;
    if (ctx.table !== "mangle") rejectRule("--map-set");
    if (prio || queue) forbidHooks(ctx, PRE | IN, "--map-set");
  },
  run: (spec) => {
    const query: SetLookupOptions = { sources: spec.map?.sources ?? 0, counts: true, counters: null };
    return (skb, ns, _, inDev, outDev) => {
      change(spec, ns, skb, inDev, outDev);
      mapPacket(spec, query, ns, skb, inDev, outDev);
      return XT_CONTINUE;
    };
  },
};
