/** A NAT gateway or stateful firewall in a router's namespace. README.md in this directory describes the design. */

import type { HookEntry } from "../core/hooks.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { addressAdd, addressDel, addressesOf } from "../ctl/address.ts";
import { conntrackFlush } from "../ctl/conntrack.ts";
import { nicOf } from "../drivers/nic.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { GatewayHooks } from "./hooks.ts";
import type { Opening } from "./hosts.ts";
import { Ip6Firewall } from "./ip6-firewall.ts";
import { conntrackSessions, forgetInbound, linuxRules, replaceRules, usesRules } from "./linux-rules.ts";
import { MemberFilter } from "./members.ts";
import { unofferedKeyNotes } from "./offers.ts";
import type { Session, SessionView } from "./session.ts";
import { SessionTable } from "./session-table.ts";
import type { GatewaySettings } from "./settings.ts";
import { admits, type SenderTest } from "./sources.ts";

/** Returns the gateway that runs in a namespace, or null. */
export function natGatewayOf(ns: NetNs): NatGateway | null {
  return ns.natGateway as NatGateway | null;
}

/** Returns the openings of `others` that `list` does not have, each with the senders that only it admits. */
function missingFrom(list: readonly Opening[], others: readonly Opening[]): [Opening, SenderTest][] {
  const known = new Set(list.map((one) => JSON.stringify(one)));
  const targetOf = (one: Opening): string => JSON.stringify({ ...one, sources: null });
  return others
    .filter((one) => !known.has(JSON.stringify(one)))
    .map((one) => {
      const kept = list.filter((other) => targetOf(other) === targetOf(one));
      return [
        one,
        (sender) => admits(one.sources, sender) && !kept.some(({ sources }) => admits(sources, sender)),
      ];
    });
}

function isOneToOne(settings: GatewaySettings, addr: number): boolean {
  return settings.public.some(({ publicAddr }) => publicAddr === addr);
}

export class NatGateway {
  readonly outside: NetDevice;
  private readonly ns: NetNs;
  readonly table: SessionTable;
  /** The filters of the inside segments. They work only with `members: filtered`. */
  readonly memberFilters: readonly MemberFilter[];
  private readonly entries: readonly HookEntry[];
  private readonly ip6: Ip6Firewall | null;
  private readonly exemptsIpsec: boolean;
  private rules: readonly string[] = [];

  /** Starts a gateway in the namespace of `outside`, and turns forwarding on. With `exemptsIpsec`, its iptables rules skip what its own policies select. */
  constructor(outside: NetDevice, settings: GatewaySettings, exemptsIpsec = false) {
    const { ns } = outside;
    this.outside = outside;
    this.ns = ns;
    this.exemptsIpsec = exemptsIpsec;
    this.table = new SessionTable(ns.kernel, settings);
    this.entries = new GatewayHooks(this.table, outside).entries();
    const inside = ns.devices().filter((dev) => dev !== outside && nicOf(dev) !== null);
    this.memberFilters = inside.map((dev) => new MemberFilter(this.table, dev, inside));
    this.ip6 = ns.ipv6 === null ? null : new Ip6Firewall(outside);
    ns.natGateway = this;
    ns.listeners.push({
      inetAddrRemoved: (dev, addr) => {
        if (dev === outside) this.flushSessions(({ ends }) => ends.publicAddr === addr);
      },
      down: (dev) => {
        if (dev === outside) this.flushSessions((session) => this.isMasqueraded(session));
      },
    });
    ns.sysctl.set("net.ipv4.ip_forward", "1");
    // A hairpin leaves by the interface that it came from, which must not cause a redirect.
    for (const name of ns.sysctl.names()) if (name.endsWith(".send_redirects")) ns.sysctl.set(name, "0");
    this.install();
  }

  get settings(): GatewaySettings {
    return this.table.settings;
  }

  /** Returns the live sessions, oldest first. */
  sessions(): SessionView[] {
    return usesRules(this.settings)
      ? conntrackSessions(this.ns)
      : this.table.all().filter(({ isLive }) => isLive);
  }

  /** Forgets all sessions, as a failover does. */
  flush(): void {
    if (usesRules(this.settings)) conntrackFlush(this.ns, 0);
    this.ip6?.flush();
    for (const session of this.table.all()) session.flush();
  }

  /** Forgets the sessions of one IP protocol between the members of a security group. */
  flushMembers(proto: number): void {
    for (const session of this.table.all())
      if (
        session.ends.proto === proto &&
        this.memberFilters.some((one) => one.isMember(session.ends.remoteAddr))
      )
        session.flush();
  }

  /** Changes the settings. Sessions end if the preset or a public address changes, and on most gateways if their port closes. */
  configure(settings: GatewaySettings): void {
    const before = this.settings;
    const addresses = (one: GatewaySettings): string => JSON.stringify([one.public, one.mapping === "none"]);
    if (settings.preset !== before.preset || addresses(settings) !== addresses(before)) this.flush();
    const endsFlows = ({ proto, sources }: Opening): boolean =>
      !before.traits.keepsTracked || (sources === null && (proto === IPPROTO_TCP || proto === IPPROTO_UDP));
    for (const closed of missingFrom(settings.open, before.open.filter(endsFlows))) this.close(...closed);
    for (const closed of missingFrom(settings.open6, before.open6.filter(endsFlows)))
      this.ip6?.close(...closed);
    // Conntrack would keep delivering a sender's packets to the gateway itself, as it did while the port was closed.
    for (const opened of missingFrom(before.open, settings.open)) forgetInbound(this.outside, ...opened);
    const leavesRules = usesRules(before) && !usesRules(settings);
    const inherited = leavesRules ? this.sessions() : [];
    if (leavesRules) this.flush();
    for (const { publicAddr } of before.public)
      if (this.hasAddress(publicAddr) && !isOneToOne(settings, publicAddr))
        addressDel(this.outside, publicAddr, 32);
    this.table.configure(settings);
    this.install();
    for (const { ends, isEstablished } of inherited) {
      const session = this.table.add(ends, true);
      session.isEstablished = isEstablished;
      session.applyTimeout();
    }
  }

  /** Ends the sessions of a port that is no longer open to some senders. */
  private close(opening: Opening, isAffected: SenderTest): void {
    forgetInbound(this.outside, opening, isAffected);
    for (const session of this.table.all()) {
      const { proto, insideAddr, publicPort, remoteAddr } = session.ends;
      const isAtPort = opening.port === 0 || opening.port === publicPort;
      if (proto === opening.proto && insideAddr === opening.insideAddr && isAtPort && isAffected(remoteAddr))
        session.flush();
    }
  }

  private flushSessions(isAffected: (session: Session) => boolean): void {
    for (const session of this.table.all()) if (isAffected(session)) session.flush();
  }

  /** Reports whether the session stands for a conntrack entry of MASQUERADE, which ends when its device goes down. */
  private isMasqueraded({ ends, isInbound }: Session): boolean {
    const { settings } = this;
    const isShared = ends.publicAddr !== ends.insideAddr && !isOneToOne(settings, ends.publicAddr);
    return settings.traits.masquerades && isShared && !isInbound;
  }

  private hasAddress(addr: number): boolean {
    return addressesOf(this.outside).some(({ local }) => local === addr);
  }

  private install(): void {
    const { ns, outside, settings } = this;
    const { name, notes } = ns.kernel;
    for (const note of unofferedKeyNotes(name, settings)) notes.add(note);
    if (
      settings.traits.publicLimits !== null &&
      settings.public.length > 0 &&
      settings.options.filtering === undefined
    )
      notes.add(
        `${name}: a security group is assumed to open every port of the \`public\` addresses; set \`filtering: port\` to admit only \`open\` ports`,
      );
    if (this.ip6?.isUsed && !settings.traits.carriesIp6)
      notes.add(
        `${name}: ${settings.preset} has no public IPv6 address; a load balancer or the hosts' own addresses are assumed to carry IPv6`,
      );
    for (const { publicAddr } of settings.public)
      if (!this.hasAddress(publicAddr)) addressAdd(outside, { local: publicAddr, prefixLen: 32 });
    const rules = usesRules(settings) ? linuxRules(settings, outside, this.exemptsIpsec) : [];
    this.ip6?.admit(settings.open6);
    replaceRules(ns, "ip", this.rules, rules);
    this.rules = rules;
    for (const filter of this.memberFilters) filter.install();
    for (const entry of this.entries) ns.hooks.unregister(entry);
    if (!usesRules(settings)) for (const entry of this.entries) ns.hooks.register(entry);
  }
}
