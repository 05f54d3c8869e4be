/** Counts the ports of the shared address that are in use or resting, so that no limit needs a scan of the sessions. */
import { DeadlineHeap } from "./deadline-heap.ts";
import { endpointKey } from "./packet.ts";
import type { Session } from "./session.ts";

/** The number of sessions on each port. */
type PortCounts = ReadonlyMap<number, number>;

const NO_PORTS: PortCounts = new Map();
/** Each search can hold a whole port range, so their number is limited. */
const MAX_SEARCHES = 64;

interface Search {
  readonly untried: number[];
  /** The number of changes that the search has tried. */
  cursor: number;
}

function count(groups: Map<number, Map<number, number>>, key: number, port: number, change: number): void {
  const ports = groups.get(key) ?? new Map<number, number>();
  const sessions = (ports.get(port) ?? 0) + change;
  if (sessions === 0) ports.delete(port);
  else ports.set(port, sessions);
  if (ports.size === 0) groups.delete(key);
  else groups.set(key, ports);
}

export class HeldPorts {
  private readonly byHost = new Map<number, Map<number, number>>();
  private readonly byRemote = new Map<number, Map<number, number>>();
  /** The earliest time at which each holder can free its port. Other entries of the heap are stale. */
  private readonly dueNs = new Map<Session, number>();
  private readonly heap = new DeadlineHeap<Session>();
  private readonly searches = new Map<string, Search>();
  /** The ports that have gained or lost a holder since the first search. */
  private readonly changes: number[] = [];

  ofHost(proto: number, addr: number): PortCounts {
    return this.byHost.get(endpointKey(proto, addr, 0)) ?? NO_PORTS;
  }

  toRemote(proto: number, addr: number, port: number): PortCounts {
    return this.byRemote.get(endpointKey(proto, addr, port)) ?? NO_PORTS;
  }

  add(session: Session): void {
    this.change(session, 1);
    this.schedule(session);
  }

  /** Call it when a session may free its port earlier than before. */
  review(session: Session): void {
    const dueNs = this.dueNs.get(session);
    if (dueNs === undefined) return;
    if (session.isFlushed) this.remove(session);
    else if (session.freeNs < dueNs) this.schedule(session);
  }

  /** Brings the counts up to date. */
  release(nowNs: number): void {
    while (this.heap.nextNs <= nowNs) {
      const { nextNs } = this.heap;
      const session = this.heap.pop();
      if (this.dueNs.get(session) !== nextNs) continue;
      if (session.holdsPort) this.schedule(session);
      else this.remove(session);
    }
  }

  /**
   * Returns a port that `fits`, or null. Calls with the same `scope` continue one search of the `candidates`, and try
   * a port again only after its holders have changed.
   */
  search(scope: string, candidates: () => number[], fits: (port: number) => boolean): number | null {
    const { searches, changes } = this;
    let search = searches.get(scope);
    if (search === undefined) {
      if (searches.size >= MAX_SEARCHES) searches.clear();
      search = { untried: candidates().reverse(), cursor: changes.length };
      searches.set(scope, search);
    }
    while (search.untried.length > 0 || search.cursor < changes.length) {
      const port = search.untried.pop() ?? changes[search.cursor++];
      if (fits(port)) return port;
    }
    return null;
  }

  private schedule(session: Session): void {
    const { freeNs } = session;
    this.dueNs.set(session, freeNs);
    this.heap.push(freeNs, session);
  }

  private remove(session: Session): void {
    this.dueNs.delete(session);
    this.change(session, -1);
  }

  private change({ ends }: Session, change: number): void {
    count(this.byHost, endpointKey(ends.proto, ends.insideAddr, 0), ends.publicPort, change);
    count(this.byRemote, endpointKey(ends.proto, ends.remoteAddr, ends.remotePort), ends.publicPort, change);
    if (this.searches.size > 0) this.changes.push(ends.publicPort);
  }
}
