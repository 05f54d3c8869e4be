/** The list of drop reasons, with the descriptions that traces print. */
import { DROP, type DropReasonName, UNUSED_REASONS } from "../../../src/engine/core/drop-reason.ts";
import { DROP_DESCRIPTIONS, isHarmless } from "../../../src/engine/trace/drop-text.ts";
import { code } from "../markdown.ts";

const PLACEHOLDERS: Readonly<Record<string, string>> = {
  hop: "*next hop*",
  dev: "*interface*",
  out: "*output interface*",
  vlan: "*N*",
  mtu: "*N*",
};

export function generate(): string {
  const names = (Object.keys(DROP) as DropReasonName[]).filter((name) => !(name in UNUSED_REASONS));
  const items = names.sort().map((name) => {
    const text = DROP_DESCRIPTIONS[name].replace(/\{(\w+)\}/g, (_, word: string) => PLACEHOLDERS[word]);
    return `- ${code(name)}${isHarmless(DROP[name]) ? " (harmless)" : ""}: ${text}`;
  });
  return items.join("\n");
}
