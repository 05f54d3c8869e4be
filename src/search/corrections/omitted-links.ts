/** Completes the addresses, bridge ports and tunnel settings that other objects expect. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { wgAllowedIps } from "../../engine/ctl/wireguard.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import {
  formatIp,
  formatIpPort,
  formatIpPrefix,
  type IpAddr,
  isIp6,
  parseIp,
} from "../../engine/wire/ip-address.ts";
import { isRealServersVip } from "../../inspect/causes/address-owner.ts";
import { peerFor, peerStep, RETRY_S } from "../../inspect/causes/wireguard.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { ipAddr, ipLink, type Step, wait } from "../../inspect/fix/remedy.ts";
import { addressesIn, contains, isTunnelDevice, routeTo, segmentOf } from "../../lab/network/underlay.ts";
import { distinct } from "../../util/group-by.ts";
import { type Edit, withRemedyFields } from "../listers/edit.ts";
import { bare, type Configuration } from "../settings/configuration.ts";
import { fieldsOf, valuesOf } from "../settings/setting.ts";
import { fdbEdit, isOperatorsDevice, wgSet } from "../settings/tunnel-settings.ts";
import { COSTS, completion, corrected, type Scene, USELESS } from "./correction.ts";
import { otherEnds, remoteAddresses } from "./tunnel-ends.ts";

const isUnaddressed = ({ addresses }: Configuration, dev: NetDevice): boolean =>
  dev.master === null && !addresses.some((one) => one.dev === dev);

const ownDevices = ({ lab, namespaces }: Configuration): NetDevice[] =>
  namespaces.flatMap((ns) => ns.devices()).filter((dev) => dev.name !== "lo" && isOperatorsDevice(lab, dev));

/** A device has neither an address nor a bridge. */
const bridgePorts = ({ config }: Scene): Edit[] =>
  ownDevices(config)
    .filter((dev) => dev.ops.kind !== "bridge" && isUnaddressed(config, dev))
    .flatMap(({ ns, name }) =>
      ownDevices(config)
        .filter((one) => one.ns === ns && one.ops.kind === "bridge")
        .map((bridge) =>
          completion(
            objectAt(ns, "interface", name),
            "link-down",
            `has ${name} without an address, and in no bridge`,
            ipLink(ns, name, `master ${bridge.name}`),
          ),
        ),
    );

/** A director calls its virtual IP from that address, and a real server takes such a packet for its own. */
function forDirector(edit: Edit, vip: IpAddr): Edit {
  const note = `The director itself can no longer call ${formatIp(vip)}.`;
  return withRemedyFields(edit, { formerAddresses: [vip], note });
}

/**
 * Nobody has an address that a packet or an object calls, or only real servers have their silent copies. Its owner is
 * a device without one, or the machine whose rules name it.
 */
function absentAddresses({ config, packets }: Scene): Edit[] {
  const called = [
    ...config.settings.flatMap((one) => valuesOf(one, "gateway", "source")),
    ...packets.map(({ after }) => after.dst!),
  ];
  return distinct(called)
    .filter(
      (one) => parseIp(one) !== null && config.within(one).every((own) => isRealServersVip(config.lab, own)),
    )
    .flatMap((text) => {
      const address = parseIp(text)!;
      const links = config.addresses.filter((one) => one.addr !== address && contains(one, address));
      if (links.length === 0) return [];
      const names = (ns: NetNs): boolean =>
        config
          .in(ns)
          .some(
            (one) =>
              one.rule?.stage !== "filter" &&
              one.dev === undefined &&
              valuesOf(one, "dst").some((value) => bare("dst", value) === text),
          );
      const devices = [
        ...links.filter(({ dev }) => names(dev.ns)).map(({ dev }) => dev),
        ...ownDevices(config).filter(
          (dev) =>
            isUnaddressed(config, dev) &&
            !segmentOf(config.lab, dev) &&
            !links.some((one) => one.dev.ns === dev.ns),
        ),
      ];
      const isShared = config.within(text).length > 0;
      const edits = devices.map(({ ns, name }) =>
        completion(
          objectAt(ns, "address", text),
          "no-neighbour",
          `does not have ${text}, and no other machine answers ${isIp6(address) ? "neighbour solicitations" : "ARP"} for it`,
          ipAddr(ns, "add", formatIpPrefix(address, links[0].prefixLen), name),
        ),
      );
      return isShared ? edits.map((edit) => forDirector(edit, address)) : edits;
    });
}

/** A tunnel lacks a peer or an option that its other ends have. */
const tunnelEnds = ({ config }: Scene): Edit[] =>
  config.settings
    .filter(({ object, dev }) => object.kind === "tunnel" && wgOf(dev!) === null)
    .flatMap((setting) => {
      const { ns, dev, text } = setting;
      const ends = otherEnds(config, setting);
      const known = config.in(ns).flatMap((one) => (one.dev === dev ? valuesOf(one, "remote") : []));
      const calls = (end: NetNs): boolean => known.some((one) => config.owns(end, one));
      const peers = remoteAddresses(config, setting).filter(
        (one) => !calls(one.dev.ns) && routeTo(ns, one.addr) && ends.some((end) => end.ns === one.dev.ns),
      );
      const usesFdb = config.settings.some(({ object }) => object.kind === "fdb");
      const keys = fieldsOf(setting, "id").length > 0 ? [] : ends.flatMap((one) => valuesOf(one, "id"));
      return [
        ...keys.map((key) =>
          corrected(
            setting,
            `${text} key ${key}`,
            `has no key, but ${ends[0].object.machine} has ${key}`,
            USELESS,
          ),
        ),
        ...peers.flatMap(({ addr, machine }) => {
          const entry = `00:00:00:00:00:00 dev ${dev!.name} dst ${formatIp(addr)}`;
          if (usesFdb && vxlanOf(dev!))
            return completion(
              objectAt(ns, "fdb", entry),
              "no-neighbour",
              `does not flood the frames of the VXLAN device ${dev!.name} to ${machine}`,
              fdbEdit(dev!, "append", entry),
              { cost: COSTS.omitted + 1 },
            );
          return known.length > 0
            ? []
            : corrected(
                setting,
                `${text} remote ${formatIp(addr)}`,
                "has no remote address, so it sends nothing to unknown hosts",
                {
                  ...USELESS,
                  ...(vxlanOf(dev!) && { doubt: "the author may have meant to add FDB entries instead" }),
                },
              );
        }),
      ];
    });

/** A WireGuard device lacks what its peer's settings expect: an address, a fixed port, or an endpoint on either side. */
function wireguardEnds({ config }: Scene): Edit[] {
  const all = ownDevices(config).flatMap((dev) => wgOf(dev) ?? []);
  return all.flatMap((wg) =>
    all.flatMap((remote) => {
      const [own, theirs] = [peerFor(wg, remote), peerFor(remote, wg)];
      if (own === undefined || theirs === undefined) return [];
      const [{ ns, name }, other] = [wg.dev, remote.dev.ns.kernel.name];
      const lack = (what: string, steps: readonly Step[]): Edit =>
        completion(
          objectAt(ns, "tunnel", name),
          "link-down",
          `has no ${what} on ${name}`,
          [...steps, ...wait(RETRY_S)],
          { cost: COSTS.useless + 1 },
        );
      const link = config.addresses.find(({ dev }) => dev === remote.dev);
      const expected =
        link && isUnaddressed(config, wg.dev)
          ? wgAllowedIps(theirs).filter(({ addr }) => contains(link, addr))
          : [];
      const isUncalled = own.endpoint.addr === 0 && theirs.endpoint.addr === 0 && !remote.hasRandomPort;
      const { port } = theirs.endpoint;
      return [
        ...expected.map(({ addr }) =>
          lack("address", ipAddr(ns, "add", formatIpPrefix(addr, link!.prefixLen), name)),
        ),
        ...(isUncalled ? addressesIn(remote.net).filter(({ dev }) => !isTunnelDevice(dev)) : []).map(
          ({ addr }) =>
            lack(
              `endpoint for the WireGuard peer ${other}`,
              peerStep(own, "endpoint", formatIpPort(addr, remote.port)),
            ),
        ),
        ...(wg.hasRandomPort && own.endpoint.addr === 0 && port !== 0
          ? [lack(`fixed port for the calls of ${other}`, wgSet(wg, null, "listen-port", port))]
          : []),
      ];
    }),
  );
}

export const omittedLinks = (scene: Scene): Edit[] =>
  [bridgePorts, absentAddresses, tunnelEnds, wireguardEnds].flatMap((find) => find(scene));
