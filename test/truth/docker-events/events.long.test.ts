/** Partitions and restarts end as they did on Docker 29.7.2. The real restarts were too slow for their times to count. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

interface Recorded {
  steps: [atS: number, machine: string, command: string][];
  /** When a1 dropped a backend, and b1 became Down and Ready, in seconds. Null stands for never. */
  times?: Record<keyof typeof TOLERANCE_S, number | null>;
  staysBroken: boolean;
}

/** A heartbeat comes every 5 s, and an agent retries after a random pause of up to 8 s. */
const TOLERANCE_S = { dropped: 5, down: 7, ready: 15 };
const read = (name: string) => readFileSync(new URL(name, import.meta.url), "utf8");
const EVENTS: Record<string, Recorded> = JSON.parse(read("events.json"));

test.each(Object.entries(EVENTS))("%s", (_, { steps, times, staysBroken }) => {
  const lab = createLab({ source: read("lab.md") });
  const seen: Record<string, number | null> = { dropped: null, down: null, ready: null };
  const clock = () => Number(lab.shell("gw", "date +%s.%N").stdout);
  const [startS, waiting] = [clock(), [...steps]];
  for (let atS = 0; atS < steps.at(-1)![0] + 30; atS = clock() - startS) {
    while (waiting[0]?.[0] <= atS) {
      const [, machine, command] = waiting.shift()!;
      lab.shell(machine, `(${command}) >/dev/null 2>&1 &`);
    }
    lab.wait("1s");
    if (times === undefined) continue;
    const backends = lab
      .at("a1/ingress_sbox")
      .ipvs.services()
      .flatMap((one) => one.destinations);
    if (backends.filter(({ weight }) => weight > 0).length < 3) seen.dropped ??= atS;
    if (lab.shell("a1", "docker node ls").stdout.includes("Down")) seen.down ??= atS;
    else if (seen.down !== null) seen.ready ??= atS;
  }
  for (const [key, real] of Object.entries(times ?? {})) {
    expect(seen[key] === null, key).toBe(real === null);
    expect(Math.abs(seen[key]! - real!), key).toBeLessThanOrEqual(
      TOLERANCE_S[key as keyof typeof TOLERANCE_S],
    );
  }
  lab.wait("100s");
  const thrice = (command: string) => `for i in 1 2 3; do ${command} >/dev/null || echo failed; done`;
  const task = "$(docker inspect -f '{{.State.Pid}}' $(docker ps -qf name=web))";
  const outputs = [
    ...["203.0.113.11", "10.2.0.11"].map((node) => lab.shell("client", thrice(`curl -sm 2 ${node}:8080`))),
    lab.shell("a1", thrice(`nsenter -n -t ${task} curl -sm 2 10.0.1.2`)),
  ];
  expect(outputs.some(({ stdout }) => stdout !== "")).toBe(staysBroken);
});
