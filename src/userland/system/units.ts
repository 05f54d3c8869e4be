/** The systemd units other than Docker's, and the commands with which they start at boot. */

import type { Files } from "../../host/fs/file-system.ts";
import type { Machine } from "../../host/machine.ts";
import { enabledUnits, isEnabled, type Unit } from "../command/unit.ts";
import { KEEPALIVED_UNIT } from "../net/keepalived/keepalived.ts";
import { isUfwEnabled } from "../net/ufw/settings.ts";
import { tunnelUnit } from "../net/wg/wg-quick.ts";
import { localUnit } from "./local-unit.ts";
import { SAVED_RULES } from "./netfilter-persistent.ts";

/** A unit that starts before the network, and so before Docker. */
interface EarlyUnit extends Unit {
  /** Reports whether the machine has a file for the unit to load. */
  hasInput(files: Files): boolean;
}

const LOAD_RULESET = ["nft", "-f", "/etc/nftables.conf"];

/** In the order in which they start. */
const EARLY_UNITS: readonly EarlyUnit[] = [
  {
    name: "systemd-sysctl",
    description: "Apply Kernel Variables",
    docs: ["systemd-sysctl.service(8)", "sysctl.d(5)"],
    isPreset: true,
    start: ["sysctl", "--ignore", "--system"],
    hasInput: (files) => [...files.keys()].some((path) => /\/sysctl\.(?:d\/.+\.)?conf$/.test(path)),
  },
  {
    name: "nftables",
    description: "nftables",
    docs: ["nft(8)"],
    start: LOAD_RULESET,
    reload: LOAD_RULESET,
    stop: ["nft", "flush", "ruleset"],
    hasInput: (files) => files.has(LOAD_RULESET[2]),
  },
  {
    name: "netfilter-persistent",
    description: "netfilter persistent configuration",
    docs: ["netfilter-persistent(8)"],
    isPreset: true,
    start: ["netfilter-persistent", "start"],
    hasInput: (files) => SAVED_RULES.some(({ file }) => files.has(file)),
  },
  {
    name: "ufw",
    description: "Uncomplicated firewall",
    docs: ["ufw(8)"],
    isPreset: true,
    start: ["ufw-init", "start"],
    stop: ["ufw-init", "stop"],
    hasInput: isUfwEnabled,
  },
];

const ALIASES: Readonly<Record<string, string>> = {
  procps: "systemd-sysctl",
  iptables: "netfilter-persistent",
};

/** Returns a unit by its name, with or without `.service`, or undefined if it is not modelled. */
export function findUnit(given: string, files: Files): Unit | undefined {
  const name = given.replace(/\.service$/, "");
  if (name === KEEPALIVED_UNIT.name) return KEEPALIVED_UNIT;
  return (
    EARLY_UNITS.find((unit) => unit.name === name || unit.name === ALIASES[name]) ??
    tunnelUnit(name) ??
    localUnit(name, files)
  );
}

/** Returns the modules that modules-load.d(5) lists. */
function bootModules(files: Files): string[] {
  const lists = [...files.keys()].filter((path) => /^\/etc\/modules(?:-load\.d\/[^/]+\.conf)?$/.test(path));
  return lists.flatMap((path) => files.get(path)!.match(/^[\w-]+/gm) ?? []);
}

/** Returns the commands that run one after the other at boot, before Docker starts. */
export function earlyBootCommands(files: Files): (readonly string[])[] {
  const units = EARLY_UNITS.filter((unit) => isEnabled(unit, files) && unit.hasInput(files));
  return [
    ...bootModules(files).map((module) => ["modprobe", module]),
    ...units.map(({ name }) => ["systemctl", "restart", name]),
    // systemd does not order these, but wg-quick ends long before dockerd looks for its route to the manager.
    ...enabledUnits(files)
      .flatMap((name) => tunnelUnit(name) ?? [])
      .map(({ start }) => start),
    ...enabledUnits(files)
      .filter((name) => localUnit(name, files)?.isEarly)
      .map((name) => ["systemctl", "start", name]),
  ];
}

/** Returns the commands of the other enabled units, which start at the same time as Docker. */
export function lateBootCommands(files: Files): (readonly string[])[] {
  const names = enabledUnits(files).filter(
    (name) =>
      tunnelUnit(name) === undefined &&
      !localUnit(name, files)?.isEarly &&
      !EARLY_UNITS.some((unit) => unit.name === name),
  );
  return names
    .flatMap((name) => findUnit(name, files) ?? [])
    .map(({ name, start, isDaemon }) => (isDaemon ? start : ["systemctl", "start", name]));
}

/** Returns the names of the units that a machine's user has started, stopped or enabled. */
export const usedUnits = ({ activeUnits, files }: Machine): string[] => [
  ...new Set([...activeUnits.keys(), ...enabledUnits(files), ...(isUfwEnabled(files) ? ["ufw"] : [])]),
];
