/** Gives the connections of `--connections` their turns. A broken one keeps its turn, in which the client replaces it. */
import type { Process } from "../../host/process.ts";
import type { Cause } from "../../inspect/types.ts";
import { plural } from "../../util/plural.ts";
import type { Request } from "./client.ts";
import type { LoadPlan } from "./plan.ts";
import type { Outage } from "./types.ts";

/** A fault keeps the connections busy too, but then their own requests fail. */
export function smallPoolCause(
  { machine, connections }: Partial<LoadPlan>,
  { sent, failed, kinds: { "pool busy": busy = 0 } }: Pick<Outage, "sent" | "failed" | "kinds">,
): [Cause] | null {
  if (Math.min(busy, sent - failed) <= failed - busy) return null;
  const message = `The pool of ${plural(connections!, "connection")} is too small for this rate; raise --connections, or lower --rate`;
  return [{ code: "unknown", machine: machine!, message, evidence: [], certainty: "suspected" }];
}

/** Sends a request on the connection of a process, or on a new one if that has ended. */
type Dispatch = (request: Request, process: Process | null) => void;

export class ConnectionPool {
  /** The number of requests that have a connection. */
  busy = 0;
  /** The number of requests that have found every connection busy. */
  delayed = 0;
  private readonly free: (Process | null)[];
  private readonly waiting: Request[] = [];
  private readonly dispatch: Dispatch;

  constructor(size: number, dispatch: Dispatch) {
    this.free = new Array(size).fill(null);
    this.dispatch = dispatch;
  }

  send(request: Request): void {
    if (this.free.length > 0) this.lend(request, this.free.shift()!);
    else {
      request.failure = "pool busy";
      this.waiting.push(request);
      this.delayed++;
    }
  }

  /** Call it once a request has ended, and its connection is idle or closed. Further calls do nothing. */
  release(request: Request): void {
    if (this.waiting[0] === request) this.waiting.shift();
    if (!request.isPooled) return;
    request.isPooled = false;
    this.busy--;
    // The oldest request would time out on the connection and break it, so a backlog would outlast its outage.
    const next = this.waiting.pop();
    if (next === undefined) this.free.push(request.process);
    else this.lend(next, request.process);
  }

  private lend(request: Request, process: Process | null): void {
    request.isPooled = true;
    this.busy++;
    this.dispatch(request, process);
  }
}
