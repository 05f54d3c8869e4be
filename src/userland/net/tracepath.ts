/**
 * `tracepath` (iputils 20221126): discovers the hops and the path MTU to a host with UDP probes that have DF
 * set.
 */

import { SEC } from "../../engine/sim/sim.ts";
import { IP_PMTUDISC_DO, type SockError } from "../../engine/socket/sock.ts";
import type { UdpSock } from "../../engine/socket/udp-sock.ts";
import { ICMP_TIME_EXCEEDED } from "../../engine/wire/icmp.ts";
import { ICMPV6_TIME_EXCEED } from "../../engine/wire/icmpv6.ts";
import { ipBaseHeaderLen } from "../../engine/wire/inet.ts";
import { formatIp, ipNeedsZone, isIp6 } from "../../engine/wire/ip-address.ts";
import { type FamilyHint, familyOption, getAddrInfo, withResolveError } from "../../host/dns/resolver.ts";
import { rejectIp6 } from "../../host/ipv6.ts";
import type { Machine } from "../../host/machine.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { closeSocket, openUdp } from "../../host/socket.ts";
import { SysError, UsageError } from "../../util/errors.ts";
import { readOptions } from "../command/options.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";
import { integer } from "./ping/args.ts";

interface TracepathArgs {
  host: string;
  family: FamilyHint;
  maxHops: number;
  mtu: number;
  basePort: number;
}

const BASE_PORT = 44444;
/** The limit of IPv4's total length, and of IPv6's payload length. */
const MAX_LENGTH = 65535;
const HISTORY = 64;
/** Size of the IP and UDP headers. */
const OVERHEAD = 28;
const HOST_COLUMN = 52;

function parseTracepath(argv: readonly string[]): TracepathArgs {
  const args: TracepathArgs = { host: "", family: 0, maxHops: 30, mtu: 0, basePort: 0 };
  const { options, operands } = readOptions("tracepath", argv, { letters: "46bl:m:np:" });
  for (const { option, value } of options) {
    if (option === "l") args.mtu = integer(value, OVERHEAD + 24, 65535, "tracepath");
    else if (option === "4" || option === "6") args.family = option === "4" ? 4 : 6;
    else if (option === "m") args.maxHops = integer(value, 1, 255, "tracepath");
    else if (option === "p") args.basePort = integer(value, 1, 65535, "tracepath");
  }
  if (operands.length !== 1) throw new UsageError("tracepath: usage error: Destination address required", 1);
  args.host = operands[0];
  return args;
}

/** The result of a probe: the trace is complete, a hop replied, or there was no reply. */
type Outcome = "done" | "next" | "silent";

class TraceRun {
  readonly machine: Machine;
  readonly sk: UdpSock;
  readonly addr: number;
  readonly basePort: number;
  mtu: number;
  slot = 0;
  /** The TTL (0 if unused) and send time of the probe in each slot. */
  readonly hops = new Array<number>(HISTORY).fill(0);
  readonly sentNs = new Array<number>(HISTORY).fill(0);
  hopsTo = -1;
  hopsFrom = -1;
  stdout = "";

  constructor(args: TracepathArgs, machine: Machine, sk: UdpSock, addr: number) {
    this.machine = machine;
    this.sk = sk;
    this.addr = addr;
    this.mtu = args.mtu || MAX_LENGTH + (isIp6(addr) ? ipBaseHeaderLen(addr) : 0);
    this.basePort = args.basePort || BASE_PORT;
  }

  private get now(): number {
    return this.sk.ns.kernel.sim.now;
  }

  /** Sends a probe of the current path MTU with the given TTL and reads the resulting errors (probe_ttl). */
  *probe(ttl: number): Coroutine<Outcome> {
    for (let tries = 0; tries < 10; tries++) {
      const { slot } = this;
      this.hops[slot] = ttl;
      this.sentNs[slot] = this.now;
      try {
        this.sk.send(this.payload(ttl), this.addr, this.basePort + slot);
      } catch (error) {
        if (!(error instanceof SysError)) throw error;
        const outcome = this.readErrors(ttl);
        this.hops[slot] = 0;
        if (outcome === "done") return outcome;
        if (outcome === "next") tries = -1;
        continue;
      }
      this.slot = (slot + 1) % HISTORY;
      if (this.sk.errors.length === 0) yield* waitFor(this.sk.wq, SEC);
      this.sk.err = null;
      return this.readErrors(ttl);
    }
    this.stdout += `${hop(ttl)}:  send failed\n`;
    return "done";
  }

  private payload(ttl: number): Uint8Array {
    const data = new Uint8Array(Math.max(this.mtu - ipBaseHeaderLen(this.addr) - 8, 24));
    const view = new DataView(data.buffer);
    const clock = this.machine.monotonicStampNs();
    view.setUint32(0, ttl, true);
    view.setUint32(8, Math.floor(clock / SEC), true);
    view.setUint32(16, clock % SEC, true);
    return data;
  }

  /** Drains the socket's error queue (recverr). */
  private readErrors(ttl: number): Outcome {
    let outcome: Outcome = "silent";
    for (let error = this.sk.errors.shift(); error !== undefined; error = this.sk.errors.shift()) {
      outcome = "next";
      if (this.line(ttl, error)) return "done";
    }
    return outcome;
  }

  /** Prints one error. Returns true if it ends the trace. */
  private line(ttl: number, error: SockError): boolean {
    const slot = error.dport - this.basePort;
    const sent = slot >= 0 && slot < HISTORY && this.hops[slot] > 0 ? this.hops[slot] : -1;
    const back = error.ttl <= 64 ? 65 - error.ttl : error.ttl <= 128 ? 129 - error.ttl : 256 - error.ttl;
    if (error.offender === 0)
      this.stdout += `${hop(ttl)}?: ${"[LOCALHOST]".padEnd(32)} ${isIp6(this.addr) ? roundTrip(0) : ""}`;
    else {
      this.stdout += sent > 0 ? `${hop(sent)}:  ` : `${hop(ttl)}?: `;
      this.stdout += formatIp(error.offender).padEnd(HOST_COLUMN);
      if (sent > 0) this.stdout += roundTrip(this.now - this.sentNs[slot]);
    }
    if (sent > 0) this.hops[slot] = 0;
    if (error.errno === "EMSGSIZE") {
      this.stdout += `pmtu ${error.info}\n`;
      this.mtu = error.info;
      return false;
    }
    if (error.errno === "ECONNREFUSED") {
      this.stdout += "reached\n";
      this.hopsTo = sent < 0 ? ttl : sent;
      this.hopsFrom = back;
      return true;
    }
    if (
      error.errno === "EHOSTUNREACH" &&
      error.type === (isIp6(this.addr) ? ICMPV6_TIME_EXCEED : ICMP_TIME_EXCEEDED)
    ) {
      if (back !== (sent < 0 ? ttl : sent)) this.stdout += `asymm ${String(back).padStart(2)} `;
      this.stdout += "\n";
      return false;
    }
    this.stdout += error.errno === "EACCES" ? "!A\n" : error.errno === "ENETUNREACH" ? "!N\n" : "!H\n";
    return true;
  }
}

function hop(ttl: number): string {
  return String(ttl).padStart(2);
}

function roundTrip(ns: number): string {
  const us = Math.floor(ns / 1000);
  return `${String(Math.floor(us / 1000)).padStart(3)}.${String(us % 1000).padStart(3, "0")}ms `;
}

/** Probes one hop up to three times, and starts over whenever the path MTU changes. */
function* traceHop(run: TraceRun, ttl: number): Coroutine<Outcome> {
  run.sk.ttl = ttl;
  let outcome: Outcome = "silent";
  for (let tries = 0; tries < 3; tries++) {
    const before = run.mtu;
    outcome = yield* run.probe(ttl);
    if (run.mtu !== before) tries = -1;
    else if (outcome !== "silent") return outcome;
  }
  run.stdout += `${hop(ttl)}:  no reply\n`;
  return outcome;
}

function* runTracepath(args: TracepathArgs, context: ToolContext): Coroutine<ToolOutput> {
  const errorOf = (reason: string) => new UsageError(`tracepath: ${args.host}: ${reason}`, 1);
  const lookup = getAddrInfo(context.process, args.host, familyOption(context.ns, args.family));
  const [addr] = yield* withResolveError(lookup, errorOf);
  if (ipNeedsZone(addr)) rejectIp6(args.host);
  const sk = openUdp(context.process);
  sk.pmtuDisc = IP_PMTUDISC_DO;
  sk.recvErr = true;
  const run = new TraceRun(args, context.machine, sk, addr);
  try {
    let ttl = 1;
    while (ttl <= args.maxHops && (yield* traceHop(run, ttl)) !== "done") ttl++;
    if (ttl > args.maxHops) run.stdout += `     Too many hops: pmtu ${run.mtu}\n`;
    run.stdout += `     Resume: pmtu ${run.mtu} `;
    if (run.hopsTo >= 0) run.stdout += `hops ${run.hopsTo} `;
    if (run.hopsFrom >= 0) run.stdout += `back ${run.hopsFrom} `;
    return { stdout: `${run.stdout}\n`, stderr: "", status: 0 };
  } finally {
    closeSocket(context.process, sk);
  }
}

/** Unlike the real program, this one always prints numeric addresses. */
export const tracepath: Tool<TracepathArgs, ToolOutput> = {
  name: "tracepath",
  parse: (argv) => parseTracepath(argv),
  run: runTracepath,
};
