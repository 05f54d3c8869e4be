/**
 * The query logic shared by BIND's tools (bin/dig/dighost.c): one name and type, over UDP or TCP, trying each
 * server in turn.
 */

import { MS, SEC } from "../../../engine/sim/sim.ts";
import { IP_PMTUDISC_DONT, sockOf } from "../../../engine/socket/sock.ts";
import type { UdpSock } from "../../../engine/socket/udp-sock.ts";
import {
  DNS_AD,
  DNS_CLASS_IN,
  DNS_OPT,
  DNS_QR,
  DNS_RD,
  DNS_TC,
  type DnsMessage,
  type DnsRecord,
  decodeDns,
  dnsRcode,
  encodeDns,
} from "../../../engine/wire/dns.ts";
import { formatIp, IP6_LOOPBACK, ipFamily, parseIp } from "../../../engine/wire/ip-address.ts";
import { frameDns, readDnsFrame } from "../../../host/dns/dns-stream.ts";
import { candidates, nameServersFor, resolverConfigOf } from "../../../host/dns/resolver.ts";
import { KEY_HINT, rejectIp6, requireIp6 } from "../../../host/ipv6.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { closeSocket, connectTcp, openUdp, recvUdp, sendTcp } from "../../../host/socket.ts";
import { NotModelledError, SysError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import type { DigArgs } from "./dig-args.ts";

/** Segment size that BIND sets on its TCP sockets (TCP_MAXSEG). */
const MAX_SEGMENT = 1220;
const OPTION_COOKIE = 10;
/** Time from the response until the program exits. */
const SHUTDOWN_NS = 10 * MS;

export interface Answer {
  readonly message: DnsMessage;
  readonly length: number;
  readonly tcp: boolean;
  readonly server: number;
  readonly tookNs: number;
}

/** Returns a random client cookie, unless the lab pins one. */
function newCookie({ machine, ns }: ToolContext): string {
  const { prng } = sockOf(ns);
  const random = Array.from({ length: 8 }, () => prng.below(256).toString(16).padStart(2, "0")).join("");
  return machine.pins.cookies.take(machine.kernel.sim.now) ?? random;
}

function optRecord(args: DigArgs, context: ToolContext): DnsRecord {
  const bytes: number[] = [];
  if (args.cookie !== null) {
    const cookie = (args.cookie || newCookie(context)).match(/../g) ?? [];
    bytes.push(0, OPTION_COOKIE, 0, cookie.length, ...cookie.map((pair) => Number.parseInt(pair, 16)));
  }
  const data = { kind: "raw", bytes: Uint8Array.from(bytes) } as const;
  return { name: ".", type: DNS_OPT, class: args.bufferSize, ttl: 0, data };
}

function queryOf(args: DigArgs, context: ToolContext): DnsMessage {
  return {
    id: args.queryId >= 0 ? args.queryId : context.machine.queryId(sockOf(context.ns).prng),
    flags: (args.recurse ? DNS_RD : 0) | (args.adFlag ? DNS_AD : 0),
    questions: [{ name: args.name, type: args.type, class: DNS_CLASS_IN }],
    answers: [],
    authorities: [],
    additionals: args.edns ? [optRecord(args, context)] : [],
  };
}

/**
 * Sends a datagram. libuv swallows the EPERM of a netfilter drop, so the outcome depends on the next receive.
 */
function sendQuietly(sk: UdpSock, data: Uint8Array): void {
  try {
    sk.send(data);
  } catch (error) {
    if (!(error instanceof SysError) || error.code !== "EPERM") throw error;
  }
}

/** Queries over UDP. Returns null on timeout. */
function* queryUdp(
  query: DnsMessage,
  server: number,
  args: DigArgs,
  context: ToolContext,
): Coroutine<Answer | null> {
  const { sim } = context.machine.kernel;
  const sk = openUdp(context.process);
  try {
    // BIND sets IP_PMTUDISC_OMIT, so DF is clear.
    sk.pmtuDisc = IP_PMTUDISC_DONT;
    sk.connect(server, args.port);
    const startNs = sim.now;
    sendQuietly(sk, encodeDns(query, false));
    const deadline = startNs + args.timeoutSec * SEC;
    for (;;) {
      const datagram = yield* recvUdp(sk, deadline - sim.now);
      if (datagram === null) return null;
      const message = decodeDns(datagram.data);
      if (message === null || message.id !== query.id || (message.flags & DNS_QR) === 0) continue;
      const tookNs = sim.now - startNs;
      return { message, length: datagram.data.length, tcp: false, server, tookNs };
    }
  } finally {
    closeSocket(context.process, sk);
  }
}

function* queryTcp(
  query: DnsMessage,
  server: number,
  args: DigArgs,
  context: ToolContext,
): Coroutine<Answer | null> {
  const { sim } = context.machine.kernel;
  const timeoutNs = args.timeoutSec * SEC;
  const startNs = sim.now;
  const options = { timeoutNs, maxSegment: MAX_SEGMENT, noDelay: true };
  const sk = yield* connectTcp(context.process, server, args.port, options);
  try {
    yield* sendTcp(sk, frameDns(encodeDns(query, false)));
    const bytes = yield* readDnsFrame(sk, timeoutNs);
    const message = bytes === null ? null : decodeDns(bytes);
    const tookNs = sim.now - startNs;
    yield* sleep(SHUTDOWN_NS);
    return message === null ? null : { message, length: bytes!.length, tcp: true, server, tookNs };
  } finally {
    closeSocket(context.process, sk);
  }
}

function* queryServer(
  query: DnsMessage,
  server: number,
  args: DigArgs,
  context: ToolContext,
): Coroutine<Answer | string> {
  const where = `${formatIp(server)}#${args.port}`;
  try {
    let answer = yield* (args.tcp ? queryTcp : queryUdp)(query, server, args, context);
    const isTruncated = answer !== null && !answer.tcp && (answer.message.flags & DNS_TC) !== 0;
    if (isTruncated && !args.ignoreTruncation) answer = yield* queryTcp(query, server, args, context);
    return answer ?? `;; communications error to ${where}: timed out\n`;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    const reasons: Record<string, string> = {
      ECONNREFUSED: "connection refused",
      ETIMEDOUT: "timed out",
      ENETUNREACH: "network unreachable",
      EHOSTUNREACH: "host unreachable",
      ECONNRESET: "connection reset",
    };
    return `;; communications error to ${where}: ${reasons[error.code] ?? error.code}\n`;
  }
}

function serversOf(args: DigArgs, context: ToolContext): readonly number[] {
  if (args.family === 6) requireIp6(context.ns, "IPv6 (dig -6)");
  if (args.server === "") {
    const nameservers = nameServersFor(context.process, args.name);
    const usable = nameservers.filter((addr) => args.family === 0 || args.family === ipFamily(addr));
    return usable.length > 0 ? usable : [args.family === 6 ? IP6_LOOPBACK : 0x7f000001];
  }
  if (context.ns.ipv6 === null) rejectIp6(args.server, KEY_HINT);
  const addr = parseIp(args.server);
  if (addr === null) throw new NotModelledError(`dig @${args.server}; give the server as an IP address`);
  if (args.family !== 0 && args.family !== ipFamily(addr))
    throw new NotModelledError(`dig -${args.family} with a server of the other family`);
  return [addr];
}

/** The result of a lookup: the response, or null if no server replied, and the errors that preceded it. */
export interface Lookup {
  readonly answer: Answer | null;
  readonly errors: string;
}

/** Queries each server in turn, for the configured number of tries. */
function* lookupName(args: DigArgs, context: ToolContext): Coroutine<Lookup> {
  const servers = serversOf(args, context);
  const query = queryOf(args, context);
  let errors = "";
  for (let i = 0; i < args.tries; i++)
    for (const server of servers) {
      const got = yield* queryServer(query, server, args, context);
      if (typeof got !== "string") return { answer: got, errors };
      errors += got;
    }
  return { answer: null, errors };
}

/** Looks up a name or, with `search`, the first of its candidates that exists. */
export function* lookup(args: DigArgs, context: ToolContext): Coroutine<Lookup> {
  const names =
    args.search && args.isRelative
      ? candidates(resolverConfigOf(context.process), args.name.slice(0, -1))
      : [args.name];
  for (;;) {
    const found = yield* lookupName({ ...args, name: names.shift()! }, context);
    if (names.length === 0 || found.answer === null || dnsRcode(found.answer.message.flags) === 0)
      return found;
  }
}
