import { expect, test } from "vitest";
import { WaitQueue } from "../../src/engine/sim/wait-queue.ts";
import { type Process, sleep, untilInterrupted, waitFor, work } from "../../src/host/process.ts";
import { Lab } from "../engine/transport/lab.ts";

const MS = 1_000_000;

/**
 * Runs a worker that computes, wakes a sleeper on the same machine and computes again. Returns a log with
 * times in ms.
 */
function wakeAfter(computeMs: number): string[] {
  const lab = new Lab();
  const { sim } = lab;
  const queue = new WaitQueue();
  const log: string[] = [];
  const note = (what: string): void => {
    log.push(`${what} ${(sim.now / MS).toFixed(2)}`);
  };
  lab.server.spawn("sleeper", lab.server.hostNs, function* () {
    yield* waitFor(queue);
    note("woken");
    yield* work(2 * MS);
    note("sleeper done");
    return 0;
  });
  lab.server.spawn("worker", lab.server.hostNs, function* () {
    yield* work(computeMs * MS);
    queue.wake();
    yield* work(0.5 * MS);
    note("worker done");
    return 0;
  });
  lab.run(1);
  return log;
}

test("a woken process preempts one that is more than a millisecond ahead in runtime", () => {
  expect(wakeAfter(4)).toEqual(["woken 4.15", "sleeper done 6.15", "worker done 6.65"]);
  expect(wakeAfter(0.5)).toEqual(["worker done 1.00", "woken 1.15", "sleeper done 3.15"]);
});

test("a computing process blocks only the processes of its own machine", () => {
  const lab = new Lab();
  const { sim } = lab;
  const done: number[] = [];
  const program = function* (_: Process) {
    yield* work(3 * MS);
    done.push(sim.now / MS);
    return 0;
  };
  lab.server.spawn("a", lab.server.hostNs, program);
  lab.server.spawn("b", lab.server.hostNs, program);
  lab.client.spawn("c", lab.client.hostNs, program);
  lab.run(1);
  expect(done).toEqual([3, 3, 6]);
});

test("killing a running or queued process frees the CPU for the others", () => {
  const lab = new Lab();
  const { sim } = lab;
  const done: string[] = [];
  const [a, b] = ["a", "b", "c"].map((name) =>
    lab.server.spawn(name, lab.server.hostNs, function* () {
      yield* work(3 * MS);
      done.push(`${name} ${sim.now / MS}`);
      return 0;
    }),
  );
  sim.runUntil(MS);
  b.kill(9);
  a.kill(9);
  lab.run(1);
  expect(done).toEqual(["c 4"]);
});

test("killing a woken process before it runs frees the CPU", () => {
  const lab = new Lab();
  const { sim } = lab;
  const queue = new WaitQueue();
  const done: string[] = [];
  const late = lab.server.spawn("late", lab.server.hostNs, function* () {
    yield* waitFor(queue);
    return 0;
  });
  lab.server.spawn("worker", lab.server.hostNs, function* () {
    yield* work(4 * MS);
    queue.wake();
    yield* work(MS);
    done.push(`worker ${sim.now / MS}`);
    return 0;
  });
  sim.runUntil(4.1 * MS);
  late.kill(9);
  lab.run(1);
  expect(done).toEqual(["worker 5.1"]);
});

test("a queued process that traps a signal and computes gives way to one with less runtime", () => {
  const lab = new Lab();
  const { server, sim } = lab;
  const order: string[] = [];
  const trapper = server.spawn("trapper", server.hostNs, function* () {
    yield* untilInterrupted(sleep(0.1 * MS));
    yield* sleep(2 * MS);
    yield* work(MS);
    yield* sleep(MS);
    order.push("trapper");
    return 0;
  });
  server.spawn("other", server.hostNs, function* () {
    yield* sleep(0.2 * MS);
    order.push("other");
    return 0;
  });
  server.spawn("worker", server.hostNs, function* () {
    yield* work(10 * MS);
    return 0;
  });
  sim.runUntil(0.5 * MS);
  trapper.trapped.add(2);
  trapper.kill(2);
  lab.run(1);
  expect(order).toEqual(["other", "trapper"]);
});
