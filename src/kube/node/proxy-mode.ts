/** The page /proxyMode on kube-proxy's metrics port, which listens on loopback. */

import { SEC } from "../../engine/sim/sim.ts";
import { sockOf } from "../../engine/socket/sock.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { asciiBytes, asciiText } from "../../host/ascii.ts";
import type { Machine } from "../../host/machine.ts";
import { type Coroutine, Process } from "../../host/process.ts";
import { acceptTcp, closeSocket, GO_BACKLOG, listenTcp, recvTcp, sendTcp } from "../../host/socket.ts";
import { SysError } from "../../util/errors.ts";

const LOOPBACK = 0x7f000001;
const METRICS_PORT = 10249;
/** A PID from the time of the boot, so that those of the lab's commands do not depend on this process. */
const PID = 1400;

/** Uses a random stream of its own, so that the node's ports and IP IDs do not depend on this socket. */
function listen(process: Process): TcpSock {
  const sockets = sockOf(process.ns);
  const { prng } = sockets;
  sockets.prng = prng.stream("kube-proxy");
  try {
    return listenTcp(process, LOOPBACK, METRICS_PORT, GO_BACKLOG);
  } finally {
    sockets.prng = prng;
  }
}

function* respond(sk: TcpSock, mode: string): Coroutine<void> {
  try {
    const request = yield* recvTcp(sk, 65536, SEC);
    const [status, body] =
      request !== null && asciiText(request).includes(" /proxyMode ")
        ? ["200 OK", mode]
        : ["501 Not Implemented", "meshwire: not modelled: pages other than /proxyMode\n"];
    yield* sendTcp(
      sk,
      asciiBytes(`HTTP/1.1 ${status}\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`),
    );
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
  }
}

export function serveProxyMode(machine: Machine, mode: string): Process {
  const process = new Process(machine, PID, machine.hostNs, "kube-proxy");
  machine.running.add(process);
  process.start(function* () {
    try {
      const listener = listen(process);
      for (;;) {
        const sk = yield* acceptTcp(process, listener);
        yield* respond(sk, mode);
        closeSocket(process, sk);
      }
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      return 1;
    }
  }, true);
  return process;
}
