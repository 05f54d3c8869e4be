/** Corrects a rule that takes a mark from a packet before another object tests it. */

import { hex } from "../../engine/libxtables/values.ts";
import { isSameRule } from "../../inspect/failure/object.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import { type Edit, withRemedyFields } from "../listers/edit.ts";
import { fieldsIn } from "../settings/configuration.ts";
import { type Field, fieldsOf, type ListedSetting, rewritten } from "../settings/setting.ts";
import { COSTS, corrected, type Scene, titleOf } from "./correction.ts";
import { includes } from "./flaws.ts";
import { bitsOf, passesMark } from "./marks.ts";
import { missedClauses } from "./packets.ts";

/** Returns the listing of a rule that writes only the bits which `test` ignores, if its own mark fits them. */
function masked(setting: ListedSetting, test: Field): string | undefined {
  const [field] = fieldsOf(setting, "new-mark");
  if (field === undefined || setting.rule!.origin.tool !== "iptables") return undefined;
  const { mark, mask } = bitsOf(field);
  const kept = mask & ~bitsOf(test).mask;
  return kept === 0 || (mark & ~kept) !== 0
    ? undefined
    : rewritten(setting.text, [[field, `${field.value.split("/")[0]}/${hex(kept)}`]]);
}

/** Returns the listing of a rule that skips the packets which pass `test`. */
function skipping({ rule, text }: ListedSetting, test: Field): string {
  const { mark, mask } = bitsOf(test);
  return rule!.origin.tool === "nft"
    ? `meta mark ${mask === -1 ? "" : `& ${hex(mask)} `}!= ${hex(mark)} ${text}`
    : text.replace(
        / -j (?!.* -j )/,
        ` -m mark ! --mark ${hex(mark)}${mask === -1 ? "" : `/${hex(mask)}`} -j `,
      );
}

/** Returns the test that a packet would have passed until a rule changed its mark, and the rule that had set that mark. */
function overwrittenBy(
  { config, packets }: Scene,
  { ns, rule }: ListedSetting,
): { test: Field; setter: RuleView | undefined; before: number; after: number } | undefined {
  if (rule === undefined) return undefined;
  const isMissed = (one: ListedSetting): boolean =>
    one.rule === undefined ||
    packets.some((packet) => missedClauses(one, packet).some(({ roles }) => roles[0] === "mark"));
  for (const { marks = [] } of packets) {
    const at = marks.findLastIndex((change) => isSameRule(change.rule, rule));
    if (at < 0) continue;
    const { before, after } = marks[at];
    const test = config
      .in(ns)
      .filter(isMissed)
      .flatMap((one) => fieldsOf(one, "mark"))
      .find((one) => bitsOf(one).mark !== 0 && passesMark(one, before) && !passesMark(one, after));
    if (test !== undefined) return { test, setter: marks[at - 1]?.rule, before, after };
  }
  return undefined;
}

/** Warns of an object that acts on the packet with its `old` mark, and no longer with the mark that an edit leaves it. */
function withLostTest(edit: Edit, tests: readonly Field[], old: number, now: number): Edit {
  const test = tests.find((one) => passesMark(one, old) && !passesMark(one, now));
  if (test === undefined) return edit;
  const note = `The request then no longer has the mark ${hex(old)}, which ${titleOf(test)} tests.`;
  return withRemedyFields(edit, { note });
}

export function overwriteEdit(scene: Scene, setting: ListedSetting): Edit | null {
  const found = overwrittenBy(scene, setting);
  if (found === undefined) return null;
  const { test, setter, before, after } = found;
  const tests = fieldsIn(scene.config, setting.ns, "mark");
  const predicate = `overwrites the mark ${test.value}, which ${titleOf(test)} tests`;
  const listing = masked(setting, test);
  if (listing !== undefined) {
    const doubt = "the line may be meant to replace the whole mark";
    const edit = corrected(setting, listing, predicate, { cost: COSTS.useless / 2, doubt });
    return withLostTest(edit, tests, after, after | (before & bitsOf(test).mask));
  }
  // A narrower rule after a general one is meant to override it.
  const earlier = scene.config.in(setting.ns).find(({ rule }) => isSameRule(rule, setter));
  if (earlier !== undefined && includes(earlier, setting) && !includes(setting, earlier)) return null;
  const edit = corrected(setting, skipping(setting, test), predicate, {
    cost: COSTS.doubtful + COSTS.unlike,
    doubt: "the line may be meant to replace that mark",
  });
  return withLostTest(edit, tests, after, before);
}

export const overwrittenMarks = (scene: Scene): Edit[] =>
  scene.config.settings.flatMap((setting) => overwriteEdit(scene, setting) ?? []);
