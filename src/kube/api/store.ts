/** The objects of a cluster, in the order of their creation. */

import { KINDS, kindOf, qualified } from "./kinds.ts";
import type { KubeObject, Objects } from "./schema.ts";

/** A custom resource can have the name of a built-in kind. */
function tableOf(object: KubeObject): string {
  const kind = kindOf(object);
  return KINDS.includes(kind) ? kind.kind : qualified(kind.kind, kind);
}

const keyOf = ({ metadata: { name, namespace = "" } }: KubeObject): string => `${namespace}/${name}`;

export class Store {
  private readonly tables = new Map<string, Map<string, KubeObject>>();

  /** Returns the objects of a kind, or of all kinds. */
  list<Kind extends keyof Objects>(kind?: Kind): Objects[Kind][] {
    if (kind !== undefined) return [...(this.tables.get(kind)?.values() ?? [])] as Objects[Kind][];
    return [...this.tables.values()].flatMap((table) => [...table.values()] as Objects[Kind][]);
  }

  get<Kind extends keyof Objects>(
    kind: Kind,
    namespace: string | undefined,
    name: string,
  ): Objects[Kind] | undefined {
    return this.tables.get(kind)?.get(`${namespace ?? ""}/${name}`) as Objects[Kind] | undefined;
  }

  /** Returns the stored version of an object. */
  find(object: KubeObject): KubeObject | undefined {
    return this.tables.get(tableOf(object))?.get(keyOf(object));
  }

  put(object: KubeObject): void {
    const table = this.tables.get(tableOf(object)) ?? new Map<string, KubeObject>();
    this.tables.set(tableOf(object), table.set(keyOf(object), object));
  }

  delete(object: KubeObject): void {
    this.tables.get(tableOf(object))?.delete(keyOf(object));
  }
}
