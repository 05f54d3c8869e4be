/** `nslookup` and `host` of BIND 9.18 (bin/dig/nslookup.c, host.c). */

import {
  DNS_A,
  DNS_AAAA,
  DNS_CNAME,
  DNS_MX,
  DNS_NS,
  DNS_PTR,
  DNS_SRV,
  DNS_TYPES,
  type DnsRecord,
  dnsRcode,
} from "../../../engine/wire/dns.ts";
import { formatIp, parseIp } from "../../../engine/wire/ip-address.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { type DigArgs, parseDig } from "./dig-args.ts";
import { digTypeName, rcodeName, rdataText } from "./dig-text.ts";
import { type Answer, lookup } from "./query.ts";

const NO_SERVERS = ";; no servers could be reached\n";

interface LookupArgs {
  readonly name: string;
  readonly server: string;
  /** Record types to query, in order. */
  readonly types: readonly number[];
  /** Timeout, retry and port settings, as dig arguments. */
  readonly digArgs: readonly string[];
}

/**
 * Translates options to dig arguments: `-W SECONDS`, `-R TRIES` and `-p PORT` of host, and `-timeout=`,
 * `-retry=` and `-port=` of nslookup.
 */
const SETTINGS: Record<string, (value: string) => string[]> = {
  W: (value) => [`+time=${value}`],
  R: (value) => [`+tries=${Math.max(Number(value) + 1, 2)}`],
  p: (value) => ["-p", value],
  timeout: (value) => [`+time=${value}`],
  retry: (value) => [`+tries=${value}`],
  port: (value) => ["-p", value],
};

/** Builds a plain query, with no EDNS and no flags except RD. */
function buildQuery({ name, server, digArgs: more }: LookupArgs, type: number): DigArgs {
  const args = [
    "+search",
    "+noedns",
    "+noadflag",
    "+tries=2",
    ...more,
    ...(server === "" ? [] : [`@${server}`]),
  ];
  const target =
    type === DNS_PTR && parseIp(name) !== null ? ["-x", name] : ["-q", name, "-t", digTypeName(type)];
  return parseDig([...args, ...target]);
}

function parseLookupArgs(tool: string, argv: readonly string[], defaultTypes: readonly number[]): LookupArgs {
  let types: readonly number[] = [];
  const rest: string[] = [];
  const more: string[] = [];
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i];
    const [, option, value] =
      (tool === "host" ? /^-([tWRp])(.*)$/ : /^-(type|query|querytype|q|ty|timeout|retry|port)=(.+)$/).exec(
        arg,
      ) ?? [];
    const given = value === "" ? (argv[++i] ?? "") : value;
    const typed = option === undefined || Object.hasOwn(SETTINGS, option) ? undefined : given;
    if (option !== undefined && typed === undefined) more.push(...SETTINGS[option](given));
    else if (typed !== undefined) {
      const type = DNS_TYPES[typed.toUpperCase()];
      if (type === undefined) throw new UsageError(`${tool}: unknown query type: ${typed}`, 1);
      types = [type];
    } else if (arg.startsWith("-")) throw new NotModelledError(`${tool} ${arg}`);
    else rest.push(arg);
  }
  if (rest.length === 0 || rest.length > 2) throw new NotModelledError(`${tool} without a name`);
  const [name, server = ""] = rest;
  return {
    name,
    server,
    digArgs: more,
    types: types.length > 0 ? types : parseIp(name) === null ? defaultTypes : [DNS_PTR],
  };
}

const plain = (name: string): string => (name === "." ? name : name.replace(/\.$/, ""));

function nslookupLine({ name, type, data }: DnsRecord): string {
  if (data.kind === "a") return `Name:\t${plain(name)}\nAddress: ${formatIp(data.addr)}\n`;
  if (type === DNS_AAAA) return `Name:\t${plain(name)}\nAddress: ${rdataText(data)}\n`;
  if (type === DNS_PTR) return `${plain(name)}\tname = ${rdataText(data)}\n`;
  if (type === DNS_CNAME) return `${plain(name)}\tcanonical name = ${rdataText(data)}\n`;
  if (type === DNS_SRV) return `${plain(name)}\tservice = ${rdataText(data)}\n`;
  if (type === DNS_NS) return `${plain(name)}\tnameserver = ${rdataText(data)}\n`;
  if (type === DNS_MX) return `${plain(name)}\tmail exchanger = ${rdataText(data)}\n`;
  return `${plain(name)}\trdata_${type} = ${rdataText(data)}\n`;
}

function nslookupText(args: LookupArgs, answer: Answer, first: boolean): string {
  const { flags, answers } = answer.message;
  const server = formatIp(answer.server);
  let text = first ? `Server:\t\t${args.server || server}\nAddress:\t${server}#53\n\n` : "";
  const rcode = dnsRcode(flags);
  if (rcode !== 0) return `${text}** server can't find ${plain(args.name)}: ${rcodeName(rcode)}\n`;
  if (answers.length === 0) return first ? `${text}*** Can't find ${plain(args.name)}: No answer\n` : text;
  if (first && (flags & 0x0400) === 0) text += "Non-authoritative answer:\n";
  return text + answers.map(nslookupLine).join("");
}

/** Returns the name that the queries for further types use: the one that was found, or its canonical name. */
function foundName({ message: { questions, answers } }: Answer): string {
  const alias = answers.findLast(({ type }) => type === DNS_CNAME)?.data;
  return alias?.kind === "name" ? alias.name : (questions.at(0)?.name ?? ".");
}

function* runNslookup(args: LookupArgs, context: ToolContext): Coroutine<ToolOutput> {
  let { name } = args;
  let stdout = "";
  let status = 0;
  for (const [i, type] of args.types.entries()) {
    const { answer, errors } = yield* lookup(buildQuery({ ...args, name }, type), context);
    if (answer === null) return { stdout: `${stdout}${errors}${NO_SERVERS}\n`, stderr: "", status: 1 };
    name = foundName(answer);
    stdout += errors + nslookupText(args, answer, i === 0);
    if (dnsRcode(answer.message.flags) === 0) continue;
    status = 1;
    break;
  }
  return { stdout: `${stdout}\n`, stderr: "", status };
}

function hostLine({ name, type, data }: DnsRecord): string {
  const owner = plain(name);
  if (type === DNS_A) return `${owner} has address ${rdataText(data)}\n`;
  if (type === DNS_AAAA) return `${owner} has IPv6 address ${rdataText(data)}\n`;
  if (type === DNS_CNAME) return `${owner} is an alias for ${rdataText(data)}\n`;
  if (type === DNS_MX) return `${owner} mail is handled by ${rdataText(data)}\n`;
  if (type === DNS_PTR) return `${owner} domain name pointer ${rdataText(data)}\n`;
  return `${owner} ${digTypeName(type)} ${rdataText(data)}\n`;
}

function* runHost(args: LookupArgs, context: ToolContext): Coroutine<ToolOutput> {
  let { name } = args;
  let stdout = "";
  for (const [i, type] of args.types.entries()) {
    const { answer, errors } = yield* lookup(buildQuery({ ...args, name }, type), context);
    if (answer === null) return { stdout: `${stdout}${errors}${NO_SERVERS}`, stderr: "", status: 1 };
    const server = formatIp(answer.server);
    if (i === 0 && args.server !== "")
      stdout += `Using domain server:\nName: ${args.server}\nAddress: ${server}#53\nAliases: \n\n`;
    const rcode = dnsRcode(answer.message.flags);
    if (rcode !== 0)
      return {
        stdout: `${stdout}${errors}Host ${plain(args.name)} not found: ${rcode}(${rcodeName(rcode)})\n`,
        stderr: "",
        status: 1,
      };
    name = foundName(answer);
    stdout += errors + answer.message.answers.map(hostLine).join("");
  }
  return { stdout, stderr: "", status: 0 };
}

export const nslookup: Tool<LookupArgs, ToolOutput> = {
  name: "nslookup",
  parse: (argv) => parseLookupArgs("nslookup", argv, [DNS_A, DNS_AAAA]),
  run: runNslookup,
};

export const host: Tool<LookupArgs, ToolOutput> = {
  name: "host",
  parse: (argv) => parseLookupArgs("host", argv, [DNS_A, DNS_AAAA, DNS_MX]),
  run: runHost,
};
