/** Limits on the YAML files that commands in a lab read: manifests and Compose files. */

import { CST, type Document, isAlias, isCollection, isPair, isScalar, Lexer } from "yaml";

/** The most characters of a file, also once its aliases are expanded. */
export const MAX_YAML_LENGTH = 16 << 20;
/** The most nodes that a file may have once its aliases are expanded. */
export const MAX_EXPANDED_NODES = 1_000_000;
/** The library searches all anchors and aliases of a document to resolve one, which takes quadratic time. */
export const MAX_ALIASES = 10_000;

const TOO_MANY_NODES = `the file has more than ${MAX_EXPANDED_NODES} nodes; split it`;
const TOO_MANY_ALIASES = `document contains excessive aliasing: at most ${MAX_ALIASES} aliases may expand to ${MAX_EXPANDED_NODES} nodes and ${MAX_YAML_LENGTH >> 20} MiB`;

/** The tokens that start no item of a flow collection. */
const NO_ITEM = new Set(["space", "newline", "comment", "comma", "flow-seq-end", "flow-map-end"]);

/**
 * Counts nodes without building them, and stops above `max`. Each document, item, key and value is one, so the punctuation
 * is enough. The result is never too high. Unlike the parser, the lexer keeps nothing in memory.
 */
export function countNodes(text: string, max: number): number {
  const brackets: string[] = [];
  let [nodes, explicitKeys] = [0, 0];
  let [isScalarText, awaitsItem] = [false, false];
  for (const token of new Lexer().lex(text)) {
    const type: string | null = isScalarText ? null : CST.tokenType(token);
    isScalarText = type === "scalar";
    if (type === null) continue;
    if (awaitsItem && !NO_ITEM.has(type)) {
      nodes++;
      awaitsItem = false;
    }
    switch (type) {
      case "doc-start":
      case "seq-item-ind":
        nodes++;
        break;
      case "explicit-key-ind":
        if (brackets.length > 0) break;
        nodes++;
        explicitKeys++;
        break;
      case "map-value-ind":
        // After `{` or `?`, the key has been counted.
        nodes += brackets.at(-1) === "{" || explicitKeys > 0 ? 1 : 2;
        if (brackets.at(-1) !== "{" && explicitKeys > 0) explicitKeys--;
        break;
      case "flow-seq-start":
      case "flow-map-start":
      case "comma":
        if (type !== "comma") brackets.push(token);
        awaitsItem = true;
        break;
      case "flow-seq-end":
      case "flow-map-end":
        brackets.pop();
        awaitsItem = false;
    }
    if (nodes > max) break;
  }
  return nodes;
}

/** Several readers may try one file, and each count takes seconds. */
let lastRefused: string | null = null;

/** Describes the limit that a file exceeds before it is parsed, or returns null. */
export function yamlLengthProblem(text: string): string | null {
  if (text.length > MAX_YAML_LENGTH) return `the file is larger than ${MAX_YAML_LENGTH >> 20} MiB; split it`;
  // A shorter text is not worth a second pass.
  const isDue = text.length > MAX_EXPANDED_NODES && text !== lastRefused;
  if (isDue && countNodes(text, MAX_EXPANDED_NODES) > MAX_EXPANDED_NODES) lastRefused = text;
  return text === lastRefused ? TOO_MANY_NODES : null;
}

interface Size {
  readonly nodes: number;
  readonly length: number;
}

/** Returns the message of Go's YAML library if aliases expand without end or past a limit, or null. */
export function aliasProblem(documents: readonly Document[]): string | null {
  /** The expanded size of each anchor so far, or null while its node is being measured. */
  const sizes = new Map<string, Size | null>();
  let nodes = 0;
  let length = 0;
  let aliases = 0;
  let problem: string | null = null;
  const measure = (node: unknown): void => {
    if (problem !== null) return;
    if (isPair(node)) {
      measure(node.key);
      measure(node.value);
    } else if (isAlias(node)) {
      const size = sizes.get(node.source);
      nodes += size?.nodes ?? 1;
      length += size?.length ?? 0;
      if (size === null) problem = `anchor '${node.source}' value contains itself`;
      else if (++aliases > MAX_ALIASES || nodes > MAX_EXPANDED_NODES || length > MAX_YAML_LENGTH)
        problem = TOO_MANY_ALIASES;
    } else if (isCollection(node) || isScalar(node)) {
      const before = { nodes, length };
      if (node.anchor !== undefined) sizes.set(node.anchor, null);
      if (++nodes > MAX_EXPANDED_NODES) problem = TOO_MANY_NODES;
      if (isScalar(node)) length += String(node.value).length;
      else for (const item of node.items) measure(item);
      if (node.anchor !== undefined)
        sizes.set(node.anchor, { nodes: nodes - before.nodes, length: length - before.length });
    }
  };
  for (const { contents } of documents) measure(contents);
  return problem;
}
