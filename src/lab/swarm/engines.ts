/** The machine key `docker`, which can name the version of that machine's engine. */
import type { Profile } from "../../swarm/profile/profile.ts";
import { DEFAULT_PROFILE, ENGINES, profileByName } from "../../swarm/profile/profiles.ts";
import type { FrontMatter, YamlPlace } from "../orchestrator.ts";
import { MACHINE_KEY } from "./conventions.ts";

export function machineKeyProblem(value: unknown): string | null {
  if (typeof value === "boolean" || (typeof value === "string" && ENGINES.has(value))) return null;
  return `expected true, false or an engine version (${[...ENGINES.keys()].join(", ")}), found \`${String(value)}\``;
}

/** Returns the engines of the machines that name one. Throws ScenarioError if the lab has another kernel. */
export function readEngines(data: FrontMatter, root: YamlPlace): Map<string, Profile> {
  const { kernel } = profileByName(data.profile ?? "") ?? DEFAULT_PROFILE;
  const engines = new Map<string, Profile>();
  for (const [name, keys] of Object.entries(data.machines)) {
    const engine = ENGINES.get(String(keys[MACHINE_KEY]));
    if (engine === undefined) continue;
    if (engine.kernel !== kernel)
      throw root
        .at("machines", name, MACHINE_KEY)
        .error(
          `engine ${keys[MACHINE_KEY]} needs a later kernel than the lab has: set \`profile: ${engine.name}\``,
        );
    engines.set(name, engine);
  }
  return engines;
}
