/** `nc` of OpenBSD (netcat-openbsd 1.219): connect, listen, scan, over TCP and UDP. */

import { serviceName } from "../../../engine/libxtables/services.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import type { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import type { UdpSock } from "../../../engine/socket/udp-sock.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatIp, type IpAddr, isIp6 } from "../../../engine/wire/ip-address.ts";
import { familyOption, getAddrInfo, withResolveError } from "../../../host/dns/resolver.ts";
import { formatSocketIp, literalOf, zoneOf } from "../../../host/host-text.ts";
import { Ip6Error, KEY_HINT, rejectIp6, requireIp6 } from "../../../host/ipv6.ts";
import { type Coroutine, sleep, type Wait } from "../../../host/process.ts";
import {
  acceptTcp,
  anyIp6,
  type BindAddress,
  closeSocket,
  connectTcp,
  listenTcp,
  openUdp,
  readableTcp,
  recvTcp,
  recvUdp,
  sendTcp,
  shutdownTcp,
} from "../../../host/socket.ts";
import { SysError, strerror, UsageError, withSysError } from "../../../util/errors.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import { inputBytes, receivedText, type StreamReader, streamReader } from "../../command/own-text.ts";
import type { StandardInput, Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { type NcArgs, parseNc } from "./nc-args.ts";

export function* runNc(args: NcArgs, context: ToolContext): Coroutine<ToolOutput> {
  let hasConnected = false;
  if (args.listen) yield* args.udp ? listenUdp(args, context) : listenStream(args, context);
  else {
    const addrs = yield* destinations(args, context);
    for (const port of args.ports) if (yield* connectAny(args, addrs, port, context)) hasConnected = true;
  }
  return { stdout: "", stderr: "", status: args.listen || hasConnected ? 0 : 1 };
}

function* connectAny(args: NcArgs, addrs: IpAddr[], port: number, context: ToolContext): Coroutine<boolean> {
  if (args.udp) return yield* connectDatagram(args, addrs[0], port, context);
  for (const addr of addrs) if (yield* connectStream(args, addr, port, context)) return true;
  return false;
}

/** Prints a -v message immediately, so that it appears even if the program is killed later. */
function log({ verbose }: NcArgs, { print, printError = print }: ToolContext, text: string): void {
  if (verbose) printError(text);
}

/** Resolves the listen address, which defaults to the wildcard. */
export function* listenAddress(
  { host, family }: Pick<NcArgs, "host" | "family">,
  { process, ns }: ToolContext,
): Coroutine<BindAddress> {
  if (family === 6) requireIp6(ns, "IPv6 (nc -6)");
  if (host === "") return family === 6 ? anyIp6(ns) : 0;
  if (host.includes("%")) throw new Ip6Error("nc -l with a zone");
  const lookup = getAddrInfo(process, host, familyOption(ns, family));
  const [addr] = yield* withResolveError(lookup, (reason) => new UsageError(`nc: getaddrinfo: ${reason}`, 1));
  return addr === 0 && host.includes(":") ? anyIp6(ns) : addr;
}

export function* destinations(
  { host, numeric, family, source, ports }: NcArgs,
  context: ToolContext,
): Coroutine<IpAddr[]> {
  const errorOf = (reason: string): UsageError =>
    new UsageError(`nc: getaddrinfo for host "${host}" port ${ports[0]}: ${reason}`, 1);
  if (context.ns.ipv6 === null) rejectIp6(source, KEY_HINT);
  if (numeric && literalOf(host) === null) throw errorOf("Name or service not known");
  const lookup = getAddrInfo(context.process, host, familyOption(context.ns, family));
  const addrs = yield* withResolveError(lookup, errorOf);
  return addrs.some(isIp6) ? addrs : addrs.slice(0, 1);
}

/** Formats the peer, adding the address after a host name. */
const peerOf = ({ host }: NcArgs, addr: number): string =>
  literalOf(host) === null ? `${host} (${formatIp(addr)})` : host;

function succeeded(args: NcArgs, addr: number, port: number, proto: "tcp" | "udp"): string {
  const name = args.numeric ? "*" : serviceName(port, proto);
  const service = name === String(port) ? "*" : name;
  return `Connection to ${peerOf(args, addr)} ${port} port [${proto}/${service}] succeeded!\n`;
}

/** Throws if binding the requested source address or port failed. That is fatal, even during a port scan. */
function checkBindError({ source, sourcePort }: NcArgs, { code }: SysError): void {
  const own = source !== "" || sourcePort !== 0;
  if (own && (code === "EADDRINUSE" || code === "EADDRNOTAVAIL"))
    throw new UsageError(`nc: bind failed: ${strerror(code)}`, 1);
}

function* connectStream(args: NcArgs, addr: number, port: number, context: ToolContext): Coroutine<boolean> {
  const timeoutNs = args.waitSec > 0 ? args.waitSec * SEC : undefined;
  const { sim } = context.machine.kernel;
  const startNs = sim.now;
  let sk: TcpSock;
  try {
    sk = yield* connectTcp(context.process, addr, port, {
      timeoutNs,
      sport: args.sourcePort,
      saddr: literalOf(args.source) ?? 0,
      device: zoneOf(context.ns, args.host),
      tos: args.tos,
      ttl: args.ttl,
    });
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    checkBindError(args, error);
    const late = timeoutNs !== undefined && error.code === "ETIMEDOUT" && sim.now - startNs >= timeoutNs;
    const reason = late ? "timed out: Operation now in progress" : `failed: ${strerror(error.code)}`;
    log(args, context, `nc: connect to ${peerOf(args, addr)} port ${port} (tcp) ${reason}\n`);
    return false;
  }
  log(args, context, succeeded(args, addr, port, "tcp"));
  if (!args.scan) yield* pump(args, sk, context);
  closeSocket(context.process, sk);
  return true;
}

/** Copies input to the socket and the socket to output, until the peer closes or the -w timeout expires. */
export function* pump(args: NcArgs, sk: TcpSock, context: ToolContext): Coroutine<void> {
  try {
    const budget = { left: args.packets || Number.POSITIVE_INFINITY };
    const read = streamReader(context);
    if (!(yield* pumpInput(args, sk, context, budget, read))) return;
    if (args.quitSec > 0) yield* sleep(args.quitSec * SEC);
    if (args.shutdownAtEof) shutdownTcp(sk);
    for (; budget.left > 0; budget.left--) {
      const data = yield* recvTcp(sk, 65536, args.waitSec > 0 ? args.waitSec * SEC : undefined);
      context.print(read(data ?? new Uint8Array()));
      if (data === null || data.length === 0) return;
    }
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
  }
}

/**
 * Copies in both directions until the input ends. Returns false if nothing more should be received: the peer
 * closed, the -w timeout expired, or `budget` is used up. A client keeps sending after the peer closes; a
 * server does not.
 */
export function* pumpInput(
  args: NcArgs,
  sk: TcpSock,
  context: ToolContext,
  budget: { left: number },
  read: StreamReader = streamReader(context),
): Coroutine<boolean> {
  const input = inputOf(args, context);
  let hasEnded = false;
  for (let text = input.available(); text !== null; text = input.available()) {
    const isReadable = !hasEnded && readableTcp(sk);
    if (text !== "")
      yield* sendTcp(sk, sentBytes(args.crlf ? text.replace(/\r?\n/g, "\r\n") : text, args, context));
    else if (!isReadable) {
      const queues = hasEnded ? [input.readable!] : [input.readable!, sk.wq];
      if ((yield waits(args, queues)) === "timeout") return false;
    }
    if (hasEnded || !readableTcp(sk)) continue;
    const data = yield* recvTcp(sk, 65536);
    hasEnded = data.length === 0;
    context.print(read(data));
    if (hasEnded && args.listen) return false;
    if (!hasEnded && --budget.left === 0) return false;
  }
  return !hasEnded;
}

/** A server's reply may be a page for a client that reads no substitutes. */
const sentBytes = (text: string, { listen }: NcArgs, context: ToolContext): Uint8Array =>
  listen ? utf8Encode(text) : inputBytes(text, context);

/** Returns standard input. Without a pipe, all of it is available at once. */
function inputOf({ noStdin }: NcArgs, context: ToolContext): StandardInput {
  if (noStdin) return { readable: null, available: () => null };
  if (context.input !== undefined) return context.input;
  let text = context.stdin;
  const available = (): string | null => {
    const part = text;
    text = "";
    return part === "" ? null : part;
  };
  return { readable: null, available };
}

function waits({ waitSec }: NcArgs, queues: readonly WaitQueue[]): Wait {
  return waitSec > 0 ? { queues, timeoutNs: waitSec * SEC } : { queues };
}

function* listenStream(args: NcArgs, context: ToolContext): Coroutine<void> {
  const listener = listenTcp(context.process, yield* listenAddress(args, context), args.ports[0], 1, true);
  log(args, context, `Listening on ${args.host || formatIp(0, listener.family)} ${args.ports[0]}\n`);
  do {
    const sk = yield* acceptTcp(context.process, listener);
    log(args, context, `Connection received on ${formatSocketIp(sk, sk.daddr)} ${sk.dport}\n`);
    yield* pump(args, sk, context);
    closeSocket(context.process, sk);
  } while (args.keep);
  closeSocket(context.process, listener);
}

function* connectDatagram(
  args: NcArgs,
  addr: number,
  port: number,
  context: ToolContext,
): Coroutine<boolean> {
  const sk = bindUdp(args, context);
  sk.boundDev = zoneOf(context.ns, args.host) ?? null;
  sk.tos = args.tos;
  sk.ttl = args.ttl;
  let hasConnected = false;
  try {
    sk.connect(addr, port);
    if (args.verbose) yield* probeUdp(args, sk);
    log(args, context, succeeded(args, addr, port, "udp"));
    hasConnected = true;
    if (!args.scan) yield* pumpDatagrams(args, sk, context);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
  } finally {
    closeSocket(context.process, sk);
  }
  return hasConnected;
}

function bindUdp(args: NcArgs, { process }: ToolContext): UdpSock {
  try {
    return openUdp(process, literalOf(args.source) ?? 0, args.sourcePort);
  } catch (error) {
    if (error instanceof SysError) checkBindError(args, error);
    throw error;
  }
}

/** Sends each piece of input as a datagram and prints received datagrams, until the -w timeout expires. */
function* pumpDatagrams(args: NcArgs, sk: UdpSock, context: ToolContext): Coroutine<void> {
  const input = inputOf(args, context);
  for (let text = input.available(); text !== null; text = input.available()) {
    if (text !== "") {
      sk.send(sentBytes(text, args, context));
      continue;
    }
    const datagram = sk.receive();
    if (datagram !== null) context.print(receivedText(datagram.data, context));
    else if ((yield waits(args, [input.readable!, sk.wq])) === "timeout") return;
  }
  // UDP cannot signal end of input, so with -q nc just exits after the delay and ignores further datagrams.
  if (args.quitSec >= 0) {
    yield* sleep(args.quitSec * SEC);
    return;
  }
  for (;;) {
    const datagram = yield* recvUdp(sk, args.waitSec > 0 ? args.waitSec * SEC : undefined);
    if (datagram === null) return;
    context.print(receivedText(datagram.data, context));
  }
}

/**
 * Probes a port with two datagrams, then one per second for the -w time (default 3). An open port stays
 * silent, and a closed one causes an error (udptest).
 */
function* probeUdp({ waitSec }: NcArgs, sk: UdpSock): Coroutine<void> {
  sk.send(utf8Encode("X"));
  sk.send(utf8Encode("X"));
  for (let left = waitSec || 3; left > 0; left--) {
    yield* sleep(SEC);
    sk.send(utf8Encode("X"));
  }
}

/**
 * Listens on UDP and connects to the first sender. With -k the socket stays unconnected, so it receives from
 * everyone and cannot reply.
 */
function* listenUdp(args: NcArgs, context: ToolContext): Coroutine<void> {
  const sk = openUdp(context.process, yield* listenAddress(args, context), args.ports[0], true);
  log(args, context, `Bound on ${args.host || formatIp(0, sk.family)} ${args.ports[0]}\n`);
  const timeoutNs = args.waitSec > 0 ? args.waitSec * SEC : undefined;
  let first = yield* recvUdp(sk, timeoutNs);
  for (; args.keep && first !== null; first = yield* recvUdp(sk, timeoutNs))
    context.print(receivedText(first.data, context));
  if (first !== null) {
    connectToPeer(sk, first.saddr, first.sport);
    log(args, context, `Connection received on ${formatSocketIp(sk, first.saddr)} ${first.sport}\n`);
    context.print(receivedText(first.data, context));
    yield* pumpDatagrams(args, sk, context);
  }
  closeSocket(context.process, sk);
}

function connectToPeer(sk: UdpSock, addr: number, port: number): void {
  const errorOf = (reason: string) => new UsageError(`nc: connect: ${reason}`, 1);
  withSysError(() => sk.connect(addr, port), errorOf);
}

export const nc: Tool<NcArgs, ToolOutput> = {
  name: "nc",
  parse: parseNc,
  run: runNc,
};
