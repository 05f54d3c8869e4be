/**
 * The hook specification of an nft(8) base chain: `type filter hook input priority 0; policy drop`
 * (src/parser_bison.y hook_spec, src/rule.c).
 */
import {
  type Hook,
  NF_INET_FORWARD,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
} from "../../../../engine/core/hooks.ts";
import type { NetDevice } from "../../../../engine/core/net-device.ts";
import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { devLoad } from "../../../../engine/ctl/module.ts";
import {
  NFT_EGRESS,
  NFT_INGRESS,
  type NftBase,
  type NftFamily,
} from "../../../../engine/netfilter/nft/nft-table.ts";
import { type Cursor, NftTextError, span, type Token, UnknownNameError } from "../tokens.ts";

export const HOOK_NAMES: readonly string[] = [
  "prerouting",
  "input",
  "forward",
  "output",
  "postrouting",
  "ingress",
  "egress",
];

const ANY = [NF_INET_PRE_ROUTING, NF_INET_LOCAL_IN, NF_INET_FORWARD, NF_INET_LOCAL_OUT, NF_INET_POST_ROUTING];

type Priorities = readonly (readonly [string, number, readonly number[]])[];

/** Named priorities and the hooks at which they are valid. */
const PRIORITIES: Priorities = [
  ["raw", -300, ANY],
  ["mangle", -150, ANY],
  ["dstnat", -100, [NF_INET_PRE_ROUTING]],
  ["filter", 0, [...ANY, NFT_INGRESS, NFT_EGRESS]],
  ["security", 50, ANY],
  ["srcnat", 100, [NF_INET_POST_ROUTING]],
];
/** Releases after nft 1.0.6 list these names too, so they are accepted as input. */
const NEWER_PRIORITIES: Priorities = [
  ["dstnat", -100, [NF_INET_LOCAL_OUT]],
  ["srcnat", 100, [NF_INET_LOCAL_IN]],
];
const BRIDGE_PRIORITIES: Priorities = [
  ["dstnat", -300, [NF_INET_PRE_ROUTING]],
  ["filter", -200, ANY],
  ["out", 100, [NF_INET_LOCAL_OUT]],
  ["srcnat", 300, [NF_INET_POST_ROUTING]],
];

/** A priority within this distance of a named one is printed relative to that name. */
const NEAR = 10;

function prioritiesOf(family: NftFamily): Priorities {
  return family === "bridge" ? BRIDGE_PRIORITIES : PRIORITIES;
}

export function readPolicy(cursor: Cursor): boolean {
  if (cursor.take("accept")) return false;
  cursor.expect("drop");
  return true;
}

/** `type filter hook input priority 0`, `type filter hook ingress device eth0 priority -500` */
export function readHook(ns: NetNs, cursor: Cursor, family: NftFamily): NftBase {
  cursor.expect("type");
  const type = cursor.name();
  if (type.text !== "filter" && type.text !== "nat" && type.text !== "route")
    throw new NftTextError("unknown chain type", type);
  cursor.expect("hook");
  const hook = cursor.name();
  const number = HOOK_NAMES.indexOf(hook.text);
  if (number < 0) throw new NftTextError("unknown chain hook", hook);
  let devices: readonly NetDevice[] = [];
  if (cursor.take("devices")) devices = readDevices(ns, cursor);
  else if (cursor.take("device")) devices = [readDevice(ns, cursor)];
  const start = cursor.expect("priority");
  return {
    type: type.text,
    hook: number as Hook,
    priority: readPriority(cursor, family, number, start),
    devices,
  };
}

/** Parses a priority: a number, a name, or a name with an offset. */
export function readPriority(cursor: Cursor, family: NftFamily, hook: number, start: Token): number {
  if (cursor.take("-")) return -cursor.number();
  if (cursor.token.kind === "number") return cursor.number();
  const name = cursor.name();
  const names = family === "bridge" ? BRIDGE_PRIORITIES : [...PRIORITIES, ...NEWER_PRIORITIES];
  const found = names.find(([word, , hooks]) => word === name.text && hooks.includes(hook));
  const all = span(start, name);
  if (found === undefined) throw new NftTextError("invalid priority expression value in this context.", all);
  if (cursor.take("+")) return found[1] + cursor.number();
  return cursor.take("-") ? found[1] - cursor.number() : found[1];
}

export function priorityText(family: NftFamily, hook: number, priority: number): string {
  const near = prioritiesOf(family).find(
    ([, value, hooks]) => hooks.includes(hook) && Math.abs(priority - value) <= NEAR,
  );
  if (near === undefined) return String(priority);
  const [name, value] = near;
  if (priority === value) return name;
  return `${name} ${priority < value ? "-" : "+"} ${Math.abs(priority - value)}`;
}

/** `type filter hook ingress device "eth0" priority filter; policy accept;` */
export function hookText(family: NftFamily, base: NftBase, drops: boolean, numeric: boolean): string {
  const { type, hook, priority, devices } = base;
  const shown = numeric ? String(priority) : priorityText(family, hook, priority);
  const on =
    devices.length === 0
      ? ""
      : devices.length === 1
        ? ` device "${devices[0].name}"`
        : ` ${devicesText(devices)}`;
  return `type ${type} hook ${HOOK_NAMES[hook]}${on} priority ${shown}; policy ${drops ? "drop" : "accept"};`;
}

export function devicesText(devices: readonly NetDevice[]): string {
  const names = devices.map(({ name }) => name).sort();
  return `devices = { ${names.join(", ")} }`;
}

function readDevice(ns: NetNs, cursor: Cursor): NetDevice {
  const name = cursor.name();
  const dev = devLoad(ns, name.text);
  if (dev === undefined)
    throw new UnknownNameError("device", "Could not process rule: No such file or directory", name);
  return dev;
}

/** Parses `= { eth0, "eth1" }`. All devices must exist. */
export function readDevices(ns: NetNs, cursor: Cursor): readonly NetDevice[] {
  const devices: NetDevice[] = [];
  cursor.expect("=");
  cursor.expect("{");
  do {
    cursor.skipLines();
    if (cursor.is("}")) break;
    devices.push(readDevice(ns, cursor));
    cursor.skipLines();
  } while (cursor.take(","));
  cursor.expect("}");
  return devices;
}
