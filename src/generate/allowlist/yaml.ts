/** Replaces the values and comments of a YAML or JSON file, and keeps its keys, aliases and layout. */

import {
  type CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Parser,
  parseAllDocuments,
  type Scalar,
  visit,
} from "yaml";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { aliasProblem, yamlLengthProblem } from "../../util/yaml-limits.ts";
import { withDocumentMarkers, withIndentedContinuations } from "../../util/yaml-text.ts";
import { PLACEHOLDER, type Placeholders } from "./placeholders.ts";

export type Path = readonly (string | number)[];
/** Returns the allowed form of the value at a path. */
export type ValueFilter = (path: Path, value: string) => string;

export interface YamlFile {
  readonly text: string;
  readonly documents: readonly Document[];
  /** The value of each document. */
  readonly roots: readonly unknown[];
}

type Edit = readonly [start: number, end: number, text: string];

export const valueAt = (root: unknown, path: Path): unknown =>
  path.reduce((node, step) => Object(node)[step], root);

/** Returns the keys of a path, without its list indexes. */
export const keysOf = (path: Path): string[] => path.filter((step) => typeof step === "string");

/** Returns a copy of parsed data with its strings and numbers filtered. */
export function filterData(node: unknown, filter: ValueFilter, path: Path = []): unknown {
  if (Array.isArray(node)) return node.map((item, i) => filterData(item, filter, [...path, i]));
  if (node === null || typeof node === "boolean") return node;
  if (typeof node === "object")
    return Object.fromEntries(
      Object.entries(node).map(([key, item]) => [key, filterData(item, filter, [...path, key])]),
    );
  const allowed = filter(path, String(node));
  return allowed === String(node) ? node : allowed;
}

/** Returns null if the text is not valid YAML. */
export function readYaml(source: string): YamlFile | null {
  if (yamlLengthProblem(source) !== null) return null;
  const text = withDocumentMarkers(source);
  const documents = parseAllDocuments(text, {
    merge: true,
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: "error",
  });
  const indented = withIndentedContinuations(text, documents.flatMap(({ errors }) => errors).at(0));
  if (indented !== null) return readYaml(indented);
  if (documents.some(({ errors }) => errors.length > 0) || aliasProblem(documents) !== null) return null;
  // The library has no error class for an undefined alias or an invalid merge.
  const roots = ignoringErrors(() => documents.map((document) => document.toJS({ maxAliasCount: -1 })), null);
  return roots && { text, documents, roots };
}

const KNOWN_TAG =
  /^!(?:reset|override|!(?:str|int|float|bool|null|map|seq|binary|merge|timestamp|set|omap))?$/;

type Token = CST.SourceToken | CST.FlowScalar;

function markupIn(node: unknown): Token[] {
  if (typeof node !== "object" || node === null) return [];
  const token = node as Token;
  return /^(?:comment|tag|anchor|alias)$/.test(token.type) ? [token] : Object.values(node).flatMap(markupIn);
}

/** YAML reads an unquoted password that starts with `#`, `!` or `&` as a comment, a tag or an anchor. */
function markupEdits(text: string, state: Placeholders): Edit[] {
  const tokens = /[#!&]/.test(text) ? markupIn([...new Parser().parse(text)]) : [];
  const aliases = new Set(tokens.filter(({ type }) => type === "alias").map(({ source }) => source.slice(1)));
  return tokens.flatMap(({ type, offset, source }): Edit[] => {
    const end = offset + source.length;
    if (type === "comment") return [[offset, end, `# ${PLACEHOLDER}`]];
    const name = source.slice(1);
    const isNeeded = type === "tag" ? KNOWN_TAG.test(source) : aliases.has(name);
    return isNeeded ? [] : [[offset, end, source[0] + state.hide(name)]];
  });
}

/** Returns the paths at which each value is used, directly or through aliases. */
function usesIn(document: Document): Map<Scalar, Path[]> {
  const anchors = new Map<string, unknown>();
  const targets = new Map<unknown, unknown>();
  visit(document, {
    Node(_, node) {
      if (isAlias(node)) targets.set(node, anchors.get(node.source));
      else if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
  });
  const uses = new Map<Scalar, Path[]>();
  const walk = (node: unknown, path: Path): void => {
    if (isAlias(node)) walk(targets.get(node), path);
    else if (isScalar(node)) uses.set(node, [...(uses.get(node) ?? []), path]);
    else if (isSeq(node)) for (const [i, item] of node.items.entries()) walk(item, [...path, i]);
    else if (isMap(node))
      for (const { key, value } of node.items) {
        const name = isScalar(key) ? String(key.source) : "";
        if (name !== "<<") walk(value, [...path, name]);
        else for (const merged of isSeq(value) ? value.items : [value]) walk(merged, path);
      }
  };
  walk(document.contents, []);
  return uses;
}

/** Returns the source for a new value of a scalar. */
function sourceOf({ type, value }: Scalar, old: string, allowed: string): string {
  if (typeof value === "number" && allowed === "0") return allowed;
  const [, header, indent] = /^(\|[+-]?)(?: .*)?\n+( +)/.exec(old) ?? [];
  if (type === "BLOCK_LITERAL" && header !== undefined)
    return `${header}\n${allowed.trimEnd().replace(/^(?=.)/gm, indent)}\n`;
  return JSON.stringify(allowed) + (old.endsWith("\n") ? "\n" : "");
}

export function filterYaml(
  { text, documents, roots }: YamlFile,
  filterFor: (root: unknown) => ValueFilter,
  state: Placeholders,
): string {
  const edits: Edit[] = [];
  for (const [i, document] of documents.entries()) {
    const filter = filterFor(roots[i]);
    for (const [scalar, paths] of usesIn(document)) {
      if (scalar.value === null || typeof scalar.value === "boolean") continue;
      const value = String(scalar.value);
      const forms = paths.map((path) => filter(path, value));
      if (forms.includes(value)) continue;
      // An anchor comes before its uses, and is often in an extension field, where nothing is allowed.
      const allowed = forms.findLast((form) => form !== state.replaced.get(value)) ?? forms[0];
      const [start, end] = scalar.range!;
      edits.push([start, end, sourceOf(scalar, text.slice(start, end), allowed)]);
    }
  }
  const markup = markupEdits(text, state);
  let result = "";
  let at = 0;
  for (const [start, end, replacement] of [...edits, ...markup].sort(([a], [b]) => a - b)) {
    if (start < at) continue;
    result += text.slice(at, start) + replacement;
    at = end;
  }
  return result + text.slice(at);
}
