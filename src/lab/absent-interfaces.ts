/** Describes the interfaces that the user's rules and commands name, and that a namespace has never had. */

import type { NetNs } from "../engine/core/net-ns.ts";
import { type Lab, type MachineSpec, nicName } from "./lab.ts";
import { SCRIPT_HOST } from "./sender.ts";
import { inventedNic } from "./uplink.ts";

/** Lists the NICs. It suggests none, because the name may be a mistake for any of them. */
function presentText({ nics }: MachineSpec, pattern: string): string {
  if (nics.length === 0) return "";
  const names = nics.map(nicName);
  const onSegment = nics.findIndex(({ segment }) => segment === pattern);
  return onSegment >= 0
    ? ` ${pattern} is a segment, and the NIC on it is ${names[onSegment]}.`
    : ` It has ${nics.map(({ segment }, i) => `${names[i]} on ${segment}`).join(", ")}.`;
}

const absentFrom = ({ mentionedDevices }: NetNs): string[] =>
  [...(mentionedDevices ?? [])].flatMap(([pattern, hasMatched]) => (hasMatched ? [] : pattern));

/** The names that the kernel and udev give to NICs. */
const NIC_NAME =
  /^(?:(?:eth|em|bond|ppp|usb|wlan|wwan|en)\d|(?:en|wl|ww)(?:[opsPX]\d|x[\da-f]{12})|(?:en|wl)\w*\+$)/;
const VIRTUAL_NAME = /^(?:v-?eth|br|tun|tap|wg|vxlan)|[\s_-]/;

/** Returns the absent interface by which a script probably means its uplink. */
export function absentUplink(lab: Lab): string | undefined {
  if (inventedNic(lab) === undefined) return undefined;
  const { hostNs } = lab.machine(SCRIPT_HOST);
  return absentFrom(hostNs).find((name) => NIC_NAME.test(name));
}

/** A fix would repeat an invented name for a pattern such as `wl+`. */
const uplinkOption = (pattern: string): string =>
  pattern.endsWith("+") ? "`--set uplink=NAME` with its full name" : `\`--set uplink=${pattern}\``;

export const uplinkRemedy = (name: string): string =>
  `add ${uplinkOption(name)} if that is the NIC of your computer`;

/** Returns a message for each absent interface of a machine. */
export function absentInterfaces(lab: Lab, spec: MachineSpec): string[] {
  const { kernel, hostNs } = lab.machine(spec.name);
  // An orchestrator creates its bridges when a container first needs them.
  const bridges = lab.orchestrators.byKey(spec.orchestrator)?.kind.conventions.bridges;
  return kernel.namespaces.flatMap((ns) =>
    absentFrom(ns)
      .filter((pattern) => !bridges?.test(pattern))
      .map((pattern) => {
        const fact = `has no interface ${pattern}, which a rule or command names.`;
        if (ns === hostNs && lab.spec.uplink?.isNameKnown === false && !VIRTUAL_NAME.test(pattern))
          return `${spec.name} ${fact} If it is the NIC of your computer, add ${uplinkOption(pattern)}.`;
        return ns === hostNs
          ? `${spec.name} ${fact}${lab.spec.uplink ? "" : presentText(spec, pattern)}`
          : `${spec.name}/${ns.name} ${fact}`;
      }),
  );
}

/** Adds the messages of all machines as notes. Call it after the set-up, because a rule may precede its interface. */
export function noteAbsentInterfaces(lab: Lab): void {
  for (const spec of lab.spec.machines) for (const line of absentInterfaces(lab, spec)) lab.notes.add(line);
}
