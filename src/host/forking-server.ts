/** The accept loop of a server that handles its connections concurrently. */

import type { TcpSock } from "../engine/tcp/tcp-sock.ts";
import { SysError } from "../util/errors.ts";
import { passFd } from "./fd-table.ts";
import { type Coroutine, type Process, SIGKILL } from "./process.ts";
import { acceptTcp } from "./socket.ts";

/** Runs `serve` in a child for each connection, until the process is killed. A socket error ends only that child. */
export function* serveEach(
  process: Process,
  listener: TcpSock,
  serve: (sk: TcpSock, child: Process) => Coroutine<void>,
): Coroutine<never> {
  const children = new Set<Process>();
  try {
    for (;;) {
      const sk = yield* acceptTcp(process, listener);
      const child = process.machine.spawn(process.comm, process.ns, (self) => runChild(serve, sk, self));
      child.partOf = process;
      passFd(process, child, sk);
      children.add(child);
      child.exited.add({ onWake: () => void children.delete(child) });
    }
  } finally {
    for (const child of children) child.kill(SIGKILL);
  }
}

function* runChild(
  serve: (sk: TcpSock, child: Process) => Coroutine<void>,
  sk: TcpSock,
  child: Process,
): Coroutine<number> {
  try {
    yield* serve(sk, child);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
  }
  return 0;
}
