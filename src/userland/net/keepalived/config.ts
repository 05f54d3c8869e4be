/** The VRRP instances and sync groups of a keepalived.conf. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { parseCidr } from "../../../engine/wire/address.ts";
import { complain, type Statement, shownWord } from "./blocks.ts";
import { memberTracking, type Notify, notifyOf, type Tracking, trackingOf } from "./tracking.ts";
import {
  addressOf,
  deviceOf,
  find,
  findAll,
  firstOfEach,
  globalsOf,
  integerOf,
  itemsOf,
  required,
  requiredInteger,
  unmodelled,
} from "./values.ts";

export type { VrrpState } from "./tracking.ts";

/** The priority of the router that owns the addresses. */
export const PRIORITY_OWNER = 255;

export interface VirtualAddress {
  /** The address as an int32. */
  readonly local: number;
  readonly prefixLen: number;
  /** A new device of the same name replaces it. */
  dev: NetDevice;
  readonly label: string;
  /** Whether the instance is in the FAULT state while that device is down. */
  readonly isTracked: boolean;
}

export interface InstanceConfig extends Tracking {
  readonly name: string;
  /** A new device of the same name replaces it. */
  dev: NetDevice;
  readonly vrid: number;
  readonly priority: number;
  readonly intervalSec: number;
  /** True with `state MASTER`. Only the owner of the addresses then skips the wait for another master. */
  readonly startsAsMaster: boolean;
  readonly preempts: boolean;
  /** The keyword that turns accept mode off, so that the master drops its own packets for the addresses, or null. */
  readonly blockedBy: string | null;
  /** The cleartext password, or null without authentication. */
  readonly password: string | null;
  readonly addresses: readonly VirtualAddress[];
  /** The addresses that advertisements list, as int32s. They lack those of `virtual_ipaddress_excluded`. */
  readonly advertised: readonly number[];
  /** The source address as an int32, or 0 for the interface's first address. */
  readonly source: number;
  /** The unicast destinations of advertisements. If there are none, they are multicast. */
  readonly peers: readonly number[];
  /** Whether only the peers' advertisements count. */
  readonly checksSource: boolean;
  readonly notify: Notify;
}

export interface GroupConfig {
  readonly name: string;
  readonly block: Statement;
  /** The names of its instances. */
  readonly members: readonly string[];
  readonly notify: Notify;
}

const VALUED_OPTIONS = /^(?:dev|label|scope|brd|broadcast)$/;
const OTHER_OPTIONS =
  /^(?:peer|home|-nodad|mngtmpaddr|noprefixroute|autojoin|preferred_lft|track_group|use_vmac)$/;

/** Parses `ADDRESS[/LENGTH] [OPTION]...`. Returns nothing for a line that keepalived skips. */
function virtualAddress(statement: Statement, own: NetDevice): VirtualAddress[] {
  const { keyword, args } = statement;
  const options = new Map<string, string>();
  for (let i = 0; i < args.length; i++)
    if (VALUED_OPTIONS.test(args[i])) options.set(args[i], args[++i]);
    else if (OTHER_OPTIONS.test(args[i])) throw unmodelled(statement);
    else if (args[i] !== "no_track") complain(statement, `Unknown option '${shownWord(args[i])}' - ignoring`);
  if (keyword.includes(":") || (options.get("scope") ?? "global") !== "global") throw unmodelled(statement);
  const cidr = parseCidr(keyword.includes("/") ? keyword : `${keyword}/32`);
  if (cidr === null) {
    complain(statement, `'${shownWord(keyword)}' is not an IPv4 address - ignoring`);
    return [];
  }
  const dev = options.has("dev") ? deviceOf(own.ns, statement, options.get("dev")) : own;
  const label = options.get("label") ?? dev.name;
  return [{ local: cidr.addr, prefixLen: cidr.prefixLen, dev, label, isTracked: !args.includes("no_track") }];
}

/** keepalived ignores a prefix length here. */
const hostOf = (statement: Statement, text = ""): number => addressOf(statement, text.split("/")[0]);

function passwordOf(instance: Statement): string | null {
  const settings = { ...instance, block: itemsOf(instance, "authentication") };
  return find(settings, "auth_type") === undefined ? null : (find(settings, "auth_pass")?.args[0] ?? "");
}

function priorityOf(instance: Statement, state: string | undefined): number {
  const given = find(instance, "priority");
  return given === undefined && state === "MASTER"
    ? PRIORITY_OWNER
    : integerOf(given, 1, PRIORITY_OWNER, 100);
}

/** Returns the keyword that puts an instance into strict mode, or null. */
function strictnessOf(instance: Statement): string | null {
  const own = find(instance, "strict_mode");
  if (own === undefined) return globalsOf(instance.file, "vrrp_strict").at(0)?.keyword ?? null;
  return /^(?:off|false|no)$/i.test(own.args[0] ?? "") ? null : own.keyword;
}

/** VRRP version 2 has no accept mode, so `accept` lifts strict mode only with version 3. */
function blockerOf(instance: Statement, strict: string | null): string | null {
  const given = find(instance, "accept", "no_accept")?.keyword;
  if (given === "no_accept") return given;
  const version = find(instance, "version") ?? globalsOf(instance.file, "vrrp_version").at(-1);
  return given === "accept" && version?.args[0] === "3" ? null : strict;
}

/** Returns the blocks with a keyword. Of those with the same name, only the first counts. */
export const namedBlocks = (all: readonly Statement[], keyword: string): Statement[] =>
  firstOfEach(
    all.filter((one) => one.keyword === keyword),
    ({ args }) => `${keyword} ${args[0]}`,
  );

/** Returns the sync groups. An instance belongs to the first one that lists it. */
export function groupsOf(all: readonly Statement[]): GroupConfig[] {
  const free = new Set(namedBlocks(all, "vrrp_instance").map(({ args }) => args[0]));
  return namedBlocks(all, "vrrp_sync_group").map((block) => {
    const [list] = firstOfEach(findAll(block, "group"), () => "group");
    const members: string[] = [];
    for (const line of list?.block ?? [])
      for (const name of [line.keyword, ...line.args])
        if (free.delete(name)) members.push(name);
        else complain(line, `the instance ${name} does not exist, or already has a group - ignoring`);
    return { name: block.args[0], block, members, notify: notifyOf(block) };
  });
}

/** Throws UsageError for a block with which keepalived does not start, or NotModelledError. */
export function instanceOf(instance: Statement, groups: readonly GroupConfig[], ns: NetNs): InstanceConfig {
  const [name] = instance.args;
  const source = find(instance, "unicast_src_ip", "mcast_src_ip");
  if (source !== undefined && find(instance, "unicast_peer") && !find(instance, "interface"))
    throw unmodelled({ ...instance, args: [name, "without an interface"] });
  const link = required(instance, "interface");
  const dev = deviceOf(ns, link, link.args[0]);
  const interval = find(instance, "advert_int");
  if (interval !== undefined && Number(interval.args[0]) % 1 > 0) throw unmodelled(interval);
  const strict = strictnessOf(instance);
  const state = find(instance, "state")?.args[0];
  const priority = priorityOf(instance, state);
  const isOwner = priority === PRIORITY_OWNER;
  const startsAsMaster = strict === null ? state === "MASTER" : isOwner;
  const group = groups.find(({ members }) => members.includes(name));
  const tracking = group === undefined ? trackingOf(instance, ns) : memberTracking(instance, group.block, ns);
  if (tracking.links.some((one) => one.name === dev.name && one.weight !== 0))
    throw unmodelled({ ...link, keyword: "a sync group's weight for its member's own interface" });
  const [advertised, excluded] = ["virtual_ipaddress", "virtual_ipaddress_excluded"].map((keyword) =>
    itemsOf(instance, keyword).flatMap((line) => virtualAddress(line, dev)),
  );
  return {
    ...tracking,
    name,
    dev,
    vrid: requiredInteger(required(instance, "virtual_router_id"), 1, 255),
    priority,
    intervalSec: integerOf(interval, 1, 255),
    startsAsMaster,
    // keepalived ignores nopreempt on an instance that is configured to start as master.
    preempts: startsAsMaster || find(instance, "nopreempt", "preempt")?.keyword !== "nopreempt",
    blockedBy: isOwner ? null : blockerOf(instance, strict),
    password: strict === null ? passwordOf(instance) : null,
    addresses: [...advertised, ...excluded],
    advertised: advertised.map(({ local }) => local),
    source: source === undefined ? 0 : hostOf(source, source.args[0]),
    peers: itemsOf(instance, "unicast_peer").map((peer) => hostOf(peer, peer.keyword)),
    checksSource:
      (find(instance, "check_unicast_src") ?? globalsOf(instance.file, "vrrp_check_unicast_src")[0]) !==
      undefined,
    notify: notifyOf(instance),
  };
}
