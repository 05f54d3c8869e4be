/** The objects of a cluster, in the order of their creation. */

import { KINDS, kindOf, qualified } from "./kinds.ts";
import type { KubeObject, Objects, Service } from "./schema.ts";

/** A custom resource can have the name of a built-in kind. */
function tableOf(object: KubeObject): string {
  const kind = kindOf(object);
  return KINDS.includes(kind) ? kind.kind : qualified(kind.kind, kind);
}

const keyOf = ({ metadata: { name, namespace = "" } }: KubeObject): string => `${namespace}/${name}`;

export const isCore = <Kind extends keyof Objects>(object: KubeObject, kind: Kind): object is Objects[Kind] =>
  object.kind === kind && object.apiVersion === "v1";

/** Returns the cluster IP and the node ports that an object holds. */
function allocatedTo(object: KubeObject | undefined): (string | number)[] {
  if (object === undefined || !isCore(object, "Service")) return [];
  const { clusterIP, healthCheckNodePort, ports = [] } = object.spec;
  const held = [clusterIP, healthCheckNodePort, ...ports.map(({ nodePort }) => nodePort)];
  return held.filter((value) => value !== undefined);
}

export class Store {
  private readonly tables = new Map<string, Map<string, KubeObject>>();
  private readonly owners = new Map<string | number, Service>();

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

  /** Returns the Service that holds a cluster IP or a node port. */
  ownerOf(addressOrPort: string | number): Service | undefined {
    return this.owners.get(addressOrPort);
  }

  put(object: KubeObject): void {
    this.release(object);
    for (const value of allocatedTo(object)) this.owners.set(value, object as Service);
    this.tables.getOrInsert(tableOf(object), new Map()).set(keyOf(object), object);
  }

  private release(object: KubeObject): void {
    for (const value of allocatedTo(this.find(object))) this.owners.delete(value);
  }

  delete(object: KubeObject): void {
    this.release(object);
    this.tables.get(tableOf(object))?.delete(keyOf(object));
  }
}
