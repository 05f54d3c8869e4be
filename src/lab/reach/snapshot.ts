/**
 * Saves and restores everything that can be reached from some objects. It knows no class, so state that the engine
 * gains later is covered too. It cannot see the variables of closures. If a class lists a field in its static
 * `unsaved`, the field is restored, but the object that it refers to is not.
 */

type Fields = Record<string, unknown>;

export class Snapshot {
  private readonly buffers: [Uint8Array, Uint8Array][] = [];
  private readonly arrays: [unknown[], unknown[]][] = [];
  private readonly maps: [Map<unknown, unknown>, [unknown, unknown][]][] = [];
  private readonly sets: [Set<unknown>, unknown[]][] = [];
  /** Each object, then its keys, then their values. A tuple for each would double the number of objects. */
  private readonly objects: unknown[] = [];
  private readonly classKeys = new Map<unknown, string[]>();
  private readonly seen = new Set<object>();
  private readonly pending: object[] = [];

  /** The search stops at the objects in `excluded`. */
  constructor(roots: readonly object[], excluded: readonly object[] = []) {
    for (const object of excluded) this.seen.add(object);
    this.visitAll(roots);
    for (let next = this.pending.pop(); next !== undefined; next = this.pending.pop()) this.save(next);
    this.seen.clear();
  }

  /** Writes only what differs, so that V8 keeps the code that it has optimised for constant fields. */
  restore(): void {
    for (const [bytes, saved] of this.buffers) bytes.set(saved);
    for (const [array, saved] of this.arrays) {
      if (array.length > saved.length) array.length = saved.length;
      for (let i = 0; i < saved.length; i++)
        if (i === array.length || array[i] !== saved[i]) array[i] = saved[i];
    }
    for (const [map, saved] of this.maps) {
      map.clear();
      for (const [key, value] of saved) map.set(key, value);
    }
    for (const [set, saved] of this.sets) {
      set.clear();
      for (const value of saved) set.add(value);
    }
    const { objects } = this;
    for (let at = 0; at < objects.length; ) {
      const object = objects[at++] as Fields;
      const keys = objects[at++] as string[];
      // Reading all values at once is much faster than by their keys.
      const values = Object.values(object);
      const isSameShape = values.length === keys.length;
      for (let i = 0; i < keys.length; i++, at++)
        if (!Object.is(isSameShape ? values[i] : object[keys[i]], objects[at])) object[keys[i]] = objects[at];
    }
  }

  private visit(value: unknown): void {
    if (typeof value !== "object" || value === null) return;
    const object = ArrayBuffer.isView(value) ? value.buffer : value;
    if (this.seen.has(object)) return;
    this.seen.add(object);
    this.pending.push(object);
  }

  private visitAll(values: readonly unknown[]): void {
    for (let i = 0; i < values.length; i++) this.visit(values[i]);
  }

  /** The instances of a class declare all their fields, so they share one list. */
  private keysOf(object: object, count: number): string[] {
    const type = object.constructor;
    if (type === Object || type === undefined) return Object.keys(object);
    if (this.classKeys.get(type)?.length !== count) this.classKeys.set(type, Object.keys(object));
    return this.classKeys.get(type)!;
  }

  private save(object: object): void {
    if (Array.isArray(object)) {
      this.arrays.push([object, object.slice()]);
      this.visitAll(object);
    } else if (object instanceof ArrayBuffer) {
      const bytes = new Uint8Array(object);
      this.buffers.push([bytes, bytes.slice()]);
    } else if (object instanceof Map) {
      this.maps.push([object, [...object]]);
      this.visitAll([...object.keys(), ...object.values()]);
    } else if (object instanceof Set) {
      this.sets.push([object, [...object]]);
      this.visitAll([...object]);
    } else {
      const unsaved = (object.constructor as { unsaved?: readonly string[] } | undefined)?.unsaved;
      const values = Object.values(object);
      const keys = this.keysOf(object, values.length);
      this.objects.push(object, keys);
      for (let i = 0; i < keys.length; i++) {
        this.objects.push(values[i]);
        if (typeof values[i] === "object" && unsaved?.includes(keys[i]) !== true) this.visit(values[i]);
      }
    }
  }
}
