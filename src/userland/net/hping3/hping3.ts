/** `hping3` 3.0.0-alpha-2: sends crafted packets through raw sockets and prints the replies. */

import { addressesOf } from "../../../engine/ctl/address.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { findTcpOption } from "../../../engine/netfilter/xt/tcp-option.ts";
import { pingGetPort } from "../../../engine/socket/ping.ts";
import type { RawPacket, RawSock } from "../../../engine/socket/raw-sock.ts";
import { sockOf } from "../../../engine/socket/sock.ts";
import { skRouteOutput } from "../../../engine/socket/sock-route.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import {
  ICMP_DEST_UNREACH,
  ICMP_ECHO,
  ICMP_ECHOREPLY,
  ICMP_TIME_EXCEEDED,
} from "../../../engine/wire/icmp.ts";
import {
  IP_DF,
  IP_HLEN,
  IP_MF,
  IPPROTO_ICMP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  l4ChecksumSet,
} from "../../../engine/wire/ipv4.ts";
import { TCP_HLEN } from "../../../engine/wire/tcp.ts";
import { resolveHost, reverseName, withResolveError } from "../../../host/dns/resolver.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { closeSocket, openRaw } from "../../../host/socket.ts";
import { concat, u16 } from "../../../util/bytes.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Prng } from "../../../util/prng.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { FLAG_LETTERS, type HpingArgs, parseHping } from "./args.ts";

const FILL = 0x58;
const LOOKUP_PROGRESS = "get hostname...";
/** Time to wait for replies after the last packet. */
const LINGER_NS = 1_000_000_000;
const UNREACHABLE = [
  "Network Unreachable",
  "Host Unreachable",
  "Protocol Unreachable",
  "Port Unreachable",
  "Fragmentation Needed/DF set",
  "Source Route failed",
];
const TIMESTAMP_KIND = 8;
const TIMESTAMP_BYTES = 12;
/** Two NOPs, followed by the kind and length of the timestamp option. */
const TIMESTAMP_HEAD = 0x0101080a;
/** Common timestamp clock rates, in Hz. */
const RATES = [2, 10, 100, 1000];
const PORT_UNREACHABLE = 3;
const FILTERED = 13;

function flagsText(flags: number): string {
  const text = FLAG_LETTERS.filter(([, bit]) => (flags & bit) !== 0)
    .map(([letter]) => letter)
    .join("");
  return text === "" ? "none" : text;
}

/** Returns the TSval of the TCP header at offset `head`, or null if it has no timestamp option. */
function timestampOf(packet: Uint8Array, view: DataView, head: number): number | null {
  const at = findTcpOption(view, head, (packet[head + 12] >> 4) * 4, TIMESTAMP_KIND);
  return at < 0 ? null : view.getUint32(at + 2);
}

class HpingRun {
  readonly args: HpingArgs;
  readonly addr: number;
  readonly sock: RawSock;
  readonly icmp: RawSock;
  stdout: string;
  sent = 0;
  /** Number of replies and ICMP errors received. */
  received = 0;
  readonly rttsNs: number[] = [];
  private readonly process: Process;
  private readonly ident: number;
  /** Source of random IP IDs. */
  private readonly ids: Prng;
  private readonly basePort: number;
  /** The last TCP timestamp received from the target. */
  private clock: { readonly value: number; readonly atNs: number } | null = null;
  /** The source address that `-I` selects, or null. */
  private readonly source: number | null;
  /** Send time and number of each packet, keyed by source port, or by sequence number for ICMP. */
  private readonly sentAt = new Map<number, { atNs: number; number: number }>();

  constructor(args: HpingArgs, addr: number, { process, machine }: ToolContext) {
    this.args = args;
    this.addr = addr;
    this.process = process;
    this.icmp = openRaw(process, IPPROTO_ICMP);
    const protocol = args.mode === "tcp" ? IPPROTO_TCP : args.mode === "udp" ? IPPROTO_UDP : IPPROTO_ICMP;
    this.sock = protocol === IPPROTO_ICMP ? this.icmp : openRaw(process, protocol);
    this.ident = pingGetPort(machine.kernel);
    this.basePort = args.sport || 1024 + sockOf(process.ns).prng.below(2000);
    this.ids = sockOf(process.ns).prng.stream(`hping3/${this.now}`);
    this.source = args.device === "" ? null : addressOfDevice(process, args.device);
    const { dst } = skRouteOutput(this.sock, addr);
    const mode = args.mode === "tcp" ? this.flagsMode() : `${args.mode} mode set`;
    const headers = IP_HLEN + (args.mode === "tcp" ? TCP_HLEN + this.optionBytes : 8);
    this.stdout = `HPING ${args.host} (${args.device || (dst.dev?.name ?? "lo")} ${formatIp4(addr)}): ${mode}, ${headers} headers + ${args.dataBytes} data bytes\n`;
  }

  get now(): number {
    return this.icmp.ns.kernel.sim.now;
  }

  private get optionBytes(): number {
    return (this.args.mss > 0 ? 4 : 0) + (this.args.timestamp ? TIMESTAMP_BYTES : 0);
  }

  private flagsMode(): string {
    return this.args.flags === 0 ? "NO FLAGS are set" : `${flagsText(this.args.flags)} set`;
  }

  send(): void {
    const { args, sock } = this;
    const number = this.sent++;
    const sport = args.keep ? this.basePort : (this.basePort + number) & 0xffff;
    this.sentAt.set(args.mode === "icmp" ? number : sport, { atNs: this.now, number });
    const payload =
      args.mode === "tcp" ? this.tcp(sport) : args.mode === "udp" ? this.udp(sport) : this.echo(number);
    const { dst, source } = skRouteOutput(sock, this.addr);
    const packet = this.withHeader(payload, this.source ?? source);
    if (packet.length < dst.dev.mtu) sock.sendHeaderIncluded(packet, this.addr);
    else this.sendFragments(packet, dst.dev.mtu - IP_HLEN);
  }

  /**
   * Prepends the IP header. hping3 builds its own (sendip.c), so the kernel chooses neither the ID nor DF.
   */
  private withHeader(payload: Uint8Array, source: number): Uint8Array {
    const { args } = this;
    const packet = new Uint8Array(IP_HLEN + payload.length);
    packet.set(payload, IP_HLEN);
    const view = new DataView(packet.buffer);
    view.setUint16(0, 0x4500 | args.tos);
    view.setUint16(2, packet.length);
    view.setUint16(4, args.id ?? this.ids.below(65536));
    view.setUint16(6, args.dontFragment ? IP_DF : 0);
    view.setUint16(8, (args.ttl << 8) | this.sock.protocol);
    view.setInt32(12, source);
    view.setInt32(16, this.addr);
    l4ChecksumSet(view, 0);
    return packet;
  }

  /**
   * Fragments a packet that is too large for the device. hping3 does this itself and derives the IP ID from
   * its PID (sendip_handler.c).
   */
  private sendFragments(packet: Uint8Array, maxPayload: number): void {
    const step = maxPayload & ~7;
    for (let at = IP_HLEN; at < packet.length; at += step) {
      const fragment = new Uint8Array(IP_HLEN + Math.min(step, packet.length - at));
      fragment.set(packet.subarray(0, IP_HLEN));
      fragment.set(packet.subarray(at, at + step), IP_HLEN);
      const view = new DataView(fragment.buffer);
      view.setUint16(4, this.args.id ?? this.process.pid & 0xff);
      view.setUint16(6, ((at - IP_HLEN) >> 3) | (at + step < packet.length ? IP_MF : 0));
      this.sock.sendHeaderIncluded(fragment, this.addr);
    }
  }

  private tcp(sport: number): Uint8Array {
    const { args } = this;
    const { prng } = sockOf(this.icmp.ns);
    const head = TCP_HLEN + this.optionBytes;
    const packet = new Uint8Array(head + args.dataBytes).fill(FILL, head);
    const view = new DataView(packet.buffer);
    view.setUint16(0, sport);
    view.setUint16(2, args.dport);
    view.setUint32(4, args.seq ?? prng.i32() >>> 0);
    view.setUint32(8, args.ack ?? prng.i32() >>> 0);
    view.setUint16(12, ((head / 4) << 12) | args.flags);
    view.setUint16(14, args.window);
    if (args.mss > 0) view.setUint32(TCP_HLEN, 0x02040000 | args.mss);
    if (args.timestamp) view.setUint32(head - TIMESTAMP_BYTES, TIMESTAMP_HEAD);
    return packet;
  }

  private udp(sport: number): Uint8Array {
    const { dport, dataBytes } = this.args;
    return concat([u16(sport), u16(dport), u16(8 + dataBytes), u16(0), new Uint8Array(dataBytes).fill(FILL)]);
  }

  private echo(number: number): Uint8Array {
    const data = new Uint8Array(this.args.dataBytes).fill(FILL);
    return concat([ICMP_ECHO, 0, u16(0), u16(this.ident), u16(number), data]);
  }

  /** Processes all received packets. */
  *read(): Coroutine<void> {
    for (let got = this.icmp.receive(); got !== null; got = this.icmp.receive()) yield* this.readIcmp(got);
    if (this.sock === this.icmp) return;
    for (let got = this.sock.receive(); got !== null; got = this.sock.receive()) this.readReply(got);
  }

  private readReply(got: RawPacket): void {
    const { packet, view } = got;
    const head = (packet[0] & 15) * 4;
    if (view.getInt32(12) !== this.addr || view.getUint16(head) !== this.args.dport) return;
    const sent = this.sentAt.get(view.getUint16(head + 2));
    if (sent === undefined) return;
    const rtt = this.recordRtt(got, sent.atNs);
    if (this.args.quiet) return;
    const what =
      this.args.mode === "udp"
        ? `seq=${sent.number}`
        : `sport=${this.args.dport} flags=${flagsText(packet[head + 13])} seq=${sent.number} win=${view.getUint16(head + 14)}`;
    this.stdout += `${headText(got)}${what} rtt=${rtt} ms\n`;
    if (this.args.timestamp && this.args.mode === "tcp") this.printTimestamp(packet, view, head);
  }

  /**
   * Prints the target's TCP timestamp. From the second reply on, also estimates its clock rate and uptime
   * (waitpacket.c handle_tcp_timestamp).
   */
  private printTimestamp(packet: Uint8Array, view: DataView, head: number): void {
    const value = timestampOf(packet, view, head);
    if (value === null) return;
    this.stdout += `  TCP timestamp: tcpts=${value}\n`;
    const before = this.clock;
    const { now } = this;
    this.clock = { value, atNs: now };
    if (before !== null) {
      const rate = ((value - before.value) * 1e9) / (now - before.atNs);
      const hz = RATES.reduce((best, one) => (Math.abs(one - rate) < Math.abs(best - rate) ? one : best));
      const up = Math.floor(value / hz);
      const parts = [Math.floor(up / 86400), Math.floor(up / 3600) % 24, Math.floor(up / 60) % 60, up % 60];
      this.stdout += `  HZ seems hz=${hz}\n  System uptime seems: ${parts[0]} days, ${parts[1]} hours, ${parts[2]} minutes, ${parts[3]} seconds\n`;
    }
    this.stdout += "\n";
  }

  private *readIcmp(got: RawPacket): Coroutine<void> {
    const { packet, view } = got;
    const icmp = (packet[0] & 15) * 4;
    const from = formatIp4(view.getInt32(12));
    if (packet[icmp] === ICMP_ECHOREPLY) {
      const seq = view.getUint16(icmp + 6);
      const sent = this.sentAt.get(seq);
      if (this.args.mode !== "icmp" || view.getUint16(icmp + 4) !== this.ident || sent === undefined) return;
      const rtt = this.recordRtt(got, sent.atNs);
      if (!this.args.quiet) this.stdout += `${headText(got)}icmp_seq=${seq} rtt=${rtt} ms\n`;
      return;
    }
    const known = packet[icmp] === ICMP_TIME_EXCEEDED || packet[icmp] === ICMP_DEST_UNREACH;
    if (!known || packet.length < icmp + 28 || view.getInt32(icmp + 8 + 16) !== this.addr) return;
    this.received++;
    if (this.args.quiet) return;
    const code = packet[icmp + 1];
    const text =
      packet[icmp] === ICMP_TIME_EXCEEDED
        ? `TTL 0 during ${code === 0 ? "transit" : "reassembly"}`
        : `ICMP ${code === FILTERED ? "Packet filtered" : (UNREACHABLE[code] ?? `Unreachable type=${code}`)}`;
    this.stdout += `${text} from ip=${from}${yield* this.lookupText(view.getInt32(12))}\n`;
    if (this.args.mode !== "udp" || packet[icmp] !== ICMP_DEST_UNREACH || code !== PORT_UNREACHABLE) return;
    const sport = view.getUint16(icmp + 8 + (packet[icmp + 8] & 15) * 4);
    const seq = this.sentAt.get(sport)?.number ?? 0;
    this.stdout += `status=0 port=${sport} seq=${seq}\n`;
  }

  /**
   * Formats the reverse lookup of `addr`, including the progress message that hping3 erases with backspaces.
   */
  private *lookupText(addr: number): Coroutine<string> {
    if (this.args.numeric) return "";
    const name = yield* reverseName(this.process, addr);
    const back = "\b".repeat(LOOKUP_PROGRESS.length);
    return ` ${LOOKUP_PROGRESS}${back}${" ".repeat(LOOKUP_PROGRESS.length)}${back}name=${name ?? "UNKNOWN"}`;
  }

  private recordRtt({ atNs }: RawPacket, sentNs: number): string {
    this.received++;
    this.rttsNs.push(atNs - sentNs);
    return ((atNs - sentNs) / 1e6).toFixed(1);
  }

  statistics(): string {
    const { sent, received, rttsNs } = this;
    const times = rttsNs.length > 0 ? rttsNs : [0];
    const avg = times.reduce((a, b) => a + b, 0) / times.length;
    const numbers = [Math.min(...times), avg, Math.max(...times)].map((ns) => (ns / 1e6).toFixed(1));
    const loss = sent === 0 ? 0 : Math.round(((sent - received) * 100) / sent);
    return `\n--- ${this.args.host} hping statistic ---\n${sent} packets transmitted, ${received} packets received, ${loss}% packet loss\nround-trip min/avg/max = ${numbers.join("/")} ms\n`;
  }
}

/** Formats the start of a reply line, such as `len=44 ip=10.0.0.1 ttl=64 DF id=0 `. */
function headText({ packet, view }: RawPacket): string {
  const df = (packet[6] & 0x40) !== 0 ? "DF " : "";
  return `len=${packet.length} ip=${formatIp4(view.getInt32(12))} ttl=${packet[8]} ${df}id=${view.getUint16(4)} `;
}

function* loop(run: HpingRun): Coroutine<void> {
  const { args } = run;
  let next = run.now;
  for (;;) {
    const more = args.count === 0 || run.sent < args.count;
    if (more && run.now >= next) {
      run.send();
      next = run.now + (run.sent === args.count ? LINGER_NS : args.intervalNs);
    }
    yield* run.read();
    const done = args.count > 0 && run.sent >= args.count;
    if (done && (run.received >= args.count || run.now >= next)) return;
    yield { queues: [run.icmp.wq, run.sock.wq], timeoutNs: Math.max(next - run.now, 0) };
  }
}

function addressOfDevice({ ns }: Process, name: string): number {
  const dev = devLoad(ns, name);
  const [first] = dev === undefined ? [] : addressesOf(dev);
  if (first === undefined) throw new UsageError("[main] no such device", 1);
  return first.local;
}

function* run(args: HpingArgs, context: ToolContext): Coroutine<ToolOutput> {
  const unknown = () => new UsageError(`Unable to resolve '${args.host}'`, 1);
  const [addr] = yield* withResolveError(resolveHost(context.process, args.host), unknown);
  const hping = new HpingRun(args, addr, context);
  try {
    yield* loop(hping);
    return {
      stdout: hping.stdout,
      stderr: hping.statistics(),
      status: hping.received > 0 ? 0 : 1,
    };
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return { stdout: hping.stdout, stderr: `[send_ip] sendto: ${strerror(error.code)}\n`, status: 1 };
  } finally {
    closeSocket(context.process, hping.icmp);
    if (hping.sock !== hping.icmp) closeSocket(context.process, hping.sock);
  }
}

export const hping3: Tool<HpingArgs, ToolOutput> = {
  name: "hping3",
  parse: parseHping,
  run,
};
