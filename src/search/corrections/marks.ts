/** Pairs the objects that set marks with those that test them. Several rules can each set some bits of one mark. */

import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import type { Role } from "../../lab/rules/clause.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import type { Configuration } from "../settings/configuration.ts";
import type { Field, ListedSetting } from "../settings/setting.ts";

/** Both are int32. */
export function bitsOf({ value, mask: own }: Pick<Field, "value" | "mask">): { mark: number; mask: number } {
  const [mark, mask = own ?? -1] = value.split("/").map(Number);
  return { mark: mark | 0, mask: mask | 0 };
}

export const passesMark = (test: Field, mark: number): boolean =>
  (mark & bitsOf(test).mask) === bitsOf(test).mark;

/** Reports whether a rule copies the mark from the packet to its connection, or back. */
export function copiesMark({ rule }: ListedSetting, mode: "save" | "restore"): boolean {
  if (rule === undefined) return false;
  if (rule.origin.tool === "nft")
    return rule.origin.rule!.statements.some(
      (one) =>
        one.kind === "set" &&
        one.from !== null &&
        (mode === "save" ? one.selector : one.from).text === "ct mark",
    );
  const target = rule.origin.rule!.spec.target;
  return target?.name === "CONNMARK" && target.mode === mode;
}

/** Reports whether a rule takes a mark from a hash, a set or an expression, so that it may set any. */
const computesMark = ({ origin, action }: RuleView): boolean =>
  origin.tool === "nft"
    ? origin.rule!.statements.some(
        (one) =>
          one.kind === "set" &&
          one.selector.type === "mark" &&
          one.from !== null &&
          (one.from.source !== null || one.from.type !== "mark"),
      )
    : ["HMARK", "SET", "TPROXY"].includes(action);

/** Reports whether nothing in its namespace sets the mark that a field tests, or tests the one that it sets. */
function isLooseMark(config: Configuration, field: Field): boolean {
  const { mark, mask } = bitsOf(field);
  const settings = config.in(field.owner.ns);
  const counterparts = config.fields(field.owner.ns, field.role === "mark" ? "new-mark" : "mark").map(bitsOf);
  const agreeing = counterparts.filter((other) => ((other.mark ^ mark) & other.mask & mask) === 0);
  const shared = agreeing.reduce((bits, other) => bits | (other.mark & mark), 0);
  if (field.role === "new-mark") return mark !== 0 && shared === 0;
  // WireGuard marks its own encrypted packets.
  if (field.owner.ns.devices().some((dev) => wgOf(dev)?.fwmark === mark >>> 0)) return false;
  return shared !== mark && !settings.some(({ rule }) => rule !== undefined && computesMark(rule));
}

/** Reports whether no object has the mark or the table of a field in the `other` role. */
export const isLoose = (config: Configuration, field: Field, other: Role): boolean =>
  other === "mark" || other === "new-mark"
    ? isLooseMark(config, field)
    : field.value !== "main" &&
      !config.fields(field.owner.ns, other).some(({ value }) => value === field.value);
