/**
 * The JSON keys and library fields, from the types and their comments, as a list that is nested like the keys. The
 * argument is `FILE:TYPE`, with a path from src/, followed by `-KEY` for each key to omit. `-KEY.*` omits its keys,
 * and `-TYPE` those that the type inherits from another.
 * A key without a comment shares that of the key before it, if they have the same type or that comment names it.
 */
import { join } from "node:path";
import { code } from "../markdown.ts";
import { ROOT } from "../pages.ts";
import { declarationOf, type Key, type Shape, shapeOf, sourceOf } from "../shapes.ts";

/** The types that have a section of their own, to which their keys link. */
const SECTIONS: Readonly<Record<string, string>> = {
  Cause: "json.md#causes",
  CauseCode: "results.md#causes",
  Conditions: "json.md#conditions",
  Decision: "library.md#decision",
  Dependency: "results.md#dependencies-of-a-path",
  DropReasonName: "drop-reasons.md",
  Fate: "library.md#fate",
  Fix: "json.md#fixes",
  Hop: "library.md#hop",
  Journey: "library.md#journeys",
  NatPreset: "nat-gateways.md#presets",
  Outcome: "results.md#outcomes-of-stitch",
  ReachChange: "json.md#reach-and-diff",
  ReachVerdict: "results.md#outcomes-of-reach",
  TimeAccount: "figures.md#where-the-time-went",
};

/** The grammatical form of a text matters only to the code that prints it, and `?` already marks an absent key. */
const FOR_CONTRIBUTORS =
  /, (?:as (?:a clause|clauses|phrases|a noun phrase)|in sentences)(?=\.)| without a (?:final )?full stop|(?:^| )(?:It is a clause[^.]*|A clause|It has no final full stop|Absent if there are none)\./g;

interface Item {
  readonly labels: string[];
  readonly sentences: string[];
  readonly items: Item[];
}

const alternatives = (values: readonly string[]): string =>
  values
    .map(code)
    .join(", ")
    .replace(/, (?=`[^`]*`$)/, " or ");

function labelOf({ name, isOptional }: Key, shape: Shape): string {
  const label = code(`${name}${shape.isList ? "[]" : ""}${isOptional ? "?" : ""}`);
  const section = SECTIONS[shape.name ?? ""];
  return section === undefined ? label : `[${label}](${section})`;
}

const isBare = ({ sentences, items }: Item): boolean => sentences.length + items.length === 0;

class KeyList {
  /** The keys and the named types that have been described, which are only named the next time. */
  private readonly described = new Set<Key["type"] | Shape["name"]>();
  private readonly omitted: readonly string[];

  constructor(omitted: readonly string[]) {
    this.omitted = omitted;
  }

  /** The keys about which there is nothing to say share the first item. */
  itemsOf({ keys, variants }: Shape, prefix: string): Item[] {
    const items: Item[] = [];
    let last: Key | undefined;
    for (const key of keys) {
      if (this.omitted.includes(prefix + key.name) || this.omitted.includes(key.owner)) continue;
      const shape = shapeOf(key.type);
      const isAlike = last?.type.getText() === key.type.getText() && last.isOptional === key.isOptional;
      if (key.comment === "" && (isAlike || last?.comment.includes(code(key.name))))
        items.at(-1)!.labels.push(labelOf(key, shape));
      else {
        items.push(this.itemOf(key, shape, prefix + key.name));
        last = key;
      }
    }
    const bare = items.filter(isBare).flatMap(({ labels }) => labels);
    return [
      ...(bare.length > 0 ? [{ labels: bare, sentences: [], items: [] }] : []),
      ...items.filter((item) => !isBare(item)),
      ...variants.map((variant) => this.variantOf(variant, prefix)),
    ];
  }

  private variantOf(variant: Shape, prefix: string): Item {
    const kind = variant.keys.find(({ name }) => name === "kind")!;
    return {
      labels: [`\`kind\` ${alternatives(shapeOf(kind.type).values)}`],
      sentences: variant.comment ? [variant.comment] : [],
      items: this.itemsOf({ ...variant, keys: variant.keys.filter((key) => key !== kind) }, prefix),
    };
  }

  private itemOf(key: Key, shape: Shape, path: string): Item {
    const labels = [labelOf(key, shape)];
    if (this.described.has(key.type)) return { labels, sentences: [], items: [] };
    this.described.add(key.type);
    const isOpen = !((shape.name ?? "") in SECTIONS || this.omitted.includes(`${path}.*`));
    const general = isOpen && !this.described.has(shape.name) ? shape.comment : "";
    this.described.add(shape.name);
    const comment = (key.comment || general || "").replace(FOR_CONTRIBUTORS, "");
    const isNew = (word: string) => !comment.includes(code(word));
    const sentences = comment === "" ? [] : [comment];
    if (isOpen && shape.values.some(isNew)) sentences.unshift(`${alternatives(shape.values)}.`);
    if (shape.isNullable && !/null/i.test(comment) && comment !== "") sentences.push("Nullable.");
    const keys = shape.keys.filter((one) => one.comment !== "" || isNew(one.name));
    return { labels, sentences, items: isOpen ? this.itemsOf({ ...shape, keys }, `${path}.`) : [] };
  }
}

function linesOf({ labels, sentences, items }: Item): string[] {
  return [
    `- ${labels.join(", ")}${sentences.length > 0 ? ": " : ""}${sentences.join(" ")}`,
    ...items.flatMap(linesOf).map((line) => `  ${line}`),
  ];
}

export function generate(argument: string): string {
  const [type, ...omitted] = argument.split(" -");
  const [file, name] = type.split(":");
  const shape = shapeOf(declarationOf(name, sourceOf(join(ROOT, "src", file)))!);
  return new KeyList(omitted).itemsOf(shape, "").flatMap(linesOf).join("\n");
}
