/** The links with which systemctl enables, disables and masks a unit. */

import type { Files } from "../../../host/fs/file-system.ts";
import { UsageError } from "../../../util/errors.ts";
import { CONFIG_DIRECTORY, MASK, type Units } from "./loader.ts";
import { fullName, isUnitName, type Unit } from "./unit.ts";

/** Has a link for each unit that is enabled by default and that the user has disabled. */
const DISABLED = "/var/lib/systemd/disabled/";

export type Enablement = "enabled" | "disabled" | "static" | "masked";

/** Returns the links that the unit's `[Install]` section asks for. */
const wantedLinks = (unit: Unit): string[] =>
  [
    ...unit.words("Install.Alias"),
    ...unit.words("Install.WantedBy").map((other) => `${other}.wants/${unit.fullName}`),
    ...unit.words("Install.RequiredBy").map((other) => `${other}.requires/${unit.fullName}`),
  ].map((link) => `${CONFIG_DIRECTORY}/${link}`);

const presentLinks = ({ entries, machine: { files } }: Units, unit: Unit): string[] =>
  entries
    .filter(({ path }) => path.startsWith(CONFIG_DIRECTORY) && path !== unit.path && files.symlinks.has(path))
    .filter(({ parent, name, path }) =>
      parent === "" ? files.symlinks.get(path) === unit.path : name === unit.fullName,
    )
    .map(({ path }) => path);

/** Returns the regular files in the place of the unit's links. systemd neither follows nor replaces them. */
export const copiesOf = (units: Units, unit: Unit): string[] =>
  withAlso(units, unit)
    .flatMap(wantedLinks)
    .filter((path) => units.machine.files.has(path) && !units.machine.files.symlinks.has(path));

export function enablementOf(units: Units, unit: Unit): Enablement {
  if (unit.isMasked) return "masked";
  const { isPreset, daemon } = unit.package ?? {};
  const isOn =
    daemon?.isEnabled?.() ??
    (isPreset
      ? !units.machine.files.symlinks.has(DISABLED + unit.name)
      : presentLinks(units, unit).length > 0);
  if (isOn) return "enabled";
  return isPreset || wantedLinks(unit).length > 0 ? "disabled" : "static";
}

function link(files: Files, path: string, target: string): string {
  if (files.symlinks.get(path) === target) return "";
  files.symlinks.set(path, target);
  return `Created symlink ${path} → ${target}.\n`;
}

const unlink = (files: Files, path: string): string =>
  files.symlinks.delete(path) ? `Removed "${path}".\n` : "";

const withAlso = (units: Units, unit: Unit): Unit[] => [
  unit,
  ...unit.words("Install.Also").flatMap((name) => units.find(name) ?? []),
];

/** Enables a unit, and returns systemctl's message. Throws UsageError. */
export function enable(units: Units, unit: Unit): string {
  const { files, kernel, name: machine } = units.machine;
  if (unit.isMasked) throw new UsageError(`Failed to enable unit: Unit file ${unit.path} is masked.`, 1);
  if (unit.package?.isPreset && !files.symlinks.delete(DISABLED + unit.name)) return "";
  const wanting = [...unit.words("Install.WantedBy"), ...unit.words("Install.RequiredBy")];
  const invalid = wanting.find((word) => !isUnitName(word));
  if (invalid !== undefined)
    throw new UsageError(`Failed to enable unit: "${invalid}" is not a valid unit name.`, 1);
  const [copy] = copiesOf(units, unit);
  if (copy !== undefined) throw new UsageError(`Failed to enable unit: File ${copy} already exists.`, 1);
  for (const name of wanting.filter((one) => units.find(one) === undefined))
    kernel.notes.add(`${unit.fullName} on ${machine} is enabled for ${name}, which no boot of a lab starts`);
  const all = withAlso(units, unit);
  if (all.some((one) => wantedLinks(one).length > 0))
    return all.flatMap((one) => wantedLinks(one).map((path) => link(files, path, one.path))).join("");
  if (unit.package === undefined)
    kernel.notes.add(`${unit.fullName} on ${machine} has no WantedBy= in [Install], so no boot starts it`);
  return "";
}

/** Disables a unit, and returns systemctl's message. */
export function disable(units: Units, unit: Unit): string {
  const { files } = units.machine;
  const links = withAlso(units, unit).flatMap((one) => presentLinks(units, one));
  const text = links.map((path) => unlink(files, path)).join("");
  if (!unit.package?.isPreset || link(files, DISABLED + unit.name, unit.path) === "") return text;
  return (
    text ||
    wantedLinks(unit)
      .map((path) => `Removed "${path}".\n`)
      .join("")
  );
}

/** Masks any name, even without a unit, and returns systemctl's message. Throws UsageError. */
export function mask(files: Files, name: string): string {
  const path = `${CONFIG_DIRECTORY}/${fullName(name)}`;
  if (files.has(path)) throw new UsageError(`Failed to mask unit: File ${path} already exists.`, 1);
  return link(files, path, MASK);
}

export function unmask(files: Files, name: string): string {
  const path = `${CONFIG_DIRECTORY}/${fullName(name)}`;
  return files.symlinks.get(path) === MASK ? unlink(files, path) : "";
}
