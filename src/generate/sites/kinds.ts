/** The kinds of site that `meshwire new --site` accepts. */

import type { NatPreset } from "../../engine/nat-gateway/options.ts";
import { PRESET_NAMES, PRESETS } from "../../engine/nat-gateway/presets.ts";

export const INTERNET_MTU = 1500;

export interface Gateway extends Pick<(typeof PRESETS)[NatPreset], "callable" | "siteMtu"> {
  /** Null if the nodes are on the internet themselves. */
  readonly preset: NatPreset | null;
}

const gatewayOf = (preset: NatPreset): Gateway => ({
  preset,
  callable: PRESETS[preset].callable,
  siteMtu: PRESETS[preset].siteMtu,
});

export const GATEWAYS: ReadonlyMap<string, Gateway> = new Map([
  ...PRESET_NAMES.map((preset): [string, Gateway] => [preset, gatewayOf(preset)]),
  ["azure-vm", { ...gatewayOf("azure-nat"), callable: "all" }],
  ["public", { preset: null, callable: "all", siteMtu: INTERNET_MTU }],
]);

/** Reports whether the provider may give a site another public address at any time. */
export const hasDynamicAddress = ({ preset }: Gateway): boolean => preset === "home" || preset === "cgnat";

const kindsOf = (callable: Gateway["callable"]): string =>
  [...GATEWAYS].flatMap(([kind, gateway]) => (gateway.callable === callable ? kind : [])).join(", ");

export const GATEWAYS_HELP = `
Gateways of --site, by the nodes that other sites can call:
  all nodes   ${kindsOf("all")} (no gateway)
  the first   ${kindsOf("first")}
  none        ${kindsOf("none")}`;
