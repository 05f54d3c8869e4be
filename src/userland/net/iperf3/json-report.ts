/** The `iperf3 -J` report: the whole test as one JSON object, formatted as cJSON does. */

import { formatRfc1123, unixSeconds, wallTime } from "../../../engine/sim/wall-clock.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { ToolContext } from "../../command/tool.ts";
import type { Parameters } from "./control.ts";
import { lossOf, type Report, type Result, type Side, type Span, sumOf } from "./meter.ts";
import { type Stream, TcpStream } from "./stream.ts";

/** Formats like cJSON_Print: tab indentation, with arrays inline. */
export function cJson(value: unknown, depth = 0): string {
  if (Array.isArray(value)) return `[${value.map((item) => cJson(item, depth + 1)).join(", ")}]`;
  if (typeof value === "number") return String(Number(value.toPrecision(15)));
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const tabs = "\t".repeat(depth + 1);
  const lines = Object.entries(value).map(([key, item]) => `${tabs}"${key}":\t${cJson(item, depth + 1)}`);
  return `{\n${lines.join(",\n")}${lines.length > 0 ? "\n" : ""}${"\t".repeat(depth)}}`;
}

const timesOf = ({ end, bytes }: Side, start = 0) => ({
  start,
  end,
  seconds: end - start,
  bytes,
  bits_per_second: end > start ? (bytes * 8) / (end - start) : 0,
});

const lossJson = (side: Side) => ({
  jitter_ms: side.jitter * 1000,
  lost_packets: side.lost,
  packets: side.packets,
  lost_percent: lossOf(side),
});

/** Stands in for a side whose results are unknown: zero bytes over the same time. */
const emptySide = (side: Side): Side => ({ ...side, bytes: 0 });

/** A sender's windows in bytes and its smoothed RTT in µs, at the end of an interval. */
interface Sample {
  readonly snd_cwnd: number;
  readonly snd_wnd: number;
  readonly rtt: number;
}

/** Summarises the samples of a stream. A receiver has none, and reports zeros. */
function extremesOf(samples: readonly Sample[]): object {
  const max = (key: keyof Sample): number => samples.reduce((most, sample) => Math.max(most, sample[key]), 0);
  return {
    max_snd_cwnd: max("snd_cwnd"),
    max_snd_wnd: max("snd_wnd"),
    max_rtt: max("rtt"),
    min_rtt: samples.reduce((least, { rtt }) => Math.min(least, rtt), max("rtt")),
    mean_rtt: Math.floor(samples.reduce((sum, { rtt }) => sum + rtt, 0) / (samples.length || 1)),
  };
}

const IDLE = {
  host_total: 0,
  host_user: 0,
  host_system: 0,
  remote_total: 0,
  remote_user: 0,
  remote_system: 0,
};

export class JsonReport implements Report {
  private readonly streams: readonly Stream[];
  private readonly isSender: boolean;
  private readonly isUdp: boolean;
  private readonly intervals: unknown[] = [];
  private readonly samples: Sample[][];
  private end: Record<string, unknown> = {};

  constructor(streams: readonly Stream[], isSender: boolean) {
    this.streams = streams;
    this.samples = streams.map(() => []);
    this.isSender = isSender;
    this.isUdp = !(streams[0] instanceof TcpStream);
  }

  interval(spans: readonly Span[], _isFirst: boolean, omitted: boolean): void {
    const { isSender: sender } = this;
    const streams = spans.map((span, i) => {
      const { socket } = this.streams[i];
      return { socket, ...timesOf(span, span.start), ...this.protocolFields(span, i), omitted, sender };
    });
    const sum = sumOf(spans);
    this.intervals.push({
      streams,
      sum: { ...timesOf(sum, sum.start), ...this.protocolFields(sum), omitted, sender },
    });
  }

  /** Returns the protocol-specific fields of stream `index`, or of the sum if it is omitted. */
  private protocolFields(span: Span, index = -1): object {
    if (this.isUdp) return this.isSender ? { packets: span.packets } : lossJson(span);
    if (!this.isSender) return {};
    const { sk } = this.streams[Math.max(index, 0)] as TcpStream;
    const window = {
      snd_cwnd: sk.sndCwnd * sk.mssCache,
      snd_wnd: sk.sndWnd,
      rtt: sk.srttUs >> 3,
      rttvar: sk.mdevUs >> 2,
      pmtu: sk.pmtuCookie,
    };
    if (index >= 0) this.samples[index].push(window);
    return { retransmits: span.retransmits, ...(index < 0 ? {} : window) };
  }

  results(results: readonly Result[]): void {
    const { isSender: sender } = this;
    const knowsSender = results[0].sent !== null;
    const knowsReceiver = results[0].received !== null;
    const sides = results.map(({ stream, sent, received }) => ({
      stream,
      sent: sent ?? emptySide(received!),
      received: received ?? emptySide(sent!),
    }));
    const sent = sumOf(sides.map((side) => side.sent));
    const received = sumOf(sides.map((side) => side.received));
    const retransmitsOf = ({ retransmits }: Side) => (knowsSender ? { retransmits } : {});
    const streams = sides.map(({ stream: { socket, outOfOrder }, sent, received }, i) =>
      this.isUdp
        ? {
            udp: {
              socket,
              ...timesOf(sent),
              ...lossJson({ ...received, packets: sent.packets }),
              out_of_order: outOfOrder,
              sender,
            },
          }
        : {
            sender: {
              socket,
              ...timesOf(sent),
              ...retransmitsOf(sent),
              ...(knowsSender ? extremesOf(this.samples[i]) : {}),
              sender,
            },
            receiver: { socket, ...timesOf(received), sender },
          },
    );
    const udp = {
      sum: {
        ...timesOf({ ...sent, end: received.end }),
        ...lossJson({ ...received, packets: sent.packets }),
        sender,
      },
      sum_sent: {
        ...timesOf(sent),
        ...lossJson({ ...sent, packets: knowsSender ? sent.packets : 0, jitter: 0, lost: 0 }),
        sender: true,
      },
      sum_received: { ...timesOf(received), ...lossJson(received), sender: false },
    };
    const tcp = {
      sum_sent: { ...timesOf(sent), ...retransmitsOf(sent), sender },
      sum_received: { ...timesOf(received), sender },
    };
    this.end = {
      streams,
      ...(this.isUdp ? udp : tcp),
      cpu_utilization_percent: IDLE,
      ...(knowsSender && !this.isUdp ? { sender_tcp_congestion: this.congestionOf(results[0].sent) } : {}),
      ...(knowsReceiver && !this.isUdp
        ? { receiver_tcp_congestion: this.congestionOf(results[0].received) }
        : {}),
    };
  }

  private congestionOf(side: Side | null): string {
    return side?.congestion ?? (this.streams[0] as TcpStream).sk.congestionControl;
  }

  /** Returns the complete report. `start` is the `start` section. */
  text(start: object, title?: string): string {
    const connected = this.streams.map(({ socket, sk }) => ({
      socket,
      local_host: formatIp(sk.saddr),
      local_port: sk.sport,
      remote_host: formatIp(sk.daddr),
      remote_port: sk.dport,
    }));
    return `${cJson({ start: { connected, ...start }, intervals: this.intervals, end: this.end, ...(title !== undefined && { title }) })}\n`;
  }
}

/** Returns the `start` section. `peer` describes the connection, for example as `connecting_to`. */
export function startJson(parameters: Parameters, peer: object, { machine }: ToolContext): object {
  const { sim } = machine.kernel;
  const { udp, parallel, len, omit, time, num, blockcount, reverse, bandwidth = 0 } = parameters;
  return {
    version: "iperf 3.12",
    system_info: `Linux ${machine.hostname} ${machine.versions.kernel} #1 SMP x86_64`,
    timestamp: { time: formatRfc1123(wallTime(sim)), timesecs: unixSeconds(sim) },
    ...peer,
    target_bitrate: bandwidth,
    test_start: {
      protocol: udp === true ? "UDP" : "TCP",
      num_streams: parallel,
      blksize: len,
      omit,
      duration: time,
      bytes: num,
      blocks: blockcount,
      reverse: reverse === true ? 1 : 0,
      tos: 0,
      target_bitrate: bandwidth,
    },
  };
}
