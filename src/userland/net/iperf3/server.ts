/**
 * The server of `iperf3` (iperf_server_api.c). It runs one test at a time and drops a peer that sends less
 * than a full cookie.
 */

import type { UdpSock } from "../../../engine/socket/udp-sock.ts";
import { tcpCaFind } from "../../../engine/tcp/tcp-cong-names.ts";
import { tcpSetCongestionControl } from "../../../engine/tcp/tcp-cong-select.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import {
  acceptTcp,
  applyBindAddress,
  closeSocket,
  listenTcp,
  openUdp,
  readableTcp,
  setBuffers,
} from "../../../host/socket.ts";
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
  readBytes,
  readJson,
  readResults,
  START,
  STREAMS,
  sendResults,
  sendState,
  UDP_REPLY,
} from "./control.ts";
import { JsonReport, startJson } from "./json-report.ts";
import { Meter } from "./meter.ts";
import { type Stream, TcpStream, UdpStream } from "./stream.ts";
import { TextReport } from "./text-report.ts";
import { runTraffic } from "./traffic.ts";

const RULE = "-----------------------------------------------------------\n";
const NO_COOKIE = "iperf3: error - unable to receive cookie at server: \n";
const GONE = "iperf3: the client has unexpectedly closed the connection\n";

/** Opens a socket for the first datagram of a UDP stream. */
function listenUdp(process: Process, port: number): UdpSock {
  const sk = openUdp(process);
  sk.reuseAddr = true;
  sk.bind(applyBindAddress(sk, "dual-stack"), port);
  return sk;
}

/** Waits for an event on the listening socket of a stream. Throws EPIPE if the client has given up. */
function* waitForStream(listener: TcpSock | UdpSock, control: TcpSock): Coroutine<void> {
  if (readableTcp(control)) throw new SysError("EPIPE");
  yield { queues: [listener.wq, control.wq] };
}

/** Connects a listening socket to its first sender. It closes the socket if the client gives up. */
function* acceptUdp(process: Process, sk: UdpSock, control: TcpSock): Coroutine<void> {
  try {
    for (;;) {
      const hello = sk.receive();
      if (hello !== null) return sk.connect(hello.saddr, hello.sport);
      yield* waitForStream(sk, control);
    }
  } catch (error) {
    closeSocket(process, sk);
    throw error;
  }
}

/** Fills `streams`. Each UDP stream takes the listening socket, and a new one listens for the next stream. */
function* acceptStreams(
  { udp, parallel, len, window = 0, congestion, nodelay }: Parameters,
  control: TcpSock,
  listener: TcpSock,
  process: Process,
  streams: Stream[],
): Coroutine<void> {
  const port = listener.sport;
  let waiting = udp ? listenUdp(process, port) : null;
  if (window > 0) setBuffers(waiting ?? listener, window);
  yield* sendState(control, STREAMS);
  while (waiting !== null) {
    const sk = waiting;
    yield* acceptUdp(process, sk, control);
    streams.push(new UdpStream(streams.length, len, sk));
    waiting = streams.length < parallel ? listenUdp(process, port) : null;
    sk.send(UDP_REPLY);
  }
  while (streams.length < parallel) {
    while (!readableTcp(listener)) yield* waitForStream(listener, control);
    const sk = yield* acceptTcp(process, listener);
    if (congestion !== undefined) tcpSetCongestionControl(sk, tcpCaFind(congestion));
    sk.noDelay = nodelay === true;
    streams.push(new TcpStream(streams.length, len, sk));
    yield* readBytes(sk, COOKIE_SIZE);
  }
}

function* serveOne(
  control: TcpSock,
  listener: TcpSock,
  args: IperfArgs,
  context: ToolContext,
): Coroutine<void> {
  const { process, machine } = context;
  const { sim } = machine.kernel;
  const print = args.json ? () => {} : context.print;
  yield* sendState(control, PARAMETERS);
  const parameters = yield* readJson<Parameters>(control);
  const { reverse = false, num, blockcount, len } = parameters;
  const [host, port] = [formatIp(control.daddr), control.dport];
  print(`Accepted connection from ${host}, port ${port}\n`);
  const streams: Stream[] = [];
  try {
    yield* acceptStreams(parameters, control, listener, process, streams);
  } catch (error) {
    for (const stream of streams) stream.close(process);
    throw error;
  }
  const start = startJson(parameters, { accepted_connection: { host, port } }, context);
  const report = args.json
    ? new JsonReport(streams, reverse)
    : new TextReport(streams, print, reverse, args.format);
  const meter = new Meter(streams, report, args.interval);
  yield* sendState(control, START);
  yield* sendState(control, RUNNING);
  try {
    // The client ends the test, but a sender stops at the limit by itself.
    const limits = { seconds: 0, bytes: reverse ? num || blockcount * len : 0 };
    yield* runTraffic({ streams, meter, control }, reverse, parameters, limits);
    yield* expectState(control, END);
  } finally {
    for (const stream of streams) stream.close(process);
  }
  meter.finish(sim.now);
  const own = streams.map((stream) => meter.sideOf(stream, sim.now));
  report.results(
    streams.map((stream, i) => ({
      stream,
      sent: reverse ? own[i] : null,
      received: reverse ? null : own[i],
    })),
  );
  yield* sendState(control, RESULTS);
  yield* readResults(control);
  yield* sendResults(control, streams, own);
  yield* sendState(control, DISPLAY);
  yield* expectState(control, DONE);
  if (report instanceof JsonReport) context.print(report.text(start));
}

/** Serves tests one after another, or only one with `once`. */
export function* serve(args: IperfArgs, context: ToolContext): Coroutine<ToolOutput> {
  const { process } = context;
  const { port, once, json } = args;
  let stderr = "";
  let test = 0;
  do {
    const listener = listenTcp(
      process,
      args.family === 4 ? 0 : args.family === 6 ? "ip6-only" : "dual-stack",
      port,
      2147483647,
    );
    if (!json) context.print(`${RULE}Server listening on ${port} (test #${++test})\n${RULE}`);
    const sk = yield* acceptTcp(process, listener);
    stderr = NO_COOKIE;
    try {
      if ((yield* readBytes(sk, COOKIE_SIZE)).length === COOKIE_SIZE) {
        stderr = GONE;
        yield* serveOne(sk, listener, args, context);
        stderr = "";
      }
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    }
    closeSocket(process, sk);
    closeSocket(process, listener);
  } while (!once);
  return { stdout: "", stderr, status: stderr === "" ? 0 : 1 };
}
