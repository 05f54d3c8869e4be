/**
 * The forwarding database of a bridge, which maps a MAC address and VLAN to a port (net/bridge/br_fdb.c). A
 * hash table serves lookups, and a list (newest first) serves dumps. Expired entries are removed on access.
 * The kernel schedules its garbage collector for the earliest expiry, on a timer that can be an eighth late.
 */
import { MacTable } from "../core/mac-table.ts";

export class FdbEntry<Port = unknown> {
  readonly addrHi: number;
  readonly addrLo: number;
  readonly vlan: number;
  /** The port, or null for the bridge itself. */
  port: Port | null;
  /** Whether the address belongs to the bridge or a port. Frames sent to it are delivered locally. */
  local = false;
  /** Whether the entry is exempt from ageing (NUD_NOARP). */
  isStatic = false;
  addedByUser = false;
  /** Whether learning leaves the entry on its port. */
  isSticky = false;
  /** Whether a controller has learned the entry (extern_learn), so that it does not age. */
  isExternal = false;
  updatedNs = 0;
  usedNs = 0;
  prev: FdbEntry<Port> | null = null;
  next: FdbEntry<Port> | null = null;

  constructor(addrHi: number, addrLo: number, vlan: number, port: Port | null, nowNs: number) {
    this.addrHi = addrHi;
    this.addrLo = addrLo;
    this.vlan = vlan;
    this.port = port;
    this.updatedNs = nowNs;
    this.usedNs = nowNs;
  }

  get ages(): boolean {
    return !this.isStatic && !this.local && !this.isExternal;
  }
}

export class BridgeFdb<Port = unknown> {
  private readonly table = new MacTable<FdbEntry<Port>>();
  private head: FdbEntry<Port> | null = null;

  get size(): number {
    return this.table.size;
  }

  /** Returns the entry for an address even if it has expired, or null. */
  lookup(addrHi: number, addrLo: number, vlan: number): FdbEntry<Port> | null {
    return this.table.get((vlan << 16) | addrHi, addrLo);
  }

  /** Adds an entry at the head of the list. The address must not be present. */
  create(addrHi: number, addrLo: number, vlan: number, port: Port | null, nowNs: number): FdbEntry<Port> {
    const entry = new FdbEntry<Port>(addrHi, addrLo, vlan, port, nowNs);
    this.table.set((vlan << 16) | addrHi, addrLo, entry);
    entry.next = this.head;
    if (this.head !== null) this.head.prev = entry;
    this.head = entry;
    return entry;
  }

  delete(entry: FdbEntry<Port>): void {
    this.table.delete((entry.vlan << 16) | entry.addrHi, entry.addrLo);
    if (entry.prev === null) this.head = entry.next;
    else entry.prev.next = entry.next;
    if (entry.next !== null) entry.next.prev = entry.prev;
    entry.prev = null;
    entry.next = null;
  }

  /** Returns the entries that have not expired at `nowNs`, newest first. */
  list(nowNs: number, ageingNs: number): FdbEntry<Port>[] {
    const entries: FdbEntry<Port>[] = [];
    for (let entry = this.head; entry !== null;) {
      const next: FdbEntry<Port> | null = entry.next;
      if (entry.ages && entry.updatedNs + ageingNs <= nowNs) this.delete(entry);
      else entries.push(entry);
      entry = next;
    }
    return entries;
  }
}
