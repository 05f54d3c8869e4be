/** The processes of a server: one that accepts on each listening socket, and one for each connection. */
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { SysError } from "../../util/errors.ts";
import { resolverConfigOf } from "../dns/resolver.ts";
import { passFd } from "../fd-table.ts";
import { type Coroutine, type Process, type Program, SIGKILL, waitFor } from "../process.ts";
import { acceptTcp, closeSocket } from "../socket.ts";
import { acceptHop } from "../wire.ts";

/** Serves one connection. A SysError only ends that connection, and the socket is closed afterwards. */
export type Serve = (process: Process, client: TcpSock) => Coroutine<void>;

export class Workers {
  private readonly running = new Set<Process>();

  /** Starts a worker that inherits the resolver configuration of `parent` and takes over `sk`, if given. */
  start(parent: Process, program: Program, sk?: TcpSock): Process {
    const worker = parent.machine.spawn(parent.comm, parent.ns, program);
    worker.resolver = resolverConfigOf(parent);
    if (sk !== undefined) passFd(parent, worker, sk);
    this.running.add(worker);
    worker.exited.add({ onWake: () => void this.running.delete(worker) });
    return worker;
  }

  /** Starts to serve the connections of `listener`. Killing the result closes it, and lets the connections go on. */
  accept(parent: Process, listener: TcpSock, serve: Serve): Process {
    return this.start(parent, (self) => this.acceptLoop(self, listener, serve), listener);
  }

  /** Waits until all workers have exited. */
  *finished(): Coroutine<void> {
    for (const worker of this.running) while (worker.exitStatus === null) yield* waitFor(worker.exited);
  }

  killAll(): void {
    for (const worker of [...this.running]) worker.kill(SIGKILL);
  }

  private *acceptLoop(process: Process, listener: TcpSock, serve: Serve): Coroutine<number> {
    for (;;) {
      const client = yield* acceptTcp(process, listener);
      this.start(process, (self) => connection(self, client, serve), client);
    }
  }
}

function* connection(process: Process, client: TcpSock, serve: Serve): Coroutine<number> {
  try {
    if (acceptHop(process, client)) yield* serve(process, client);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
  } finally {
    closeSocket(process, client);
  }
  return 0;
}
