/** Keeps the names and addresses of a script's uplink, which the user's computer lacks, out of causes and fixes. */

import type { Lab } from "./lab.ts";
import { SCRIPT_HOST } from "./sender.ts";
import { INTERNET, inventedNic, NAMED_SERVER, UPLINK } from "./uplink.ts";

const DEFAULT_NIC = `"$(ip route show default | awk '{print $5; exit}')"`;

/** Makes a command for a script find the uplink on the user's computer, where it has another name. */
export function withRealNic(lab: Lab, command: string): string {
  const name = inventedNic(lab);
  if (name === undefined || /^(?:ip (?:-n|netns)|nsenter) /.test(command)) return command;
  return command.replace(new RegExp(`(?<=[ "]|conf[./])${name}(?![\\w-]|\\.\\d)`, "g"), (_, at: number) => {
    const isQuoted = command.slice(0, at).split("'").length % 2 === 0;
    return isQuoted ? `'${DEFAULT_NIC}'` : DEFAULT_NIC;
  });
}

const ROLES: ReadonlyMap<string, string> = new Map([
  [UPLINK.subnet, "<uplink-subnet>"],
  [UPLINK.gateway, "<gateway>"],
  [UPLINK.address, "<uplink-address>"],
  [NAMED_SERVER, "<server>"],
]);

/** Replaces each invented name or address in a line of an answer with its role. */
export function withUplinkRoles(lab: Lab, line: string): string {
  if (lab.spec.uplink === undefined) return line;
  const text = line
    .replace(new RegExp(`${INTERNET}(?:/\\w+)*`, "g"), "the internet")
    .replace(/\b(?:\d+\.){3}(?:0\/24|\d+)/g, (address) => ROLES.get(address) ?? address);
  const nic = inventedNic(lab);
  if (nic === undefined) return text;
  // A namespace of the script can have an interface of the same name.
  const { kernel, hostNs } = lab.machine(SCRIPT_HOST);
  const isShared = kernel.namespaces.some((ns) => ns !== hostNs && ns.device(nic) !== undefined);
  const before = isShared ? "(?<=<gateway> dev |/host/)" : "(?<![\\w-])";
  return text.replace(new RegExp(`${before}${nic}(?![\\w-])`, "g"), "<uplink>");
}

/** Does the same for the message and the evidence of a cause. */
export const causeWithUplinkRoles = <T extends { message: string; evidence: readonly string[] }>(
  lab: Lab,
  cause: T,
): T => ({
  ...cause,
  message: withUplinkRoles(lab, cause.message),
  evidence: cause.evidence.map((line) => withUplinkRoles(lab, line)),
});
