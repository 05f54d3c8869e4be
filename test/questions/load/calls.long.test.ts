/** The declared calls of a load. The expected times and bytes follow from the links of the lab. */
import { expect, test } from "vitest";
import { createLab, type LoadOptions } from "../../../src/index.ts";
import { type ClusterOptions, clusterText, PUBLISHED_PORT } from "../../support/cluster.ts";

/** Between n1 and n2: `site2` is the WAN, and `site1` adds 0.2 ms each way. */
const ROUND_TRIP_MS = 20.4;

const service = (name: string, node: string, more = "whoami"): string =>
  `n1$ docker service create -d --name ${name} --network app --constraint node.hostname==${node} ${more}`;

function labOf(calls: object[] | undefined, commands: string[], cluster: ClusterOptions = {}) {
  const source = clusterText({
    sites: 2,
    segments: { site2: { latency: "10ms" } },
    settings: calls && { calls },
    commands: [...commands, "lab$ wait 20s"],
    ...cluster,
  });
  return createLab({ source });
}

function loadOf(
  calls: object[] | undefined,
  commands: string[],
  options: LoadOptions = {},
  cluster: ClusterOptions = {},
) {
  const lab = labOf(calls, commands, cluster);
  return {
    ...lab.load({
      url: "http://n1:81/",
      from: "client",
      duration: "2s",
      rate: 5,
      ...options,
    }),
    notes: lab.notes,
  };
}

const SHOP = service("shop", "n1", "-p 81:80 whoami");
const TIERS = [SHOP, service("api", "n1"), service("db", "n2")];
const CHAIN = [
  { from: "shop", to: "api:80" },
  { from: "api", to: "db:80" },
];

test("each tier makes its calls, and each exchange takes a round trip", () => {
  const { calls, wan, backends, notes } = loadOf(
    [
      { from: "shop", to: "api:80", times: 2 },
      { from: "api", to: "db:80", times: 3, size: "1kB" },
      { from: "shop", to: "db:80", times: 2, "keep-alive": false },
      { from: "shop", to: "db:53/udp" },
      { from: "shop", to: "db:81", optional: true },
      { from: "db", to: "api:80", times: 0 },
    ],
    TIERS,
  );
  expect(calls!.map(({ made, crossed, connections }) => [made, crossed, connections])).toEqual([
    [20, 0, 1],
    [60, 60, 1],
    [20, 20, 10],
    ...Array(3).fill([0, 0, 0]),
  ]);
  const [api, kept, fresh] = calls!;
  // The one handshake of the kept connection is spread over ten requests.
  expect(kept.meanMs / ROUND_TRIP_MS).toBeCloseTo(6.2, 0);
  expect(fresh.meanMs / ROUND_TRIP_MS).toBeCloseTo(3, 0);
  expect(api.startMs).toBeGreaterThan(4.5);
  expect(fresh.startMs).toBeCloseTo(api.startMs + api.meanMs, 2);
  const { bytes } = wan.find(({ machine }) => machine === "n2")!;
  expect(bytes).toBeGreaterThan(60 * (1024 + 116));
  expect(bytes).toBeLessThan(80 * (200 + 116) + 60 * 1024 + 10_000);
  expect([backends.map(({ at }) => at), notes]).toEqual([["n1/ctr-shop.1"], []]);
});

test("a workload on the chain of callers answers without calls", () => {
  const { calls } = loadOf([...CHAIN, { from: "db", to: "shop:80" }, { from: "db", to: "db:80" }], TIERS);
  expect(calls!.map(({ made }) => made)).toEqual([10, 10, 10, 10]);
});

test("calls within one machine take no longer at a high rate", () => {
  const calls = [{ ...CHAIN[0], times: 10 }];
  const run = loadOf(calls, TIERS, { rate: 4000, duration: "100ms" });
  expect(run.failed).toBe(0);
  expect(run.calls![0].meanMs).toBeLessThan(1.1 * loadOf(calls, TIERS).calls![0].meanMs);
});

test("too many exchanges are refused, although the timeout would come first", () => {
  const calls = CHAIN.map((call) => ({ ...call, times: 32 }));
  expect(() => loadOf(calls, TIERS, { timeout: "100ms" })).toThrow("limit of 1,000 exchanges");
});

test.each([
  ["n2$ iptables -I INPUT -p udp --dport 4789 -j DROP", "firewall"],
  ["n1$ docker service scale -d db=0", "no-backend"],
  ["lab$ crash n2", "link-down"],
])("after `%s`, the outage names the innermost call and %s", (command, code) => {
  const options = { duration: "25s", rate: 1, at: [`1.5s ${command}`], maxFailed: 0 };
  const { verdict, failed, calls, outages } = loadOf(CHAIN, TIERS, options);
  expect([verdict, calls!.map((one) => one.failed)]).toEqual(["false", [0, failed]]);
  expect(outages).toMatchObject([{ recovered: false, call: CHAIN[1] }]);
  expect(outages[0].causes[0].code).toBe(code);
});

test.each([
  ["type=volume,src=data,dst=/data", "undecided"],
  ["type=tmpfs,dst=/data", "true"],
])("a called task with the mount %s moves, and the verdict is %s", (mount, verdict) => {
  const db = `n1$ docker service create -d --name db --network app --constraint node.hostname==n2 --mount ${mount} whoami`;
  const move =
    "1s n1$ docker service update -d --constraint-rm node.hostname==n2 --constraint-add node.hostname==n1 db";
  const run = loadOf([{ from: "shop", to: "db:80" }], [SHOP, db], {
    duration: "40s",
    rate: 1,
    at: [move],
    maxOutage: "30s",
  });
  expect([run.verdict, run.withoutData]).toEqual([verdict, verdict === "true" ? undefined : ["db"]]);
});

test.each([[[]], [undefined]])("with the calls %j, a server that leaves its volume is undecided", (calls) => {
  const shop = service("shop", "n2", "-p 81:80 --mount src=data,dst=/data whoami");
  const move =
    "1s n1$ docker service update -d --constraint-rm node.hostname==n2 --constraint-add node.hostname==n1 shop";
  const run = loadOf(calls, [shop], { duration: "30s", rate: 1, at: [move], maxOutage: "30s" });
  expect([run.verdict, run.withoutData]).toEqual(["undecided", ["shop"]]);
});

test.each([
  [{ from: "shpo", to: "db:80" }, "undecided"],
  [{ from: "shop", to: "db" }, "undecided"],
  [{ from: "shop", to: "db", times: 0 }, "true"],
  [{ from: "worker", to: "db" }, "true"],
])("the call %j is not made, and the verdict is %s", (call, verdict) => {
  const worker = service("worker", "n1", "--replicas 0 whoami");
  expect(loadOf([call], [SHOP, worker], { maxFailed: 0 }).verdict).toBe(verdict);
});

test("the notes name the task that a kept connection leaves idle", () => {
  const { calls, notes } = loadOf([{ from: "shop", to: "web:80", times: 1 }], [SHOP]);
  expect([0, 10]).toContain(calls![0].crossed);
  expect(notes).toEqual([expect.stringMatching(/^n\d\/ctr-web\S+ got no call of shop > web:80/)]);
});

test.each([
  [[], "-e A=b", "HOST:PORT"],
  [undefined, "-e DATABASE_URL=postgres://db/shop", "db:5432"],
])("with the calls %j and `%s`, a note has the entry to copy", (calls, variable, to) => {
  const run = loadOf(calls, [
    service("shop", "n1", `-p 81:80 ${variable} whoami`),
    service("db", "n2", "postgres"),
  ]);
  expect(run.calls).toEqual(calls);
  expect(run.notes.join()).toMatch(new RegExp(`Requests end at shop[^]*- { from: shop, to: ${to} }`));
});

test("a proxy passes a call on, which counts for its own entry", () => {
  const config = "server { listen 80; location / { proxy_pass http://db; } location /x { return 200; } }";
  const { calls } = loadOf(
    [
      { from: "shop", to: "proxy:80", size: "200kB" },
      { from: "proxy", to: "db:80" },
    ],
    [
      SHOP,
      service("db", "n2"),
      "lab$ wait 10s",
      `n1$ echo '${config}' | docker config create site -`,
      service("proxy", "n1", "--config src=site,target=/etc/nginx/conf.d/default.conf nginx"),
    ],
  );
  expect(calls).toMatchObject([
    { made: 10, crossed: 10 },
    { made: 10, crossed: 10, connections: 10, isOfProxy: true },
  ]);
});

test("pods call Services", () => {
  const commands = [
    "n1$ kubectl create deployment db --image whoami",
    `n1$ kubectl patch deployment db -p '{ spec: { template: { spec: { nodeName: n2 } } } }'`,
    "n1$ kubectl expose deployment db --port 80",
  ];
  const options = {
    url: `http://n1:${PUBLISHED_PORT}/`,
    duration: "20s",
    rate: 1,
    at: ["9.5s n1$ kubectl scale deployment db --replicas 0"],
  };
  const { calls, outages } = loadOf([{ from: "web", to: "db:80", times: 2 }], commands, options, {
    orchestrator: "kubernetes",
  });
  expect(calls).toMatchObject([{ made: 20, connections: 2, failed: 10 }]);
  expect(calls![0].crossed).toBeGreaterThan(0);
  expect(calls![0].crossed).toBeLessThan(20);
  expect(outages).toMatchObject([{ call: { from: "web" }, causes: [{ code: "no-backend" }] }]);
  expect(JSON.stringify(outages)).not.toContain("kube-proxy on");
});

test("calls cross a swarm that has only IPv6 between its nodes", () => {
  const source = `---
profile: docker-29
segments:
  lan: { subnet: 10.1.0.0/24 }
  wan: { subnet6: "fd00:2::/64", latency: 10ms }
machines:
  client: { lan: 10.1.0.9 }
  n1: { lan: 10.1.0.11, wan: "fd00:2::11", docker: true }
  n2: { wan: "fd00:2::12", docker: true }
calls: [{ from: shop, to: "tasks.db:80", times: 4 }]
---
~~~console
n1$ docker swarm init --advertise-addr fd00:2::11
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> [fd00:2::11]:2377
n1$ docker network create -d overlay app
${SHOP}
${service("db", "n2")}
lab$ wait 20s
~~~`;
  const { calls, wan } = createLab({ source }).load({
    url: "http://10.1.0.11:81/",
    from: "client",
    duration: "2s",
  });
  expect(calls).toMatchObject([{ made: 80, crossed: 80, failed: 0 }]);
  expect(calls![0].meanMs / 20).toBeCloseTo(4, 0);
  expect(wan.map(({ machine }) => machine)).toEqual(["n1", "n2"]);
});

test("the bytes on the WAN include those from before a reboot", () => {
  const bytesOf = (at: string[]): number =>
    loadOf(CHAIN, TIERS, { at }).wan.find(({ machine }) => machine === "n2")!.bytes;
  expect(bytesOf(["1.7s lab$ crash n2", "1.75s lab$ boot n2"])).toBeGreaterThan(0.8 * bytesOf([]));
});

test.each([
  [{ times: 40 }, "1s"],
  [{ pool: 100 }, "2s"],
])("the connections of a call with %j that are still opening give no forecast", (keys, duration) => {
  const calls = [{ from: "shop", to: "db:80", ...keys }];
  const run = loadOf(calls, [SHOP, service("db", "n2")], { duration, rate: 20 });
  expect([run.failed, run.exhaustions]).toEqual([0, []]);
});

test.each([
  [{}, { maxP99: "1s" }, "undecided"],
  [{}, { maxFailed: 0, timeout: "1s" }, "undecided"],
  [{}, { maxP95: "10ms" }, "false"],
  [{ times: 1 }, { maxP99: "1s" }, "true"],
])("with the keys %j across the WAN, the verdict on %j is %s", (keys, limit, verdict) => {
  const calls = [CHAIN[0], { ...CHAIN[1], ...keys }];
  expect(loadOf(calls, TIERS, { rate: 100, duration: "4s", ...limit }).verdict).toBe(verdict);
});

test.each([
  [{}, "undecided"],
  [{ pool: 1 }, "false"],
  [{ pool: 1, timeout: "1s" }, "true"],
])(
  "after a fault of 16 s, a connection with %j waits for its retransmission, and the verdict is %s",
  (keys, verdict) => {
    const rule = "FORWARD -p udp --dport 4789 -j DROP";
    const at = [`1s router$ iptables -I ${rule}`, `17s router$ iptables -D ${rule}`];
    const calls = [CHAIN[0], { ...CHAIN[1], ...keys }];
    expect(loadOf(calls, TIERS, { rate: 1, duration: "40s", at, maxOutage: "20s" }).verdict).toBe(verdict);
  },
);

const explainOf = (call: object, question: object = { command: "curl -fsS n1:81" }) =>
  labOf([{ from: "shop", to: "db:80", ...call }], TIERS).explain({ from: "client", ...question });

test("a caller that no cluster has leaves a request undecided, but not a connection", () => {
  const { verdict, doubts } = explainOf({ from: "shp" });
  expect([verdict, doubts[0].what]).toEqual(["undecided", expect.stringContaining("workload named shp")]);
  expect(explainOf({ from: "shp" }, { to: "n1:81" }).verdict).toBe("true");
});

test("explain names the call whose timeout is too short", () => {
  const [cause] = explainOf({ timeout: "30ms" }).causes;
  expect(cause.message).toContain("shop > db:80 took longer than its `timeout` of 30 ms");
});

test("explain takes many small exchanges for no slow start", () => {
  const text = JSON.stringify(explainOf({ times: 60 }));
  expect(text).toContain("handshakes and exchanges");
  expect(text).not.toContain("slow start");
});

test("the hop to a proxy in another site crosses the WAN", () => {
  const config = "server { listen 80; location / { proxy_pass http://shop; } }";
  const proxy = service("proxy", "n2", "-p 82:80 --config src=c,target=/etc/nginx/conf.d/default.conf nginx");
  const commands = [...TIERS, `n1$ echo '${config}' | docker config create c -`, proxy];
  const { median } = loadOf([{ from: "shop", to: "api:80" }], commands, { url: "http://n1:82/" });
  expect([median!, ...median!.spans].map(({ crosses }) => crosses)).toEqual([true, true, undefined]);
});

test("the connections of requests that queue for a pool are no leak", () => {
  const calls = [{ from: "shop", to: "db:80", times: 5, pool: 1 }];
  const options = { rate: 20, duration: "1s", timeout: "5s", keepAlive: true };
  expect(loadOf(calls, TIERS, options).exhaustions).toEqual([]);
});
