/** The VRRP instances and tracking scripts of a keepalived.conf. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { parseCidr } from "../../../engine/wire/address.ts";
import { configError, type Statement } from "./blocks.ts";
import { addressOf, deviceOf, find, integerOf, required, unmodelled } from "./values.ts";

export interface VirtualAddress {
  /** The address as an int32. */
  readonly local: number;
  readonly prefixLen: number;
  readonly dev: NetDevice;
  readonly label: string;
}

/** A command whose exit status decides whether an instance may be master (`vrrp_script`). */
export interface ScriptConfig {
  readonly name: string;
  readonly command: string;
  readonly intervalSec: number;
  /** Added to the priority while the script succeeds or, if negative, while it fails. With 0, failure is a fault. */
  readonly weight: number;
  /** The numbers of consecutive successes and failures that change the result. */
  readonly rise: number;
  readonly fall: number;
}

export type VrrpState = "BACKUP" | "MASTER" | "FAULT";

export interface InstanceConfig {
  readonly name: string;
  readonly dev: NetDevice;
  readonly vrid: number;
  readonly priority: number;
  readonly intervalSec: number;
  /** True with `state MASTER`. Only the owner of the addresses then skips the wait for another master. */
  readonly startsAsMaster: boolean;
  readonly preempts: boolean;
  /** The cleartext password, or null without authentication. */
  readonly password: string | null;
  readonly addresses: readonly VirtualAddress[];
  /** The source address as an int32, or 0 for the interface's first address. */
  readonly source: number;
  /** The unicast destinations of advertisements. If there are none, they are multicast. */
  readonly peers: readonly number[];
  readonly scripts: readonly ScriptConfig[];
  /** The command to run on entering each state. */
  readonly notify: Readonly<Record<VrrpState, string | undefined>>;
}

/** Parses `ADDRESS[/LENGTH] [dev NAME] [label LABEL]`. */
function virtualAddress(statement: Statement, own: NetDevice): VirtualAddress {
  const { keyword, args } = statement;
  const options = new Map<string, string>();
  for (let i = 0; i < args.length; i += 2) options.set(args[i], args[i + 1]);
  if (options.get("scope") === "global") options.delete("scope");
  if (keyword.includes(":") || [...options.keys()].some((key) => key !== "dev" && key !== "label"))
    throw unmodelled(statement);
  const cidr = parseCidr(keyword.includes("/") ? keyword : `${keyword}/32`);
  if (cidr === null) throw configError(statement, `'${keyword}' is not an IPv4 address`);
  const dev = options.has("dev") ? deviceOf(own.ns, statement, options.get("dev")) : own;
  return { local: cidr.addr, prefixLen: cidr.prefixLen, dev, label: options.get("label") ?? dev.name };
}

/** keepalived ignores a prefix length here. */
const hostOf = (statement: Statement, text = ""): number => addressOf(statement, text.split("/")[0]);

function passwordOf(authentication: Statement | undefined): string | null {
  if (authentication === undefined) return null;
  const type = find(authentication, "auth_type");
  return type === undefined ? null : (find(authentication, "auth_pass")?.args[0] ?? "");
}

function trackedScript(use: Statement, all: readonly Statement[]): ScriptConfig {
  const script = all.find(({ keyword, args }) => keyword === "vrrp_script" && args[0] === use.keyword);
  if (script === undefined) throw configError(use, `there is no vrrp_script ${use.keyword}`);
  if (use.args.length > 0) throw unmodelled(use);
  return {
    name: use.keyword,
    command: required(script, "script").args.join(" "),
    intervalSec: integerOf(find(script, "interval"), 1, 86400),
    weight: integerOf(find(script, "weight"), -253, 253, 0),
    rise: integerOf(find(script, "rise"), 1, 255),
    fall: integerOf(find(script, "fall"), 1, 255),
  };
}

/** Throws UsageError for an invalid block, or NotModelledError. */
export function instanceOf(instance: Statement, all: readonly Statement[], ns: NetNs): InstanceConfig {
  const link = required(instance, "interface");
  const dev = deviceOf(ns, link, link.args[0]);
  const source = find(instance, "unicast_src_ip") ?? find(instance, "mcast_src_ip");
  const items = (keyword: string): Statement[] => find(instance, keyword)?.block ?? [];
  const command = (state: string): string | undefined => find(instance, `notify_${state}`)?.args[0];
  const interval = find(instance, "advert_int");
  if (interval !== undefined && Number(interval.args[0]) % 1 > 0) throw unmodelled(interval);
  const startsAsMaster = find(instance, "state")?.args[0] === "MASTER";
  return {
    name: instance.args[0],
    dev,
    vrid: integerOf(required(instance, "virtual_router_id"), 1, 255),
    priority: integerOf(find(instance, "priority"), 1, 255, 100),
    intervalSec: integerOf(interval, 1, 255),
    startsAsMaster,
    // keepalived ignores nopreempt on an instance that is configured to start as master.
    preempts: startsAsMaster || find(instance, "nopreempt") === undefined,
    password: passwordOf(find(instance, "authentication")),
    addresses: required(instance, "virtual_ipaddress").block.map((line) => virtualAddress(line, dev)),
    source: source === undefined ? 0 : hostOf(source, source.args[0]),
    peers: items("unicast_peer").map((peer) => hostOf(peer, peer.keyword)),
    scripts: items("track_script").map((use) => trackedScript(use, all)),
    notify: { MASTER: command("master"), BACKUP: command("backup"), FAULT: command("fault") },
  };
}
