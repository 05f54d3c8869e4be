/** Keeps the values that the import made up out of advice for real machines. */

import { addressesOf } from "../../engine/ctl/address.ts";
import { in6DevOf } from "../../engine/ipv6/inet6-device.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { keyText } from "../../userland/net/wg/keys.ts";
import { DumpedNetwork, type ImportedLab } from "./dumped-network.ts";
import { substituteKey } from "./import-wireguard.ts";

const WIREGUARD_KEY = /[A-Za-z\d+/]{43}=/g;
/** Matches IPsec keys, MAC addresses and the files of namespaces. */
const OPAQUE_VALUE = /\b0x[\da-f]{16,}|\b(?:[\da-f]{2}:){5}[\da-f]{2}\b|(?<=--net=)\S+/g;
const ADDRESS = /\b\d+\.\d+\.\d+\.\d+\b|(?:[\da-f]{0,4}:){2,7}[\da-f]{0,4}/g;

const matches = (text: string, pattern: RegExp): string[] => text.match(pattern) ?? [];
const namespacesOf = ({ spec }: ImportedLab) =>
  spec.machines.flatMap(({ imported }) => imported?.dump.namespaces ?? []);

const realKeys = (lab: ImportedLab): string[] =>
  namespacesOf(lab).flatMap(({ sections }) => matches(sections.get("wireguard")?.text ?? "", WIREGUARD_KEY));

/** Replaces each substitute WireGuard key with the public key in the dumps. */
export const withRealKeys = (lab: ImportedLab, text: string): string =>
  text.replace(
    WIREGUARD_KEY,
    (key) => realKeys(lab).find((real) => keyText(substituteKey(real)) === key) ?? key,
  );

/** Makes a command for a real machine run in the lab. */
export const withSubstituteKeys = (lab: ImportedLab, text: string): string =>
  text.replace(WIREGUARD_KEY, (key) => (realKeys(lab).includes(key) ? keyText(substituteKey(key)) : key));

/** Returns a value in a command for an imported machine that is neither in the dumps nor in what the user `typed`. */
export function inventedValue(
  lab: ImportedLab,
  { machine, command }: { readonly machine: string; readonly command: string },
  typed: string,
): string | undefined {
  if (!lab.spec.machines.some(({ name, imported }) => imported && name === machine)) return undefined;
  const dumped = new DumpedNetwork(lab);
  const known = namespacesOf(lab)
    .flatMap(({ path, sections }) => [path, ...[...sections.values()].map(({ text }) => text)])
    .concat(typed)
    .join("\n");
  const isReal = (address: string): boolean =>
    known.includes(address) && matches(known, ADDRESS).includes(address);
  const standIns = lab
    .devices()
    .filter((dev) => dumped.isInvented(dev.ns.kernel.name))
    .flatMap((dev) => [
      ...addressesOf(dev).flatMap(({ local, mask }) => [local, local & mask]),
      ...(in6DevOf(dev)?.addresses ?? []).map(({ local }) => local),
    ])
    .map((one) => formatIp(one));
  const text = withRealKeys(lab, command);
  return (
    matches(text, ADDRESS).find((address) => standIns.includes(address) && !isReal(address)) ??
    [...matches(text, WIREGUARD_KEY), ...matches(text, OPAQUE_VALUE)].find((value) => !known.includes(value))
  );
}
