/** The modules and kernel parameters that systemd applies at a boot (modules-load.d(5), sysctl.d(5)). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { DeviceListener } from "../../../engine/core/net-ns.ts";
import { sysctlNameOf } from "../../../engine/core/sysctl.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { plainName } from "../../../host/fs/paths.ts";
import { followSymlinks } from "../../../host/fs/symlinks.ts";
import type { Machine } from "../../../host/machine.ts";
import { moduleName } from "../../../host/modprobe-config.ts";
import { unlessSysError } from "../../../util/errors.ts";
import { expandPattern, isPattern, readSettings, type Setting } from "./settings.ts";

const ROOTS = ["/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"];

const textOf = (files: Files, path: string): string | undefined =>
  files.get(plainName(followSymlinks(files, path)));

/**
 * Returns the `.conf` files of a directory such as `sysctl.d`, sorted by name. The first root that has a name wins, so a
 * link to /dev/null masks it. `linked` is the file that Debian links into that directory, after the name of its link.
 */
export function configFiles(files: Files, directory: string, linked?: readonly [string, string]): string[] {
  const paths = [...files.keys(), ...files.symlinks.keys()];
  const byName = new Map<string, string>();
  for (const prefix of ROOTS.map((root) => `${root}/${directory}/`)) {
    for (const path of paths) {
      const name = path.startsWith(prefix) ? path.slice(prefix.length) : "";
      if (/^[^/]+\.conf$/.test(name) && !byName.has(name)) byName.set(name, path);
    }
    if (linked !== undefined && !byName.has(linked[0])) byName.set(...linked);
  }
  return [...byName.keys()]
    .sort()
    .map((name) => byName.get(name)!)
    .filter((path) => textOf(files, path) !== undefined);
}

export const bootSysctlFiles = (files: Files): string[] =>
  configFiles(files, "sysctl.d", ["99-sysctl.conf", "/etc/sysctl.conf"]);

export const bootModules = (files: Files): string[] =>
  configFiles(files, "modules-load.d", ["modules.conf", "/etc/modules"]).flatMap(
    (path) => textOf(files, path)!.match(/(?<=^[ \t]*)[\w-]+/gm) ?? [],
  );

/** Returns the settings of all files that a boot reads, in its order. */
export const bootSettings = (files: Files): (Setting & { readonly path: string })[] =>
  bootSysctlFiles(files).flatMap((path) =>
    readSettings(textOf(files, path)!).settings.map((setting) => ({ ...setting, path })),
  );

/** Returns the saved settings that name a key or match it, in the order of a boot. */
export const bootSettingsOf = (files: Files, key: string): ReturnType<typeof bootSettings> =>
  bootSettings(files).filter(({ name }) =>
    isPattern(name) ? expandPattern(name, [key], []).length > 0 : name === key,
  );

/**
 * Returns the writes of systemd-sysctl, which has one for each key. A repeated value keeps its first position, and
 * another value moves the key to the end. The order matters where one key changes others, as `ip_forward` does.
 */
export function systemdWrites(settings: readonly Setting[]): Setting[] {
  const byName = new Map<string, Setting>();
  for (const setting of settings) {
    if (byName.get(setting.name)?.value !== setting.value) byName.delete(setting.name);
    byName.set(setting.name, setting);
  }
  return [...byName.values()];
}

/** The keys that a lab always has and a real kernel only with a module, and the modules that load that one. */
const MODULE_KEYS = [
  [/^net\.(?:netfilter\.)?nf_conntrack_/, "nf_conntrack", /conntrack|^ip_vs|_nat|MASQUERADE/],
  [/^net\.ipv4\.vs\./, "ip_vs", /^ip_vs|^xt_ipvs/],
] as const;

/** Leaves out the keys that do not exist yet when a boot applies them, because no listed module has created them. */
export function withLoadedModules(
  { files, kernel, name: machine }: Machine,
  settings: readonly Setting[],
): Setting[] {
  const listed = bootModules(files).map(moduleName);
  return settings.filter(({ name }) => {
    const [, module] =
      MODULE_KEYS.find(([key, , loaders]) => key.test(name) && !listed.some((one) => loaders.test(one))) ??
      [];
    if (module === undefined || !kernel.isBooting) return true;
    kernel.notes.add(
      `the boot of ${machine} skips ${name}, because ${module} is not loaded yet; list it in a file of /etc/modules-load.d`,
    );
    return false;
  });
}

/** Applies the saved keys of each new device, as systemd's rule for udev does. */
class NewDevices implements DeviceListener {
  private readonly machine: Machine;

  constructor(machine: Machine) {
    this.machine = machine;
  }

  registered(dev: NetDevice): void {
    const { files, hasBooted, runningUnit } = this.machine;
    // A lab's first start skips the boot files, so they apply only to the devices of units.
    const settings = hasBooted || runningUnit !== null ? systemdWrites(bootSettings(files)) : [];
    if (settings.length === 0) return;
    const { sysctl } = dev.ns;
    const own = sysctl.names().filter((name) => name.split(".")[3] === sysctlNameOf(dev));
    for (const { name, value } of settings)
      for (const key of isPattern(name) ? expandPattern(name, own, settings) : [name])
        if (own.includes(key)) unlessSysError(() => sysctl.set(key, value));
  }
}

export function watchNewDevices(machine: Machine): void {
  const { listeners } = machine.hostNs;
  if (!listeners.some((one) => one instanceof NewDevices)) listeners.push(new NewDevices(machine));
}
