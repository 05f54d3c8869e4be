/** Lists the edits of kernel parameters, interfaces, queues, neighbours, forwarding databases, IPVS and IPsec. */

import { bridgePortOf } from "../../engine/bridge/br-private.ts";
import { IFF_NOARP, type NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { fdbDump } from "../../engine/ctl/fdb.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import { neighbourDump } from "../../engine/ctl/neighbour.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import { NUD_NOARP, NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { FORWARD_OPTION } from "../../userland/net/ipvsadm/render.ts";
import { parameterCode } from "../diagnosis/parameters.ts";
import { bridgeLink, ipLink, run, step, sysctl } from "../diagnosis/remedy.ts";
import { wordsOf } from "../diagnosis/shell-line.ts";
import type { CauseCode } from "../diagnosis/types.ts";
import { attachmentsIn, forwardingName, isTunnelDevice, segmentOf } from "../diagnosis/underlay.ts";
import { isInternet } from "../exchange/internet.ts";
import { isBalancer } from "../inventory.ts";
import { type Edit, edit, type Rank, type Site } from "./edit.ts";

/** Counters, aliases, and the values for interfaces that do not exist yet. */
const NOT_SETTINGS = /_count$|^net\.nf_|\.conf\.default\.|\.all\.forwarding|mc_forwarding/;
export const isSetting = (name: string): boolean => name.startsWith("net.") && !NOT_SETTINGS.test(name);
const FORWARDING = /^net\.ipv4\.(ip_forward|conf\..*\.forwarding)$/;
/** The devices that a tunnel module creates when it loads. They stay down. */
export const FALLBACK_DEVICES = /^(tunl|gre|gretap|erspan)0$/;

function parameterEdit({ lab, ns, peers, fresh }: Site, name: string): Edit | [] {
  const general = name.replace(/\.(conf|neigh)\.(?!all\.)[^.]+/, ".$1.default");
  const valueIn = (other: NetNs): string | undefined => {
    const key = [name, general].find((one) => other.sysctl.has(one));
    return key && other.sysctl.get(key).replaceAll("\t", " ");
  };
  const value = valueIn(ns)!;
  const change = (code: CauseCode, rank: Rank, wanted: string): Edit =>
    edit(ns, code, rank, `has ${name} = ${value} instead of ${wanted}`, sysctl(ns, name, wanted));
  if (FORWARDING.test(name)) {
    const isImplied = name !== forwardingName(0) && ns.sysctl.get(forwardingName(0)) === "0";
    const forwards = ns.name === "host" || isBalancer(lab.orchestrators.roleOf(ns.name));
    // A host with one interface can relay packets that a wrong route sends to it, but was hardly meant to.
    const isRouting = lab.spec.machines.some((one) => one.name === ns.kernel.name && one.forward);
    const rank = ns.name === "host" && !isRouting && attachmentsIn(ns).length === 1 ? "ordinary" : "unusual";
    return value === "0" && forwards && !isImplied ? change("forwarding-off", rank, "1") : [];
  }
  const [usual, initial] = [peers.flatMap((peer) => valueIn(peer) ?? []), valueIn(fresh)];
  if (usual.length > 0 && !usual.includes(value))
    return change(parameterCode(name), value === initial ? "plausible" : "unusual", usual[0]);
  return initial === undefined || initial === value ? [] : change(parameterCode(name), "ordinary", initial);
}

export const parameters = (site: Site): Edit[] =>
  site.ns.sysctl
    .names()
    .filter(isSetting)
    .flatMap((name) => parameterEdit(site, name));

function deviceEdits({ lab, ns, peers }: Site, dev: NetDevice): Edit[] {
  const { name, mtu, isUp, flags, ops } = dev;
  const set = (code: CauseCode, state: string, setting: string, rank: Rank = "unusual"): Edit =>
    edit(ns, code, rank, `has ${state} on ${name}`, ipLink(ns, name, setting));
  const ends = segmentOf(lab, dev)?.ports.map((port) => port.dev) ?? [vethPeer(dev) ?? []].flat();
  const alike = ends.length > 0 ? ends : peers.flatMap((peer) => peer.device(name) ?? []);
  const others = alike.filter((one) => one !== dev && !isInternet(one.ns.kernel.name)).map((one) => one.mtu);
  const usualMtu = others.includes(mtu) ? undefined : others[0];
  const [qdisc] = qdiscsOf(dev);
  const port = bridgePortOf(dev);
  return [
    !isUp && !FALLBACK_DEVICES.test(name) && ops.kind !== "dummy" && set("link-down", "the state DOWN", "up"),
    usualMtu !== undefined &&
      set(
        "mtu",
        `mtu ${mtu} instead of ${usualMtu}`,
        `mtu ${usualMtu}`,
        mtu < usualMtu ? "unusual" : "ordinary",
      ),
    (flags & IFF_NOARP) !== 0 &&
      dev.hardHeaderLen > 0 &&
      ops.kind !== "dummy" &&
      set("no-neighbour", "the flag NOARP", "arp on"),
    qdisc !== undefined &&
      edit(
        ns,
        "loss",
        "unusual",
        `has the qdisc ${qdisc.kind} on ${name}`,
        run("interface", ns, name, "tc", "qdisc", "del", "dev", name, "root"),
      ),
    port?.isolated &&
      edit(
        ns,
        "firewall",
        "unusual",
        `has the bridge port ${name} isolated`,
        bridgeLink(dev, "isolated off"),
      ),
  ].flatMap((one) => one || []);
}

export const devices = (site: Site): Edit[] => site.ns.devices().flatMap((dev) => deviceEdits(site, dev));

/** The entries of a VXLAN device are compared with the orchestrator's state instead. */
export const neighbours = ({ ns }: Site): Edit[] =>
  neighbourDump(ns)
    .filter(
      ({ nudState, dev }) =>
        (nudState & (NUD_PERMANENT | NUD_NOARP)) !== 0 &&
        dev.name !== "lo" &&
        !isTunnelDevice(dev) &&
        (dev.flags & IFF_NOARP) === 0,
    )
    .map(({ dev, ip, haHi, haLo }) => {
      const entry = `${formatIp(ip)} dev ${dev.name}`;
      const steps = run("entry", ns, formatIp(ip), "ip", "neigh", "del", ...wordsOf(entry));
      return edit(
        ns,
        "no-neighbour",
        "unusual",
        `has the permanent neighbour entry \`${entry} lladdr ${formatMac(haHi, haLo)}\``,
        steps,
      );
    });

/** Returns the entries that pin the address of another device to a bridge port. */
export const bridgeEntries = ({ ns }: Site): Edit[] =>
  fdbDump(ns).flatMap(({ dev, macHi, macLo, master, state }) => {
    if (state === "" || master === null || (dev.addrHi === macHi && dev.addrLo === macLo)) return [];
    const entry = `${formatMac(macHi, macLo)} dev ${dev.name} master`;
    const steps = run("entry", ns, entry, "bridge", "fdb", "del", ...wordsOf(entry));
    return edit(ns, "no-neighbour", "unusual", `has the FDB entry \`${entry} ${state}\``, steps);
  });

/** Returns the real servers that are drained, limited, or reached by another method than masquerading. */
export const realServers = ({ ns }: Site): Edit[] =>
  serviceList(ns).flatMap(({ key, dests }) => {
    const service =
      key.fwmark === 0
        ? `${key.protocol === IPPROTO_UDP ? "-u" : "-t"} ${formatIpPort(key.addr, key.port)}`
        : `-f ${key.fwmark}`;
    return dests.flatMap(({ addr, port, forward, weight }) => {
      const [server, method] = [`${service} -r ${formatIpPort(addr, port)}`, FORWARD_OPTION[forward]];
      if (weight > 0 && method === "-m") return [];
      const wanted = weight === 0 ? `${method} -w 1` : `-m -w ${weight}`;
      const steps = step("ipvs", ns, formatIpPort(addr, port), `ipvsadm -e ${server} ${wanted}`);
      return edit(
        ns,
        "no-backend",
        "plausible",
        `has the real server \`${server} ${method} -w ${weight}\``,
        steps,
      );
    });
  });
