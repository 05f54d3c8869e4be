/** Lists the settings of a namespace, each with the commands that make and remove it. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { fdbDump } from "../../engine/ctl/fdb.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { formatIp, formatIpPrefix, ipFamily, ipNetwork } from "../../engine/wire/ip-address.ts";
import { allowedOf, peerKey, peerStep } from "../../inspect/causes/wireguard.ts";
import { type FaultObject, objectAt, parameterObject } from "../../inspect/failure/object.ts";
import { parameterCode } from "../../inspect/fix/parameters.ts";
import { ipAddr, ipLink, ipRoute, run, type Step, step, sysctl } from "../../inspect/fix/remedy.ts";
import { policyRuleEdit, routeEdit } from "../../inspect/fix/route-edits.ts";
import { wordsOf } from "../../inspect/fix/shell-line.ts";
import type { CauseCode } from "../../inspect/types.ts";
import { addressesIn, subnetText } from "../../lab/network/underlay.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import {
  addedRoutes,
  listedAddress,
  listedPolicyRule,
  listedRoute,
  policyRules,
} from "./network-settings.ts";
import type { Listed } from "./setting.ts";
import { FALLBACK_DEVICES } from "./tunnel-settings.ts";

export interface Setting {
  /** Settings with the same key replace each other. */
  readonly key: string;
  readonly object: FaultObject;
  readonly code: CauseCode;
  /** A noun phrase that follows "has". It includes the value. */
  readonly text: string;
  /** The steps that make and remove it; absent if that is never a repair. */
  readonly set?: Step[];
  readonly unset?: Step[];
  /** Making it leaves another value in place. */
  readonly isAdditive?: true;
  /** Another value must be removed first. */
  readonly isExclusive?: true;
  /** Packets can change it, as they do the endpoint of a WireGuard peer. */
  readonly mayBeLearned?: boolean;
  /** It only holds rules or elements. */
  readonly isContainer?: true;
  /** The interface that it belongs to. With `isDevice`, it is the existence of that interface. */
  readonly dev?: NetDevice | null;
  readonly isDevice?: true;
  /** The steps for a rule depend on its neighbours. */
  readonly rule?: RuleView;
  readonly listed?: Listed;
  /** The destinations of a route. */
  readonly prefix?: { readonly addr: number; readonly prefixLen: number };
  /** Present if the setting is an address of an interface. */
  readonly address?: { readonly addr: number; readonly dev: NetDevice };
}

/** Counters, and the parameters that `ip_forward` sets. A detector knows when forwarding is off. */
const DERIVED_PARAMETERS = /_count$|forward|all\.accept_redirects/;

export function parametersOf(ns: NetNs): Map<string, string> {
  const names = ns.sysctl.names().filter((name) => name.startsWith("net.") && !DERIVED_PARAMETERS.test(name));
  return new Map(names.map((name) => [name, ns.sysctl.get(name).replaceAll("\t", " ")]));
}

export const parameterSetting = (ns: NetNs, key: string, value: string): Setting => ({
  key,
  object: parameterObject(ns, key),
  code: parameterCode(key),
  text: `${key} set to ${value}`,
  set: sysctl(ns, key, value),
});

const described = new WeakMap<object, Map<string, Setting[]>>();

/** Every line lists all settings of its machine, so each object is described only once in each `state`. */
function once(object: object, state: readonly unknown[], describe: () => Setting[]): Setting[] {
  if (!described.has(object)) described.set(object, new Map());
  const byState = described.get(object)!;
  const key = state.join();
  if (!byState.has(key)) byState.set(key, describe());
  return byState.get(key)!;
}

/** Describes an object that the corrections list too, in the words of its own tool. */
export const quoted = (noun: string, listed: Listed): Omit<Setting, "key"> => ({
  object: listed.object,
  code: listed.code,
  text: `the ${noun} \`${listed.text}\``,
  listed,
});

/** Describes a setting that is only ever removed. */
const defect = (object: FaultObject, code: CauseCode, text: string, unset: Step[]): Setting => ({
  key: text,
  object,
  code,
  text,
  unset,
});

function deviceSettings(dev: NetDevice): Setting[] {
  const qdisc = qdiscsOf(dev).find(({ handle }) => handle !== 0)?.kind;
  const state = [dev.ns.id, dev.name, dev.mtu, dev.addrHi, dev.addrLo, dev.master?.name, dev.isUp, qdisc];
  return once(dev, state, () => describeDevice(dev, qdisc));
}

function describeDevice(dev: NetDevice, qdisc: string | undefined): Setting[] {
  const { ns, name, mtu, master } = dev;
  const attribute = (code: CauseCode, option: string, noun: string, value: string | number): Setting => ({
    key: `${name} ${option}`,
    object: objectAt(ns, code === "mtu" ? "mtu" : "interface", name),
    code,
    text: `the ${noun} ${value} on ${name}`,
    set: ipLink(ns, name, `${option} ${value}`),
  });
  const unqueue = run("interface", ns, name, "tc", "qdisc", "del", "dev", name, "root");
  const isDown = !dev.isUp && !FALLBACK_DEVICES.test(name);
  return [
    attribute("mtu", "mtu", "MTU", mtu),
    attribute("no-neighbour", "address", "MAC address", formatMac(dev.addrHi, dev.addrLo)),
    master && attribute("link-down", "master", "master", master.name),
    isDown &&
      defect(
        objectAt(ns, "interface", name),
        "link-down",
        `the interface ${name} down`,
        ipLink(ns, name, "up"),
      ),
    qdisc &&
      defect(objectAt(ns, "qdisc", name), "loss", `a ${qdisc} queueing discipline on ${name}`, unqueue),
  ].flatMap((setting) => (setting ? { ...setting, dev } : []));
}

const peers = (dev: NetDevice): Setting[] =>
  (wgOf(dev)?.peers ?? []).map((peer) => {
    const allowed = allowedOf(peer).join(",");
    return {
      key: `${dev.name} peer ${peerKey(peer)}`,
      object: objectAt(dev.ns, "tunnel", dev.name),
      code: "no-route",
      text: `a WireGuard peer of ${dev.name} with the allowed IPs ${allowed || "(none)"}`,
      set: peerStep(peer, "allowed-ips", allowed),
      unset: peerStep(peer, "remove"),
    };
  });

/** An address brings its connected route, so that route is a setting of its own only while it is missing. */
const addresses = (ns: NetNs): Setting[] =>
  addressesIn(ns).flatMap((own): Setting[] => {
    const { dev, addr, prefixLen } = own;
    const [cidr, subnet] = [formatIpPrefix(addr, prefixLen), subnetText(own)];
    const [address] = once(dev, [ns.id, dev.name, cidr], () => [
      {
        ...quoted("address", listedAddress(own)),
        isAdditive: true,
        key: `${dev.name} ${addr}`,
        code: "no-route",
        text: `the address ${cidr} on ${dev.name}`,
        set: ipAddr(ns, "add", cidr, dev.name),
        unset: ipAddr(ns, "del", cidr, dev.name),
        address: own,
        dev,
      },
    ]);
    const network = ipNetwork(addr, prefixLen);
    const isRouted = routeDump(ns, ipFamily(addr)).some(
      (route) => route.dev === dev && route.prefixLen === prefixLen && route.dst === network,
    );
    if (isRouted || !dev.isUp || cidr === formatIpPrefix(addr)) return [address];
    const unset = ipRoute(ns, "add", subnet, `dev ${dev.name} src ${formatIp(addr)}`);
    return [
      address,
      {
        ...defect(
          objectAt(ns, "route", subnet),
          "no-route",
          `no route to the subnet ${subnet} of ${dev.name}`,
          unset,
        ),
        dev,
      },
    ];
  });

const routes = (ns: NetNs): Setting[] =>
  addedRoutes(ns).flatMap((route) =>
    once(
      route,
      [route, ...route.paths].map(({ dev }) => dev?.name),
      () => [
        {
          ...quoted("route", listedRoute(ns, route)),
          key: `route${route.family ?? 4} ${route.table} ${route.dst}/${route.prefixLen} ${route.metric}`,
          dev: route.dev,
          prefix: { addr: route.dst, prefixLen: route.prefixLen },
          set: routeEdit(ns, "replace", route),
          unset: routeEdit(ns, "del", route),
        },
      ],
    ),
  );

const rules = (ns: NetNs): Setting[] =>
  policyRules(ns).flatMap((rule) =>
    once(rule, [], () => {
      const listed = listedPolicyRule(ns, rule);
      return [
        {
          ...quoted("policy rule", listed),
          key: `rule${rule.family ?? 4} ${listed.text}`,
          set: policyRuleEdit(ns, "add", rule),
          unset: policyRuleEdit(ns, "del", rule),
        },
      ];
    }),
  );

/** Returns the entries that someone has added: those of a VXLAN device, and those that pin another device's address. */
const fdbEntries = (ns: NetNs): Setting[] =>
  fdbDump(ns).flatMap(({ dev, macHi, macLo, master, dst, via, state }): Setting[] => {
    const isOwn = dev.addrHi === macHi && dev.addrLo === macLo;
    if (state === "" || (dst === null && (master === null || isOwn))) return [];
    const entry = `${formatMac(macHi, macLo)} dev ${dev.name}`;
    const text = `${entry} ${dst === null ? "master" : `dst ${formatIp(dst)}`}${via === null ? "" : ` via ${via.name}`}`;
    return [
      {
        isAdditive: true,
        dev,
        key: `fdb ${entry} ${dst === null}`,
        object: objectAt(ns, "fdb", text),
        code: "no-neighbour",
        text: `the forwarding database entry \`${text}\``,
        set: run("interface", ns, entry, "bridge", "fdb", "append", ...wordsOf(text), state),
        unset: run("interface", ns, entry, "bridge", "fdb", "del", ...wordsOf(text)),
      },
    ];
  });

/** Returns the entries of a machine's /etc/hosts. */
export const hostEntries = (ns: NetNs, file: string = ""): Setting[] =>
  [...file.matchAll(/^([\da-f.:]+)[ \t]+([\w.-]+)/gm)].map(([, address, name]) => {
    const unset = step("file", ns, "hosts", `sed -i '/^${address}[[:space:]]*${name}/d' /etc/hosts`);
    return defect(objectAt(ns, "name", name), "dns", `the entry \`${address} ${name}\` in /etc/hosts`, unset);
  });

/** Returns the settings in an order in which they can be made, without sysctls and netfilter's rules. Traces name the rules. */
export function settingsOf(ns: NetNs): Setting[] {
  const perDevice = (list: (dev: NetDevice) => Setting[]) => () => ns.devices().flatMap(list);
  const lists = [perDevice(deviceSettings), addresses, fdbEntries, perDevice(peers), routes, rules];
  return lists.flatMap((list) => list(ns));
}
