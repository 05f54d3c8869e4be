/** `ss` (iproute2 6.1): lists the sockets of a namespace. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { type ServiceProto, serviceName } from "../../../engine/libxtables/services.ts";
import { type Sock, TCP_LISTEN, TCP_TIME_WAIT } from "../../../engine/socket/sock.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatSocketIp } from "../../../host/host-text.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool } from "../../command/tool.ts";
import { namedNetns } from "../ip/ip-netns.ts";
import { localAddress, shownState, socketQueues, tcpSockets, udpSockets } from "../socket-table.ts";
import { extendedText, infoText, timerText } from "./details.ts";
import { ALL, CONNECTED, ESTABLISHED, LISTENING, readFilter, type SockTest } from "./filter.ts";

interface SsArgs {
  readonly tcp: boolean;
  readonly udp: boolean;
  readonly header: boolean;
  readonly numeric: boolean;
  readonly summary: boolean;
  readonly oneLine: boolean;
  /** The option letters; p, o, e and i add details after the addresses. */
  readonly details: ReadonlySet<string>;
  /** Bit mask of the states to list. */
  readonly states: number;
  readonly test: SockTest;
  /** The namespace given with -N, or "" for the caller's. */
  readonly netns: string;
}

const LONGS: Record<string, string> = {
  numeric: "n",
  listening: "l",
  tcp: "t",
  udp: "u",
  processes: "p",
  all: "a",
  ipv4: "4",
  "no-header": "H",
  options: "o",
  extended: "e",
  info: "i",
  summary: "s",
  oneline: "O",
  memory: "m",
  unix: "x",
  raw: "w",
  packet: "0",
  family: "f",
  query: "A",
  resolve: "r",
  help: "h",
  version: "V",
  threads: "T",
  bpf: "b",
  events: "E",
  kill: "K",
  context: "Z",
  contexts: "z",
  ipv6: "6",
  dccp: "d",
  sctp: "S",
  mptcp: "M",
  diag: "D",
  filter: "F",
  net: "N",
  tipc: "tipc",
  vsock: "vsock",
  xdp: "xdp",
  tos: "tos",
  cgroup: "cgroup",
  "inet-sockopt": "inet-sockopt",
};

const STATES: Record<number, string> = {
  1: "ESTAB",
  2: "SYN-SENT",
  3: "SYN-RECV",
  4: "FIN-WAIT-1",
  5: "FIN-WAIT-2",
  6: "TIME-WAIT",
  7: "UNCONN",
  8: "CLOSE-WAIT",
  9: "LAST-ACK",
  10: "LISTEN",
  11: "CLOSING",
  12: "SYN-RECV",
};

const MODELLED = "nltupa46HoreisO";

/** Maps a socket table name from `-A tcp,udp` to its option letter. */
function queryLetter(name: string): string {
  if (name === "inet") return "inet";
  if (name !== "tcp" && name !== "udp") throw new NotModelledError(`ss -A ${name}`);
  return name[0];
}

function parseSs(argv: readonly string[]): SsArgs {
  const found = new Set<string>();
  let netns = "";
  const { options, operands } = readOptions("ss", argv, {
    letters: "nltupa4Horeimsxw0Of:hVTbEKZz6dSMA:D:F:N:",
    longs: LONGS,
    status: 255,
  });
  for (const { option, value } of options) {
    if (option === "A") for (const query of ["A", ...value.split(",").map(queryLetter)]) found.add(query);
    else if (option === "N") netns = value;
    else if (option === "f" ? !/^inet6?$/.test(value) : !MODELLED.includes(option))
      throw new NotModelledError(option.length > 1 ? `ss --${option}` : `ss -${option}`);
    else found.add(option === "f" ? (value === "inet" ? "4" : "6") : option);
  }
  const { states, test } = readFilter(operands);
  // -u alone selects only ESTABLISHED, so the state column is omitted. `-A udp` uses the default states of
  // TCP.
  const connected = found.has("u") && !found.has("t") && !found.has("A") ? ESTABLISHED : CONNECTED;
  const shown = found.has("a") ? ALL : found.has("l") ? LISTENING : connected;
  const any = !found.has("t") && !found.has("u");
  return {
    tcp: any || found.has("t"),
    udp: any || found.has("u"),
    header: !found.has("H"),
    numeric: found.has("n"),
    summary: found.has("s"),
    oneLine: found.has("O"),
    // -e implies -o.
    details: found.has("e") ? new Set([...found, "o"]) : found,
    states: states ?? shown,
    test,
    netns,
  };
}

/** The cells of a line, before padding. */
type Row = readonly string[];

function address(sk: Sock, addr: number): string {
  if (addr === 0 && sk.dualStack) return "*";
  const text = formatSocketIp(sk, addr);
  return text.includes(":") ? `[${text}]` : text;
}

function detailsText(sk: Sock, { details }: SsArgs): string {
  const { owner } = sk;
  const holder = owner === null ? "" : ` users:(("${owner.comm}",pid=${owner.pid},fd=${owner.fd}))`;
  return (
    (details.has("p") ? holder : "") +
    (details.has("o") ? timerText(sk) : "") +
    (details.has("e") ? extendedText(sk) : "") +
    (details.has("i") ? infoText(sk) : "")
  );
}

function row(sk: Sock, netid: ServiceProto, sendq: number, args: SsArgs): Row {
  const dev = sk.boundDev === null ? "" : `%${sk.boundDev.listedName}`;
  const port = (number: number) => (args.numeric ? String(number) : serviceName(number, netid));
  return [
    netid,
    STATES[shownState(sk)],
    String(socketQueues(sk).received).padEnd(6),
    String(sendq).padEnd(6),
    `${address(sk, localAddress(sk))}${dev}`,
    port(sk.sport),
    address(sk, sk.daddr),
    sk.dport === 0 ? "*" : port(sk.dport),
    detailsText(sk, args),
  ];
}

function rowsOf(args: SsArgs, ns: NetNs): Row[] {
  const { details } = args;
  if (details.has("6")) requireIp6(ns, "IPv6 (ss -6)");
  const showsBoth = ns.ipv6 === null || details.has("4") === details.has("6");
  const wanted = (sk: Sock) =>
    (showsBoth || details.has(String(sk.family))) &&
    ((args.states >> shownState(sk)) & 1) !== 0 &&
    args.test(sk);
  const byFamily = (a: Sock, b: Sock): number => (ns.ipv6 === null ? 0 : a.family - b.family);
  const udp = args.udp ? udpSockets(ns, { withIp6: true }).filter(wanted).sort(byFamily) : [];
  const tcp = args.tcp ? tcpSockets(ns, { withIp6: true }).filter(wanted).sort(byFamily) : [];
  return [
    ...udp.map((sk) => row(sk, "udp", 0, args)),
    ...tcp.map((sk) => {
      const sendq = sk.state === TCP_LISTEN ? (sk as TcpSock).backlog : socketQueues(sk).unsent;
      return row(sk, "tcp", sendq, args);
    }),
  ];
}

const TITLES = [
  "Netid",
  "State",
  "Recv-Q",
  "Send-Q",
  "Local Address",
  "Port",
  "Peer Address",
  "Port",
  "Process",
];
const DELIMITERS = [" ", " ", " ", " ", ":", " ", ":", "", ""];
/** Indexes of the right-aligned address columns. */
const RIGHT_ALIGNED: ReadonlySet<number> = new Set([4, 6]);

/**
 * Lays out the table like ss: each column is as wide as its longest cell. Netid and State are omitted if only
 * one value is selected.
 */
function renderRows(args: SsArgs, rows: readonly Row[]): string {
  const isOneState = (args.states & (args.states - 1)) === 0;
  const columns = TITLES.map((_, i) => i).filter(
    (i) =>
      !(
        (i === 0 && !(args.tcp && args.udp)) ||
        (i === 1 && isOneState) ||
        (i === 8 && !args.header && args.details.size === 0)
      ),
  );
  const first = (cell: string) => cell.split("\n")[0];
  const lines = args.header ? [TITLES, ...rows] : rows;
  const widths = TITLES.map((_, i) => Math.max(...lines.map((line) => first(line[i]).length), 0));
  let text = "";
  for (const line of lines) {
    let printed = "";
    for (const i of columns) {
      const cell = args.oneLine ? line[i].replaceAll("\n", "") : line[i];
      if (cell.includes("\n")) printed += cell;
      else
        printed += (RIGHT_ALIGNED.has(i) ? cell.padStart(widths[i]) : cell.padEnd(widths[i])) + DELIMITERS[i];
    }
    text += `${printed}\n`;
  }
  return text;
}

/** Formats the socket counts for `-s`. */
function summaryText(ns: NetNs): string {
  const tcp = tcpSockets(ns);
  const udp = udpSockets(ns).length;
  const count = (test: SockTest) => tcp.filter(test).length;
  const waiting = count(({ state }) => state === TCP_TIME_WAIT);
  const orphaned = count((sk) => sk.state !== TCP_TIME_WAIT && (sk as TcpSock).orphan);
  const alive = tcp.length - waiting;
  const closed = waiting + orphaned;
  const established = count(({ state }) => state === 1 || state === 8);
  const is6: SockTest = (sk) => ns.ipv6 !== null && sk.family === 6 && sk.state !== TCP_TIME_WAIT;
  const [tcp6, udp6] = [count(is6), udpSockets(ns).filter(is6).length];
  const line = (name: string, total: number, ip6 = 0) =>
    `${name}\t  ${String(total).padEnd(9)} ${String(total - ip6).padEnd(9)} ${String(ip6).padEnd(9)}\n`;
  return (
    `Total: ${alive + udp}\n` +
    `TCP:   ${tcp.length} (estab ${established}, closed ${closed}, orphaned ${orphaned}, timewait ${waiting})\n\n` +
    "Transport Total     IP        IPv6\n" +
    line("RAW", 0) +
    line("UDP", udp, udp6) +
    line("TCP", alive, tcp6) +
    line("INET", alive + udp, tcp6 + udp6) +
    line("FRAG", 0) +
    "\n"
  );
}

export const ss: Tool<SsArgs, string> = {
  name: "ss",
  parse: parseSs,
  run(args, context) {
    const ns = args.netns === "" ? context.ns : namedNetns(context, args.netns);
    return args.summary ? summaryText(ns) : renderRows(args, rowsOf(args, ns));
  },
};
