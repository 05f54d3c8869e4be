/** The support for each feature of `ethtool -K`. Changing one that is not modelled adds a note. */
import type { NetDevice } from "../../engine/core/net-device.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../util/setting-table.ts";

export const ETHTOOL_SUPPORT = new SettingTable([
  modelled(
    `tx-checksumming, tx-checksum-ip-generic, scatter-gather, tcp-segmentation-offload,
    generic-segmentation-offload, tx-udp_tnl-segmentation, tx-udp_tnl-csum-segmentation`,
  ),
  modelled("generic-receive-offload", "only a NIC merges segments"),
  noEffect("rx-vlan-offload, tx-vlan-offload", "the tag on the wire is the same"),
  notModelled("none", "rx-checksumming", "checksums are always verified"),
  notModelled("none", "large-receive-offload", "only GRO merges segments"),
]);

/** Returns what happens instead if turning a feature of `dev` on or off is not modelled, or null. */
export function ethtoolShortfall(dev: NetDevice, feature: string, on: boolean): string | null {
  const isVirtualGro = feature === "generic-receive-offload" && on && dev.ops.kind !== "nic";
  return isVirtualGro ? "only a NIC merges segments" : (ETHTOOL_SUPPORT.shortfall(feature)?.instead ?? null);
}
