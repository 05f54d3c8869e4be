/** Nmap's `ncat` 7.93: `nc` with other options and messages, concurrent clients, and a command for each connection. */

import { SEC } from "../../../engine/sim/sim.ts";
import { TIME_UNITS } from "../../../engine/sim/time-units.ts";
import { tcpRecvmsg } from "../../../engine/tcp/tcp.ts";
import { tcpSendmsg } from "../../../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import { serveEach } from "../../../host/forking-server.ts";
import { literalOf } from "../../../host/host-text.ts";
import type { Coroutine } from "../../../host/process.ts";
import { acceptTcp, closeSocket, connectTcp, listenTcp, sendTcp } from "../../../host/socket.ts";
import { NotModelledError, SysError, strerror, UsageError, unlessSysError } from "../../../util/errors.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import { readOptions } from "../../command/options.ts";
import { streamReader } from "../../command/own-text.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { destinations, listenAddress, pump, pumpInput, runNc } from "./nc.ts";
import { type NcArgs, parseNc } from "./nc-args.ts";

const DEFAULT_PORT = "31337";
const DEFAULT_CONNECT_NS = 10 * SEC;
const BACKLOG = 10;
/** The options that mean the same to `nc`. */
const SHARED = "46Cklnp:s:uvz";
const LONG_OPTIONS: Record<string, string> = {
  crlf: "C",
  exec: "e",
  "keep-open": "k",
  listen: "l",
  "no-shutdown": "no-shutdown",
  nodns: "n",
  "recv-only": "recv-only",
  "send-only": "send-only",
  "sh-exec": "c",
  source: "s",
  "source-port": "p",
  udp: "u",
  verbose: "v",
  wait: "w",
};

interface NcatArgs extends NcArgs {
  /** The program that talks to each peer; empty for the standard streams. */
  readonly command: readonly string[];
  readonly connectNs: number;
  readonly isSendOnly: boolean;
}

function timeoutOf(text: string | undefined): number {
  if (text === undefined) return DEFAULT_CONNECT_NS;
  const [, number, unit = "s"] = /^(\d*\.?\d+)(ms|s|m|h)?$/.exec(text) ?? [];
  if (!(Number(number) > 0)) throw new UsageError(`Ncat: Invalid -w timeout "${text}". QUITTING.`, 2);
  return Math.round(Number(number) * TIME_UNITS[unit]);
}

function parse(argv: readonly string[], { input }: ToolContext): NcatArgs {
  const { options, operands } = readOptions("ncat", argv, {
    letters: `${SHARED}c:e:w:d:g:G:hi:m:o:tUx:`,
    longs: LONG_OPTIONS,
    status: 2,
  });
  const given = new Map(options.map(({ option, value }) => [option, value]));
  const words: string[] = [];
  for (const [option, value] of given)
    if (SHARED.includes(option)) words.push(`-${option}${value}`);
    else if (!Object.values(LONG_OPTIONS).includes(option)) throw new NotModelledError(`ncat -${option}`);
  if (operands.length === 0 && !given.has("l"))
    throw new UsageError("Ncat: You must specify a host to connect to. QUITTING.", 2);
  if (operands.length < 2 && !/^\d+$/.test(operands[0] ?? ""))
    operands.push((given.has("l") && given.get("p")) || DEFAULT_PORT);
  const args = parseNc([...words, ...operands]);
  const command = given.has("c")
    ? ["sh", "-c", given.get("c")!]
    : (given.get("e")?.trim().split(/\s+/) ?? []);
  if (args.udp && (command.length > 0 || args.scan))
    throw new NotModelledError(
      "ncat -u with -c, -e or -z",
      "use `whoami --udp PORT` as an echo server, and `nc -uzv` to probe",
    );
  const noStdin = given.has("recv-only");
  // In a lab file, the terminal reads as empty. A real one stays open.
  const staysOpen = noStdin || given.has("no-shutdown") || (input?.isTerminal && input.readable === null);
  return {
    ...args,
    command,
    noStdin,
    connectNs: timeoutOf(given.get("w")),
    isSendOnly: given.has("send-only"),
    shutdownAtEof: !staysOpen,
    quitSec: args.udp && !args.listen ? 0 : -1,
  };
}

/** Runs a command with the connection as its standard input and output. */
function* execOn(sk: TcpSock, command: readonly string[], context: ToolContext): Coroutine<void> {
  const variables = [
    `NCAT_REMOTE_ADDR=${formatIp(sk.daddr)}`,
    `NCAT_REMOTE_PORT=${sk.dport}`,
    `NCAT_LOCAL_ADDR=${formatIp(sk.saddr)}`,
    `NCAT_LOCAL_PORT=${sk.sport}`,
  ];
  const unsent: Uint8Array[] = [];
  const flush = (): void => {
    while (unsent.length > 0) {
      unsent[0] = unsent[0].subarray(unlessSysError(() => tcpSendmsg(sk, unsent[0], 0)) ?? Infinity);
      if (unsent[0].length > 0) return;
      unsent.shift();
    }
  };
  const read = streamReader(context);
  const take = (): string | null => {
    flush();
    const data = unlessSysError(() => tcpRecvmsg(sk, 65536));
    // A reset ends the input.
    if (data === undefined) return null;
    if (data === null) return "";
    return read(data) || (data.length === 0 ? null : "");
  };
  yield* context.exec(["env", ...variables, ...command], context.ns, undefined, {
    input: { readable: sk.wq, take, closeRead: () => {} },
    onOutput(stream, text) {
      if (stream === "stderr") return true;
      unsent.push(utf8Encode(text));
      flush();
      return false;
    },
  });
  for (const data of unsent) yield* sendTcp(sk, data);
  // Closing a socket with unread data would reset the connection.
  while (take());
}

function* talk(args: NcatArgs, sk: TcpSock, context: ToolContext): Coroutine<void> {
  if (args.command.length > 0) yield* execOn(sk, args.command, context);
  else if (args.isSendOnly) yield* pumpInput(args, sk, context, { left: Infinity });
  else yield* pump(args, sk, context);
}

function log({ verbose }: NcatArgs, { printError }: ToolContext, message: string): void {
  if (verbose) printError?.(`Ncat: ${message}\n`);
}

function* listen(args: NcatArgs, context: ToolContext): Coroutine<void> {
  const { process } = context;
  const address = args.host === "" && args.family === 0 ? "dual-stack" : yield* listenAddress(args, context);
  const listener = listenTcp(process, address, args.ports[0], BACKLOG);
  log(args, context, `Listening on ${args.host || "0.0.0.0"}:${args.ports[0]}`);
  const serve = (sk: TcpSock): Coroutine<void> => {
    log(args, context, `Connection from ${formatIp(sk.daddr)}.`);
    log(args, context, `Connection from ${formatIpPort(sk.daddr, sk.dport)}.`);
    return talk(args, sk, context);
  };
  if (args.keep) yield* serveEach(process, listener, serve);
  const sk = yield* acceptTcp(process, listener);
  closeSocket(process, listener);
  yield* serve(sk);
}

/** Connects to the first address that answers. */
function* connect(
  args: NcatArgs,
  [addr, ...others]: readonly number[],
  context: ToolContext,
): Coroutine<TcpSock> {
  const options = { timeoutNs: args.connectNs, sport: args.sourcePort, saddr: literalOf(args.source) ?? 0 };
  try {
    return yield* connectTcp(context.process, addr, args.ports[0], options);
  } catch (error) {
    if (!(error instanceof SysError) || others.length === 0) throw error;
    return yield* connect(args, others, context);
  }
}

function* run(args: NcatArgs, context: ToolContext): Coroutine<ToolOutput | string> {
  log(args, context, "Version 7.93 ( https://nmap.org/ncat )");
  // With -v, nc would send probes.
  if (args.udp) return yield* runNc({ ...args, verbose: false }, context);
  if (args.listen) yield* listen(args, context);
  else {
    const sk = yield* connect(args, yield* destinations(args, context), context);
    log(args, context, `Connected to ${formatIpPort(sk.daddr, sk.dport)}.`);
    if (!args.scan) yield* talk(args, sk, context);
  }
  return "";
}

export const ncat: Tool<NcatArgs> = {
  name: "ncat",
  parse,
  run,
  failure(error, args) {
    if (args === null) return null;
    const reason = error.code === "ETIMEDOUT" ? "TIMEOUT" : strerror(error.code);
    if (!args.listen)
      return { stdout: "", stderr: args.scan && !args.verbose ? "" : `Ncat: ${reason}.\n`, status: 1 };
    return {
      stdout: "",
      stderr: `Ncat: bind to ${args.host || "::"}:${args.ports[0]}: ${reason}. QUITTING.\n`,
      status: 2,
    };
  },
};
