/**
 * The filter syntax of `ss`: state names and groups, and expressions over addresses and ports (ssfilter.y).
 */

import { servicePort } from "../../../engine/libxtables/services.ts";
import type { Sock } from "../../../engine/socket/sock.ts";
import { ipInPrefix, isIp6, parseIp, unmapIp } from "../../../engine/wire/ip-address.ts";
import { bareHost } from "../../../host/host-text.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { localAddress } from "../socket-table.ts";

export const ALL = 0x1ffe;
const bit = (state: number): number => 1 << state;
/** State names as bit masks. Bit 12 is TCP_NEW_SYN_RECV. */
const STATES: Readonly<Record<string, number>> = {
  established: bit(1),
  "syn-sent": bit(2),
  "syn-recv": bit(3) | bit(12),
  "fin-wait-1": bit(4),
  "fin-wait-2": bit(5),
  "time-wait": bit(6),
  unconnected: bit(7),
  closed: bit(7),
  "close-wait": bit(8),
  "last-ack": bit(9),
  listening: bit(10),
  closing: bit(11),
  all: ALL,
  connected: ALL & ~(bit(7) | bit(10)),
  synchronized: ALL & ~(bit(7) | bit(10) | bit(2)),
  bucket: bit(3) | bit(12) | bit(6),
  big: ALL & ~(bit(3) | bit(12) | bit(6)),
};
export const LISTENING = bit(7) | bit(10);
export const ESTABLISHED = bit(1);
export const CONNECTED = STATES.connected & ~(bit(6) | bit(3) | bit(12));

export type SockTest = (sk: Sock) => boolean;

const OPERATORS: Readonly<Record<string, (a: number, b: number) => boolean>> = {
  "=": (a, b) => a === b,
  "!=": (a, b) => a !== b,
  ">": (a, b) => a > b,
  "<": (a, b) => a < b,
  ">=": (a, b) => a >= b,
  "<=": (a, b) => a <= b,
};
const OPERATOR_ALIASES: Readonly<Record<string, string>> = {
  "==": "=",
  eq: "=",
  ne: "!=",
  neq: "!=",
  gt: ">",
  lt: "<",
  ge: ">=",
  geq: ">=",
  le: "<=",
  leq: "<=",
};

function statesOf(token: string): number {
  const states = STATES[token];
  if (states === undefined) throw new UsageError(`ss: wrong state name: ${token}`, 255);
  return states;
}

function portOf(text: string): number {
  const token = text.replace(/^.*:/, "");
  const port = /^\d+$/.test(token) ? Number(token) : servicePort(token, "tcp");
  if (port === null || port > 65535)
    throw new UsageError(`Error: "${token}" does not look like a port.\nCannot parse dst/src address.`, 1);
  return port;
}

class FilterParser {
  private readonly tokens: string[];

  constructor(tokens: readonly string[]) {
    this.tokens = tokens
      .join(" ")
      .replace(/[()]|[!<>=]=?/g, " $& ")
      .split(/\s+/)
      .filter((token) => token !== "");
  }

  parse(): SockTest {
    const test = this.parseOr();
    if (this.tokens.length > 0)
      throw new UsageError('ss: bison bellows (while parsing filter): "syntax error!"', 255);
    return test;
  }

  private skip(pattern: RegExp): boolean {
    if (!pattern.test(this.tokens[0] ?? "")) return false;
    this.tokens.shift();
    return true;
  }

  private parseOr(): SockTest {
    const tests = [this.parseAnd()];
    while (this.skip(/^(?:or|\|\|?)$/)) tests.push(this.parseAnd());
    return (sk) => tests.some((test) => test(sk));
  }

  private parseAnd(): SockTest {
    const tests = [this.parseTerm()];
    while (this.skip(/^(?:and|&&?)$/) || /^(?![)|]|or$)./.test(this.tokens[0] ?? ""))
      tests.push(this.parseTerm());
    return (sk) => tests.every((test) => test(sk));
  }

  private parseTerm(): SockTest {
    if (this.skip(/^(?:not|!)$/)) {
      const test = this.parseTerm();
      return (sk) => !test(sk);
    }
    if (this.skip(/^\($/)) {
      const test = this.parseOr();
      this.skip(/^\)$/);
      return test;
    }
    const field = this.tokens.shift() ?? "";
    if (field === "sport" || field === "dport") return this.port(field);
    if (field === "src" || field === "dst") return this.address(field);
    if (/^(?:dev|fwmark|cgroup|autobound)$/.test(field)) throw new NotModelledError(`ss ${field}`);
    return this.prefix("dst", field);
  }

  private operator(): (a: number, b: number) => boolean {
    const sign = OPERATOR_ALIASES[this.tokens[0]] ?? this.tokens[0];
    if (!Object.hasOwn(OPERATORS, sign ?? "")) return OPERATORS["="];
    this.tokens.shift();
    return OPERATORS[sign];
  }

  private port(field: "sport" | "dport"): SockTest {
    const compare = this.operator();
    const port = portOf(this.tokens.shift() ?? "");
    return (sk) => compare(sk[field], port);
  }

  private address(field: "src" | "dst"): SockTest {
    const compare = this.operator();
    const test = this.prefix(field, this.tokens.shift() ?? "");
    return compare(0, 1) ? (sk) => !test(sk) : test;
  }

  /** Parses an address pattern such as `10.0.0.0/8`, `10.0.0.1:80`, `:80` or `*`. */
  private prefix(field: "src" | "dst", token: string): SockTest {
    const [, host, length, port] = /^(\[.*\]|[^:/]*)(?:\/(\d+))?(?::(.+))?$/.exec(token) ?? [];
    const address = host === "" || host === "*" ? 0 : parseIp(bareHost(host ?? ""));
    if (address === null)
      throw new UsageError(
        `Error: an inet prefix is expected rather than "${token}".\nCannot parse dst/src address.`,
        1,
      );
    const bits = Number(length ?? (isIp6(address) ? 128 : 32));
    const wanted = port === undefined || port === "*" ? -1 : portOf(port);
    return (sk) => {
      const [own, at] = field === "src" ? [localAddress(sk), sk.sport] : [sk.daddr, sk.dport];
      return (address === 0 || ipInPrefix(own, unmapIp(address), bits)) && (wanted < 0 || at === wanted);
    };
  }
}

/**
 * Parses `state NAME`, `exclude NAME` and the filter expression. `states` is null if neither keyword appears.
 */
export function readFilter(args: readonly string[]): { states: number | null; test: SockTest } {
  const rest: string[] = [];
  let states: number | null = null;
  for (let i = 0; i < args.length; i++)
    if (args[i] === "state") states = (states ?? 0) | statesOf(args[++i] ?? "");
    else if (args[i] === "exclude") states = (states ?? ALL) & ~statesOf(args[++i] ?? "");
    else rest.push(args[i]);
  return { states, test: rest.length === 0 ? () => true : new FilterParser(rest).parse() };
}
