/**
 * tcpdump 4.99.3: captures on one or all devices until the count is reached or it is killed, and prints or
 * saves the frames. -w stores a pcap file in the lab's file system, one character per byte.
 */

import { cookedText } from "../../../analysis/dissect/cooked.ts";
import { type DissectOptions, Dissector, readingFromText } from "../../../analysis/dissect/dissect.ts";
import { compileFilter, UnknownHostError } from "../../../analysis/filter/filter.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import { CiphertextNeeded } from "../../../engine/core/stand-in-cipher.ts";
import { addressesOf } from "../../../engine/ctl/address.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { CaptureError } from "../../../engine/pcap/capture-error.ts";
import { cookedFrame, cookedGrePacket, SLL2_HLEN } from "../../../engine/pcap/cooked-frame.ts";
import type { CapturedFrame, CaptureFile } from "../../../engine/pcap/frame.ts";
import {
  LINKTYPE_ETHERNET,
  LINKTYPE_LINUX_SLL,
  LINKTYPE_LINUX_SLL2,
  LINKTYPE_RAW,
  linkTypeText,
} from "../../../engine/pcap/link-type.ts";
import { PcapWriter } from "../../../engine/pcap/pcap.ts";
import { readCapture } from "../../../engine/pcap/read-capture.ts";
import { type FramePredicate, Recorder } from "../../../engine/pcap/recorder.ts";
import { ETH_HLEN } from "../../../engine/wire/ethernet.ts";
import { resolveHost, withResolveError } from "../../../host/dns/resolver.ts";
import { type Coroutine, KilledError, waitFor } from "../../../host/process.ts";
import { UsageError, withError } from "../../../util/errors.ts";
import { byteText, utf8Encode } from "../../../util/utf8.ts";
import { type Buffering, Stdio } from "../../command/stdio.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { parseTcpdumpArgs, type TcpdumpArgs } from "./args.ts";
import { dumpText } from "./dump-text.ts";

const SIGPIPE = 13;

function dissectOptions(args: TcpdumpArgs): DissectOptions {
  const { link, verbose, quiet, absoluteSeq, stamp, unchecked, dump } = args;
  return { link, verbose, quiet, absoluteSeq, stamp, unchecked, dumped: /hex|both/.test(dump.kind) };
}

/** Returns the devices selected by `-i`. The default is the first non-loopback device that is up. */
function devicesOf(args: TcpdumpArgs, context: ToolContext): NetDevice[] {
  const all = context.ns.devices();
  if (args.device === "any") return all;
  const name = args.device ?? all.find((dev) => dev.isUp && dev.ops.kind !== "loopback")?.name ?? "lo";
  const dev = devLoad(context.ns, name);
  if (dev === undefined) {
    throw new UsageError(`tcpdump: ${name}: No such device exists\n(No such device exists)`, 1);
  }
  if (!dev.isUp) throw new UsageError(`tcpdump: ${name}: That device is not up`, 1);
  return [dev];
}

/** Formats the device list for `-D`. */
function deviceLines({ ns }: ToolContext): string[] {
  const all = ns.devices();
  const others = all.filter((dev) => dev.ops.kind !== "loopback");
  const listed = others.map((dev) => {
    const state = dev.isUp ? `Up, Running${dev.carrier ? ", Connected" : ", Disconnected"}` : "none";
    return `${dev.name} [${state}]`;
  });
  const loopback = all
    .filter((dev) => dev.ops.kind === "loopback" && dev.isUp)
    .map(({ name }) => `${name} [Up, Running, Loopback]`);
  const any = "any (Pseudo-device that captures on all interfaces) [Up, Running]";
  return [...listed, any, ...loopback].map((line, i) => `${i + 1}.${line}\n`);
}

function bannerText(args: TcpdumpArgs, device: string, linkType: number): string {
  const any = args.device === "any";
  const link = any ? "LINUX_SLL2 (Linux cooked v2)" : linkTypeText(linkType);
  const listening = `listening on ${device}, link-type ${link}, snapshot length ${args.snapLen} bytes\n`;
  const first = any ? "tcpdump: data link type LINUX_SLL2\n" : "";
  if (args.verbose > 0 || args.writeFile !== null) return `${first}tcpdump: ${listening}`;
  return `${first}tcpdump: verbose output suppressed, use -v[v]... for full protocol decode\n${listening}`;
}

/**
 * Calls `onFrame` for each frame until the count is reached. Returns true if a signal ended the capture
 * first.
 */
function* listen(
  args: TcpdumpArgs,
  recorder: Recorder,
  onFrame: (index: number) => void,
): Coroutine<boolean> {
  const limit = args.count ?? Number.POSITIVE_INFINITY;
  let seen = 0;
  try {
    for (;;) {
      for (; seen < Math.min(recorder.frameCount, limit); seen++) onFrame(seen);
      if (seen >= limit) return false;
      yield* waitFor(recorder.arrived);
    }
  } catch (error) {
    if (!(error instanceof KilledError) || error.signal === SIGPIPE) throw error;
    for (; seen < Math.min(recorder.frameCount, limit); seen++) onFrame(seen);
    return true;
  } finally {
    recorder.stop();
  }
}

/** Formats the frame number for `-#`. */
const numberText = ({ numbered }: TcpdumpArgs, number: number): string =>
  numbered ? `${String(number).padStart(5)}  ` : "";

/**
 * Returns the link type that libpcap reports for a device. It does not support GRE devices and falls back to
 * cooked mode.
 */
function effectiveLinkType({ device }: TcpdumpArgs, linkType: number, dev: NetDevice): number {
  return device !== "any" && dev.ops.kind === "gre" ? LINKTYPE_LINUX_SLL : linkType;
}

/** Returns a recorded frame in the link type from {@link effectiveLinkType}. */
function effectiveFrame(recorder: Recorder, index: number, linkType: number): CapturedFrame {
  const frame = recorder.frameAt(index);
  if (linkType !== LINKTYPE_LINUX_SLL) return frame;
  const bytes = cookedGrePacket(frame.bytes, recorder.framePacketType(index));
  return { ...frame, bytes, origLen: frame.origLen + bytes.length - frame.bytes.length };
}

function recordedLine(
  args: TcpdumpArgs,
  dissector: Dissector,
  recorder: Recorder,
  index: number,
  devices: readonly NetDevice[],
): string {
  const dev = devices[recorder.frameInterface(index)];
  const linkType = effectiveLinkType(args, recorder.frameLinkType(index), dev);
  const isCooked = args.device === "any" && linkType !== LINKTYPE_RAW;
  const frame = clipped(
    effectiveFrame(recorder, index, linkType),
    args.snapLen - (isCooked ? SLL2_HLEN - ETH_HLEN : 0),
  );
  const dump = dumpText(args.dump, frame.bytes, linkType);
  if (args.device !== "any") return dissector.text(frame, linkType) + dump;
  const type = recorder.framePacketType(index);
  return cookedText(dissector, frame, dev.name, dev.ifindex, type, args.link, linkType) + dump;
}

/** Truncates a frame to the snapshot length. */
function clipped(frame: CapturedFrame, snapLen: number): CapturedFrame {
  const { bytes } = frame;
  return bytes.length <= snapLen ? frame : { ...frame, bytes: bytes.subarray(0, Math.max(snapLen, 0)) };
}

/** Returns a frame as -w writes it. */
function writtenFrame(
  args: TcpdumpArgs,
  recorder: Recorder,
  index: number,
  devices: readonly NetDevice[],
): CapturedFrame {
  const dev = devices[recorder.frameInterface(index)];
  const linkType = effectiveLinkType(args, recorder.frameLinkType(index), dev);
  const frame = effectiveFrame(recorder, index, linkType);
  if (args.device !== "any") return clipped(frame, args.snapLen);
  const type = recorder.framePacketType(index);
  const bytes = cookedFrame(frame.bytes, linkType, dev, type);
  return clipped({ ...frame, bytes, origLen: bytes.length }, args.snapLen);
}

/**
 * Returns the buffering mode. Output to a pipe or file is block-buffered unless -l or stdbuf overrides that.
 */
function bufferingOf(args: TcpdumpArgs, context: ToolContext): Buffering {
  if (args.lineBuffered) return "line";
  return context.buffering ?? (context.isTerminal === false ? "block" : "line");
}

function* capture(args: TcpdumpArgs, filter: FramePredicate, context: ToolContext): Coroutine<ToolOutput> {
  const devices = devicesOf(args, context);
  const { promiscuous, direction } = args;
  const { sim, pool } = context.machine.kernel;
  // The lab file may have hidden the name of this program, for example in a variable.
  if (pool.skipsCiphers) throw new CiphertextNeeded();
  const recorder = new Recorder(sim, { promiscuous, filter, direction });
  if (args.writeFile !== null && args.writeFile !== "-") writeCapture(args, [], LINKTYPE_ETHERNET, context);
  for (const dev of devices) recorder.attach(dev, context.machine.name, context.ns.name);
  const linkType = effectiveLinkType(args, recorder.interfaces[0].linkType, devices[0]);
  context.printError?.(bannerText(args, args.device === "any" ? "any" : devices[0].name, linkType));
  const stdio = new Stdio(bufferingOf(args, context), context.print);
  const dissector = new Dissector(dissectOptions(args));
  let captured = 0;
  const interrupted = yield* listen(args, recorder, (index) => {
    captured++;
    if (args.writeFile !== null) return;
    stdio.print(`${numberText(args, captured)}${recordedLine(args, dissector, recorder, index, devices)}\n`);
  });
  if (args.writeFile !== null) {
    const frames: CapturedFrame[] = [];
    for (let i = 0; i < captured; i++) frames.push(writtenFrame(args, recorder, i, devices));
    writeCapture(args, frames, args.device === "any" ? LINKTYPE_LINUX_SLL2 : linkType, context);
  } else if (interrupted) stdio.print("\n");
  stdio.flush();
  return { stdout: "", stderr: summaryText(captured), status: 0 };
}

function writeCapture(
  args: TcpdumpArgs,
  frames: readonly CapturedFrame[],
  linkType: number,
  { files, print }: ToolContext,
): void {
  const writer = new PcapWriter(true, linkType, args.snapLen);
  for (const { sec, nsec, bytes, origLen } of frames) writer.add(sec, nsec, bytes, 0, bytes.length, origLen);
  const text = byteText(writer.finish());
  const name = args.writeFile!;
  if (name === "-") print(text);
  else files.set(name, text);
}

function openCapture(text: string, name: string): CaptureFile {
  const errorOf = ({ message }: CaptureError) => new UsageError(`tcpdump: ${message}`, 1);
  return withError(CaptureError, () => readCapture(utf8Encode(text), name), errorOf);
}

function linkTypeOf({ interfaces }: CaptureFile, { interfaceId }: CapturedFrame): number {
  return interfaces[interfaceId]?.linkType ?? LINKTYPE_ETHERNET;
}

/** Reads a capture file (-r) and prints its frames or copies them to another file. */
function readFile(args: TcpdumpArgs, filter: FramePredicate, context: ToolContext): ToolOutput | string {
  const name = args.readFile!;
  const text = name === "-" ? context.stdin : context.files.get(name);
  if (text === undefined) throw new UsageError(`tcpdump: ${name}: No such file or directory`, 1);
  const file = openCapture(text, name);
  const wanted = file.frames.filter((frame) => {
    const { bytes } = frame;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    return filter(bytes, view, 0, frame.origLen, linkTypeOf(file, frame));
  });
  const frames = args.count === null ? wanted : wanted.slice(0, args.count);
  const { snapLen, linkType } = file.interfaces[0] ?? { snapLen: 0, linkType: LINKTYPE_ETHERNET };
  const banner = `${readingFromText(name, snapLen, linkType)}\n`;
  if (args.writeFile !== null) {
    writeCapture(args, frames, linkType, context);
    return { stdout: "", stderr: banner, status: 0 };
  }
  if (args.countsOnly) return `${packets(frames.length)}\n`;
  const dissector = new Dissector(dissectOptions(args));
  const lines = frames.map((frame, i) => {
    const type = linkTypeOf(file, frame);
    const text = dissector.text(frame, type) + dumpText(args.dump, frame.bytes, type);
    return `${numberText(args, i + 1)}${text}\n`;
  });
  return { stdout: lines.join(""), stderr: banner, status: 0 };
}

const packets = (count: number): string => `${count} packet${count === 1 ? "" : "s"}`;

function summaryText(captured: number): string {
  const received = `${packets(captured)} received by filter`;
  return `${packets(captured)} captured\n${received}\n${packets(0)} dropped by kernel\n`;
}

/** Compiles the filter, resolving the host names in it. */
function* filterOf(args: TcpdumpArgs, context: ToolContext): Coroutine<FramePredicate> {
  const found = new Map<string, readonly number[]>();
  const [device] = args.readFile === null && args.device !== "any" ? devicesOf(args, context) : [];
  const netmask = device === undefined ? 0 : (addressesOf(device)[0]?.mask ?? 0);
  const site = { hosts: (name: string) => found.get(name) ?? null, netmask };
  for (;;) {
    try {
      return compileFilter(args.filter, site);
    } catch (error) {
      if (!(error instanceof UnknownHostError)) throw error;
      found.set(error.host, yield* withResolveError(resolveHost(context.process, error.host), () => error));
    }
  }
}

export const tcpdump: Tool<TcpdumpArgs> = {
  name: "tcpdump",
  parse: parseTcpdumpArgs,
  *run(args, context) {
    if (args.listsDevices) return deviceLines(context).join("");
    const filter = yield* filterOf(args, context);
    if (args.readFile !== null) return readFile(args, filter, context);
    return yield* capture(args, filter, context);
  },
};
