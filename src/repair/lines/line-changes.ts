/** Proposes the edits for fixes that correct no listing: another value of a setting, a removed line, or a moved one. */

import { writtenAt } from "../../engine/core/provenance.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import type { LineEdit } from "../../lab/file/line-edit.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { chainKey } from "../../search/corrections/flaws.ts";
import { settingsIn } from "../../search/settings/configuration.ts";
import type { ListedSetting } from "../../search/settings/setting.ts";
import { candidateEdits, isListingOf, type Line, linesIn } from "./source-line.ts";

/** Returns the value of the kernel parameter or the MTU that a fault names. */
function scalarOf(lab: Lab, { object: { machine, netns, kind, key } }: Fault): string | undefined {
  const ns = namespaceOf(lab, machine, netns);
  return kind === "parameter"
    ? ns?.sysctl.get(key)
    : kind === "mtu"
      ? ns?.device(key)?.mtu.toString()
      : undefined;
}

const chainOf = ({ rule }: ListedSetting): string | undefined => rule && chainKey(rule);

/** Returns the edits that delete the lines of a fault's object, and write them again where the fix has put it. */
function relocation(loaded: LoadedLabFile, labs: readonly Lab[], found: Fault): LineEdit[] {
  const [before, after] = labs.map((lab) => {
    const ns = namespaceOf(lab, found.object.machine, found.object.netns);
    return ns === undefined ? [] : settingsIn(lab, ns);
  });
  const linesOf = (one: ListedSetting | undefined): Line[] =>
    linesIn(loaded, one?.makers.slice(0, 1).map(writtenAt) ?? []);
  const own = before.find((one) => isListingOf(found, one));
  if (own === undefined) return [];
  const lines = linesOf(own);
  const removal = lines.map((one) => ({ ...one, text: "" }));
  const chain = after.filter((one) => chainOf(one) === chainOf(own));
  const at = chain.findIndex(({ text }) => text === own.text);
  if (at < 0) return after.length === before.length - 1 ? removal : [];
  if (own.rule === undefined || after.length !== before.length || lines.length === 0) return [];
  const isLast = at === chain.length - 1;
  const place = isLast ? linesOf(chain[at - 1]).at(-1) : linesOf(chain[at + 1]).at(0);
  if (place?.file !== lines[0].file || lines.some(({ line }) => line === place.line)) return [];
  const joined = isLast ? [place, ...lines] : [...lines, place];
  return [...removal, { ...place, text: joined.map(({ old }) => old).join("\n") }];
}

/** Returns the lists of edits that may turn the lab `before` into the one `after` a fix. Each starts with the line of the mistake. */
export function lineChanges(loaded: LoadedLabFile, before: Lab, after: Lab, found: Fault): LineEdit[][] {
  const [present, working] = [before, after].map((lab) => scalarOf(lab, found));
  if (present !== undefined && working !== undefined)
    return candidateEdits(loaded, before, { ...found, correction: { reason: "", present, working } }).map(
      (one) => [one],
    );
  const edits = relocation(loaded, [before, after], found);
  return edits.length === 0 || edits.some(({ old }) => loaded.secrets.isSubstituted(old)) ? [] : [edits];
}
