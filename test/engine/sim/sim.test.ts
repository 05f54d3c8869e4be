import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Lane, Sim } from "../../../src/engine/sim/sim.ts";
import { Timer } from "../../../src/engine/sim/timer.ts";
import { WaitQueue } from "../../../src/engine/sim/wait-queue.ts";
import { Prng } from "../../../src/util/prng.ts";
import { Ring } from "../../../src/util/ring.ts";

describe("Sim", () => {
  it("runs events in time order, and equal times in scheduling order", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20), { maxLength: 400 }), (times) => {
        const sim = new Sim();
        const ran: [number, number][] = [];
        const sink = { onEvent: (arg: unknown) => ran.push([sim.now, arg as number]) };
        times.forEach((time, i) => {
          sim.schedule(time, sink, i);
        });
        while (sim.step());
        const expected = times
          .map((time, i): [number, number] => [time, i])
          .sort((a, b) => a[0] - b[0] || a[1] - b[1]);
        expect(ran).toEqual(expected);
      }),
    );
  });

  it("runs a lane's events as if each were scheduled separately", async () => {
    const steps = fc.array(fc.tuple(fc.nat(3), fc.nat(2), fc.boolean()), { maxLength: 300 });
    const run = (script: readonly (readonly [number, number, boolean])[], lanes: boolean): string[] => {
      const sim = new Sim();
      const ran: string[] = [];
      const sinks = ["a", "b", "c"].map((name) => ({
        onEvent: (arg: unknown) => ran.push(`${name}${arg} at ${sim.now}`),
      }));
      const lane = sinks.map((sink) => new Lane(sim, sink));
      const last = [0, 0, 0];
      script.forEach(([delay, which, pause], i) => {
        last[which] = Math.max(last[which], sim.now + delay);
        if (lanes) lane[which].push(delay, i);
        else sim.schedule(last[which], sinks[which], i);
        if (pause) sim.step();
      });
      while (sim.step());
      return ran;
    };
    await fc.assert(
      fc.property(steps, (script) => {
        expect(run(script, true)).toEqual(run(script, false));
      }),
    );
  });

  it("stops the clock at the end of a bounded run, before later events", () => {
    const sim = new Sim();
    let ran = 0;
    sim.schedule(10, { onEvent: () => ran++ });
    sim.schedule(11, { onEvent: () => ran++ });
    sim.runUntil(10);
    expect([sim.now, ran, sim.nextNs()]).toEqual([10, 1, 11]);
  });

  it("runs an event at the time of a timer that was discarded", () => {
    const sim = new Sim();
    const seen: unknown[] = [];
    const sink = { onEvent: (arg: unknown) => seen.push(arg) };
    sim.schedule(5, sink, "discarded");
    sim.stepWithoutTimers();
    for (const name of ["first", "second"]) sim.schedule(5, sink, name);
    sim.runUntil(9);
    expect(seen).toEqual(["first", "second"]);
  });

  it("rejects an event in the past", () => {
    const sim = new Sim();
    sim.runUntil(5);
    expect(() => sim.schedule(4, { onEvent() {} })).toThrow("event in the past");
  });
});

describe("Timer", () => {
  it("fires once at its latest expiry time, for any sequence of moves and cancellations", async () => {
    const move = fc.record({ at: fc.nat(30), to: fc.option(fc.nat(30), { nil: null }) });
    await fc.assert(
      fc.property(fc.array(move, { maxLength: 12 }), (moves) => {
        const sim = new Sim();
        const fired: number[] = [];
        const timer = new Timer(sim, () => fired.push(sim.now));
        let expected: number[] = [];
        let armed: number | null = null;
        for (const { at, to } of [...moves].sort((a, b) => a.at - b.at)) {
          sim.runUntil(at);
          if (armed !== null && armed <= at) {
            expected = [...expected, armed];
            armed = null;
          }
          if (to === null) {
            timer.cancel();
            armed = null;
          } else {
            armed = at + to + 1;
            timer.armAt(armed);
          }
        }
        sim.runUntil(100);
        if (armed !== null) expected = [...expected, armed];
        expect(fired).toEqual(expected);
        expect(timer.armed).toBe(false);
      }),
    );
  });

  it("never fires after a shutdown, even if it is armed again", () => {
    const sim = new Sim();
    const fired: number[] = [];
    const timer = new Timer(sim, () => fired.push(sim.now));
    timer.armAt(5);
    timer.shutdown();
    sim.runUntil(10);
    timer.armAt(15);
    sim.runUntil(20);
    expect(fired).toEqual([]);
  });
});

describe("WaitQueue", () => {
  it("wakes each waiter once in arrival order, despite duplicates and removals", async () => {
    const step = fc.tuple(fc.constantFrom("add", "add", "remove", "wake"), fc.nat(3));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
        const queue = new WaitQueue();
        const woken: number[] = [];
        const waiters = [0, 1, 2, 3].map((i) => ({ onWake: () => void woken.push(i) }));
        const waiting = new Set<number>();
        for (const [what, i] of steps) {
          queue[what](waiters[i]);
          if (what === "add") waiting.add(i);
          else if (what === "remove") waiting.delete(i);
          else {
            expect(woken.splice(0)).toEqual([...waiting]);
            waiting.clear();
          }
        }
      }),
    );
  });
});

describe("Prng", () => {
  it("gives equal streams only for equal seeds and names", () => {
    const draw = (seed: number, name: string) => {
      const prng = new Prng(seed, name);
      return Array.from({ length: 8 }, () => prng.u32());
    };
    expect(draw(1, "isn")).toEqual(draw(1, "isn"));
    expect(draw(1, "isn")).not.toEqual(draw(2, "isn"));
    expect(draw(1, "isn")).not.toEqual(draw(1, "port"));
  });

  it("does not advance a stream when a child stream is used", () => {
    const a = new Prng(7, "x");
    const b = new Prng(7, "x");
    b.stream("y").u32();
    expect(a.u32()).toBe(b.u32());
  });

  it("distributes `below` uniformly", () => {
    const prng = new Prng(3, "even");
    const counts = new Array<number>(10).fill(0);
    for (let i = 0; i < 10000; i++) counts[prng.below(10)]++;
    for (const count of counts) expect(Math.abs(count - 1000)).toBeLessThan(150);
  });
});

describe("Ring", () => {
  it("behaves like a FIFO queue", async () => {
    await fc.assert(
      fc.property(fc.array(fc.option(fc.nat(), { nil: null })), (steps) => {
        const ring = new Ring<number>(1);
        const model: number[] = [];
        for (const step of steps) {
          if (step === null) expect(ring.shift()).toBe(model.shift());
          else {
            ring.push(step);
            model.push(step);
          }
          expect(ring.length).toBe(model.length);
        }
      }),
    );
  });
});
