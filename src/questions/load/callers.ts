/** Finds the task or pod of each built-in server that gets a request or a call of a load. */

import type { Applications, RunningContainer } from "../../check/calls/applications.ts";
import { checksOf } from "../../check/registry.ts";
import { proxyIn } from "../../host/images/image-spec.ts";
import type { Process } from "../../host/process.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Doubt, guessed, skipped } from "../../lab/verdict.ts";
import { distinct } from "../../util/group-by.ts";

export const applicationsOf = (lab: Lab): Applications[] =>
  lab.orchestrators.all.flatMap((one) => checksOf(one).applications?.(lab) ?? []);

const containersOf = (lab: Lab): RunningContainer[] => applicationsOf(lab).flatMap((one) => one.containers());

export class Callers {
  readonly lab: Lab;
  /** Those of the start. A swarm that has lost its manager lists none, although they still run. */
  readonly initial: readonly RunningContainer[];
  /** Those that have got a request from the client. */
  readonly first = new Set<RunningContainer>();
  /** The workloads that have answered on a node without their data. */
  readonly moved = new Set<string>();
  private readonly byServer = new Map<Process, RunningContainer | undefined>();

  constructor(lab: Lab) {
    this.lab = lab;
    this.initial = containersOf(lab);
  }

  /** Notes that a server has got a request or a call, and returns its container. */
  add(server: Process, isCalled: boolean): RunningContainer | undefined {
    // Containers on the host's network share its namespace with other servers.
    const isOwn = ({ ns, main }: RunningContainer): boolean =>
      ns === server.ns && (ns !== ns.kernel.initNs || main === server);
    const own = this.byServer.getOrInsertComputed(
      server,
      () => this.initial.find(isOwn) ?? containersOf(this.lab).find(isOwn),
    );
    if (own !== undefined && !isCalled) this.first.add(own);
    // Only a lab with `calls` describes the application, whose data a directory of the host may then hold.
    if (own?.hasLocalData && (own.hasLocalVolume || this.lab.spec.calls !== undefined)) {
      const homes = this.initial.filter(({ workload }) => workload === own.workload);
      const isHome = homes.some(({ ns }) => ns.kernel.name === own.ns.kernel.name);
      if (homes.length > 0 && !isHome) this.moved.add(own.workload);
    }
    return own;
  }

  isProxy(name: string): boolean {
    return this.initial.some(({ workload, options }) => workload === name && proxyIn(options.spec));
  }

  doubts(): Doubt[] {
    const remedy = "constrain it to its node, or give it a volume that all nodes share";
    const moved = [...this.moved].map((name) =>
      guessed(`${name} answered on a new node, but its volume stayed behind`, remedy),
    );
    return [...moved, ...this.unmadeDoubts()];
  }

  /** A request may depend on a required call whose port is unknown. */
  private unmadeDoubts(): Doubt[] {
    const required = (this.lab.spec.calls ?? []).filter(
      ({ isOptional, times }) => !isOptional && times !== 0,
    );
    const reached = new Set(this.byServer.values().map((one) => one?.workload));
    const doubts = required.flatMap(({ from, host, port }) =>
      port === null && reached.has(from)
        ? skipped(
            `the call from ${from} to ${host} has no port, so it was not made`,
            "add the port under `calls`, or `times: 0`",
          )
        : [],
    );
    return distinct(doubts, ({ what }) => what);
  }
}
