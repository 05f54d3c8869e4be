/**
 * `nslookup` of busybox 1.35 (networking/nslookup.c, FEATURE_NSLOOKUP_BIG). It queries A and AAAA, PTR for an
 * address, or the types given by -type.
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { sockOf } from "../../../engine/socket/sock.ts";
import { formatIp6Words } from "../../../engine/wire/address.ts";
import {
  DNS_A,
  DNS_AA,
  DNS_AAAA,
  DNS_NS,
  DNS_PTR,
  DNS_QR,
  DNS_RCODES,
  DNS_SERVFAIL,
  DNS_TYPES,
  type DnsMessage,
  type DnsRecord,
  decodeDns,
  dnsRcode,
  encodeDns,
} from "../../../engine/wire/dns.ts";
import { formatIp, formatIpPort, parseIp } from "../../../engine/wire/ip-address.ts";
import { nameServersFor, queryMessage, resolverConfigOf, reverseDomain } from "../../../host/dns/resolver.ts";
import { type Coroutine, yieldCpu } from "../../../host/process.ts";
import { closeSocket, openUdp, recvUdp } from "../../../host/socket.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { busyboxAddress } from "./lib.ts";

interface NslookupArgs {
  names: string[];
  server: string;
  types: number[];
  port: number;
  retries: number;
  timeoutSec: number;
}

/** This version of busybox predates the HTTPS record type. */
const { HTTPS: _, ...TYPES } = DNS_TYPES;

const USAGE = formatUsage("nslookup [OPTIONS] NAME [SERVER]", {
  Options: ["-port=PORT", "-retry=COUNT", "-timeout=SECONDS", "-type=TYPE"],
});

function parse(argv: readonly string[]): NslookupArgs {
  const args: NslookupArgs = { names: [], server: "", types: [], port: 53, retries: 2, timeoutSec: 5 };
  const operands: string[] = [];
  for (const arg of argv) {
    const option = /^-(type|query|querytype|qt|q|ty|port|po|retry|timeout)=(.*)$/.exec(arg);
    if (option === null) {
      if (arg.startsWith("-") && arg !== "-debug") throw new UsageError(`nslookup: invalid option ${arg}`, 1);
      if (arg !== "-debug") operands.push(arg);
    } else setOption(args, option[1], option[2]);
  }
  if (operands.length === 0 || operands.length > 2) throw new UsageError(USAGE, 1);
  args.names = [operands[0]];
  args.server = operands[1] ?? "";
  return args;
}

function setOption(args: NslookupArgs, name: string, value: string): void {
  if (name.startsWith("po")) args.port = Number(value);
  else if (name === "retry") args.retries = Number(value);
  else if (name === "timeout") args.timeoutSec = Number(value);
  else {
    const type = TYPES[value.toUpperCase()];
    if (type === undefined) throw new UsageError(`nslookup: invalid query type "${value}"`, 1);
    args.types.push(type);
  }
}

interface Query {
  readonly name: string;
  readonly message: DnsMessage;
  reply: DnsMessage | null;
}

function queriesOf(args: NslookupArgs, context: ToolContext): Query[] {
  const prng = sockOf(context.ns).prng;
  const host = args.names[0];
  const literal = parseIp(host) !== null;
  const types = args.types.length > 0 ? args.types : literal ? [DNS_PTR] : [DNS_A, DNS_AAAA];
  const name = literal && types[0] === DNS_PTR ? reverseDomain(parseIp(host)!).slice(0, -1) : host;
  // A name without a dot is queried in every search domain at once, and not by itself.
  const { search = [] } = resolverConfigOf(context.process);
  const names =
    name.includes(".") || search.length === 0 ? [name] : search.map((domain) => `${name}.${domain}`);
  return types.flatMap((type) =>
    names.map((name) => ({
      name,
      message: queryMessage(context.machine.queryId(prng), name.endsWith(".") ? name : `${name}.`, type),
      reply: null,
    })),
  );
}

/**
 * Sends the unanswered queries every `timeout / retries` seconds. Returns the answered queries in the order
 * that their replies arrived.
 */
function* sendQueries(
  queries: readonly Query[],
  server: number,
  args: NslookupArgs,
  context: ToolContext,
): Coroutine<readonly Query[]> {
  const { sim } = context.machine.kernel;
  const end = sim.now + args.timeoutSec * SEC;
  const interval = Math.floor((args.timeoutSec * SEC) / args.retries);
  const sk = openUdp(context.process);
  const answered: Query[] = [];
  try {
    sk.connect(server, args.port);
    let slept = false;
    let retries = 0;
    for (let next = sim.now; answered.length < queries.length && sim.now < end;) {
      if (sim.now >= next) {
        next = sim.now + interval;
        retries = 2 * queries.length;
        for (const query of queries) {
          if (query.reply !== null) continue;
          sk.send(encodeDns(query.message, false));
          // A process that has just slept for a long time keeps the CPU; one that has been running yields it
          // to the process that it wakes.
          if (!slept) yield* yieldCpu();
        }
      }
      slept = true;
      const datagram = yield* recvUdp(sk, Math.min(next, end) - sim.now);
      const message = datagram === null ? null : decodeDns(datagram.data);
      if (message === null || (message.flags & DNS_QR) === 0) continue;
      const query = queries.find((one) => one.reply === null && one.message.id === message.id);
      if (query === undefined) continue;
      if (dnsRcode(message.flags) === DNS_SERVFAIL && retries-- > 0) {
        sk.send(encodeDns(query.message, false));
        continue;
      }
      query.reply = message;
      answered.push(query);
    }
    return answered;
  } finally {
    closeSocket(context.process, sk);
  }
}

function plain(name: string): string {
  return name.replace(/\.$/, "");
}

function recordText({ name, type, data }: DnsRecord): string {
  const owner = plain(name);
  switch (data.kind) {
    case "a":
      return `Name:\t${owner}\nAddress: ${formatIp(data.addr)}\n`;
    case "aaaa":
      return `Name:\t${owner}\nAddress: ${formatIp6Words(data.words)}\n`;
    case "name": {
      const arg = type === DNS_PTR ? "name" : type === DNS_NS ? "nameserver" : "canonical name";
      return `${owner}\t${arg} = ${plain(data.name)}\n`;
    }
    case "mx":
      return `${owner}\tmail exchanger = ${data.preference} ${plain(data.exchange)}\n`;
    case "txt":
      return `${owner}\ttext = "${data.texts[0] ?? ""}"\n`;
    case "srv":
      return `${owner}\tservice = ${data.priority} ${data.weight} ${data.port} ${plain(data.target)}\n`;
    case "soa": {
      const [serial, refresh, retry, expire, minimum] = data.times;
      return `${owner}\n\torigin = ${plain(data.mname)}\n\tmail addr = ${plain(data.rname)}\n\tserial = ${serial}\n\trefresh = ${refresh}\n\tretry = ${retry}\n\texpire = ${expire}\n\tminimum = ${minimum}\n`;
    }
    case "raw":
      return "";
  }
}

function queryText({ name, reply }: Query): string {
  if (reply === null) return `*** Can't find ${name}: No answer\n\n`;
  const rcode = dnsRcode(reply.flags);
  if (rcode !== 0) return `** server can't find ${name}: ${DNS_RCODES[rcode] ?? rcode}\n\n`;
  const source = (reply.flags & DNS_AA) === 0 ? "Non-authoritative answer:\n" : "";
  return `${source}${reply.answers.map(recordText).join("")}\n`;
}

function* run(args: NslookupArgs, context: ToolContext): Coroutine<ToolOutput> {
  const servers =
    args.server === ""
      ? nameServersFor(context.process, args.names[0])
      : [yield* busyboxAddress("nslookup", args.server, context.process)];
  const queries = queriesOf(args, context);
  for (const server of servers.length > 0 ? servers : [0x7f000001]) {
    let answered: readonly Query[];
    try {
      answered = yield* sendQueries(queries, server, args, context);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const stderr = `nslookup: write to '${formatIp(server)}': ${strerror(error.code)}\n`;
      if (servers.length <= 1) return { stdout: "", stderr, status: 1 };
      continue;
    }
    if (answered.length === 0) continue;
    const failed = queries.some(({ reply }) => reply !== null && dnsRcode(reply.flags) !== 0);
    const address = formatIp(server);
    const shown = args.server === "" ? address : args.server;
    const texts = [...answered, ...queries.filter(({ reply }) => reply === null)].map(queryText);
    const stdout = `Server:\t\t${shown}\nAddress:\t${formatIpPort(server, args.port)}\n\n${texts.join("")}`;
    return { stdout, stderr: "", status: failed ? 1 : 0 };
  }
  return { stdout: ";; connection timed out; no servers could be reached\n\n", stderr: "", status: 1 };
}

export const busyboxNslookup: Tool<NslookupArgs, ToolOutput> = {
  name: "nslookup",
  parse: (argv) => parse(argv),
  run,
};
