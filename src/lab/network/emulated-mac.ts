/** Tells the MAC addresses that the lab has chosen itself from those of the user. The real device has another. */

import { writtenTextsOf } from "../../engine/core/provenance.ts";
import { formatMac } from "../../engine/wire/address.ts";
import type { Lab } from "../lab.ts";

/** The default entry of an FDB, and the addresses of broadcast, multicast and VRRP, are the same everywhere. */
const MAC = /(?<![\w:])(?!00:00:00:00:00:00|ff:ff|01:|33:33|00:00:5e)(?:[\da-f]{2}:){5}[\da-f]{2}(?![\w:])/g;

/** Returns the texts that come from the user: commands, files, declared MAC addresses and dumps. */
const givenTexts = ({ sim, spec }: Lab): string[] => [
  ...writtenTextsOf(sim).verbatim,
  ...spec.machines.flatMap(({ nics, imported, isInvented }) => [
    ...nics.flatMap(({ mac }) => (mac && !imported && !isInvented ? formatMac(mac.hi, mac.lo) : [])),
    ...(imported?.dump.namespaces ?? []).flatMap(({ sections }) =>
      [...sections.values()].map((one) => one.text),
    ),
  ]),
];

/** Returns, as a clause, the objection to commands that hold such an address. */
export function emulatedMac(lab: Lab, commands: readonly { readonly line: string }[]): string | undefined {
  const mac = commands
    .flatMap(({ line }) => line.match(MAC) ?? [])
    .find((one) => !givenTexts(lab).some((text) => new RegExp(one, "i").test(text)));
  return mac && `it needs the MAC address ${mac}, which only the lab has`;
}
