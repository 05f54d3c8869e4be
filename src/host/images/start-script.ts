/** Reads what a container's command waits for before its server listens, and which servers a command calls. */

const WAIT = /\b(?:sleep|until|while|wait[-_]?for|dockerize|migrate|install)\b/;

/** Reports whether a command waits, or does other work, before its server listens. */
export const delaysStart = (line: string): boolean => WAIT.test(line);

/** A longer sleep only keeps a container alive. */
const MAX_DELAY_SEC = 600;

/** Returns the seconds that a script sleeps before its last command. */
export const sleepSecOf = (line: string): number =>
  [...line.matchAll(/\bsleep +(\d+(?:\.\d+)?)([sm]?) *(?:;|&&|\n)\s*(?!done\b)\S/g)]
    .map(([, count, unit]) => Math.ceil(Number(count) * (unit === "m" ? 60 : 1)))
    .filter((seconds) => seconds <= MAX_DELAY_SEC)
    .reduce((sum, seconds) => sum + seconds, 0);

/** A server that a command calls. `port` is null if the command does not show it. */
export interface Call {
  readonly host: string;
  readonly port: number | null;
}

const HOST = String.raw`(?<host>[a-z][\w.-]*|\d+(?:\.\d+){3}|\[::1\])(?![\w.$@-])`;
const OPTIONS = String.raw`(?: +-\S+(?: +\d+(?= ))?)*`;
const CALLS = [
  String.raw`\b(?<scheme>https?|tcp)://(?:[^\s/]*@)?${HOST}(?!:\S*@)(?::(?<port>\d+|\$))?`,
  String.raw`\b(?:curl|wget|wait[-_]?for\S*)${OPTIONS} +["']?${HOST}:(?<port>\d+)`,
  String.raw`\b(?:nc|ncat|netcat|telnet)${OPTIONS} +["']?${HOST}["']?${OPTIONS} +["']?(?<port>\d+|\$)`,
  String.raw`/dev/tcp/${HOST}/(?<port>\d+|\$)`,
  String.raw`(?<=^|[;&|!(] *|(?:\b(?:until|while|CMD|CMD-SHELL)|sh -c) +)(?:nslookup|dig|ping|getent +a?hosts)${OPTIONS} +["']?${HOST}`,
  String.raw`\b(?:pg_isready|psql|mysql\w*|mariadb\S*|redis-cli|mongo\w*|wait[-_]?for\S*) (?:[^;&|]* )?(?:-h *|--host[= ])["']?${HOST}`,
].map((source) => new RegExp(source, "gm"));
const DEFAULT_PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 };

/** Returns the servers that a command names, with the variables of `env` filled in. */
export function callsIn(line: string, env: ReadonlyMap<string, string>): Call[] {
  const text = line.replace(
    /\$+(?:\{(\w+)\}|\((\w+)\)|(\w+))/g,
    (all, braced, enclosed, bare) => env.get(braced ?? enclosed ?? bare) ?? all,
  );
  return CALLS.flatMap((pattern) => [...text.matchAll(pattern)]).map(({ groups }) => {
    const { scheme = "", host, port } = groups!;
    return { host, port: Number(port ?? DEFAULT_PORTS[scheme]) || null };
  });
}

export const isLoopback = ({ host }: Call): boolean =>
  /^(?:localhost|127\.[\d.]+|0\.0\.0\.0|\[::1\])$/.test(host);

const WAITING_PART = /\b(?:until|while)\b[\s\S]*?\bdone\b|\b(?:wait[-_]?for|dockerize)(?:(?! -- )[^;&\n])*/g;

/** Returns the other servers without which a command never starts its own. */
export const awaitedIn = (line: string, env: ReadonlyMap<string, string>): Call[] =>
  (line.match(WAITING_PART) ?? []).flatMap((part) => callsIn(part, env)).filter((call) => !isLoopback(call));

export const callText = ({ host, port }: Call): string => (port === null ? host : `${host}:${port}`);
