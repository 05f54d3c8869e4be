/**
 * Finds the edits of a lab file that give a parameter another value. The file is the only record of that choice, so a
 * download, a link and the command line all get it.
 */
import { isMap, isScalar, isSeq, type Node, parseDocument } from "yaml";
import type { LabParameter } from "../messages.ts";

const FRONT_MATTER = /^---.*?\n(?=---)/s;

/** `text` is a valid lab file. */
export function parametersOf(text: string): LabParameter[] {
  const declared = parseDocument(FRONT_MATTER.exec(text)?.[0] ?? "").get("parameters");
  if (!isMap(declared)) return [];
  const source = ({ range }: Node): string => text.slice(range![0], range![1]);
  const around = ({ range }: Node) => ({ before: text.slice(0, range![0]), after: text.slice(range![1]) });
  return declared.items.flatMap(({ key, value: node }): LabParameter[] => {
    const name = String(key);
    if (isSeq(node) && node.items.every(isScalar)) {
      const [first, ...others] = node.items;
      // The first value is the default, so the chosen one changes places with it.
      const swapped = (item: Node) =>
        around(first).before +
        source(item) +
        text.slice(first.range![1], item.range![0]) +
        source(first) +
        around(item).after;
      const choices = [[`${first}`, text], ...others.map((item) => [`${item}`, swapped(item)])] as [
        string,
        string,
      ][];
      choices.sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
      return [{ name, value: `${first}`, ...(others.length === 0 ? around(first) : { choices }) }];
    }
    const single = isMap(node) ? node.get("default", true) : node;
    if (isScalar(single)) return [{ name, value: `${single}`, ...around(single) }];
    if (!isMap(node)) return [];
    // A range gets the key `default`.
    const start = (node.items[0].key as Node).range![0];
    const before = text.slice(0, start);
    const separator = node.flow ? ", " : before.slice(before.lastIndexOf("\n"));
    return [
      {
        name,
        value: `${node.get("from")}`,
        before: `${before}default: `,
        after: separator + text.slice(start),
      },
    ];
  });
}
