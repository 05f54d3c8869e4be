/**
 * Configuration as a tree of case-insensitive names, from flags, environment variables, labels and files
 * (paerser).
 */

export type Tree = string | readonly Tree[] | { readonly [name: string]: Tree };
type Branch = Record<string, Tree>;

const isBranch = (node: Tree | undefined): node is Branch =>
  typeof node === "object" && node !== null && !Array.isArray(node);

/** The keys of each branch as they were first written. Field names ignore case, but the names of objects do not. */
const spellings = new WeakMap<object, Map<string, string>>();

/** Returns the key of a branch for a name as it was written. */
function keyIn(branch: Branch, name: string): string {
  const key = name.toLowerCase();
  if (name !== key && !Object.hasOwn(branch, key))
    spellings.set(branch, (spellings.get(branch) ?? new Map()).set(key, name));
  return key;
}

/** Sets the value at a path such as `a.b[0].c`. Numbers are list indexes. */
export function put(root: Branch, path: string, value: string): void {
  const steps = path.replace(/\[(\d+)\]/g, ".$1").split(".");
  let at = root;
  for (const step of steps.slice(0, -1)) {
    const key = keyIn(at, step);
    if (!isBranch(at[key])) at[key] = {};
    at = at[key] as Branch;
  }
  const last = keyIn(at, steps.at(-1)!);
  // With both `--api` and `--api.insecure`, the bare name only enables the section.
  if (!isBranch(at[last])) at[last] = value;
}

/** Converts a parsed YAML or TOML value. */
export function treeOf(value: unknown): Tree {
  if (Array.isArray(value)) return value.map(treeOf);
  if (typeof value !== "object" || value === null) return String(value ?? "");
  const branch: Branch = {};
  for (const [name, one] of Object.entries(value)) branch[keyIn(branch, name)] = treeOf(one);
  return branch;
}

/** Returns the child names at a path as they were written. */
export function namesAt(node: Tree | undefined, ...path: readonly string[]): string[] {
  const found = at(node, ...path);
  return isBranch(found) ? Object.keys(found).map((key) => spellings.get(found)?.get(key) ?? key) : [];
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
