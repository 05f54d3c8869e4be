/**
 * The choice between the legacy and nf_tables variants of iptables, which Debian makes with
 * update-alternatives(1). A machine has one set of iptables rules, and the variant decides whether nft sees it.
 * Only an imported host can have rules in both.
 */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { type Table, xtOf } from "../../../engine/netfilter/x-tables.ts";
import { alternativeOf } from "../../../host/fs/paths.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { Tool } from "../../command/tool.ts";

export type Variant = "legacy" | "nft";

type Family = Table["family"];

/** The variant whose tables `iptables` sees in an imported namespace, where a dump shows that the choice matters. */
const dumpedVariants = new WeakMap<NetNs, Partial<Record<Family, Variant>>>();

export function setDumpedVariant(ns: NetNs, family: Family, variant: Variant): void {
  dumpedVariants.set(ns, { ...dumpedVariants.get(ns), [family]: variant });
}

export const otherVariant = (variant: Variant): Variant => (variant === "nft" ? "legacy" : "nft");

/** Returns the program that changes a namespace's rules on the real host, such as `iptables` or `ip6tables-legacy`. */
export function iptablesProgram(ns: NetNs, family: Family, isOtherBackend = false): string {
  const variant = dumpedVariants.get(ns)?.[family];
  return `${family}tables${variant === undefined ? "" : `-${isOtherBackend ? otherVariant(variant) : variant}`}`;
}

/** Runs `work` on the tables of a namespace's second backend, instead of those of its first. */
export function withOtherBackend<T>(ns: NetNs, work: () => T): T {
  const swap = (): void => {
    for (const table of xtOf(ns).tables) table.isOtherBackend = !table.isOtherBackend;
  };
  swap();
  try {
    return work();
  } finally {
    swap();
  }
}

function variantOf(tool: Tool, variant: Variant): [alias: string, tool: Tool] {
  const alias = tool.name.replace("tables", `tables-${variant}`);
  const dumped = (ns: NetNs) => dumpedVariants.get(ns)?.[tool.name.startsWith("ip6") ? "ip6" : "ip"];
  const parse: Tool["parse"] = (argv, context) => {
    if (dumped(context.ns) || context.ns.kernel.usesNfTables() === (variant === "nft"))
      return tool.parse(argv, context);
    throw new NotModelledError(`${alias} beside the other variant (select it with update-alternatives)`);
  };
  const run: Tool["run"] = (args, context) =>
    dumped(context.ns) === otherVariant(variant)
      ? withOtherBackend(context.ns, () => tool.run(args, context))
      : tool.run(args, context);
  return [alias, { ...tool, parse, run }];
}

/** Returns the aliases of the iptables commands among `tools`, such as `iptables-nft-save`. */
export function variantAliases(tools: readonly Tool[]): [alias: string, tool: Tool][] {
  return tools
    .filter(({ name }) => /^ip6?tables/.test(name))
    .flatMap((tool) => [variantOf(tool, "legacy"), variantOf(tool, "nft")]);
}

interface Selection {
  readonly program: string;
  readonly path: string;
}

export const updateAlternatives: Tool<Selection, string> = {
  name: "update-alternatives",
  parse(argv) {
    const [command, program, path = ""] = argv;
    if (command !== "--set" || (program !== "iptables" && program !== "ip6tables"))
      throw new NotModelledError(`update-alternatives ${argv.join(" ")} (only --set iptables PATH is)`);
    if (path !== `/usr/sbin/${program}-nft` && path !== `/usr/sbin/${program}-legacy`)
      throw new UsageError(
        `update-alternatives: error: alternative ${path} for ${program} not registered; not setting`,
        2,
      );
    return { program, path };
  },
  run({ program, path }, { machine }) {
    machine.files.symlinks.set(alternativeOf(program), path);
    return `update-alternatives: using ${path} to provide /usr/sbin/${program} (${program}) in manual mode\n`;
  },
};
