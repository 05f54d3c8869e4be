/** A stand-in server listens on its image's default ports. The real program may be configured for others. */
import type { Process } from "../process.ts";
import type { ImageSpec } from "./image-spec.ts";

export interface PortGuess {
  /** The ports that the container's variables and arguments seem to select. */
  readonly named: readonly number[];
  /** True if a mounted file may select any other. */
  readonly hasConfigFile: boolean;
  /** The default ports, if the named ones seem to replace them. */
  readonly replaced: readonly number[];
}

/** The stand-in servers whose ports are guessed. */
export const portGuesses = new WeakMap<Process, PortGuess>();

const PORT_OPTION = /(?:port|listen|addr(?:ess)?|bind|(?:^| )-p)[= ](?:[\w.[\]:]*:)?(\d+)(?= |$)/gi;
const CONFIG_PATH = /^\/etc\/(?!localtime|timezone|ssl)|conf|\.(?:ya?ml|toml|ini|cnf|json)$/;

/** `DB_PORT` beside `DB_HOST` is the port of another server. */
function isClientSetting(variable: string, env: readonly string[]): boolean {
  const prefix = /^(\w+)PORT=/i.exec(variable)?.[1];
  return prefix !== undefined && env.some((other) => new RegExp(`^${prefix}HOST\\w*=[a-z]`, "i").test(other));
}

/** Returns null if the ports are known, because the image is emulated or the lab file declares them. */
export function guessPorts(
  spec: ImageSpec,
  args: readonly string[],
  env: readonly string[],
  mountPoints: readonly string[],
): PortGuess | null {
  const defaults = [...spec.tcp, ...spec.udp];
  const hasConfigOption = args.some((arg) => /^(?:-c$|--config)/.test(arg));
  if (!(spec.quiet ? spec.closed || hasConfigOption : spec.closed && defaults.length === 0)) return null;
  const settings = [...env.filter((variable) => !isClientSetting(variable, env)), ...args].join(" ");
  const named = [...settings.matchAll(PORT_OPTION)].map(([, port]) => Number(port));
  return {
    named,
    hasConfigFile: mountPoints.some((path) => CONFIG_PATH.test(path)),
    replaced: named.length > 0 && defaults.length === 1 && !named.includes(defaults[0]) ? defaults : [],
  };
}
