/**
 * The packets that are known to share the fate of one probe. The class starts as a box and shrinks with every
 * condition that the probe meets. A header field stands for one of the box's four variables while it has the probe's
 * value, which follows NAT, tunnels and replies. A constant that has that value by chance only makes the class smaller.
 * NETMAP adds a constant to an address, and that sum becomes a further variable: an image. So does the inside port of a
 * gateway's mappings.
 */

import type { IpNumber } from "../../engine/wire/ip-number.ts";
import {
  type Box,
  DESTINATION,
  has,
  intersect,
  isSingle,
  overlaps,
  type Partition,
  PORT,
  pairsOf,
  type Range,
  type Ranges,
  SOURCE,
  SOURCE_PORT,
  setOf,
  single,
  sizeOf,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import type { Condition } from "../../lab/rules/tuple-conditions.ts";

/** A field is an index of a box, plus one of these for the tuples of the packet's conntrack entry. */
export const CT_ORIGINAL = 4;
export const CT_REPLY = 8;

export const isPortField = (field: number): boolean => (field & SOURCE_PORT) !== 0;

/** Up to ten conditions that must all hold. */
export type Term = readonly Condition[];

/** The variables of a term's conditions are packed into one integer. */
const CODE_BITS = 3;
const CODE_MASK = 7;
const CONSTANT = 4;
const FIRST_IMAGE = 5;
/** The code of a term that a constant makes false. */
export const NEVER = -1;

/** The variables by which a term that fails in several ways is excluded, best first. */
const PREFERENCE = [PORT, DESTINATION, SOURCE, SOURCE_PORT];

/** Returns the first value of a set that is not in `avoided`, if there is one. */
const pick = (set: Ranges, avoided: Ranges): IpNumber =>
  (has(avoided, set[0]) ? subtract(set, avoided)[0] : undefined) ?? set[0];

export const moved = (set: Ranges, offset: bigint): Ranges =>
  set.map((value) => (typeof value === "number" ? value + Number(offset) : value + offset));

/** The inside port of each public one. */
export type PortMap = ReadonlyMap<IpNumber, number>;

const portsIn = (set: Ranges): number[] =>
  pairsOf(set).flatMap((range) => Array.from({ length: sizeOf(range) }, (_, i) => Number(range[0]) + i));

export class PacketClass {
  /** The probe's source, destination, source port and port. */
  readonly point: readonly IpNumber[];
  /** The set of each variable, with the images from {@link FIRST_IMAGE} on. An image does not narrow its root here. */
  readonly box: Ranges[];
  /** The largest prefix around the probe's destination whose host bits NETMAP has kept; empty without NETMAP. */
  block: Ranges = [];
  /** After `finish`, the variable by which the earliest rule has divided the class. */
  firstCut: number | undefined;
  /** The probe's value of each variable. */
  private readonly values: IpNumber[];
  /** For each variable, the one of the box from which it derives. */
  private readonly roots: number[] = [SOURCE, DESTINATION, SOURCE_PORT, PORT, CONSTANT];
  /** The routes that the probe has met, with the kind of field that they read. They also divide its later images. */
  private readonly routes = new Map<Partition, number>();
  /** The images of ports, the latest first. */
  private readonly mappedPorts: { image: number; origin: number; ports: PortMap }[] = [];
  /** The probe's value of each variable that has several values, and otherwise -1. */
  private readonly free: IpNumber[];
  private readonly failed: Term[] = [];
  private readonly failedCodes: number[] = [];

  /** The probe is in `start`, a part of the box. It avoids the source ports in `usedPorts`, so that it is a new connection. */
  constructor(box: Box, usedPorts: Ranges, start: Box = box) {
    const [sources, destinations, sourcePorts, ports] = start;
    const destination = pick(destinations, isSingle(sources) ? sources : []);
    const port = pick(ports, isSingle(sourcePorts) ? sourcePorts : []);
    const unused = subtract(sourcePorts, usedPorts);
    const sourcePort = pick(unused.length > 0 ? unused : sourcePorts, single(port));
    this.point = [pick(sources, single(destination)), destination, sourcePort, port];
    this.box = [...box];
    this.values = [...this.point];
    this.free = this.point.map((value, i) => (isSingle(box[i]) ? -1 : value));
    // Variables with equal values cannot be told apart.
    for (const i of [SOURCE, DESTINATION, SOURCE_PORT, PORT])
      if (this.point[i] === this.point[i ^ 1]) this.pin(i);
  }

  /** The number of terms that the probe has failed although other packets of its box may satisfy them. */
  get failures(): number {
    return this.failed.length;
  }

  /** Returns the variable that a field with this value stands for, or -1 if it is a constant. */
  variableOf(field: number, value: IpNumber): number {
    const first = field & SOURCE_PORT;
    if (this.free[first] === value) return first;
    if (this.free[first + 1] === value) return first + 1;
    for (let image = FIRST_IMAGE; image < this.roots.length && value >= 0; image++)
      if (this.free[image] === value && (this.roots[image] & SOURCE_PORT) === first) return image;
    return -1;
  }

  /** Follows an address that keeps its host bits, and moves into a prefix. Does nothing for -1. */
  shift(variable: number, prefix: Range): void {
    if (variable < 0) return;
    const [first, last] = prefix.map(BigInt);
    const hostMask = last - first;
    if ((first & hostMask) !== 0n || (hostMask & (hostMask + 1n)) !== 0n) {
      this.pin(variable);
      return;
    }
    const offset = first - (BigInt(this.values[variable]) & ~hostMask);
    const [value] = moved([this.values[variable]], offset);
    const root = this.roots[variable];
    if (variable === DESTINATION && sizeOf(prefix) > sizeOf(this.block)) this.block = moved(prefix, -offset);
    // An address inside the prefix does not count as translated.
    if (offset !== 0n) this.box[variable] = subtract(this.box[variable], prefix);
    // The ACK takes the path of the SYN, and a second NETMAP may undo the first.
    const known = this.roots.findIndex((one, i) => one === root && this.values[i] === value);
    if (known >= 0) this.narrow(known, prefix);
    else if (this.roots.length > CODE_MASK || this.variableOf(SOURCE, value) >= 0) this.pin(variable);
    else this.addImage(root, value, prefix);
  }

  /** Follows a port through mappings that keep all its values, or change all. Does nothing for -1. */
  mapPort(origin: number, ports: PortMap): void {
    // Each attempt of a probe passes the gateway again.
    if (origin < 0 || this.mappedPorts.some((one) => one.origin === origin && one.ports === ports)) return;
    const value = ports.get(this.values[origin])!;
    if (value === this.values[origin]) return;
    if (this.roots.length > CODE_MASK || this.variableOf(PORT, value) >= 0) {
      this.pin(origin);
      return;
    }
    this.mappedPorts.unshift({ image: this.roots.length, origin, ports });
    this.addImage(
      this.roots[origin],
      value,
      setOf(portsIn(this.box[origin]).map((port) => ports.get(port)!)),
    );
  }

  private addImage(root: number, value: IpNumber, set: Ranges): void {
    const image = this.roots.push(root) - 1;
    this.values[image] = value;
    this.free[image] = value;
    this.box[image] = set;
    for (const [routes, field] of this.routes)
      if (isPortField(field) === isPortField(root)) this.confine(image, routes);
  }

  /** Reduces the present and future images of addresses or of ports, as `field` is one, to the probe's cells. */
  confineImages(routes: Partition, field: number): void {
    this.routes.set(routes, field);
    for (let image = FIRST_IMAGE; image < this.roots.length; image++)
      if (isPortField(field) === isPortField(this.roots[image])) this.confine(image, routes);
  }

  /** Reduces a variable to the probe's value. Does nothing for -1. */
  pin(variable: number): void {
    if (variable < 0) return;
    this.box[variable] = single(this.values[variable]);
    this.free[variable] = -1;
  }

  /** Reduces a variable to the probe's cell. Does nothing for -1. */
  confine(variable: number, partition: Partition): void {
    if (variable >= 0 && this.free[variable] >= 0)
      this.narrow(variable, partition.cellOf(this.values[variable]));
  }

  /** Returns which variables a term tests, or {@link NEVER}. `values` has the value of each condition's field. */
  encode(term: Term, values: readonly IpNumber[]): number {
    let code = 0;
    for (let i = 0; i < term.length; i++) {
      const variable = values[i] < 0 ? -1 : this.variableOf(term[i].field, values[i]);
      if (variable < 0 && !has(term[i].set, values[i])) return NEVER;
      code |= (variable < 0 ? CONSTANT : variable) << (i * CODE_BITS);
    }
    return code;
  }

  /** Reports whether the probe satisfies a term, and keeps only the packets that agree with it. */
  split(term: Term, code: number): boolean {
    if (code === NEVER) return false;
    for (let i = 0; i < term.length; i++) {
      const variable = variableAt(code, i);
      if (variable === CONSTANT || has(term[i].set, this.values[variable])) continue;
      // Most failed terms no longer overlap the class once the matching rule has narrowed it.
      this.failed.push(term);
      this.failedCodes.push(code);
      return false;
    }
    for (let i = 0; i < term.length; i++)
      if (variableAt(code, i) !== CONSTANT) this.narrow(variableAt(code, i), term[i].set);
    return true;
  }

  /** Reports whether some packet of the class satisfies a term. */
  overlaps(term: Term, code: number): boolean {
    for (let i = 0; i < term.length; i++) {
      const variable = variableAt(code, i);
      if (variable !== CONSTANT && !overlaps(term[i].set, this.box[variable])) return false;
    }
    return true;
  }

  /** Removes the packets that satisfy a term that the probe failed, and returns the class. */
  finish(): Box {
    const excluded: Ranges[][] = this.roots.map(() => []);
    const ambiguous: [index: number, failures: Condition[]][] = [];
    for (let index = 0; index < this.failed.length; index++) {
      const term = this.failed[index];
      const code = this.failedCodes[index];
      if (!this.overlaps(term, code)) continue;
      const failures = term
        .map(({ set }, i) => ({ field: variableAt(code, i), set }))
        .filter(({ field, set }) => field !== CONSTANT && !has(set, this.values[field]));
      if (failures.length === 1) this.firstCut ??= failures[0].field;
      if (failures.length === 1) excluded[failures[0].field].push(failures[0].set);
      else ambiguous.push([index, failures]);
    }
    excluded.forEach((sets, variable) => {
      if (sets.length > 0) this.box[variable] = subtract(this.box[variable], union(sets));
    });
    for (const [index, failures] of ambiguous) {
      if (!this.overlaps(this.failed[index], this.failedCodes[index])) continue;
      const [{ field, set }] = failures.sort(
        (a, b) => PREFERENCE.indexOf(this.roots[a.field]) - PREFERENCE.indexOf(this.roots[b.field]),
      );
      this.box[field] = subtract(this.box[field], set);
    }
    for (const { image, origin, ports } of this.mappedPorts) {
      const kept = portsIn(this.box[origin]).filter((port) => has(this.box[image], ports.get(port)!));
      this.box[origin] = setOf(kept);
    }
    const found = this.box.slice(0, CONSTANT);
    for (let image = FIRST_IMAGE; image < this.roots.length; image++) {
      const root = this.roots[image];
      if (isPortField(root)) continue;
      const offset = BigInt(this.values[root]) - BigInt(this.values[image]);
      found[root] = intersect(found[root], moved(this.box[image], offset));
    }
    return found;
  }

  private narrow(variable: number, set: Ranges): void {
    this.box[variable] = intersect(this.box[variable], set);
    if (isSingle(this.box[variable])) this.free[variable] = -1;
  }
}

const variableAt = (code: number, index: number): number => (code >> (index * CODE_BITS)) & CODE_MASK;
