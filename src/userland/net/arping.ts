/**
 * `arping` (iputils 20221126): sends ARP requests for an address, or announces it with gratuitous ARP (-U,
 * -A).
 */

import { IFF_NOARP, IFF_UP, type NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { devLoad } from "../../engine/ctl/module.ts";
import { arpSend } from "../../engine/ipv4/arp.ts";
import { Recorder } from "../../engine/pcap/recorder.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatIp4, formatMac, parseIp4 } from "../../engine/wire/address.ts";
import {
  ARPOP_REPLY,
  ARPOP_REQUEST,
  arpOp,
  arpShaHi,
  arpShaLo,
  arpSpa,
  arpTpa,
} from "../../engine/wire/arp.ts";
import { ETH_HLEN, ETH_P_ARP, ethType } from "../../engine/wire/ethernet.ts";
import { resolveHost, withResolveError } from "../../host/dns/resolver.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { UsageError } from "../../util/errors.ts";
import { readOptions } from "../command/options.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";

interface ArpingArgs {
  /** A host name or an address. */
  readonly host: string;
  readonly device: string;
  /** The sender address of -s as int32, or null. */
  readonly source: number | null;
  /** Number of probes to send; 0 means no limit. */
  readonly count: number;
  readonly deadlineNs: number;
  readonly intervalNs: number;
  /** -U, -A: send gratuitous ARP and expect no reply. */
  readonly unsolicited: boolean;
  /** -A: announce with ARP replies instead of requests. */
  readonly advert: boolean;
  /** -D: duplicate address detection. */
  readonly duplicate: boolean;
  readonly quiet: boolean;
  /** -f: stop after the first reply. */
  readonly first: boolean;
}

const BROADCAST_HI = 0xffff;
const BROADCAST_LO = -1;

function parseArping(argv: readonly string[]): ArpingArgs {
  const found: Record<string, string> = {};
  const { options, operands } = readOptions("arping", argv, { letters: "c:w:i:I:s:AUDfqb", status: 2 });
  for (const { option, value } of options) found[option] = value;
  const [text] = operands;
  if (text === undefined) throw new UsageError("arping: usage error: Destination address required", 2);
  const source = found.s === undefined ? null : parseIp4(found.s);
  if (found.s !== undefined && source === null) throw new UsageError(`arping: invalid source ${found.s}`, 2);
  return {
    host: text,
    device: found.I ?? "",
    source,
    count: Number(found.c ?? 0),
    deadlineNs: Number(found.w ?? 0) * SEC,
    intervalNs: Number(found.i ?? 1) * SEC,
    unsolicited: "U" in found || "A" in found,
    advert: "A" in found,
    duplicate: "D" in found,
    quiet: "q" in found,
    first: "f" in found || "D" in found,
  };
}

/** Returns the device named by -I, or else the first device that is up and uses ARP. */
function selectDevice({ device }: ArpingArgs, context: ToolContext): NetDevice {
  const usable = (dev: NetDevice): boolean => (dev.flags & IFF_UP) !== 0 && (dev.flags & IFF_NOARP) === 0;
  if (device === "") {
    const found = context.ns.devices().find((dev) => usable(dev) && dev.ops.kind !== "loopback");
    if (found === undefined)
      throw new UsageError("arping: No suitable device could be determined, please use option -I.", 2);
    return found;
  }
  const dev = devLoad(context.ns, device);
  if (dev === undefined) throw new UsageError(`arping: Device ${device} not available.`, 2);
  if (!dev.isUp) throw new UsageError(`arping: Interface "${device}" is down`, 2);
  return dev;
}

class Arping {
  readonly recorder: Recorder;
  sent = 0;
  received = 0;
  text = "";
  private readonly args: ArpingArgs;
  private readonly dev: NetDevice;
  private readonly target: number;
  private readonly source: number;
  private seen = 0;
  private sentNs = 0;

  constructor(args: ArpingArgs, target: number, dev: NetDevice, context: ToolContext) {
    this.args = args;
    this.dev = dev;
    this.target = target;
    const own = args.unsolicited ? target : args.duplicate ? 0 : (addressesOf(dev)[0]?.local ?? 0);
    this.source = args.source ?? own;
    this.recorder = new Recorder(context.machine.kernel.sim, {
      promiscuous: false,
      filter: (_bytes, view, off) => ethType(view, off) === ETH_P_ARP,
    });
    this.recorder.attach(dev, context.machine.name, context.ns.name);
    this.text = `ARPING ${formatIp4(target)} from ${formatIp4(this.source)} ${dev.name}\n`;
  }

  send(): void {
    const { dev, args } = this;
    const op = args.advert ? ARPOP_REPLY : ARPOP_REQUEST;
    const tha: [number, number] = args.advert ? [dev.addrHi, dev.addrLo] : [BROADCAST_HI, BROADCAST_LO];
    this.sentNs = dev.ns.kernel.sim.now;
    this.sent++;
    dev.ns.kernel.enter();
    arpSend(dev, op, this.target, this.source, BROADCAST_HI, BROADCAST_LO, ...tha, null);
    dev.ns.kernel.leave();
  }

  /** Processes the ARP replies received since the last call. */
  drain(): void {
    for (; this.seen < this.recorder.frameCount; this.seen++) {
      const { bytes } = this.recorder.frameAt(this.seen);
      const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      const [hi, lo] = [arpShaHi(view, ETH_HLEN), arpShaLo(view, ETH_HLEN)];
      const own = hi === this.dev.addrHi && lo === this.dev.addrLo;
      const isReply = arpOp(view, ETH_HLEN) === ARPOP_REPLY && arpSpa(view, ETH_HLEN) === this.target;
      if (own || !isReply || (arpTpa(view, ETH_HLEN) !== this.source && !this.args.duplicate)) continue;
      this.received++;
      const ms = ((this.dev.ns.kernel.sim.now - this.sentNs) / 1e6).toFixed(3);
      this.text += `Unicast reply from ${formatIp4(this.target)} [${formatMac(hi, lo).toUpperCase()}]  ${ms}ms\n`;
    }
  }
}

function* runArping(args: ArpingArgs, context: ToolContext): Coroutine<ToolOutput> {
  const dev = selectDevice(args, context);
  const unknown = () => new UsageError(`arping: ${args.host}: Name or service not known`, 2);
  const [target] = yield* withResolveError(resolveHost(context.process, args.host, 4), unknown);
  const run = new Arping(args, target, dev, context);
  const { sim } = context.machine.kernel;
  const deadline = args.deadlineNs > 0 ? sim.now + args.deadlineNs : Number.POSITIVE_INFINITY;
  try {
    for (;;) {
      run.send();
      const until = Math.min(sim.now + args.intervalNs, deadline);
      const last = args.count > 0 && run.sent >= args.count;
      if (last && args.unsolicited) break;
      while (sim.now < until && !(args.first && run.received > 0)) {
        yield* waitFor(run.recorder.arrived, until - sim.now);
        run.drain();
        if (last && run.received >= args.count) break;
      }
      if (last || (args.first && run.received > 0) || sim.now >= deadline) break;
    }
  } finally {
    run.recorder.stop();
  }
  const text = `${run.text}Sent ${run.sent} probes (${run.sent} broadcast(s))\nReceived ${run.received} response(s)\n`;
  return { stdout: args.quiet ? "" : text, stderr: "", status: statusOf(args, run) };
}

function statusOf(args: ArpingArgs, { received }: Arping): number {
  if (args.duplicate) return Number(received > 0);
  return args.unsolicited ? 0 : Number(received === 0);
}

export const arping: Tool<ArpingArgs, ToolOutput> = {
  name: "arping",
  parse: (argv) => parseArping(argv),
  run: runArping,
};
