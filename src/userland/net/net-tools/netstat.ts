/**
 * `netstat` (net-tools 2.10): lists TCP and UDP sockets (with -n), routes (-r), interfaces (-i) and counters
 * (-s).
 */

import { type Sock, TCP_CLOSE, TCP_LISTEN, TCP_TIME_WAIT } from "../../../engine/socket/sock.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { formatSocketIp } from "../../../host/host-text.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import {
  localAddress,
  STATE_NAMES,
  shownState,
  socketInode,
  socketQueues,
  tcpSockets,
  udpSockets,
} from "../socket-table.ts";
import { interfaceTable } from "./interfaces.ts";
import { routeTable } from "./route-table.ts";
import { statisticsText } from "./statistics.ts";

const LONGS = {
  tcp: "t",
  udp: "u",
  listening: "l",
  numeric: "n",
  all: "a",
  programs: "p",
  route: "r",
  interfaces: "i",
  wide: "W",
  raw: "w",
  statistics: "s",
  extend: "e",
};

function parse(argv: readonly string[]): ReadonlySet<string> {
  const { options, operands } = readOptions("netstat", argv, {
    letters: "tulnapriWs4evoc6wxgMNFC",
    longs: LONGS,
    status: 3,
  });
  const letters = new Set(options.map(({ option }) => option));
  const isStatistics = letters.has("s");
  const isTable = letters.has("r") || letters.has("i");
  for (const letter of isStatistics ? "c" : `${isTable ? "e6" : ""}vocwxgMNFC`)
    if (letters.has(letter)) throw new NotModelledError(`netstat -${letter}`);
  if (operands.length > 0) throw new NotModelledError(`netstat ${operands.join(" ")}`);
  if (isStatistics || isTable) return letters;
  if (!letters.has("t") && !letters.has("u"))
    throw new NotModelledError("netstat socket listing without -t or -u");
  if (!letters.has("n")) throw new NotModelledError("netstat socket listing without -n");
  return letters;
}

const isIp6 = (sk: Sock): boolean => sk.family === 6;

/** net-tools prints a mapped address as IPv4, and shortens an address to its column unless `-W` is given. */
function endpoint(sk: Sock, addr: number, port: number, isWide: boolean, isBusybox: boolean): string {
  const suffix = `:${port === 0 ? "*" : port}`;
  if (isBusybox) return formatSocketIp(sk, addr) + suffix;
  return formatIp(addr, sk.family).slice(0, isWide ? undefined : 23 - suffix.length) + suffix;
}

/** Formats the user and inode columns of `-e`. Every socket belongs to root. */
const ownerCells = (sk: Sock): string =>
  ` ${"0".padEnd(10)} ${String(sk.state === TCP_TIME_WAIT ? 0 : socketInode(sk)).padEnd(10)}`;

function socketLine(sk: Sock, proto: string, letters: ReadonlySet<string>, isBusybox: boolean): string {
  const { received, unsent } = socketQueues(sk);
  const state = proto === "udp" && sk.state === TCP_CLOSE ? "" : STATE_NAMES[shownState(sk)];
  const cells = [
    `${proto}${isIp6(sk) && !(isBusybox && sk.ns.ipv6 !== null) ? "6" : ""}`.padEnd(5),
    String(received).padStart(6),
    String(unsent).padStart(6),
    endpoint(sk, localAddress(sk), sk.sport, letters.has("W"), isBusybox).padEnd(23),
    endpoint(sk, sk.daddr, sk.dport, letters.has("W"), isBusybox).padEnd(23),
    state.padEnd(11),
  ];
  const owner = sk.owner === null ? "-" : `${sk.owner.pid}/${sk.owner.comm}`;
  const program = letters.has("p") ? ` ${owner.slice(0, 20).padEnd(20)}` : "";
  return `${cells.join(" ")}${letters.has("e") ? ownerCells(sk) : ""}${program}\n`;
}

/**
 * Formats the socket table in the order of the kernel's files: IPv4 before IPv6, and listeners first within
 * each.
 */
export function socketTable(letters: ReadonlySet<string>, { ns }: ToolContext, isBusybox = false): string {
  if (letters.has("6")) requireIp6(ns, "IPv6 (netstat -6)");
  const showsBoth = ns.ipv6 === null || letters.has("4") === letters.has("6");
  const programs = letters.has("p");
  const wanted = (listening: boolean): boolean => letters.has("a") || letters.has("l") === listening;
  const lines: string[] = [];
  const byFamily = (all: readonly Sock[]): Sock[] =>
    all
      .filter((sk) => showsBoth || letters.has(String(sk.family)))
      .sort((a, b) => Number(isIp6(a)) - Number(isIp6(b)));
  if (letters.has("t"))
    for (const sk of byFamily(tcpSockets(ns, { withIp6: true })))
      if (wanted(sk.state === TCP_LISTEN)) lines.push(socketLine(sk, "tcp", letters, isBusybox));
  if (letters.has("u"))
    for (const sk of byFamily(udpSockets(ns, { withIp6: true }).sort((a, b) => a.sport - b.sport)))
      if (wanted(sk.state === TCP_CLOSE)) lines.push(socketLine(sk, "udp", letters, isBusybox));
  const which = letters.has("a")
    ? "servers and established"
    : letters.has("l")
      ? "only servers"
      : "w/o servers";
  const head = `Active Internet connections (${which})\n`;
  const columns = "Proto Recv-Q Send-Q Local Address           Foreign Address         State      ";
  const end = isBusybox ? " \n" : "\n";
  const body = lines.map((line) => line.slice(0, -1) + end).join("");
  const owners = letters.has("e") ? " User       Inode     " : "";
  return `${head}${columns}${owners}${programs ? " PID/Program name    " : ""}${end}${body}`;
}

const DEVICES =
  "Kernel Interface table\nIface             MTU    RX-OK RX-ERR RX-DRP RX-OVR    TX-OK TX-ERR TX-DRP TX-OVR Flg\n";

export const netstat: Tool<ReadonlySet<string>, string> = {
  name: "netstat",
  parse,
  *run(letters, context): Coroutine<string> {
    if (letters.has("s")) return statisticsText(context.ns, letters);
    if (letters.has("i")) return interfaceTable(context.ns, letters.has("a"), DEVICES);
    if (letters.has("r")) return yield* routeTable(letters.has("n"), true, context);
    return socketTable(letters, context);
  },
};
