/**
 * Tests the figures that `meshwire new --from` takes from captures of a real application. For each request, web sends
 * three Redis commands, connects to PostgreSQL for one transaction of 40 kB, and calls api twice. api runs a
 * transaction of three queries on a pooled connection. A worker polls both servers, and a health check of web pings Redis.
 */
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { parse, stringify } from "yaml";
import type { CallEntry } from "../../src/generate/calls.ts";
import { runInProcess } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";
import { deployment, service } from "../cli/projects.ts";

const root = tempDirectory();
const captured = (name: string): string => join(import.meta.dirname, "captures", `${name}.gz`);
const NODE = join(import.meta.dirname, "../../captures/request.pcap.gz");

const BOTH = { DB_HOST: "db", REDIS_HOST: "cache" };
const WEB = { ...BOTH, API_URL: "http://api:4000" };
const SERVICES = {
  web: { image: "shop/web", ports: ["8080:8000"], environment: WEB },
  api: { image: "shop/api", environment: BOTH },
  worker: { image: "shop/worker", environment: BOTH },
  cache: { image: "redis" },
  db: { image: "postgres" },
};
const stackWith = (changes = {}): string => stringify({ services: { ...SERVICES, ...changes } });

async function measure(project: string, ...captures: string[]) {
  const directory = mkdtempSync(join(root, "project-"));
  writeFileSync(join(directory, "app.yml"), project);
  const from = ["app.yml", ...captures].flatMap((path) => ["--from", path]);
  const ended = await runInProcess(directory, ["new", "lab.md", ...from]);
  const text = ended.status === 0 ? readFileSync(join(directory, "lab.md"), "utf8") : "---\ncalls: []";
  const entries: CallEntry[] = parse(text.split("---\n")[1]).calls;
  const calls = Object.fromEntries(
    entries.map((one) => [`${one.from.replace("app_", "")} > ${one.to}`, one]),
  );
  const times = Object.fromEntries(Object.entries(calls).map(([name, one]) => [name, one.times]));
  return { ...ended, output: ended.stdout.replace(/\s+/g, " "), text, calls, times };
}

/** A new connection takes four round trips with SCRAM, and each transaction adds BEGIN and its end. */
const TIMES = {
  "web > db:5432": 7,
  "web > cache:6379": 3,
  "web > api:4000": 2,
  "api > db:5432": 5,
  "api > cache:6379": 0,
};

test.each([
  ["a node that shows each packet on a veth, a bridge and VXLAN", [NODE]],
  [
    "a node with IPv6, retransmissions and a health check during the request",
    [captured("lossy-ipv6.pcapng")],
  ],
  ["two containers", [captured("api.pcap"), captured("web.pcap")]],
])("measures the last request in %s", async (_, paths) => {
  const { times, calls, output, text } = await measure(stackWith(), ...paths);
  expect(times).toEqual(TIMES);
  expect(calls["web > db:5432"]["keep-alive"]).toBe(false);
  expect(calls["api > db:5432"]["keep-alive"]).toBe(true);
  expect((7 * Number(calls["web > db:5432"].size)) / 40_000).toBeCloseTo(1, 1);
  expect((3 * Number(calls["web > cache:6379"].sent)) / 2_900).toBeCloseTo(1, 1);
  expect(output).toMatch(/the last of 2 requests.* app_web > db:5432 7 \d+ 0 false/);
  expect(output).not.toContain("Warning");
  expect(text).not.toMatch(/session|172\.18\./);
});

test("finds the last request by its calls, if its own port is unknown", async () => {
  const { times } = await measure(stackWith({ web: { ...SERVICES.web, ports: ["81:81"] } }), NODE);
  expect(times).toEqual(TIMES);
});

test("a capture at a server leaves the other calls of its caller unmeasured", async () => {
  const { times } = await measure(stackWith(), captured("api.pcap"));
  expect(times).toEqual({ "web > api:4000": 2, "api > db:5432": 5, "api > cache:6379": 0 });
});

test("adds a call that no setting declares, and reports a server that the stack lacks", async () => {
  const web = { ...SERVICES.web, environment: { API_URL: WEB.API_URL } };
  const api = { ...SERVICES.api, environment: { DB_HOST: "db" } };
  const { calls, output } = await measure(stackWith({ web, api, worker: undefined, cache: undefined }), NODE);
  expect(calls["web > db:5432"]).toMatchObject({ origin: "the capture", times: 7 });
  expect(calls["api > db:5432"].times).toBe(5);
  expect(output).toContain('{ from: app_web, to: "172.18.0.4:6379", times: 3,');
});

test("guesses neither of two servers with one port", async () => {
  const web = { ...SERVICES.web, environment: { ...WEB, QUEUE_URL: "redis://queue" } };
  const { times, output } = await measure(stackWith({ web, queue: SERVICES.cache }), NODE);
  expect(times).toEqual({ ...TIMES, "web > cache:6379": undefined });
  expect(output).toContain("cannot tell app_web > cache:6379 and app_web > queue:6379 apart");
});

test("measures the calls of manifests, also at the target port of a Service", async () => {
  const pod = (name: string, image: string, containerPort: number, variables = {}) =>
    deployment(name, {
      image,
      ports: [{ containerPort }],
      env: Object.entries(variables).map(([key, value]) => ({ name: key, value })),
    });
  const objects = [
    pod("web", "shop/web", 8000, { ...WEB, API_URL: "http://api" }),
    pod("api", "shop/api", 4000, BOTH),
    pod("db", "postgres", 5432),
    pod("cache", "redis", 6379),
    service("web", 80, { ports: [{ port: 80, targetPort: 8000 }] }),
    service("api", 80, { ports: [{ port: 80, targetPort: 4000 }] }),
    service("db", 5432, {}),
    service("cache", 6379, {}),
  ];
  const { times } = await measure(objects.map((one) => stringify(one)).join("---\n"), NODE);
  expect(times).toEqual({ ...TIMES, "web > api:4000": undefined, "web > api:80": 2 });
});

test("reads a capture with any name, and one that ends inside a frame", async () => {
  const path = join(root, "request");
  writeFileSync(path, gunzipSync(readFileSync(captured("web.pcap"))).subarray(0, -7));
  expect((await measure(stackWith(), path)).times["web > db:5432"]).toBe(7);
});

/** These two captures are of a server that calls PostgreSQL and Redis. */
const SMALL = stringify({
  services: {
    web: { image: "shop/web", ports: ["8000:8000"], environment: BOTH },
    cache: SERVICES.cache,
    db: SERVICES.db,
  },
});

test("the calls of a request that the capture cuts off are no background traffic", async () => {
  const { times } = await measure(SMALL, captured("cut-second.pcap"));
  expect(times).toEqual({ "web > db:5432": 8, "web > cache:6379": 3 });
});

test("a call that a cache has spared the last request stays unmeasured", async () => {
  const { times, output } = await measure(SMALL, captured("cached.pcap"));
  expect(times).toStrictEqual({ "web > db:5432": undefined, "web > cache:6379": 1 });
  expect(output).toContain("nly an earlier request calls db:5432");
});

test("rejects a capture without a call, and one without a project", async () => {
  const other = stringify({ services: { web: { image: "shop/web", ports: ["81:81"] } } });
  const { status, stderr } = await measure(other, captured("api.pcap"));
  expect([status, stderr]).toEqual([2, expect.stringMatching(/api\.pcap\.gz\s+shows\s+no\s+request/)]);
  const alone = await runInProcess(root, ["new", "alone.md", "--from", captured("api.pcap")]);
  expect([alone.status, alone.stderr]).toEqual([2, expect.stringMatching(/stack\s+or\s+manifests/)]);
});
