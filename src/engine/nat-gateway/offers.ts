/**
 * The keys of each preset that its provider lets a customer change. The manual lists the sources,
 * and the entries that are assumed.
 */
import type { NatOptions, NatPreset } from "./options.ts";
import { behaviourOf, PRESETS } from "./presets.ts";
import type { GatewaySettings } from "./settings.ts";

type Key = keyof NatOptions;

const OWN_ROUTER: readonly Key[] = [
  ...(["open", "public", "tcp", "half-closed", "transitory", "udp", "icmp", "other"] as const),
  ...(["quota", "ports", "hairpin", "fragments", "errors", "protocols"] as const),
];

const OFFERED: Readonly<Record<NatPreset, readonly Key[]>> = {
  linux: OWN_ROUTER,
  pfsense: OWN_ROUTER,
  home: ["open", "hairpin"],
  "aws-nat": ["public"],
  "azure-nat": ["public", "tcp"],
  "azure-lb": ["public", "open", "tcp", "quota", "expired"],
  "gcp-nat": ["public", "tcp", "transitory", "udp", "icmp", "quota", "mapping", "rest"],
  cgnat: [],
  "aws-sg": ["public", "open", "tcp", "udp"],
  "gcp-firewall": ["public", "open"],
};

/** These have no provider. Their other keys describe another model of router. */
const OWN_ROUTERS: readonly NatPreset[] = ["linux", "home", "pfsense"];

export const hasProvider = (preset: NatPreset): boolean => !OWN_ROUTERS.includes(preset);

export const isOwnRouter = (preset: NatPreset): boolean => OWN_ROUTERS.includes(preset);

export const isOffered = (preset: NatPreset, key: string): boolean =>
  OFFERED[preset].some((offered) => offered === key);

/** Returns a note for each key that makes the gateway of `machine` do what its provider's cannot. */
export function unofferedKeyNotes(machine: string, settings: GatewaySettings): string[] {
  const { preset, options } = settings;
  if (!hasProvider(preset)) return [];
  const defaults: NatOptions = { ...behaviourOf(preset), open: {}, public: {}, like: preset };
  // The open ports of hosts with their own addresses are rules of a security group, which every cloud has.
  const isSecurityGroup =
    options.filtering !== undefined &&
    settings.open.every(({ insideAddr }) => settings.public.some((pair) => pair.insideAddr === insideAddr));
  return (Object.keys(options) as Key[])
    .filter((key) => key !== "outside" && !isOffered(preset, key))
    .filter((key) => key !== "open" || !isSecurityGroup)
    .filter((key) => JSON.stringify(options[key]) !== JSON.stringify(defaults[key]))
    .map(
      (key) =>
        `${machine}: ${preset} (${PRESETS[preset].summary}) does not offer \`${key}\`; the lab applies it anyway`,
    );
}
