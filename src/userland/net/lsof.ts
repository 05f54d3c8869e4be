/** `lsof -i` 4.95: lists the sockets of processes, filtered by address, port, protocol and state. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { type ServiceProto, serviceName, servicePort } from "../../engine/libxtables/services.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { formatIp, IP6_LOOPBACK, isIp6 } from "../../engine/wire/ip-address.ts";
import { inNetwork } from "../../host/host-text.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Tool } from "../command/tool.ts";
import { localAddress, STATE_NAMES, socketInode, tcpSockets, udpSockets } from "./socket-table.ts";

const STATES: typeof STATE_NAMES = { ...STATE_NAMES, 3: "SYN_RCVD", 7: "CLOSED" };

type SockTest = (sk: Sock, proto: ServiceProto) => boolean;

interface LsofArgs {
  readonly tests: readonly SockTest[];
  readonly numericHosts: boolean;
  readonly numericPorts: boolean;
  readonly terse: boolean;
  /** TCP state names in upper case; an empty list matches any state. */
  readonly states: readonly string[];
  readonly pids: readonly number[];
  readonly command: string;
}

/** Parses the argument of -i: `[46][protocol][@host][:ports]`. */
function socketTest(text: string): SockTest {
  const [, family, protocol = "", host, ports] =
    /^([46]?)(tcp|udp)?(?:@([^:]+))?(?::(.+))?$/i.exec(text) ?? [];
  if (family === undefined)
    throw new UsageError(`lsof: unacceptable Internet address specification in: -i ${text}`, 1);
  const address = host === undefined ? null : parseIp4(host);
  if (host !== undefined && address === null) throw new NotModelledError(`lsof -i @${host}`);
  const ranges = (ports?.split(",") ?? []).map((range) => {
    const [low, high = low] = range
      .split("-")
      .map((one) => (/^\d+$/.test(one) ? Number(one) : servicePort(one, "")));
    if (low === null || high === null)
      throw new UsageError(`lsof: unknown service ${range} in: -i ${text}`, 1);
    return [low, high] as const;
  });
  const inRange = (port: number) => ranges.some(([low, high]) => port >= low && port <= high);
  return (sk, proto) =>
    (family === "" || (family === "6") === (sk.family === 6)) &&
    (protocol === "" || protocol.toLowerCase() === proto) &&
    (address === null || localAddress(sk) === address || sk.daddr === address) &&
    (ranges.length === 0 || inRange(sk.sport) || inRange(sk.dport));
}

function parseLsof(argv: readonly string[]): LsofArgs {
  const remaining = [...argv];
  const tests: SockTest[] = [];
  const states: string[] = [];
  const pids: number[] = [];
  const flags = new Set<string>();
  let command = "";
  while (remaining.length > 0) {
    const arg = remaining.shift()!;
    const [, letters, option = "", own = ""] = /^-([nPtalw]*)(?:([ispc])(.*))?$/s.exec(arg) ?? [];
    if (letters === undefined) throw new NotModelledError(`lsof ${arg}: files other than sockets`);
    for (const letter of letters) flags.add(letter);
    if (option === "i")
      tests.push(
        socketTest(own || (/^[46]?(?:tcp|udp|[@:])/i.test(remaining[0] ?? "") ? remaining.shift()! : "")),
      );
    else if (option === "s") states.push(...own.replace(/^tcp:/i, "").toUpperCase().split(","));
    else if (option === "p") pids.push(...(own || (remaining.shift() ?? "")).split(",").map(Number));
    else if (option === "c") command = own || (remaining.shift() ?? "");
  }
  if (tests.length === 0) throw new NotModelledError("lsof without -i: files other than sockets");
  const [numericHosts, numericPorts, terse] = ["n", "P", "t"].map((letter) => flags.has(letter));
  return { tests, numericHosts, numericPorts, terse, states, pids, command };
}

interface OpenSocket {
  readonly sk: Sock;
  readonly proto: ServiceProto;
}

function openSockets(args: LsofArgs, ns: NetNs): OpenSocket[] {
  const all = [
    ...tcpSockets(ns, { withIp6: true }).map((sk) => ({ sk, proto: "tcp" as const })),
    ...udpSockets(ns, { withIp6: true }).map((sk) => ({ sk, proto: "udp" as const })),
  ];
  return all
    .filter(({ sk, proto }) => {
      const { owner, state } = sk;
      return (
        owner !== null &&
        args.tests.some((test) => test(sk, proto)) &&
        (args.states.length === 0 || (proto === "tcp" && args.states.includes(STATES[state]))) &&
        (args.pids.length === 0 || args.pids.includes(owner.pid)) &&
        owner.comm.startsWith(args.command)
      );
    })
    .sort((a, b) => a.sk.owner!.pid - b.sk.owner!.pid || a.sk.owner!.fd - b.sk.owner!.fd);
}

function nameOf({ sk, proto }: OpenSocket, args: LsofArgs): string {
  const endpoint = (address: number, port: number) => {
    const isLocal = !args.numericHosts && (address === IP6_LOOPBACK || inNetwork("127.0.0.0/8", address));
    const host =
      address === 0
        ? "*"
        : isLocal
          ? "localhost"
          : isIp6(address)
            ? `[${formatIp(address)}]`
            : formatIp(address);
    return `${host}:${args.numericPorts ? port : serviceName(port, proto)}`;
  };
  const peer = sk.daddr === 0 ? "" : `->${endpoint(sk.daddr, sk.dport)}`;
  return `${endpoint(localAddress(sk), sk.sport)}${peer} ${proto === "tcp" ? `(${STATES[sk.state]})` : ""}`;
}

const TITLES = ["COMMAND", "PID", "USER", "FD", "TYPE", "DEVICE", "SIZE/OFF", "NODE", "NAME"];

function render(found: readonly OpenSocket[], args: LsofArgs): string {
  if (args.terse) return [...new Set(found.map(({ sk }) => `${sk.owner!.pid}\n`))].join("");
  const rows = found.map((one) => {
    const { owner, family } = one.sk;
    const { comm, pid, fd } = owner!;
    const type = `IPv${family}`;
    const node = one.proto.toUpperCase();
    return [
      comm.slice(0, 9),
      String(pid),
      "root",
      `${fd}u`,
      type,
      String(socketInode(one.sk)),
      "0t0",
      node,
      nameOf(one, args),
    ];
  });
  const widths = TITLES.map((title, i) => Math.max(title.length, ...rows.map((row) => row[i].length)));
  return [TITLES, ...rows]
    .map((row) => {
      // The access mode letter after a descriptor is printed outside the FD column.
      const cells = row.map((cell, i) => {
        if (i === 8) return cell;
        if (i === 3) return cell === "FD" ? "  FD  " : `${cell.padStart(5)} `;
        return i === 0 ? cell.padEnd(widths[i]) : cell.padStart(widths[i]);
      });
      return `${cells.join(" ")}\n`;
    })
    .join("");
}

export const lsof: Tool<LsofArgs> = {
  name: "lsof",
  parse: parseLsof,
  run(args, { ns }) {
    const found = openSockets(args, ns);
    return found.length === 0 ? { stdout: "", stderr: "", status: 1 } : render(found, args);
  },
};
