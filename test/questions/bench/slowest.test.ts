/** The parts of the capture that show the slowest requests. */
import { expect, test } from "vitest";
import { sampled, setSampler } from "../../../src/lab/samples.ts";
import { sampleSlowest } from "../../../src/questions/bench/slowest.ts";
import { pair } from "./pair.ts";

test("a part covers the open requests for twice their time, while their sample runs", () => {
  const { lab } = pair("tcp", "latency: 1ms");
  const { now } = lab.sim;
  const events: string[] = [];
  const log = (text: string) => events.push(`${Math.floor((lab.sim.now - now) / 1e6)} ms: ${text}`);
  setSampler(lab, () => ({
    recorder: null as never,
    nextPart: (event, _, focus) =>
      log(`${event} (${focus!.ports} at ${focus!.ends.map(({ machine }) => machine)})`),
    pause() {
      log("pause");
      return () => {};
    },
    end() {},
  }));
  const request = (port: number, startMs: number, tookMs: number | null) => ({
    startNs: now + startMs * 1e6,
    tookNs: tookMs && tookMs * 1e6,
    focus: { ports: [port], ends: [{ machine: "a", netns: "host" }] },
  });
  const work = (): void => {
    sampleSlowest(lab, [
      request(1, 0, 5),
      request(2, 8, 3),
      request(3, 20, 0),
      request(4, 30, null),
      request(5, 50, 1),
    ]);
    log("start");
    lab.wait(40e6);
  };
  sampled(lab, "requests", work, () => null);
  lab.wait(40e6);
  expect(events).toEqual([
    "0 ms: the request from port 1 takes 5 ms (1 at a)",
    "0 ms: start",
    "7 ms: the request from port 2 takes 3 ms (1,2 at a,a)",
    "14 ms: pause",
    "29 ms: the request from port 4 fails (4 at a)",
  ]);
});
