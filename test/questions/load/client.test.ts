/** The requests and connections of a load's client, and what a load leaves behind. */
import { afterEach, expect, test, vi } from "vitest";
import { MS, SEC } from "../../../src/engine/sim/sim.ts";
import { readPools } from "../../../src/inspect/state/pools.ts";
import { Request } from "../../../src/questions/load/client.ts";
import { HttpClient } from "../../../src/questions/load/http-client.ts";
import { runLoad } from "../../../src/questions/load/load.ts";
import type { Given } from "../../../src/questions/options.ts";
import { hostOf, ip, startLab, type } from "../../support/labs.ts";
import { HOME, planOf } from "./runs.ts";

const live = startLab(HOME, "web$ iptables -A INPUT -p tcp --dport 9 -j DROP; whoami --port 80 & sleep 1");
const { lab } = live;
const processes = (): number => lab.machine("pc").processes.filter(({ comm }) => comm === "load").length;
afterEach(() => {
  vi.restoreAllMocks();
});

function send(options: Given, waitNs = 900 * MS) {
  const client = new HttpClient(lab, planOf(options), () => {});
  const request = new Request(7, lab.sim.now);
  client.send(request);
  lab.wait(waitNs);
  return { client, request };
}

test("an idle connection carries the next request, and the client owns only its pool of ports", () => {
  const { client, request } = send({ keepAlive: true });
  const next = new Request(8, lab.sim.now);
  client.send(next);
  lab.wait(SEC);
  expect([request.addresses, next.sport, next.process === request.process]).toEqual([
    [ip("10.5.0.11")],
    request.sport,
    true,
  ]);
  const pool = readPools(lab).find(({ kind }) => kind === "local-ports")!;
  const changes = [{}, { kind: "conntrack" }, { key: "" }, { ns: hostOf(lab, "web") }] as const;
  expect(changes.map((one) => client.owns({ ...pool, ...one }))).toEqual([true, false, false, false]);
  client.closeIdle();
});

test("a server that announces its close gets a second for it", () => {
  const response = JSON.stringify("HTTP/1.1 299 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
  type(live, `web$ (printf ${response}; sleep 5) | nc -l -p 81 >seen & sleep 1`);
  const { request } = send({ url: "web:81", host: "shop", keepAlive: true });
  expect([request.failure, processes()]).toEqual([null, 1]);
  lab.wait(200 * MS);
  expect(processes()).toBe(0);
  expect(live.shell("web", "cat seen").stdout).toMatch(
    /Host: shop\r\nUser-Agent: meshwire\r\n\S+: 7; keep-alive\r\n\r\n$/,
  );
});

test("the kernel's own timeout is a connect timeout", () => {
  const { client, request } = send({ url: "web:9" }, 200 * SEC);
  expect([request.failure, request.endNs, client.notes()]).toEqual([
    "connect timeout",
    expect.any(Number),
    [],
  ]);
});

test.each([
  { keepAlive: true, duration: "2s" },
  { url: "web:9", rate: 0.1, timeout: "15s" },
])("a load with %j leaves no process, observer or capture", (options) => {
  const progress = vi.fn();
  runLoad(live, planOf({ rate: 1, ...options }), progress);
  lab.wait(MS);
  const isTapped = hostOf(lab, "pc").device("eth0")!.tap !== null;
  expect([processes(), lab.machine("web").observer, isTapped, progress.mock.calls]).toEqual([
    0,
    null,
    false,
    [[0]],
  ]);
});
