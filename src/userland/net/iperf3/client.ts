/** The client of `iperf3` (iperf_client_api.c). */

import { SEC } from "../../../engine/sim/sim.ts";
import { tcpSetCongestionControl } from "../../../engine/tcp/tcp-cong-select.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import { familyOption, getAddrInfo } from "../../../host/dns/resolver.ts";
import { rejectIp6 } from "../../../host/ipv6.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { closeSocket, connectTcp, openUdp, recvUdp, sendTcp, setBuffers } from "../../../host/socket.ts";
import { SysError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import type { IperfArgs } from "./args.ts";
import {
  COOKIE_SIZE,
  DISPLAY,
  DONE,
  END,
  expectState,
  PARAMETERS,
  type Parameters,
  RESULTS,
  RUNNING,
  readResults,
  START,
  STREAMS,
  sendJson,
  sendResults,
  sendState,
  TCP_BLOCK,
  UDP_HELLO,
} from "./control.ts";
import { JsonReport, startJson } from "./json-report.ts";
import { Meter, type Result } from "./meter.ts";
import { type Stream, TcpStream, UdpStream } from "./stream.ts";
import { TextReport } from "./text-report.ts";
import { receive, runTraffic, type Test } from "./traffic.ts";

/** Timeout for the reply to a UDP stream's first datagram. */
const HELLO_NS = 30 * SEC;
const COOKIE = `${"meshwire".repeat(5).slice(0, COOKIE_SIZE - 1)}`;

/** JSON leaves out the parameters that are undefined. */
const parametersOf = (args: IperfArgs, len: number): Parameters => ({
  ...(args.udp ? { udp: true } : { tcp: true }),
  omit: args.omit,
  server_affinity: args.serverCpu,
  time: args.seconds,
  num: args.bytes,
  blockcount: args.blocks,
  nodelay: args.noDelay || undefined,
  parallel: args.streams,
  reverse: args.reverse || undefined,
  len,
  window: args.window || undefined,
  bandwidth: args.rate || undefined,
  pacing_timer: 1000,
  title: args.title,
  congestion: args.congestion ?? undefined,
  zerocopy: args.zerocopy ? 1 : undefined,
  client_version: "3.12",
});

/** Opens a UDP stream: sends a hello datagram and waits for the server's reply. */
function* connectUdp(
  process: Process,
  addr: number,
  { port, window }: IperfArgs,
  index: number,
  size: number,
): Coroutine<Stream> {
  const sk = openUdp(process);
  if (window > 0 && !setBuffers(sk, window)) throw new SysError("ENOBUFS");
  sk.connect(addr, port);
  sk.send(UDP_HELLO);
  if ((yield* recvUdp(sk, HELLO_NS)) === null) throw new SysError("EAGAIN");
  return new UdpStream(index, size, sk);
}

function* connectStreams(args: IperfArgs, addr: number, size: number, process: Process): Coroutine<Stream[]> {
  const streams: Stream[] = [];
  for (let i = 0; i < args.streams; i++) {
    if (args.udp) {
      streams.push(yield* connectUdp(process, addr, args, i, size));
      continue;
    }
    const sk = yield* connectTcp(process, addr, args.port, { buffer: args.window, noDelay: args.noDelay });
    if (args.congestion !== null) tcpSetCongestionControl(sk, args.congestion);
    yield* sendTcp(sk, asciiBytes(`${COOKIE}\0`));
    streams.push(new TcpStream(i, size, sk));
  }
  return streams;
}

/** Ends the test and exchanges results with the server. */
function* finish(test: Test, reverse: boolean): Coroutine<Result[]> {
  const { streams, meter, control } = test;
  const endNs = Math.min(test.endNs, control.ns.kernel.sim.now);
  meter.finish(endNs);
  const own = streams.map((stream) => meter.sideOf(stream, endNs));
  yield* sendState(control, END);
  if (reverse) yield* receive({ ...test, endNs: Number.POSITIVE_INFINITY }, false);
  yield* expectState(control, RESULTS);
  yield* sendResults(control, streams, own);
  const theirs = yield* readResults(control);
  return streams.map((stream, i) => ({
    stream,
    sent: reverse ? theirs[i] : own[i],
    received: reverse ? own[i] : theirs[i],
  }));
}

/** Runs the client. Throws SysError if the server is unreachable or disconnects. */
export function* runClient(args: IperfArgs, context: ToolContext): Coroutine<ToolOutput> {
  const { host, port, reverse, json } = args;
  const { process } = context;
  const print = json ? () => {} : context.print;
  if (host.includes("%")) rejectIp6(host);
  const [addr] = yield* getAddrInfo(process, host, familyOption(process.ns, args.family));
  const control = yield* connectTcp(process, addr, port);
  yield* sendTcp(control, asciiBytes(`${COOKIE}\0`));
  yield* expectState(control, PARAMETERS);
  const size = args.length || (args.udp ? control.mssCache : TCP_BLOCK);
  const parameters = parametersOf(args, size);
  yield* sendJson(control, parameters);
  print(
    `Connecting to host ${host}, port ${port}\n${reverse ? `Reverse mode, remote host ${host} is sending\n` : ""}`,
  );
  yield* expectState(control, STREAMS);
  const streams = yield* connectStreams(args, addr, size, process);
  const peer = {
    connecting_to: { host, port },
    cookie: COOKIE,
    ...(args.udp ? {} : { tcp_mss_default: control.mssCache }),
  };
  const report = json
    ? new JsonReport(streams, !reverse)
    : new TextReport(streams, print, !reverse, args.format);
  const meter = new Meter(streams, report, args.interval);
  yield* expectState(control, START);
  yield* expectState(control, RUNNING);
  const limits = { seconds: args.seconds, bytes: args.bytes || args.blocks * size };
  const test = yield* runTraffic({ streams, meter, control }, !reverse, parameters, limits);
  const results = yield* finish(test, reverse);
  yield* expectState(control, DISPLAY);
  report.results(results);
  yield* sendState(control, DONE);
  for (const stream of streams) stream.close(process);
  closeSocket(process, control);
  print("\niperf Done.\n");
  const stdout =
    report instanceof JsonReport ? report.text(startJson(parameters, peer, context), args.title) : "";
  return { stdout, stderr: "", status: 0 };
}
