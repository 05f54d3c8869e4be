/** Lists the operator's VXLAN, GRE, IPIP and WireGuard devices, with their peers. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { makersOf } from "../../engine/core/provenance.ts";
import { type FdbDumpEntry, fdbDump } from "../../engine/ctl/fdb.ts";
import { NET_ADDR_SET } from "../../engine/ctl/link.ts";
import { neighbourDump } from "../../engine/ctl/neighbour.ts";
import { type IpTunnelParms, ipTunnelOf } from "../../engine/drivers/ip-tunnel.ts";
import { type WgDevice, wgOf } from "../../engine/drivers/wireguard/device.ts";
import type { WgPeer } from "../../engine/drivers/wireguard/peer.ts";
import { NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { VXLAN_DEFAULTS, type VxlanConfig, vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { GRE_CSUM, GRE_KEY } from "../../engine/wire/gre.ts";
import { formatIp, formatIpPort, formatIpPrefix, ipIsMulticast } from "../../engine/wire/ip-address.ts";
import { allowedOf, peerKey, peerStep, RETRY_S } from "../../inspect/causes/wireguard.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { ipAddr, ipLink, run, type Step, wait } from "../../inspect/fix/remedy.ts";
import { routeEdit } from "../../inspect/fix/route-edits.ts";
import { type Word, wordsOf } from "../../inspect/fix/shell-line.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, familiesIn } from "../../lab/network/underlay.ts";
import { type Clause, clauseOf, option, type Role } from "../../lab/rules/clause.ts";
import { deviceArguments } from "../../userland/net/ip/link-args.ts";
import { settingOf } from "./clauses.ts";
import { addedRoutes } from "./network-settings.ts";
import { type ListedSetting, macNumber, quoted, type Setting } from "./setting.ts";

/** The devices that a tunnel module creates when it loads. They stay down. */
export const FALLBACK_DEVICES = /^(tunl|gre|gretap|erspan)0$/;

type Options = Readonly<Record<string, string | number | boolean | undefined>>;

/** Returns the words of the options that are set. */
const optionsOf = (all: Options): string =>
  Object.entries(all)
    .flatMap(([name, value]) => (value ? (value === true ? name : `${name} ${value}`) : []))
    .join(" ");

const addressOf = (addr: number): string => (addr === 0 ? "" : formatIp(addr));

function vxlanOptions(cfg: VxlanConfig): Options {
  const { vni, remote, local, lower, dstPort, portMin, portMax, proxy, l2miss, l3miss, ttl, tos, ageingSec } =
    cfg;
  return {
    id: `${vni}`,
    [ipIsMulticast(remote) ? "group" : "remote"]: addressOf(remote),
    local: addressOf(local),
    dev: lower?.name,
    srcport: portMax > 0 && `${portMin} ${portMax}`,
    dstport: dstPort,
    nolearning: !cfg.learning,
    proxy,
    l2miss,
    l3miss,
    ttl: cfg.ttlInherit ? "inherit" : ttl,
    tos: tos === 1 ? "inherit" : tos && `0x${tos.toString(16)}`,
    df: ["", "set", "inherit"][cfg.df],
    ageing: ageingSec !== VXLAN_DEFAULTS.ageingSec && `${ageingSec}`,
    maxaddress: cfg.maxAddresses,
    noudpcsum: !cfg.udpCsum && cfg.family !== 6,
    udp6zerocsumtx: cfg.zeroCsum6Tx,
    udp6zerocsumrx: cfg.zeroCsum6Rx,
  };
}

function ipTunnelOptions(
  ns: NetNs,
  { remote, local, link, ttl, tos, iFlags, oFlags, iKey, oKey, ...rest }: IpTunnelParms,
): Options {
  const [ikey, okey] = [iFlags & GRE_KEY && `${iKey >>> 0}`, oFlags & GRE_KEY && `${oKey >>> 0}`];
  return {
    remote: addressOf(remote),
    local: addressOf(local),
    dev: ns.devices().find(({ ifindex }) => ifindex === link)?.name,
    ttl,
    tos: tos === 1 ? "inherit" : tos && `0x${tos.toString(16)}`,
    ...(ikey === okey ? { key: ikey } : { ikey, okey }),
    icsum: (iFlags & GRE_CSUM) !== 0,
    ocsum: (oFlags & GRE_CSUM) !== 0,
    nopmtudisc: !rest.pmtudisc,
    "ignore-df": rest.ignoreDf,
  };
}

/** Returns the entries that commands have added: those of a VXLAN device, and those that pin another device's address. */
export const addedFdbEntries = (ns: NetNs, only?: NetDevice): FdbDumpEntry[] =>
  fdbDump(ns, { dev: only }).filter(
    ({ dev, macHi, macLo, master, dst, state }) =>
      state !== "" && (dst !== null || (master !== null && (dev.addrHi !== macHi || dev.addrLo !== macLo))),
  );

/** Leaves out the entry that the option `remote` of a VXLAN device makes. */
const remoteEntries = (dev: NetDevice): FdbDumpEntry[] =>
  addedFdbEntries(dev.ns, dev).filter(
    ({ macHi, macLo, dst }) =>
      dst !== null && (macHi !== 0 || macLo !== 0 || dst !== vxlanOf(dev)!.cfg.remote),
  );

const fdbOptions = ({ dev, macHi, macLo, dst, port, vni, via }: FdbDumpEntry): Options => ({
  [formatMac(macHi, macLo)]: true,
  dev: dev.name,
  ...(dst === null ? { master: true } : { dst: formatIp(dst) }),
  port: port ?? 0,
  vni: vni ?? 0,
  via: via?.name,
});

export const fdbEdit = ({ ns, name }: NetDevice, verb: "append" | "del", text: string): Step[] =>
  run("interface", ns, name, "bridge", "fdb", verb, ...wordsOf(text));

export function fdbSetting(entry: FdbDumpEntry): Setting {
  const { dev, macHi, macLo, dst, state } = entry;
  const text = optionsOf(fdbOptions(entry));
  return {
    isAdditive: true,
    dev,
    // The default entry, and those of groups, take the frames for many addresses.
    mac: (macHi & 0x100) === 0 ? macNumber(macHi, macLo) || undefined : undefined,
    key: `fdb ${formatMac(macHi, macLo)} dev ${dev.name} ${dst === null}`,
    object: objectAt(dev.ns, "fdb", text),
    code: "no-neighbour",
    phrase: `the forwarding database entry \`${text}\``,
    set: fdbEdit(dev, "append", `${text} ${state}`),
    unset: fdbEdit(dev, "del", text),
  };
}

/** Linux cannot change the VNI or the port of a device. A new one needs all that the old one had, but a random MAC address is only the lab's. */
function recreation(dev: NetDevice, text: string): Step[] {
  const { ns, name, mtu, master, isUp } = dev;
  const ip = (line: string): Step[] => run("interface", ns, name, "ip", ...wordsOf(line));
  const address =
    dev.addrAssign === NET_ADDR_SET && /vxlan|tap/.test(dev.ops.kind) && formatMac(dev.addrHi, dev.addrLo);
  const neighbours = familiesIn(ns)
    .flatMap((family) => neighbourDump(ns, family))
    .filter((one) => one.dev === dev && one.nudState === NUD_PERMANENT);
  return [
    ...ip(`link del ${deviceArguments(name).join(" ")}`),
    ...ip(`link add ${deviceArguments(...text.split(" ")).join(" ")}`),
    ...ipLink(ns, name, optionsOf({ address, mtu, master: master?.name, up: isUp })),
    ...addressesIn(ns).flatMap((one) =>
      one.dev === dev ? ipAddr(ns, "add", formatIpPrefix(one.addr, one.prefixLen), name) : [],
    ),
    ...addedRoutes(ns).flatMap((route) => (route.dev === dev ? routeEdit(ns, "replace", route) : [])),
    ...remoteEntries(dev).flatMap((entry) => fdbEdit(dev, "append", optionsOf(fdbOptions(entry)))),
    ...neighbours.flatMap((one) =>
      ip(`neigh replace ${formatIp(one.ip)} lladdr ${formatMac(one.haHi, one.haLo)} dev ${name}`),
    ),
  ];
}

const clausesOf = (all: Options, roles: Readonly<Record<string, Role>>): Clause[] =>
  Object.entries(all).flatMap(([name, value]) =>
    name in roles && value ? option(name, [roles[name], `${value}`]) : [],
  );

const DEVICE: Readonly<Record<string, Role>> = {
  id: "id",
  key: "id",
  remote: "remote",
  group: "id",
  local: "source",
  dev: "device",
  dstport: "tunnel-port",
};

/** An option of `wg set`, for a device or one of its peers. */
type WgOption = readonly [peer: WgPeer | null, name: string, value: string];

export const wgSet = ({ dev: { ns, name } }: WgDevice, peer: WgPeer | null, ...words: Word[]): Step[] =>
  peer ? peerStep(peer, ...words) : run("wireguard", ns, name, "wg", "set", name, ...words);

function wgSetting(wg: WgDevice, [peer, name, value]: WgOption): Setting {
  const { dev } = wg;
  return {
    key: `${dev.name} ${name} ${peer && peerKey(peer)}`,
    object: objectAt(dev.ns, "tunnel", dev.name),
    code: name === "persistent-keepalive" ? "nat-expired" : name === "allowed-ips" ? "no-route" : "link-down",
    phrase: `the WireGuard ${name} ${value} on ${dev.name}`,
    set: wgSet(wg, peer, name, value),
    mayBeLearned: name === "endpoint",
  };
}

export function peerSetting(peer: WgPeer): Setting {
  const allowed = allowedOf(peer).join();
  return {
    ...wgSetting(peer.wg, [peer, "allowed-ips", allowed]),
    phrase: `a WireGuard peer of ${peer.wg.dev.name} with the allowed IPs ${allowed || "(none)"}`,
    unset: peerStep(peer, "remove"),
  };
}

/** Returns the port, the keepalives and the endpoints that are set. */
export function wireguardOptions(wg: WgDevice): Setting[] {
  const ofPeers = wg.peers.flatMap((peer): WgOption[] => [
    [peer, "persistent-keepalive", `${peer.keepaliveSec || ""}`],
    [peer, "endpoint", endpointOf(peer)],
  ]);
  const all: WgOption[] = [[null, "listen-port", wg.hasRandomPort ? "" : `${wg.port}`], ...ofPeers];
  return all.filter(([, , value]) => value !== "").map((one) => wgSetting(wg, one));
}

const endpointOf = ({ endpoint: { addr, port } }: WgPeer): string =>
  addr === 0 ? "" : formatIpPort(addr, port);

function listedWireguard(wg: WgDevice): ListedSetting[] {
  const { dev } = wg;
  const listed = (own: WgOption, clauses: readonly Clause[]): ListedSetting => {
    const [peer, name, value] = own;
    const title = peer ? `A WireGuard peer of ${dev.name}` : `The WireGuard device ${dev.name}`;
    const pause = name === "allowed-ips" ? [] : wait(RETRY_S);
    const replace = (text: string): Step[] => [...wgSet(wg, peer, ...wordsOf(text)), ...pause];
    const listing = {
      ns: dev.ns,
      dev,
      title,
      makers: makersOf(dev, "wireguard"),
      text: `${name} ${value}`,
      replace,
    };
    const object = name === "allowed-ips" && { object: objectAt(dev.ns, name, value) };
    return settingOf({ ...wgSetting(wg, own), ...listing, ...object }, clauses);
  };
  return [
    listed(
      [null, "listen-port", `${wg.port}`],
      option("listen-port", ["tunnel-port", !wg.hasRandomPort && wg.port]),
    ),
    ...wg.peers.flatMap((peer) => {
      const [{ addr, port }, allowed] = [peer.endpoint, allowedOf(peer)];
      const prefixes = allowed.length === 0 ? [] : [clauseOf("peer", "allowed-ips", () => allowed)];
      const remote = option("endpoint", ["remote", formatIp(addr)], ["tunnel-port", port]);
      return [
        listed([peer, "allowed-ips", allowed.join()], prefixes),
        ...(addr === 0 ? [] : [listed([peer, "endpoint", endpointOf(peer)], remote)]),
      ];
    }),
  ];
}

function settingsOf(dev: NetDevice): ListedSetting[] {
  const { ns, name, ops } = dev;
  const [vxlan, tunnel, wg] = [vxlanOf(dev), ipTunnelOf(dev), wgOf(dev)];
  if (wg !== null) return listedWireguard(wg);
  const options = vxlan ? vxlanOptions(vxlan.cfg) : tunnel && ipTunnelOptions(ns, tunnel.parms);
  if (options === null) return [];
  const text = `${name} type ${ops.kind} ${optionsOf(options)}`;
  const [removal, ...set] = recreation(dev, text);
  const device = quoted("tunnel", {
    ns,
    dev,
    key: `${name} tunnel`,
    set,
    unset: [removal],
    isExclusive: true,
    object: objectAt(ns, "tunnel", name),
    code: "link-down",
    title: `The tunnel ${name}`,
    makers: makersOf(dev, "tunnel"),
    text,
    replace: (other) => recreation(dev, other),
  });
  const entries = remoteEntries(dev).map((entry) => {
    const [own, values] = [fdbSetting(entry), fdbOptions(entry)];
    const append = (other: string): Step[] => fdbEdit(dev, "append", other);
    const listing = {
      ns,
      title: "An FDB entry",
      makers: makersOf(dev, "fdb"),
      text: optionsOf(values),
      replace: (other: string) => [...own.unset!, ...append(other)],
      extend: entry.macHi === 0 && entry.macLo === 0 ? append : undefined,
    };
    return settingOf(
      { ...own, ...listing },
      clausesOf(values, { dst: "remote", port: "tunnel-port", vni: "id" }),
    );
  });
  return [settingOf(device, clausesOf(options, DEVICE)), ...entries];
}

export const isOperatorsDevice = (lab: Lab, dev: NetDevice): boolean =>
  !lab.orchestrators.isInternalDevice(dev) && !FALLBACK_DEVICES.test(dev.name);

export const tunnelSettings = (lab: Lab, ns: NetNs): ListedSetting[] =>
  ns.devices().flatMap((dev) => (isOperatorsDevice(lab, dev) ? settingsOf(dev) : []));
