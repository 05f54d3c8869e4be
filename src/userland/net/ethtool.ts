/**
 * ethtool 6.1: shows a device's link state, driver, offloads and counters. ethtool-support.ts lists the
 * effect of each offload.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import * as netif from "../../engine/core/netdev-features.ts";
import { devLoad } from "../../engine/ctl/module.ts";
import { nicOf } from "../../engine/drivers/nic.ts";
import { VMXNET3_FEATURES } from "../../engine/drivers/vmxnet3.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Tool } from "../command/tool.ts";
import { ethtoolShortfall } from "./ethtool-support.ts";

/** Offload features. Those with a short name can also be set by it (`-K eth0 tx off`). */
const FEATURES: readonly (readonly [name: string, short: string, bit: number])[] = [
  ["rx-checksumming", "rx", netif.NETIF_F_RXCSUM],
  ["tx-checksumming", "tx", netif.NETIF_F_HW_CSUM],
  ["tx-checksum-ip-generic", "", netif.NETIF_F_HW_CSUM],
  ["scatter-gather", "sg", netif.NETIF_F_SG],
  ["tcp-segmentation-offload", "tso", netif.NETIF_F_TSO],
  ["generic-segmentation-offload", "gso", netif.NETIF_F_GSO],
  ["generic-receive-offload", "gro", netif.NETIF_F_GRO],
  ["large-receive-offload", "lro", netif.NETIF_F_LRO],
  ["rx-vlan-offload", "rxvlan", netif.NETIF_F_HW_VLAN_RX],
  ["tx-vlan-offload", "txvlan", netif.NETIF_F_HW_VLAN_TX],
  ["tx-udp_tnl-segmentation", "", netif.NETIF_F_GSO_UDP_TUNNEL],
  ["tx-udp_tnl-csum-segmentation", "", netif.NETIF_F_GSO_UDP_TUNNEL_CSUM],
];

function isOn(dev: NetDevice, bit: number): boolean {
  const faulty = nicOf(dev)?.driver === "vmxnet3" ? VMXNET3_FEATURES & ~dev.requestedOff : 0;
  return ((dev.features | faulty) & bit) !== 0;
}

function featureState(dev: NetDevice, bit: number): string {
  if (isOn(dev, bit)) return "on";
  return (dev.requestedOn & bit) !== 0 ? "off [requested on]" : "off";
}

function features(dev: NetDevice): string {
  const lines = FEATURES.map(
    ([name, short, bit]) => `${short === "" ? "\t" : ""}${name}: ${featureState(dev, bit)}`,
  );
  return `Features for ${dev.name}:\n${lines.join("\n")}\n`;
}

function setFeatures(dev: NetDevice, args: readonly string[]): void {
  for (let i = 0; i < args.length; i += 2) {
    const feature = FEATURES.find((names) => names.includes(args[i]));
    if (!/^(?:on|off)$/.test(args[i + 1] ?? ""))
      throw new UsageError("ethtool: bad command line argument(s)\nFor more information run ethtool -h", 1);
    const setting = `ethtool -K ${dev.name} ${args[i]} ${args[i + 1]}`;
    if (feature === undefined) throw new NotModelledError(setting);
    const [name, , bit] = feature;
    const on = args[i + 1] === "on";
    const instead = ethtoolShortfall(dev, name, on);
    if (instead !== null && on !== isOn(dev, bit)) dev.ns.kernel.noteNotModelled(setting, instead, "none");
    dev.requestedOn = on ? dev.requestedOn | bit : dev.requestedOn & ~bit;
    dev.requestedOff = on ? dev.requestedOff & ~bit : dev.requestedOff | bit;
    netif.netdevUpdateFeatures(dev);
    dev.ns.kernel.invalidateFlows();
  }
}

type Counter = readonly [name: string, value: number];

/** veth counters that only XDP traffic increments. */
const VETH_XDP = [
  "rx_queue_0_xdp_packets",
  "rx_queue_0_xdp_bytes",
  "rx_queue_0_drops",
  "rx_queue_0_xdp_redirect",
  "rx_queue_0_xdp_drops",
  "rx_queue_0_xdp_tx",
  "rx_queue_0_xdp_tx_errors",
  "tx_queue_0_xdp_xmit",
  "tx_queue_0_xdp_xmit_errors",
];

/** Returns the driver's counters, or null if it has none. */
function driverCounters(dev: NetDevice): Counter[] | null {
  if (dev.ops.kind === "veth")
    return [["peer_ifindex", dev.link?.ifindex ?? 0], ...VETH_XDP.map((name): Counter => [name, 0])];
  if (dev.ops.kind !== "nic") return null;
  return [
    ["rx_queue_0_packets", dev.rxPackets],
    ["rx_queue_0_bytes", dev.rxBytes],
    ["rx_queue_0_drops", dev.rxDropped],
    ["tx_queue_0_packets", dev.txPackets],
    ["tx_queue_0_bytes", dev.txBytes],
  ];
}

function statistics(dev: NetDevice): string {
  const counters = driverCounters(dev);
  if (counters === null) throw new UsageError("no stats available", 94);
  return `NIC statistics:\n${counters.map(([name, value]) => `     ${name}: ${value}\n`).join("")}`;
}

const driver = (dev: NetDevice): string =>
  `driver: ${nicOf(dev)?.driver ?? dev.ops.kind}\nversion: 1.0\nfirmware-version: \nexpansion-rom-version: \nbus-info: \n` +
  "supports-statistics: yes\nsupports-test: no\nsupports-eeprom-access: no\nsupports-register-dump: no\nsupports-priv-flags: no\n";

const link = (dev: NetDevice): string =>
  `Settings for ${dev.name}:\n\tLink detected: ${dev.carrier ? "yes" : "no"}\n`;

const SHOW_COMMANDS: Readonly<Record<string, (dev: NetDevice) => string>> = {
  "-k": features,
  "--show-features": features,
  "--show-offload": features,
  "-S": statistics,
  "--statistics": statistics,
  "-i": driver,
  "--driver": driver,
};

const FEATURE_CHANGES: ReadonlySet<string> = new Set(["-K", "--features", "--offload"]);

function deviceOf(ns: NetNs, name: string, request = ""): NetDevice {
  const dev = devLoad(ns, name);
  if (dev === undefined) throw noSuchDevice(request);
  return dev;
}

/**
 * Returns the error for a missing device, which depends on the request. Plain `ethtool DEV` sends five
 * netlink requests and prints the error for each.
 */
function noSuchDevice(request: string): UsageError {
  const message = "netlink error: no device matches name (offset 24)\nnetlink error: No such device";
  if (FEATURE_CHANGES.has(request)) return new UsageError(message, 92);
  const show = SHOW_COMMANDS[request];
  if (show === features) return new UsageError(message, 1);
  if (show === driver) return new UsageError("Cannot get driver information: No such device", 71);
  if (show === statistics) return new UsageError("Cannot get stats strings information: No such device", 96);
  return new UsageError(`${`${message}\n`.repeat(5)}No data available`, 75);
}

export const ethtool: Tool<readonly string[], string> = {
  name: "ethtool",
  parse(argv) {
    if (argv.length === 0)
      throw new UsageError("ethtool: bad command line argument(s)\nFor more information run ethtool -h", 1);
    return argv;
  },
  run([first, name, ...args], { ns }) {
    if (!first.startsWith("-")) return link(deviceOf(ns, first));
    if (FEATURE_CHANGES.has(first)) {
      setFeatures(deviceOf(ns, name, first), args);
      return "";
    }
    const show = SHOW_COMMANDS[first];
    if (show === undefined) throw new NotModelledError(`ethtool ${first}`);
    return show(deviceOf(ns, name, first));
  },
};
