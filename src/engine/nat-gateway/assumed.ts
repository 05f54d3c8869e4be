/** Names the values of a gateway that neither the lab nor a source of its preset gives. */
import type { NatBehaviour } from "./options.ts";
import { behaviourOf, sourceOf } from "./presets.ts";
import { BEHAVIOUR_KEYS, type GatewaySettings } from "./settings.ts";

/** Returns those of `keys` whose values are assumed. */
export function assumedKeys(
  { preset, options }: GatewaySettings,
  keys: readonly string[],
): (keyof NatBehaviour)[] {
  return BEHAVIOUR_KEYS.filter(
    (key) => keys.includes(key) && options[key] === undefined && sourceOf(preset, key) === null,
  );
}

/** Returns a phrase such as `assumed values of cgnat: quota=2048`, or null if none of `keys` is assumed. */
export function assumedText(settings: GatewaySettings, keys: readonly string[]): string | null {
  const behaviour = behaviourOf(settings.preset);
  const values = assumedKeys(settings, keys).map((key) => `${key}=${behaviour[key]}`);
  return values.length === 0 ? null : `assumed values of ${settings.preset}: ${values.join(" ")}`;
}
