/**
 * Parses the arguments of `dig` (bin/dig/dig.c of BIND 9.18): server, name, type, class, `-x` and the `+`
 * options.
 */

import { DNS_A, DNS_ANY, DNS_NS, DNS_PTR, DNS_TYPES } from "../../../engine/wire/dns.ts";
import { parseIp6 } from "../../../engine/wire/ip-address.ts";
import { type FamilyHint, reverseDomain } from "../../../host/dns/resolver.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";

export class DigArgs {
  /** The server after `@`, or "" for the resolver's name servers. */
  server: string = "";
  family: FamilyHint = 0;
  /** Fully qualified query name. */
  name: string = "";
  /** True if the name was given without the final dot. */
  isRelative: boolean = false;
  type: number = DNS_A;
  port: number = 53;
  tcp: boolean = false;
  tries: number = 3;
  timeoutSec: number = 5;
  edns: boolean = true;
  /** Advertised UDP payload size. */
  bufferSize: number = 1232;
  /** Client cookie in hexadecimal. "" selects a random cookie and null sends none. */
  cookie: string | null = "";
  /** Query ID, or -1 for a random one. */
  queryId: number = -1;
  recurse: boolean = true;
  adFlag: boolean = true;
  /** Whether to accept a truncated response instead of retrying over TCP. */
  ignoreTruncation: boolean = false;
  /** Whether to try the search list of resolv.conf. */
  search: boolean = false;
  short: boolean = false;
  readonly shown: Sections = new Sections();
  /** The command line, which the banner repeats. */
  commandLine: string = "";
}

/** The output sections to print. */
export class Sections {
  cmd: boolean = true;
  comments: boolean = true;
  question: boolean = true;
  answer: boolean = true;
  authority: boolean = true;
  additional: boolean = true;
  stats: boolean = true;
}

const PARTS = Object.keys(new Sections()) as (keyof Sections)[];

/** Returns the PTR name for `-x`. */
function reverseName(text: string): string {
  const addr = parseIp6(text);
  if (addr) return reverseDomain(addr);
  const parts = text.split(".");
  if (parts.length > 4 || parts.some((part) => !/^\d{1,3}$/.test(part)))
    throw new NotModelledError(`dig -x ${text}`);
  return `${parts.reverse().join(".")}.in-addr.arpa.`;
}

function setName(args: DigArgs, name: string): void {
  args.isRelative = !name.endsWith(".");
  args.name = args.isRelative ? `${name}.` : name;
}

export function parseDig(argv: readonly string[]): DigArgs {
  const args = new DigArgs();
  args.commandLine = argv.join(" ");
  let typed = false;
  let transportSet = false;
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i];
    if (arg.startsWith("@")) args.server = arg.slice(1);
    else if (arg.startsWith("+")) {
      plusOption(args, arg.slice(1));
      transportSet ||= /^\+(?:no)?(?:tcp|vc)$/.test(arg);
    } else if (arg.startsWith("-")) {
      i += dashOption(args, arg, argv[i + 1]);
      typed ||= arg.startsWith("-t") || arg.startsWith("-x");
    } else if (arg.toUpperCase() === "IN") continue;
    else if (!typed && args.name !== "" && DNS_TYPES[arg.toUpperCase()] !== undefined) {
      args.type = DNS_TYPES[arg.toUpperCase()];
      typed = true;
    } else if (args.name !== "") throw new NotModelledError("dig with more than one name");
    else if (DNS_TYPES[arg] !== undefined && i + 1 < argv.length) {
      args.type = DNS_TYPES[arg];
      typed = true;
    } else setName(args, arg);
  }
  if (args.name === "") {
    args.name = ".";
    args.type = typed ? args.type : DNS_NS;
  }
  args.tcp ||= args.type === DNS_ANY && !transportSet;
  return args;
}

/** Applies a `-` option and returns the number of extra arguments that it consumed. */
function dashOption(args: DigArgs, arg: string, next: string | undefined): number {
  const letter = arg[1];
  if (letter === "4" || letter === "6") {
    args.family = letter === "4" ? 4 : 6;
    return 0;
  }
  if (!"xtpq".includes(letter)) throw new NotModelledError(`dig ${arg}`);
  const value = arg.length > 2 ? arg.slice(2) : next;
  if (value === undefined) throw new UsageError(`dig: option ${arg} needs an argument`, 1);
  if (letter === "x") {
    args.name = reverseName(value);
    args.type = DNS_PTR;
  } else if (letter === "p") args.port = Number(value);
  else if (letter === "q") setName(args, value);
  else {
    const type = DNS_TYPES[value.toUpperCase()];
    if (type === undefined) throw new NotModelledError(`dig -t ${value}`);
    args.type = type;
  }
  return arg.length > 2 ? 0 : 1;
}

function plusOption(args: DigArgs, text: string): void {
  const [head, value = ""] = text.split("=");
  const on = !head.startsWith("no");
  const name = on ? head : head.slice(2);
  const number = (min: number): number => {
    const n = Number(value);
    if (value === "" || !Number.isInteger(n))
      throw new UsageError(`Couldn't parse ${name} '${value}': not a valid number`, 10);
    return Math.max(n, min);
  };
  if (name === "all") for (const part of PARTS) args.shown[part] = on;
  else if (name === "cmd" || name === "comments" || name === "question" || name === "answer")
    args.shown[name] = on;
  else if (name === "authority" || name === "additional" || name === "stats") args.shown[name] = on;
  else if (name === "short") {
    args.short = on;
    for (const part of PARTS) args.shown[part] = on ? part === "answer" : true;
  } else if (name === "tcp" || name === "vc") args.tcp = on;
  else if (name === "edns") args.edns = on;
  else if (name === "cookie") args.cookie = on ? value : null;
  else if (name === "recurse" || name === "rec") args.recurse = on;
  else if (name === "adflag" || name === "ad") args.adFlag = on;
  else if (name === "ignore") args.ignoreTruncation = on;
  else if (name === "search") args.search = on;
  else if (name === "tries") args.tries = number(1);
  else if (name === "retry") args.tries = number(0) + 1;
  else if (name === "time" || name === "timeout") args.timeoutSec = number(1);
  else if (name === "qid") args.queryId = on ? number(0) & 0xffff : -1;
  else if (name === "bufsize") args.bufferSize = number(0);
  else throw new NotModelledError(`dig +${text}`);
}
