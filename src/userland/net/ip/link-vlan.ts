/** Parses and formats the options of VLAN devices (iproute2 6.1 ip/iplink_vlan.c). */

import type { VlanParms, vlanDevOf } from "../../../engine/drivers/vlan-dev.ts";
import { ETH_P_8021AD, ETH_P_8021Q } from "../../../engine/wire/ethernet.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { type ArgReader, invarg, parseNumberArg, spelledOut } from "./args.ts";
import { parseOnOff } from "./link-args.ts";
import type { Field } from "./link-detail.ts";

export const VLAN_PROTOCOLS: ReadonlyMap<string, number> = new Map([
  ["802.1q", ETH_P_8021Q],
  ["802.1ad", ETH_P_8021AD],
]);
/** Flags that are accepted only with these default values. */
const FLAGS: Readonly<Record<string, string>> = {
  reorder_hdr: "on",
  gvrp: "off",
  mvrp: "off",
  bridge_binding: "off",
};

/** Parses `id N [protocol P] [FLAG on|off]...`. */
export function parseVlan(reader: ArgReader): VlanParms {
  const parms: { -readonly [K in keyof VlanParms]: VlanParms[K] } = {};
  while (!reader.done) {
    const arg = spelledOut(reader.next(), ["protocol", "id", "loose_binding", ...Object.keys(FLAGS)]);
    if (arg === "id") parms.id = parseNumberArg(reader.next(), "id is invalid", 0xffff);
    else if (arg === "protocol") parms.protocol = parseProtocol(reader.next());
    else if (arg === "loose_binding") parms.looseBinding = parseOnOff(arg, reader.next(), 255);
    else if (FLAGS[arg] === undefined || reader.next() !== FLAGS[arg])
      throw new NotModelledError(`ip link add type vlan ${arg}`);
  }
  return parms;
}

function parseProtocol(text: string): number {
  const protocol = VLAN_PROTOCOLS.get(text.toLowerCase());
  if (protocol === undefined) throw invarg("protocol is invalid", text);
  return protocol;
}

export function vlanFields(vlan: NonNullable<ReturnType<typeof vlanDevOf>>): Field[] {
  const flags = vlan.looseBinding ? ["REORDER_HDR", "LOOSE_BINDING"] : ["REORDER_HDR"];
  return [
    { text: "protocol", json: "protocol", value: vlan.protocol === ETH_P_8021AD ? "802.1ad" : "802.1Q" },
    { text: "id", json: "id", value: vlan.id },
    { text: `<${flags.join(",")}>`, json: "flags", value: flags, show: "" },
  ];
}
