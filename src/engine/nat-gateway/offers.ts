/** Tells which keys of a preset its provider lets a customer change. */
import type { NatOptions, NatPreset } from "./options.ts";
import { behaviourOf, PRESETS } from "./presets.ts";
import type { GatewaySettings } from "./settings.ts";

type Key = keyof NatOptions;

export const isOwnRouter = (preset: NatPreset): boolean => PRESETS[preset].isOwnRouter;

export const isOffered = (preset: NatPreset, key: string): boolean =>
  PRESETS[preset].offers.some((offered) => offered === key);

/** Returns a note for each key that makes the gateway of `machine` do what its provider's cannot. */
export function unofferedKeyNotes(machine: string, settings: GatewaySettings): string[] {
  const { preset, options } = settings;
  if (isOwnRouter(preset)) return [];
  const defaults: NatOptions = { ...behaviourOf(preset), open: {}, public: {}, like: preset };
  // The open ports of hosts with their own addresses are rules of a security group, which every cloud has.
  const isSecurityGroup =
    options.filtering !== undefined &&
    settings.open.every(({ insideAddr }) => settings.public.some((pair) => pair.insideAddr === insideAddr));
  return (Object.keys(options) as Key[])
    .filter((key) => key !== "outside" && key !== "members" && !isOffered(preset, key))
    .filter((key) => key !== "open" || !isSecurityGroup)
    .filter((key) => JSON.stringify(options[key]) !== JSON.stringify(defaults[key]))
    .map(
      (key) =>
        `${machine}: ${preset} (${PRESETS[preset].summary}) does not offer \`${key}\`; the lab applies it anyway`,
    );
}
