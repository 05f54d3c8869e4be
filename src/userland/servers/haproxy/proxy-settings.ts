/** The settings of a frontend or backend: those of its section, and else those of the `defaults` before it. */
import { SEC } from "../../../engine/sim/sim.ts";
import type { KeepAlive } from "../../../host/socket.ts";
import { type ConfigLine, type Section, timeOf } from "./config.ts";
import type { Closing, Timeouts } from "./proxies.ts";

const HTTP_MODES = ["http-keep-alive", "http-server-close", "httpclose"];

export class ProxySettings {
  readonly section: Section;
  /** The defaults section, if there is one, and then the proxy's own. */
  readonly sections: readonly Section[];
  private readonly tokens: readonly (readonly string[])[];
  readonly globals: readonly Section[];

  constructor(section: Section, defaults: readonly Section[], globals: readonly Section[]) {
    this.globals = globals;
    this.section = section;
    this.sections = [...defaults, section];
    this.tokens = this.sections.flatMap(({ lines }) => lines.map(({ tokens }) => tokens));
  }

  /** Returns the arguments of each line that starts with `keywords`. */
  lines(...keywords: string[]): string[][] {
    return this.tokens
      .filter((tokens) => keywords.every((keyword, i) => tokens[i] === keyword))
      .map((tokens) => tokens.slice(keywords.length));
  }

  /** Returns the parameters of the `default-server` lines that precede a server's line. Later ones do not apply to it. */
  serverDefaults(server: ConfigLine): string[] {
    return this.tokens
      .slice(0, this.tokens.indexOf(server.tokens))
      .flatMap(([keyword, ...parameters]) => (keyword === "default-server" ? parameters : []));
  }

  /** Returns the first argument of the last line that starts with `keywords`. */
  value(...keywords: string[]): string | undefined {
    return this.lines(...keywords).at(-1)?.[0];
  }

  /** Returns the first argument of a keyword of the `global` section. */
  global(keyword: string): string | undefined {
    return this.globals.flatMap(({ lines }) => lines).findLast(({ tokens }) => tokens[0] === keyword)
      ?.tokens[1];
  }

  /** Reports whether the last `option` or `no option` line with one of these names turns it on. */
  hasOption(...names: string[]): boolean {
    const isAbout = ([first, second, third]: readonly string[]): boolean =>
      first === "no"
        ? second === "option" && names.includes(third)
        : first === "option" && names.includes(second);
    return this.tokens.findLast(isAbout)?.[0] === "option";
  }

  /** The HTTP modes replace each other, and `no option` ends only the mode that it names. */
  get closing(): Closing {
    let mode = "";
    for (const [first, second, third] of this.tokens)
      if (first === "option" && HTTP_MODES.includes(second)) mode = second;
      else if (first === "no" && third === mode) mode = "";
    const asksToClose = this.lines("http-response").some((words) =>
      /^(?:add|set)-header connection close$/i.test(words.join(" ")),
    );
    return {
      client: asksToClose || (mode === "httpclose" && this.section.kind !== "backend"),
      server: mode.endsWith("close"),
      isSilent: this.hasOption("http-pretend-keepalive"),
    };
  }

  /** The option that decides the kind of health check, with its arguments. Without rules, `tcp-check` only connects. */
  get checkOption(): string[] {
    return this.lines("option").findLast(([name]) => /(?:chk|-check)$/.test(name)) ?? [];
  }

  /** The path of the statistics page. Any `stats` line turns it on. */
  get statsUri(): string | undefined {
    return this.value("stats", "uri") ?? (this.lines("stats").length > 0 ? "/haproxy?stats" : undefined);
  }

  readonly timeout: Timeouts = (name) => timeOf(this.value("timeout", name) ?? "") || undefined;

  /** Returns the keepalive towards clients or servers, or undefined if it is off. */
  keepAlive(side: "cli" | "srv"): KeepAlive | undefined {
    if (!this.hasOption("tcpka", `${side}tcpka`)) return undefined;
    const seconds = (name: string): number =>
      Math.ceil(timeOf(this.value(`${side}tcpka-${name}`) ?? "", "s") / SEC);
    const probes = Number(this.value(`${side}tcpka-cnt`) ?? 0);
    return { idleSec: seconds("idle"), intervalSec: seconds("intvl"), probes };
  }
}
