/** Imports the output of `nft list ruleset`, or a script such as nftables.conf. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { FAMILIES } from "../../../engine/wire/ip-number.ts";
import { groupBy } from "../../../util/group-by.ts";
import { skipLinkLayerTable } from "../import-nftables.ts";
import { isLinkLayer, loadNftables, type NftInput } from "../nft-loader.ts";
import { addOpaqueHooks } from "../opaque-hook.ts";
import type { Problems } from "../problems.ts";

export const isNftablesRow = (row: string): boolean =>
  /^(?:add )?table (?:(?:ip6?|inet|arp|bridge|netdev) [\w.-]+(?:;|$| ?\{)|[\w.-]+ ?\{)/.test(row) ||
  /^add chain .* hook /.test(row);

/** Returns the families that the script flushes. */
export function importScript(ns: NetNs, input: NftInput, problems: Problems): IpFamily[] {
  const { commands, lostLines } = loadNftables(ns, input, problems);
  const [lost] = lostLines;
  if (lost !== undefined)
    addOpaqueHooks(ns, problems.opaque(lost, "nftables line", `the line \`${input.rows[lost - 1].trim()}\``));
  const skipped = commands.filter(({ ref, rule, drops }) => isLinkLayer(ref) && (rule !== null || drops));
  for (const group of groupBy(skipped, ({ ref }) => `${ref.family} ${ref.table}`)) {
    const { family, table } = group[0].ref;
    const all = commands.filter(({ ref }) => ref.family === family && ref.table === table);
    const parts = all.map(({ name, base, drops, elements, rule }) => [
      name,
      base,
      drops,
      elements.map(({ key }) => String(key)),
      rule?.statements,
    ]);
    skipLinkLayerTable(ns, `table ${family} ${table}`, JSON.stringify(parts), problems);
  }
  const flushes = commands.filter(({ verb, noun }) => verb === "flush" && noun === "ruleset");
  return FAMILIES.filter((one) =>
    flushes.some(({ family }) => family === null || family === (one === 6 ? "ip6" : "ip")),
  );
}
