/** `traceroute` of busybox 1.35 (networking/traceroute.c): one UDP probe at a time, or ICMP echo requests with -I. */

import { SEC } from "../../../engine/sim/sim.ts";
import { pingGetPort } from "../../../engine/socket/ping.ts";
import type { RawPacket, RawSock } from "../../../engine/socket/raw-sock.ts";
import type { UdpSock } from "../../../engine/socket/udp-sock.ts";
import { DNS_PTR } from "../../../engine/wire/dns.ts";
import {
  ICMP_ECHO,
  ICMP_ECHOREPLY,
  ICMP_FRAG_NEEDED,
  ICMP_HOST_ANO,
  ICMP_HOST_UNREACH,
  ICMP_NET_ANO,
  ICMP_NET_UNREACH,
  ICMP_PKT_FILTERED,
  ICMP_PORT_UNREACH,
  ICMP_PREC_CUTOFF,
  ICMP_PREC_VIOLATION,
  ICMP_PROT_UNREACH,
  ICMP_SR_FAILED,
  ICMP_TIME_EXCEEDED,
} from "../../../engine/wire/icmp.ts";
import { ICMPV6_ECHO_REQUEST } from "../../../engine/wire/icmpv6.ts";
import { ipBaseHeaderLen } from "../../../engine/wire/inet.ts";
import { formatIp, ipNeedsZone, isIp6 } from "../../../engine/wire/ip-address.ts";
import { IP_HLEN, IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { dnsQuery, type FamilyHint, reverseDomain } from "../../../host/dns/resolver.ts";
import { rejectIp6 } from "../../../host/ipv6.ts";
import { type Coroutine, waitFor } from "../../../host/process.ts";
import { closeSocket, openRaw, openUdp } from "../../../host/socket.ts";
import { concat, u16 } from "../../../util/bytes.ts";
import { SysError, strerror, UsageError, withSysError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { type IcmpReply, readProbeReply } from "../probe-reply.ts";
import { formatUsage } from "../usage.ts";
import { busyboxAddress, busyboxNumber } from "./lib.ts";

class TracerouteArgs {
  host: string = "";
  family: FamilyHint = 0;
  /** The source address and the interface, or "" to let the route decide. */
  source: string = "";
  device: string = "";
  numeric: boolean = false;
  icmp: boolean = false;
  firstTtl: number = 1;
  maxTtl: number = 30;
  probes: number = 3;
  waitNs: number = 3 * SEC;
  port: number = 33434;
  /** IP length of a probe. */
  length: number = HEADERS + PROBE_DATA;
}

const HEADERS = IP_HLEN + 8;
/** Size of the probe payload, which starts with the sequence number and TTL. */
const PROBE_DATA = 18;
const IP6_PROBE_BYTES = 72;

const USAGE = formatUsage("traceroute [OPTIONS] HOST [BYTES]", {
  Options: [
    "-f TTL",
    "-I",
    "-i INTERFACE",
    "-m TTL",
    "-n",
    "-p PORT",
    "-q COUNT",
    "-s ADDRESS",
    "-w SECONDS",
  ],
});

function parse(argv: readonly string[], { machine }: ToolContext): TracerouteArgs {
  const args = new TracerouteArgs();
  const { options, operands } = readOptions("busybox traceroute", argv, {
    letters: "46FIlnrvm:p:q:s:w:t:z:f:i:d",
  });
  for (const { option, value } of options) {
    if (option === "4" || option === "6") args.family = option === "4" ? 4 : 6;
    if ("Ftzr".includes(option))
      machine.kernel.noteMet(
        `traceroute -${option} of BusyBox`,
        "it is ignored",
        option === "z" ? "none" : "any",
      );
    const number = value === "" || "si".includes(option) ? 0 : busyboxNumber("traceroute", value);
    if (option === "s") args.source = value;
    else if (option === "i") args.device = value;
    else if (option === "n") args.numeric = true;
    else if (option === "I") args.icmp = true;
    else if (option === "f") args.firstTtl = number;
    else if (option === "m") args.maxTtl = number;
    else if (option === "q") args.probes = number;
    else if (option === "w") args.waitNs = number * SEC;
    else if (option === "p") args.port = number;
  }
  if (operands.length === 0 || operands.length > 2) throw new UsageError(USAGE, 1);
  args.host = operands[0];
  if (operands.length === 2)
    args.length = Math.max(busyboxNumber("traceroute", operands[1]), HEADERS + PROBE_DATA);
  return args;
}

class Tracer {
  readonly args: TracerouteArgs;
  readonly addr: number;
  private readonly receiver: RawSock;
  private readonly sender: UdpSock | null;
  private readonly ident: number;
  private seq = 0;

  constructor(args: TracerouteArgs, addr: number, { process, machine }: ToolContext) {
    this.args = args;
    this.addr = addr;
    this.receiver = openRaw(process, isIp6(addr) ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
    this.sender = args.icmp ? null : openUdp(process);
    this.ident = pingGetPort(machine.kernel);
  }

  /** Applies `-s` (an int32 address, or 0) and `-i`. Throws UsageError if the machine has no such thing. */
  bind(source: number): void {
    const { device } = this.args;
    const sk = this.sender ?? this.receiver;
    sk.boundDev = sk.ns.device(device) ?? null;
    if (device !== "" && sk.boundDev === null)
      throw new UsageError(`traceroute: can't bind to interface ${device}: No such device`, 1);
    const errorOf = (reason: string) => new UsageError(`traceroute: bind: ${reason}`, 1);
    if (source !== 0) withSysError(() => sk.bind(source, 0), errorOf);
  }

  get now(): number {
    return this.receiver.ns.kernel.sim.now;
  }

  close({ process }: ToolContext): void {
    closeSocket(process, this.receiver);
    if (this.sender !== null) closeSocket(process, this.sender);
  }

  /** Sends a probe and waits for its response. Returns null on timeout. */
  *probe(ttl: number): Coroutine<IcmpReply | null> {
    const seq = ++this.seq;
    const data = new Uint8Array(this.args.length - ipBaseHeaderLen(this.addr) - 8);
    data[0] = seq & 0xff;
    data[1] = ttl;
    const end = this.now + this.args.waitNs;
    if (this.sender !== null) {
      this.sender.ttl = ttl;
      this.sender.send(data, this.addr, this.args.port + seq);
    } else this.sendEcho(data, seq, ttl);
    for (;;) {
      for (let got = this.receiver.receive(); got !== null; got = this.receiver.receive()) {
        const reply = this.match(got, seq);
        if (reply !== null) return reply;
      }
      if (this.now >= end) return null;
      yield* waitFor(this.receiver.wq, end - this.now);
    }
  }

  private sendEcho(data: Uint8Array, seq: number, ttl: number): void {
    const type = isIp6(this.addr) ? ICMPV6_ECHO_REQUEST : ICMP_ECHO;
    const packet = concat([type, 0, u16(0), u16(this.ident), u16(seq), data]);
    this.receiver.ttl = ttl;
    this.receiver.send(packet, this.addr);
  }

  /** Returns the response if the ICMP packet belongs to probe `seq`, or null. */
  private match(packet: RawPacket, seq: number): IcmpReply | null {
    const reply = readProbeReply(packet);
    if (reply === null) return null;
    const { view } = packet;
    const inner = reply.probeOff;
    if (this.sender === null) {
      const ours = reply.protocol === this.receiver.protocol && view.getUint16(inner + 4) === this.ident;
      return ours && view.getUint16(inner + 6) === seq ? reply : null;
    }
    const ours = reply.protocol === IPPROTO_UDP && view.getUint16(inner) === this.sender.sport;
    return ours && view.getUint16(inner + 2) === this.args.port + seq ? reply : null;
  }
}

/**
 * Returns the annotation for a response. `end` means that the target was reached, and `unreachable` that the
 * path ends here.
 */
function verdict(reply: IcmpReply): { text: string; end: boolean; unreachable: boolean } {
  if (reply.type === ICMP_TIME_EXCEEDED) return { text: "", end: false, unreachable: false };
  if (reply.type === ICMP_ECHOREPLY)
    return { text: reply.ttl <= 1 ? " !" : "", end: true, unreachable: false };
  const { code } = reply;
  if (code === ICMP_PORT_UNREACH) return { text: reply.ttl <= 1 ? " !" : "", end: true, unreachable: false };
  if (code === ICMP_PROT_UNREACH) return { text: " !P", end: true, unreachable: false };
  const marks = new Map([
    [ICMP_NET_UNREACH, " !N"],
    [ICMP_HOST_UNREACH, " !H"],
    [ICMP_FRAG_NEEDED, ` !F-${reply.info}`],
    [ICMP_SR_FAILED, " !S"],
    [ICMP_PKT_FILTERED, " !A"],
    [ICMP_NET_ANO, " !A"],
    [ICMP_HOST_ANO, " !C"],
    [ICMP_PREC_VIOLATION, " !P"],
    [ICMP_PREC_CUTOFF, " !C"],
  ]);
  return { text: marks.get(code) ?? ` !<${Math.abs(code)}>`, end: false, unreachable: true };
}

/** Formats a hop's name and address. A hop without a name shows its address twice. */
function* hopText(addr: number, args: TracerouteArgs, context: ToolContext): Coroutine<string> {
  const text = formatIp(addr);
  if (args.numeric) return `  ${text}`;
  const name = reverseDomain(addr);
  const messages = yield* dnsQuery(context.process, name, [DNS_PTR]);
  const data = messages?.[0].answers.find(({ type }) => type === DNS_PTR)?.data;
  return `  ${data?.kind === "name" ? data.name.replace(/\.$/, "") : text} (${text})`;
}

function* run(args: TracerouteArgs, context: ToolContext): Coroutine<ToolOutput> {
  const addr = yield* busyboxAddress("traceroute", args.host, context.process, args.family);
  if (ipNeedsZone(addr)) rejectIp6(args.host);
  if (isIp6(addr)) args.length = Math.max(args.length, IP6_PROBE_BYTES);
  const source = args.source === "" ? 0 : yield* busyboxAddress("traceroute", args.source, context.process);
  const from = source === 0 ? "" : ` from ${args.source}`;
  const tracer = new Tracer(args, addr, context);
  let stdout = `traceroute to ${args.host} (${formatIp(addr)})${from}, ${args.maxTtl} hops max, ${args.length} byte packets\n`;
  try {
    tracer.bind(source);
    for (let ttl = args.firstTtl; ttl <= args.maxTtl; ttl++) {
      stdout += String(ttl).padStart(2);
      let last = 0;
      let end = false;
      let unreachable = 0;
      for (let i = 0; i < args.probes; i++) {
        const sentNs = tracer.now;
        const reply = yield* tracer.probe(ttl);
        if (reply === null) {
          stdout += "  *";
          continue;
        }
        if (reply.from !== last) stdout += yield* hopText(reply.from, args, context);
        last = reply.from;
        const result = verdict(reply);
        stdout += `  ${(Math.floor((reply.atNs - sentNs) / 1000) / 1000).toFixed(3)} ms${result.text}`;
        end ||= result.end;
        if (result.unreachable) unreachable++;
      }
      stdout += "\n";
      if (end || (unreachable > 0 && unreachable >= args.probes - 1)) break;
    }
    return { stdout, stderr: "", status: 0 };
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return { stdout, stderr: `traceroute: sendto: ${strerror(error.code)}\n`, status: 1 };
  } finally {
    tracer.close(context);
  }
}

export const busyboxTraceroute: Tool<TracerouteArgs, ToolOutput> = {
  name: "traceroute",
  parse,
  run,
};
