/** Gives the namespaces of a dump their names in the lab. */
import { type DumpSection, HOST_NETNS, type NodeDump } from "./dump.ts";

export interface NamedNamespace {
  readonly name: string;
  /** The host name of its container; null if it belongs to none. */
  readonly hostname: string | null;
}

/** Returns a function that names a namespace of the dump by the base name of its file, or returns null. */
export type NamespaceNamer = (dump: NodeDump) => (file: string) => NamedNamespace | null;

/** Returns the fields of each line of a section that has several. */
export function rows(section: DumpSection | undefined): string[][] {
  return (section?.text ?? "")
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields.length > 1);
}

export const basename = (path: string): string => path.replace(/^.*\//, "");

/** Returns a unique name for each namespace of a dump. One that no namer knows keeps the name of its file, or is `pid-N`. */
export function nameNamespaces(dump: NodeDump, namers: readonly NamespaceNamer[]): NamedNamespace[] {
  const lookups = namers.map((namer) => namer(dump));
  const taken = new Set<string>();
  return dump.namespaces.map(({ path }) => {
    const file = path === HOST_NETNS ? "host" : basename(path.replace(/^\/proc\/(\d+)\/ns\/net$/, "pid-$1"));
    const [known] = path === HOST_NETNS ? [] : lookups.flatMap((lookUp) => lookUp(file) ?? []);
    const wanted = known?.name ?? file;
    let name = wanted;
    for (let i = 2; taken.has(name); i++) name = `${wanted}-${i}`;
    taken.add(name);
    return { name, hostname: known?.hostname ?? null };
  });
}
