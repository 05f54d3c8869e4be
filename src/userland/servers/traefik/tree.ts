/**
 * Configuration as a tree of case-insensitive names, from flags, environment variables, labels and files
 * (paerser).
 */

export type Tree = string | readonly Tree[] | { readonly [name: string]: Tree };
type Branch = Record<string, Tree>;

const isBranch = (node: Tree | undefined): node is Branch =>
  typeof node === "object" && node !== null && !Array.isArray(node);

/** Splits a path: `a.b[0].c` becomes a, b, 0, c. */
const stepsOf = (path: string): string[] =>
  path
    .replace(/\[(\d+)\]/g, ".$1")
    .split(".")
    .map((step) => step.toLowerCase());

/** Sets the value at a path. Numbers are list indexes. */
export function put(root: Branch, path: string, value: string): void {
  const steps = stepsOf(path);
  let at = root;
  for (const step of steps.slice(0, -1)) {
    if (!isBranch(at[step])) at[step] = {};
    at = at[step] as Branch;
  }
  const last = steps.at(-1)!;
  // With both `--api` and `--api.insecure`, the bare name only enables the section.
  if (!isBranch(at[last])) at[last] = value;
}

/** Converts a parsed YAML or TOML value. */
export function treeOf(value: unknown): Tree {
  if (Array.isArray(value)) return value.map(treeOf);
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name.toLowerCase(), treeOf(one)]));
  return value === null || value === undefined ? "" : String(value);
}

export function at(node: Tree | undefined, ...path: readonly string[]): Tree | undefined {
  let found = node;
  for (const step of path) {
    if (found === undefined || typeof found === "string") return undefined;
    found = Array.isArray(found) ? found[Number(step)] : (found as Branch)[step];
  }
  return found;
}

/** Returns the string at a path, or "" if there is none. */
export function textAt(node: Tree | undefined, ...path: readonly string[]): string {
  const found = at(node, ...path);
  return typeof found === "string" ? found : "";
}

/** Parses a boolean. Any non-empty value other than `false` or `0` is true. */
export const isOn = (text: string): boolean => text !== "" && !/^(?:false|0)$/i.test(text);

/** Returns the list at a path. A string is split at commas. */
export function listAt(node: Tree | undefined, ...path: readonly string[]): string[] {
  const found = at(node, ...path);
  if (found === undefined) return [];
  if (typeof found !== "string") return Object.values(found).map(String);
  return found.split(",").flatMap((word) => (word.trim() === "" ? [] : [word.trim()]));
}

/** Returns the child names and subtrees at a path. */
export const entriesAt = (node: Tree | undefined, ...path: readonly string[]): [string, Tree][] => {
  const found = at(node, ...path);
  return isBranch(found) ? Object.entries(found) : [];
};

/** Returns the items of a list of sections, which flags and labels store under their indexes. */
export function itemsAt(node: Tree | undefined, ...path: readonly string[]): Tree[] {
  const found = at(node, ...path);
  return typeof found === "object" ? Object.values(found) : [];
}
