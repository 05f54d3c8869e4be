/** Decides which call each captured connection is. The project's files have ports, but no addresses. */
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import type { CallEntry, Workload } from "../calls.ts";
import { encloses, type Flow, type Turn } from "./flows.ts";
import type { CapturedRequest, Roles } from "./request.ts";

export interface Call {
  /** An entry of the lab's `calls`, or one that it lacks. */
  readonly entry: CallEntry;
  readonly caller: Workload;
  /** Absent if the project lacks it. */
  readonly server?: Workload;
}

/** A connection of the request, and the calls that it can be. */
export interface Match {
  readonly flow: Flow;
  readonly turns: readonly Turn[];
  calls: readonly Call[];
}

const portOf = (to: string): number => Number(/:(\d+)$/.exec(to)?.[1]);
const only = <T>(items: readonly T[]): T | undefined => (new Set(items).size === 1 ? items[0] : undefined);
const callersOf = ({ calls }: Match): Workload[] => calls.map(({ caller }) => caller);

/** The workloads and their declared calls, by port. */
export class Application implements Roles {
  readonly calls: readonly Call[];
  readonly workloads: readonly Workload[];
  private readonly entrances: readonly Workload[];

  constructor(workloads: readonly Workload[], entries: readonly CallEntry[]) {
    this.workloads = workloads;
    this.calls = entries.flatMap((entry) => {
      const caller = workloads.find(({ name }) => name === entry.from);
      const server = workloads.find(({ hosts }) => hosts.includes(entry.to.replace(/:\d+$/, "")));
      const isUsable = !entry.optional || server?.peers.includes(entry.from);
      return caller && server && isUsable && portOf(entry.to) > 0 ? { entry, caller, server } : [];
    });
    const isInner = (one: Workload): boolean =>
      this.calls.some(
        ({ entry, caller, server }) => server === one && caller.kind !== "proxy" && !entry.optional,
      );
    this.entrances = workloads.filter(
      (one) => one.kind !== "database" && (one.published.length > 0 || !isInner(one)),
    );
  }

  get ports(): Set<number> {
    return new Set([
      ...this.calls.map(({ entry }) => portOf(entry.to)),
      ...this.workloads.flatMap(({ ports, published }) => [...ports.keys(), ...published]),
    ]);
  }

  /** On the server's node, a call of a Kubernetes Service has its target port. */
  callsOn({ ports }: Flow): Call[] {
    return this.calls.filter(({ entry, server }) =>
      [ports[0], portOf(server!.ports.get(ports[0]) ?? "")].includes(portOf(entry.to)),
    );
  }

  serversOn(flow: Flow): Workload[] {
    return this.workloads.filter(({ ports }) => ports.has(flow.ports[0]));
  }

  /** Returns the workloads that a request from outside can enter. A call can have the same port. */
  entered(flow: Flow): Workload[] {
    const { ports } = flow;
    const published = this.entrances.filter((one) => one.published.includes(ports[0]));
    if (published.length > 0) return published;
    const direct = this.entrances.filter((one) => one.ports.has(ports.at(-1)!));
    return direct.length === 0 ? [] : [...direct, ...this.callsOn(flow).map(({ server }) => server!)];
  }

  isEntrance(flow: Flow): boolean {
    return this.entered(flow).length > 0;
  }

  isPublished(flow: Flow): boolean {
    return (
      this.callsOn(flow).length === 0 && this.entrances.some((one) => one.published.includes(flow.ports[0]))
    );
  }

  isCall(flow: Flow): boolean {
    return this.callsOn(flow).length + this.serversOn(flow).length > 0;
  }
}

/** Narrows the calls of each connection by what the others show. */
class Matcher {
  readonly matches: readonly Match[];
  private readonly app: Application;
  private readonly entrance: readonly Turn[];
  private readonly undeclared = new Map<string, Call>();

  constructor(app: Application, { entrance, calls }: CapturedRequest) {
    this.app = app;
    this.entrance = entrance;
    this.matches = calls.map((turns) => ({ flow: turns[0].flow, turns, calls: app.callsOn(turns[0].flow) }));
  }

  private get entered(): Workload[] {
    return this.entrance.length === 0 ? [] : this.app.entered(this.entrance[0].flow);
  }

  private serversOf({ calls, flow }: Match): Workload[] {
    return calls.length > 0 ? calls.flatMap(({ server }) => server ?? []) : this.app.serversOn(flow);
  }

  /** Returns the workloads that can have an address, if it serves a part of the request. */
  private owners(address: number): Workload[] {
    return [
      ...(this.entrance.at(-1)?.flow.server === address ? this.entered : []),
      ...this.matches.filter(({ flow }) => flow.server === address).flatMap((one) => this.serversOf(one)),
    ];
  }

  /** Returns the workloads that were answering during all turns of a connection, in the innermost tier. */
  private answering(match: Match): Workload[] {
    const outer = this.matches.flatMap((other) => {
      const isOuter =
        other !== match && match.turns.every((turn) => other.turns.some((one) => encloses(one, turn)));
      return isOuter && this.serversOf(other).some(({ kind }) => kind !== "database") ? other : [];
    });
    const innermost = outer.toSorted((a, b) => a.turns[0].startNs - b.turns[0].startNs).at(-1);
    return innermost === undefined ? this.entered : this.serversOf(innermost);
  }

  private from(address: number): Match[] {
    return this.matches.filter(({ flow, calls }) => flow.client === address && calls.length > 0);
  }

  /** A container has an address in each network, and a swarm's load balancer lends its own to all callers. */
  narrow(match: Match): void {
    const { client, server } = match.flow;
    const prefer = (test: (call: Call) => boolean): void => {
      if (match.calls.some(test)) match.calls = match.calls.filter(test);
    };
    const owners = this.owners(client);
    const isMadeElsewhere = (call: Call): boolean =>
      this.matches.some(
        ({ flow, calls }) => only(calls) === call && only(this.owners(flow.client)) === call.caller,
      );
    match.calls = match.calls.filter((call) =>
      owners.length > 0 ? owners.includes(call.caller) : !isMadeElsewhere(call),
    );
    if (match.calls.length < 2) return;
    const answering = this.answering(match);
    prefer(({ caller }) => answering.includes(caller));
    prefer(({ caller }) => this.from(client).every((other) => callersOf(other).includes(caller)));
    prefer((call) => this.from(server).some((other) => callersOf(other).includes(call.server!)));
    prefer(({ entry }) => !entry.optional);
  }

  /** Returns the call that no setting declares, or none if the connection belongs to no workload of the request. */
  undeclaredCall(match: Match): Call[] {
    const { client, server: address, ports } = match.flow;
    const servers = this.app.serversOn(match.flow);
    const known = [...this.owners(client), ...this.from(client).flatMap(callersOf)];
    const isPlausible = known.length > 0 || (servers.length > 0 && this.app.callsOn(match.flow).length === 0);
    const caller = only(known) ?? (isPlausible ? only(this.answering(match)) : undefined);
    // The lab's proxy follows its own configuration.
    if (caller === undefined || caller.kind === "proxy") return [];
    const server = only(servers.filter((one) => one.peers.includes(caller.name) && one.kind !== "proxy"));
    const entry = { from: caller.name, to: server?.ports.get(ports[0]) ?? formatIpPort(address, ports[0]) };
    return [
      this.undeclared.getOrInsert(`${entry.from} ${entry.to}`, { entry, caller, ...(server && { server }) }),
    ];
  }
}

/** Returns the connections of a request that belong to the application. Each has one call, unless that is ambiguous. */
export function matchCalls(app: Application, request: CapturedRequest): Match[] {
  const matcher = new Matcher(app, request);
  const { matches } = matcher;
  const count = (): number => matches.reduce((sum, { calls }) => sum + calls.length, 0);
  for (let before = Infinity; count() < before;) {
    before = count();
    for (const match of matches) matcher.narrow(match);
  }
  for (const match of matches) if (match.calls.length === 0) match.calls = matcher.undeclaredCall(match);
  return matches.filter(({ calls }) => calls.length > 0);
}
