/** Lists the operator's VXLAN, GRE, IPIP and WireGuard devices, with their peers. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { makersOf } from "../../engine/core/provenance.ts";
import { fdbDump } from "../../engine/ctl/fdb.ts";
import { neighbourDump } from "../../engine/ctl/neighbour.ts";
import { type IpTunnelParms, ipTunnelOf } from "../../engine/drivers/ip-tunnel.ts";
import { type WgDevice, wgOf } from "../../engine/drivers/wireguard/device.ts";
import { NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { type VxlanConfig, vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { GRE_CSUM, GRE_KEY } from "../../engine/wire/gre.ts";
import { formatIp, formatIpPort, formatIpPrefix, ipIsMulticast } from "../../engine/wire/ip-address.ts";
import { allowedOf, peerStep } from "../../inspect/causes/wireguard.ts";
import { type FaultObject, objectAt } from "../../inspect/failure/object.ts";
import { ipAddr, ipLink, run, type Step, wait } from "../../inspect/fix/remedy.ts";
import { routeEdit } from "../../inspect/fix/route-edits.ts";
import { wordsOf } from "../../inspect/fix/shell-line.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, familiesIn } from "../../lab/network/underlay.ts";
import { type Clause, clauseOf, option, type Role } from "../../lab/rules/clause.ts";
import { deviceArguments } from "../../userland/net/ip/link-args.ts";
import { settingOf } from "./clauses.ts";
import { addedRoutes } from "./network-settings.ts";
import type { Listed, Setting } from "./setting.ts";

/** WireGuard starts no handshake sooner after a failed one. */
export const HANDSHAKE_S = 6;
/** The devices that a tunnel module creates when it loads. They stay down. */
export const FALLBACK_DEVICES = /^(tunl|gre|gretap|erspan)0$/;
const DEFAULT_AGEING_S = 300;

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
    ageing: ageingSec !== DEFAULT_AGEING_S && `${ageingSec}`,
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

/** Returns the entries that commands have added to a VXLAN device. */
const fdbEntries = (dev: NetDevice): Options[] =>
  fdbDump(dev.ns, { dev }).flatMap(({ macHi, macLo, dst, port, vni, via, state }) =>
    dst === null || state === "" || (macHi === 0 && macLo === 0 && dst === vxlanOf(dev)!.cfg.remote)
      ? []
      : {
          [formatMac(macHi, macLo)]: true,
          dev: dev.name,
          dst: formatIp(dst),
          port: port ?? 0,
          vni: vni ?? 0,
          via: via?.name,
        },
  );

export const fdbEdit = ({ ns, name }: NetDevice, verb: "append" | "del", text: string): Step[] =>
  run("interface", ns, name, "bridge", "fdb", verb, ...wordsOf(text));

/** Linux cannot change the VNI or the port of a device. A new one needs all that the old one had, and its peers know its MAC address. */
function recreation(dev: NetDevice, text: string): Step[] {
  const { ns, name, mtu, master, isUp } = dev;
  const ip = (line: string): Step[] => run("interface", ns, name, "ip", ...wordsOf(line));
  const address =
    dev.hardHeaderLen > 0 && /vxlan|tap/.test(dev.ops.kind) && formatMac(dev.addrHi, dev.addrLo);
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
    ...fdbEntries(dev).flatMap((entry) => fdbEdit(dev, "append", optionsOf(entry))),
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

const settingOn = (
  dev: NetDevice,
  object: FaultObject,
  title: string,
  text: string,
  clauses: readonly Clause[],
  replace: Listed["replace"],
): Setting => {
  const code =
    object.kind === "allowed-ips" ? "no-route" : object.kind === "fdb" ? "no-neighbour" : "link-down";
  const makers = makersOf(dev, wgOf(dev) === null ? object.kind : "wireguard");
  return { ...settingOf({ ns: dev.ns, object, code, title, makers, text, replace }, clauses), dev };
};

function wireguardSettings(wg: WgDevice): Setting[] {
  const { dev } = wg;
  const { ns, name } = dev;
  const object = objectAt(ns, "tunnel", name);

  return [
    settingOn(
      dev,
      object,
      `The WireGuard device ${name}`,
      `listen-port ${wg.port}`,
      option("listen-port", ["tunnel-port", !wg.hasRandomPort && wg.port]),
      (text) => [...run("wireguard", ns, name, "wg", "set", name, ...wordsOf(text)), ...wait(HANDSHAKE_S)],
    ),
    ...wg.peers.flatMap((peer) => {
      const [title, { addr, port }, allowed] = [
        `A WireGuard peer of ${name}`,
        peer.endpoint,
        allowedOf(peer).join(),
      ];
      const replace = (text: string): Step[] => peerStep(peer, ...wordsOf(text));
      return [
        settingOn(
          dev,
          objectAt(ns, "allowed-ips", allowed),
          title,
          `allowed-ips ${allowed}`,
          allowed === "" ? [] : [clauseOf("peer", "allowed-ips", () => allowedOf(peer))],
          replace,
        ),
        ...(addr === 0
          ? []
          : [
              settingOn(
                dev,
                object,
                title,
                `endpoint ${formatIpPort(addr, port)}`,
                option("endpoint", ["remote", formatIp(addr)], ["tunnel-port", port]),
                (text) => [...replace(text), ...wait(HANDSHAKE_S)],
              ),
            ]),
      ];
    }),
  ];
}

function settingsOf(dev: NetDevice): Setting[] {
  const { ns, name, ops } = dev;
  const [vxlan, tunnel, wg, object] = [
    vxlanOf(dev),
    ipTunnelOf(dev),
    wgOf(dev),
    objectAt(ns, "tunnel", name),
  ];
  if (wg !== null) return wireguardSettings(wg);
  const options = vxlan ? vxlanOptions(vxlan.cfg) : tunnel && ipTunnelOptions(ns, tunnel.parms);
  if (options === null) return [];
  return [
    settingOn(
      dev,
      object,
      `The tunnel ${name}`,
      `${name} type ${ops.kind} ${optionsOf(options)}`,
      clausesOf(options, DEVICE),
      (text) => recreation(dev, text),
    ),
    ...fdbEntries(dev).map((entry) =>
      settingOn(
        dev,
        objectAt(ns, "fdb", optionsOf(entry)),
        "An FDB entry",
        optionsOf(entry),
        clausesOf(entry, { dst: "remote", port: "tunnel-port", vni: "id" }),
        (text) => [...fdbEdit(dev, "del", optionsOf(entry)), ...fdbEdit(dev, "append", text)],
      ),
    ),
  ];
}

export const tunnelSettings = (lab: Lab, ns: NetNs): Setting[] =>
  ns
    .devices()
    .filter((dev) => !lab.orchestrators.isInternalDevice(dev) && !FALLBACK_DEVICES.test(dev.name))
    .flatMap(settingsOf);
