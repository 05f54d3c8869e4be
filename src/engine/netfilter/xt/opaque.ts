/**
 * The match and the target that an import puts in place of those that are not modelled. Linux has neither. They have a
 * syntax, so that the rules survive iptables-save and iptables-restore.
 */
import { type Opaque, opaqueMatches, opaqueVerdict } from "../../core/opaque.ts";
import { quoteArg } from "../../libxtables/values.ts";
import { matchIf, type XtMatch, type XtTarget } from "./extension.ts";

export interface OpaqueSpec<Name> {
  readonly name: Name;
  readonly opaque: Opaque;
}

/** Formats the options of either extension, with a leading space. */
export const opaqueOptions = ({ name, what }: Opaque): string =>
  ` --opaque-name ${quoteArg(name)} --opaque-text ${quoteArg(what)}`;

function syntax<Name extends string>(name: Name): Omit<XtTarget<OpaqueSpec<Name>>, "run"> {
  return {
    name,
    family: "both",
    options: [
      { name: "opaque-name", arg: true, mandatory: true },
      { name: "opaque-text", arg: true, mandatory: true },
    ],
    init: () => ({ name, opaque: { name: "", what: "" } }),
    parse: (option, { opaque }) => ({
      opaque: { ...opaque, [option.name === "opaque-name" ? "name" : "what"]: option.value },
    }),
    save: ({ opaque }) => opaqueOptions(opaque),
    print: ({ opaque }) => ` not modelled: ${opaque.what}`,
  };
}

export const OPAQUE_MATCH: XtMatch<OpaqueSpec<"opaque">> = {
  ...syntax("opaque"),
  reads: () => "content",
  run:
    ({ opaque }) =>
    (_, ns) =>
      matchIf(opaqueMatches(ns, opaque)),
};

export const OPAQUE_TARGET: XtTarget<OpaqueSpec<"OPAQUE">> = {
  ...syntax("OPAQUE"),
  reads: () => "path",
  run:
    ({ opaque }) =>
    (skb, ns) =>
      opaqueVerdict(ns, skb, opaque),
};
