/** Divides the mapped ports of a gateway into the few sets that it treats alike, so that one probe stands for each. */

import type { Skb } from "../../../engine/core/skb.ts";
import type { Session } from "../../../engine/nat-gateway/session.ts";
import type { SessionTable } from "../../../engine/nat-gateway/session-table.ts";
import { type IpNumber, ipNumber } from "../../../engine/wire/ip-number.ts";
import { DESTINATION, PORT, SOURCE, SOURCE_PORT, setOf, single } from "../../../lab/rules/ranges.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { PortMap, Term } from "../packet-class.ts";
import { fieldOf, type Watcher } from "./watcher.ts";

const atPorts = (sessions: readonly Session[]): Term => [
  { field: PORT, set: setOf(sessions.map(({ ends }) => ends.publicPort)) },
];

const fromRemotes = (sessions: readonly Session[]): Term => [
  { field: SOURCE, set: setOf(sessions.map(({ ends }) => ends.remoteAddr)) },
];

const byPort = (sessions: readonly Session[]): Session[][] =>
  groupBy(sessions, ({ ends }) => `${ends.publicPort}`);

/** Returns a lookup that summarises each group of sessions on its first use. */
function summaries<Key, Summary>(
  sessions: readonly Session[],
  keyOf: (session: Session) => Key,
  summarise: (group: readonly Session[]) => Summary,
): (key: Key) => Summary {
  const groups = Map.groupBy(sessions, keyOf);
  const known = new Map<Key, Summary>();
  return (key) => known.getOrInsertComputed(key, () => summarise(groups.get(key) ?? []));
}

/** The mappings that admit one sender. */
class Admitting {
  readonly term: Term;
  readonly insidePorts = new Map<IpNumber, number>();
  /** For each public port, all those that lead to the same host, and that are also kept or also changed. */
  readonly alike = new Map<IpNumber, Term>();

  constructor(sessions: readonly Session[]) {
    this.term = atPorts(sessions);
    for (const group of groupBy(
      sessions,
      ({ ends }) => `${ends.insideAddr} ${ends.insidePort === ends.publicPort}`,
    )) {
      const term = atPorts(group);
      for (const { ends } of group) {
        this.insidePorts.set(ends.publicPort, ends.insidePort);
        this.alike.set(ends.publicPort, term);
      }
    }
  }
}

/** Returns the sessions whose port has several inside endpoints. A change of `filtering` can leave those. */
const withSharedPort = (sessions: readonly Session[]): Session[] =>
  byPort(sessions)
    .filter(([{ ends: first }, ...others]) =>
      others.some(({ ends }) => ends.insideAddr !== first.insideAddr || ends.insidePort !== first.insidePort),
    )
    .flat();

/** The ports that admit the same senders, with `filtering: address`. */
interface Peers {
  readonly ports: Term;
  readonly senders: Term;
}

function peersByPort(sessions: readonly Session[]): Map<IpNumber, Peers> {
  const sendersOf = (mapping: readonly Session[]): Term =>
    fromRemotes(mapping.filter(({ holdsPort }) => holdsPort));
  return new Map(
    groupBy(byPort(sessions), (mapping) => sendersOf(mapping)[0].set.join()).flatMap((group) => {
      const peers = { ports: atPorts(group.flat()), senders: sendersOf(group[0]) };
      return group.map(([{ ends }]) => [ends.publicPort, peers] as const);
    }),
  );
}

/** The live sessions of one public address and protocol. */
class Mappings {
  readonly proto: number;
  private readonly live: Term;
  /** The sessions of open ports form no mapping. */
  private readonly mapped: Term;
  /** The ports that each need their own probe. */
  private readonly irregular: Term;
  /** The senders that some mapping admits, or null if the address does not matter. */
  private readonly remotes: Term | null;
  private readonly peers: ReadonlyMap<IpNumber, Peers>;
  private readonly connectedTo: (endpoint: string) => Term;
  private readonly admitting: (remote: IpNumber | null) => Admitting;

  constructor(
    { byPublic, settings: { filtering } }: SessionTable,
    sessions: readonly Session[],
    publicAddrs: ReadonlySet<number>,
  ) {
    const { proto, publicAddr } = sessions[0].ends;
    const mapped = sessions.filter((one) => byPublic.at(proto, publicAddr, one.ends.publicPort).has(one));
    const open = filtering === "port" ? [] : mapped.filter(({ holdsPort }) => holdsPort);
    // A hairpin gets the source that such a session expects only inside the gateway.
    const hairpins = sessions.filter(
      ({ ends }) => ends.insideAddr !== publicAddr && publicAddrs.has(ends.remoteAddr),
    );
    this.proto = proto;
    this.live = [{ field: DESTINATION, set: single(publicAddr) }, ...atPorts(sessions)];
    this.mapped = atPorts(mapped);
    this.irregular = atPorts([...hairpins, ...withSharedPort(open)]);
    this.remotes = filtering === "address" ? fromRemotes(open) : null;
    this.peers = peersByPort(filtering === "address" ? mapped : []);
    this.connectedTo = summaries(
      sessions,
      ({ ends }) => `${ipNumber(ends.remoteAddr)} ${ends.remotePort}`,
      atPorts,
    );
    this.admitting = summaries(
      open,
      ({ ends }) => this.remotes && ipNumber(ends.remoteAddr),
      (group) => new Admitting(group),
    );
  }

  /** Splits the class of an inbound probe. Returns the inside ports of the mappings that remain in it, if those admit it. */
  split(watcher: Watcher, skb: Skb): PortMap | null {
    if (!watcher.split(skb, this.live)) return null;
    const source = fieldOf(skb, SOURCE);
    // The probe avoids the source ports of existing sessions, unless the query leaves no choice.
    if (
      watcher.split(skb, this.irregular) ||
      watcher.split(skb, this.connectedTo(`${source} ${fieldOf(skb, SOURCE_PORT)}`))
    )
      watcher.pin(skb, PORT);
    if (!watcher.split(skb, this.mapped)) return null;
    if (this.remotes !== null) {
      if (!watcher.split(skb, this.remotes)) return null;
      if (watcher.variableOf(skb, SOURCE) >= 0) {
        // Ports that admit different senders must part first, or each sender would divide all ports again.
        const { ports, senders } = this.peers.get(fieldOf(skb, PORT))!;
        watcher.split(skb, ports);
        if (!watcher.split(skb, senders)) return null;
      }
    }
    const { term, alike, insidePorts } = this.admitting(this.remotes && source);
    if (!watcher.split(skb, term)) return null;
    watcher.split(skb, alike.get(fieldOf(skb, PORT))!);
    return insidePorts;
  }
}

export function mappingsOf(table: SessionTable): Mappings[] {
  const live = table.all().filter(({ isLive }) => isLive);
  const publicAddrs = new Set(live.map(({ ends }) => ends.publicAddr));
  return groupBy(live, ({ ends }) => `${ends.proto} ${ends.publicAddr}`).map(
    (group) => new Mappings(table, group, publicAddrs),
  );
}
