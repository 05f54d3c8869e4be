/** A stand-in server listens on its image's default ports. The real program may be configured for others. */
import type { Process } from "../process.ts";
import type { ImageSpec } from "./image-spec.ts";

export interface PortGuess {
  /** The ports that the container's variables and arguments seem to select. */
  readonly named: readonly number[];
  /** True if a mounted file may select any other. */
  readonly hasConfigFile: boolean;
  /** True if the settings seem to bind the server to loopback. */
  readonly isLocal: boolean;
  /** The default ports, if the named ones or loopback seem to replace them. */
  readonly replaced: readonly number[];
  /** True if the image's own default ports are known. */
  readonly hasDefaults: boolean;
}

/** Reports whether the real program may listen on a port that its stand-in has closed. */
export const mayListenOn = ({ named, hasConfigFile, hasDefaults }: PortGuess, port: number): boolean =>
  named.includes(port) || hasConfigFile || !hasDefaults;

/** The stand-in servers whose ports are guessed. */
export const portGuesses = new WeakMap<Process, PortGuess>();

const PORT_OPTION = /(?:port|listen|addr(?:ess)?|bind|(?:^| )-p)[= ](?:[\w.[\]:]*:)?(\d+)(?= |$)/gi;
/** An option such as `--redis.addr=cache:6379` names another server. */
const CLIENT_OPTION = /(?:sqld?|redis|db|database|memcached)[._-]addr(?:ess)?[= ]\S+/gi;
const LOOPBACK_OPTION =
  /(?:(?:bind|listen)[\w.-]*|--host|(?:^| )-l)[= ]'?(?:127\.[\d.]+|localhost)(?::\d+)?'?(?= \D|$)/i;
const CONFIG_PATH = /^\/etc\/(?!localtime|timezone|ssl)|conf|\.(?:ya?ml|toml|ini|cnf|json)$/;

/** `DB_PORT`, or `X_PORT` beside `X_HOST`, is the port of another server. */
function isClientSetting(variable: string, env: readonly string[]): boolean {
  if (/(?:^|_)(?:DB|DATABASE|SMTP)_PORT=/.test(variable)) return true;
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
  const named = [...settings.replace(CLIENT_OPTION, "").matchAll(PORT_OPTION)].map(([, port]) =>
    Number(port),
  );
  const isLocal = LOOPBACK_OPTION.test(settings);
  return {
    named,
    isLocal,
    hasDefaults: defaults.length > 0 && spec.isAssumed !== true,
    hasConfigFile: mountPoints.some((path) => CONFIG_PATH.test(path)),
    replaced:
      isLocal || (named.length > 0 && defaults.length === 1 && !named.includes(defaults[0])) ? defaults : [],
  };
}
