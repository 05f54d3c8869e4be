/** `traceroute` 2.1.2 (Debian): discovers the hops to a host with several probes in flight (traceroute.c). */

import {
  ICMP_DEST_UNREACH,
  ICMP_FRAG_NEEDED,
  ICMP_PORT_UNREACH,
  ICMP_TIME_EXCEEDED,
} from "../../../engine/wire/icmp.ts";
import { formatIp, ipNeedsZone, isIp6 } from "../../../engine/wire/ip-address.ts";
import {
  familyOption,
  getAddrInfo,
  ResolveError,
  resolveHost,
  reverseName,
} from "../../../host/dns/resolver.ts";
import { Ip6Error } from "../../../host/ipv6.ts";
import type { Coroutine } from "../../../host/process.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { parseTraceroute, type TracerouteArgs } from "./args.ts";
import { type ProbeReply, Prober } from "./probe.ts";

class Probe {
  id: number = -1;
  /** The send time, or -1 if the probe has not been sent. */
  sentNs: number = -1;
  done: boolean = false;
  /** Whether the reply ends the trace: it came from the target or reported it unreachable. */
  final: boolean = false;
  reply: ProbeReply | null = null;
}

/** Added to a round-trip time before the wait factor is applied (DEF_WAIT_PREC). */
const PRECISION_NS = 1_000_000;

/** Annotations for ICMP_DEST_UNREACH, by code. */
const MARKS: Readonly<Record<number, string>> = {
  0: "!N",
  1: "!H",
  2: "!P",
  5: "!S",
  6: "!N",
  7: "!H",
  8: "!N",
  9: "!X",
  10: "!X",
  11: "!N",
  12: "!H",
  13: "!X",
  14: "!V",
  15: "!C",
};

function markOf({ type, code, info }: ProbeReply): string {
  if (type !== ICMP_DEST_UNREACH || code === ICMP_PORT_UNREACH) return "";
  return code === ICMP_FRAG_NEEDED ? `!F-${info}` : (MARKS[code] ?? `!<${Math.abs(code)}>`);
}

class Trace {
  readonly args: TracerouteArgs;
  readonly prober: Prober;
  readonly context: ToolContext;
  readonly probes: Probe[];
  stdout: string;
  private start: number;
  private end: number;

  constructor(args: TracerouteArgs, prober: Prober, context: ToolContext) {
    this.args = args;
    this.prober = prober;
    this.context = context;
    const count = args.maxTtl * args.probesPerHop;
    this.probes = Array.from({ length: count }, () => new Probe());
    this.start = (args.firstTtl - 1) * args.probesPerHop;
    this.end = count;
    this.stdout = `traceroute to ${args.host} (${formatIp(prober.addr)}), ${args.maxTtl} hops max, ${prober.length} byte packets`;
  }

  private get now(): number {
    return this.context.machine.kernel.sim.now;
  }

  *run(): Coroutine<void> {
    while (this.start < this.end) {
      const next = yield* this.round();
      if (next === null) continue;
      const queues = [
        ...this.prober.queues,
        ...this.probes.flatMap((probe) => this.prober.queueOf(probe.id)),
      ];
      // Replies that arrived while sending did not wake this coroutine, so check before waiting.
      if (this.read()) continue;
      if (next > this.now) yield { queues, timeoutNs: next - this.now };
      this.read();
    }
    this.stdout += "\n";
  }

  /**
   * Prints finished probes and sends new ones. Returns the time when the oldest probe expires, or null to run
   * again at once.
   */
  private *round(): Coroutine<number | null> {
    let next: number | null = null;
    let inFlight = 0;
    for (let n = this.start; n < this.end; n++) {
      const probe = this.probes[n];
      if (n === this.start && !probe.done && probe.sentNs >= 0) {
        const expires = probe.sentNs + this.timeout(n);
        if (expires > this.now) next = expires;
        else this.finish(probe, null);
      }
      if (probe.done) {
        if (n === this.start) {
          yield* this.print(n);
          this.start++;
        }
        if (probe.final) this.end = (Math.floor(n / this.args.probesPerHop) + 1) * this.args.probesPerHop;
        continue;
      }
      if (probe.sentNs < 0) {
        probe.sentNs = this.now;
        if (!this.send(probe, Math.floor(n / this.args.probesPerHop) + 1)) return null;
      }
      next ??= probe.sentNs + this.timeout(n);
      if (++inFlight >= this.args.simultaneous) break;
    }
    return next;
  }

  /** Sends a probe. Returns false if it exceeds the path MTU, which counts as a reply from the local host. */
  private send(probe: Probe, ttl: number): boolean {
    try {
      probe.id = this.prober.send(ttl);
      return true;
    } catch (error) {
      if (!(error instanceof SysError) || error.code !== "EMSGSIZE") throw error;
      const info = this.prober.pathMtu();
      const reply = { from: 0, type: ICMP_DEST_UNREACH, code: ICMP_FRAG_NEEDED, info, atNs: this.now };
      this.finish(probe, reply);
      return false;
    }
  }

  /** Returns a probe's timeout in nanoseconds. Replies from the same or a later hop shorten it. */
  private timeout(n: number): number {
    const { probesPerHop, waitSec, hereFactor, nearFactor } = this.args;
    const first = n - (n % probesPerHop);
    const firstRtt = (from: number, to: number): number => {
      for (const { done, reply, sentNs } of this.probes.slice(from, to))
        if (done && reply !== null) return reply.atNs - sentNs + PRECISION_NS;
      return 0;
    };
    const maxWaitNs = waitSec * 1e9;
    const here = firstRtt(first, first + probesPerHop) * hereFactor;
    if (here > 0) return Math.min(here, maxWaitNs);
    const near = firstRtt(first + probesPerHop, this.end) * nearFactor;
    return near > 0 ? Math.min(near, maxWaitNs) : maxWaitNs;
  }

  private finish(probe: Probe, reply: ProbeReply | null): void {
    probe.reply = reply;
    probe.done = true;
    probe.final = reply !== null && reply.type !== ICMP_TIME_EXCEEDED;
    this.prober.release(probe.id);
  }

  /** Processes pending replies. Returns false if there were none. */
  private read(): boolean {
    let any = false;
    for (let got = this.prober.receive(); got !== null; got = this.prober.receive()) {
      const { id, reply } = got;
      const probe = this.probes.find((one) => one.id === id && !one.done);
      if (probe === undefined) continue;
      this.finish(probe, reply);
      any = true;
    }
    for (const probe of this.probes) {
      if (probe.done || probe.id < 0 || !this.prober.answered(probe.id)) continue;
      this.finish(probe, { from: this.prober.addr, type: -1, code: 0, info: 0, atNs: this.now });
      any = true;
    }
    return any;
  }

  private *print(n: number): Coroutine<void> {
    const { probesPerHop } = this.args;
    const column = n % probesPerHop;
    if (column === 0) this.stdout += `\n${String(Math.floor(n / probesPerHop) + 1).padStart(2)} `;
    const { reply, sentNs } = this.probes[n];
    if (reply === null) {
      this.stdout += " *";
      return;
    }
    const before = this.probes.slice(n - column, n).filter((probe) => probe.reply !== null);
    if (reply.from === 0) this.stdout += " *";
    else if (before.at(-1)?.reply?.from !== reply.from) this.stdout += ` ${yield* this.nameOf(reply.from)}`;
    const mark = markOf(reply);
    this.stdout += `  ${((reply.atNs - sentNs) / 1e6).toFixed(3)} ms${mark === "" ? "" : ` ${mark}`}`;
  }

  private *nameOf(addr: number): Coroutine<string> {
    const text = formatIp(addr);
    if (this.args.numeric) return text;
    return `${(yield* reverseName(this.context.process, addr)) ?? text} (${text})`;
  }
}

const VERSION = "Modern traceroute for Linux, version 2.1.2\n";

function* run(args: TracerouteArgs, context: ToolContext): Coroutine<ToolOutput> {
  if (args.showVersion) return { stdout: VERSION, stderr: "", status: 0 };
  let addr: number;
  const gateways: number[] = [];
  try {
    for (const gateway of args.gateways) gateways.push((yield* resolveHost(context.process, gateway))[0]);
    const addrs = yield* getAddrInfo(context.process, args.host, familyOption(context.ns, args.family));
    // traceroute prefers IPv4.
    addr = addrs.find((one) => !isIp6(one)) ?? addrs[0];
  } catch (error) {
    if (!(error instanceof ResolveError)) throw error;
    throw new UsageError(
      `${args.host}: ${error.reason}\nCannot handle "host" cmdline arg \`${args.host}' on position 1 (argc 1)\n`,
      2,
    );
  }
  if (ipNeedsZone(addr) || (isIp6(addr) && gateways.length > 0))
    throw new Ip6Error("traceroute over IPv6 with -g or a link-local address");
  const prober = new Prober(args, addr, context.process, gateways);
  const trace = new Trace(args, prober, context);
  const bindError = prober.bindingError();
  if (bindError !== null) {
    prober.close();
    return { stdout: trace.stdout, stderr: `\n${bindError}\n`, status: 1 };
  }
  try {
    yield* trace.run();
    return { stdout: trace.stdout, stderr: "", status: 0 };
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    const call = error.code === "EPERM" ? "send" : "connect";
    return { stdout: trace.stdout, stderr: `\n${call}: ${strerror(error.code)}\n`, status: 1 };
  } finally {
    prober.close();
  }
}

export const traceroute: Tool<TracerouteArgs, ToolOutput> = {
  name: "traceroute",
  parse: parseTraceroute,
  run,
};
