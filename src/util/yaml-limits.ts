/** Limits on the YAML files that commands in a lab read: manifests and Compose files. */

import { type Document, isAlias, isCollection, isPair, isScalar } from "yaml";

/** The most characters of a file, also once its aliases are expanded. */
export const MAX_YAML_LENGTH = 16 << 20;
/** The most nodes that a file may have once its aliases are expanded. */
export const MAX_EXPANDED_NODES = 1_000_000;
/** The library searches all anchors and aliases of a document to resolve one, which takes quadratic time. */
export const MAX_ALIASES = 10_000;

/** Describes the limit that a file exceeds before it is parsed, or returns null. */
export const yamlLengthProblem = (text: string): string | null =>
  text.length > MAX_YAML_LENGTH ? `the file is larger than ${MAX_YAML_LENGTH >> 20} MiB; split it` : null;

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
        problem = "document contains excessive aliasing";
    } else if (isCollection(node) || isScalar(node)) {
      const before = { nodes, length };
      if (node.anchor !== undefined) sizes.set(node.anchor, null);
      if (++nodes > MAX_EXPANDED_NODES)
        problem = `the file has more than ${MAX_EXPANDED_NODES} nodes; split it`;
      if (isScalar(node)) length += String(node.value).length;
      else for (const item of node.items) measure(item);
      if (node.anchor !== undefined)
        sizes.set(node.anchor, { nodes: nodes - before.nodes, length: length - before.length });
    }
  };
  for (const { contents } of documents) measure(contents);
  return problem;
}
