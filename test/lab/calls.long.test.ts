/** The calls of a lab's servers, for every client. The expected times follow from the links of the lab. */
import { describe, expect, test } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";
import { type ClusterOptions, clusterText } from "../support/cluster.ts";

/** Between n1 and n2: `site2` is the WAN, and `site1` adds 0.2 ms each way. With the wakeups, an exchange takes 21 ms. */
const EXCHANGE_MS = 21;
const URL = "http://n1:81/";
const CURL = `curl -s -o /dev/null -w '%{http_code}'`;
const BLOCK = "iptables -I FORWARD -p udp --dport 4789 -j DROP";

const service = (name: string, node: string, more = "whoami"): string =>
  `n1$ docker service create -d --name ${name} --network app --constraint node.hostname==${node} ${more}`;

const TIERS = [service("shop", "n1", "-p 81:80 whoami"), service("api", "n1"), service("db", "n2")];

const labOf = (calls: object[], commands = TIERS, cluster: ClusterOptions = {}) =>
  createLab({
    source: clusterText({
      sites: 2,
      segments: { site2: { latency: "10ms" } },
      settings: { calls },
      commands: [...commands, "lab$ wait 10s"],
      ...cluster,
    }),
  });

const chain = (keys: object, outer: object = {}) => [
  { from: "shop", to: "api:80", ...outer },
  { from: "api", to: "db:80", ...keys },
];

function request(lab: LabHandle, command = `${CURL} ${URL}`, machine = "client") {
  const { stdout, requests } = lab.shell(machine, command);
  return { stdout, ...requests!.at(-1)! };
}

const hopsOf = ({ spans }: ReturnType<typeof request>) =>
  spans.map(({ depth, from, to, times }) => `${depth} ${from} > ${to} x${times}`);

const exchanges = (ms: number): number => Math.round(ms / EXCHANGE_MS);

describe("three tiers", () => {
  const lab = labOf(chain({ times: 3 }, { times: 2 }));
  const TREE = ["0 shop > api:80 x2", "1 api > db:80 x3", "1 api > db:80 x3"];

  test("the first request connects, and the second finds the pools warm", () => {
    const [first, second] = [request(lab), request(lab)];
    expect([first.stdout, hopsOf(first), hopsOf(second)]).toEqual(["200", TREE, TREE]);
    expect([first, second].map(({ spans }) => exchanges(spans[0].ms))).toEqual([7, 6]);
    expect([first, second].map(({ spans }) => exchanges(spans[1].connectMs))).toEqual([1, 0]);
  });

  test.each([
    ["client", `wget -qO /dev/null ${URL}`],
    ["client", "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc n1 81"],
    ["n1", "docker run --rm --network app alpine wget -qO /dev/null http://shop/"],
  ])("%s$ %s makes the calls", (machine, command) => {
    expect(hopsOf(request(lab, command, machine))).toEqual(TREE);
  });

  test("a request that its client gives up names the call that was under way", () => {
    const given = request(lab, `${CURL} -m 0.05 ${URL}; sleep 1`);
    expect(given).toMatchObject({ ms: 50, failedCall: { from: "api", to: "db:80" } });
    for (const { startMs, ms, failure } of given.spans)
      expect([Math.round(startMs + ms), failure]).toEqual([50, "response timeout"]);
  });

  test("the median of a load is a request with the same hops", () => {
    const { median, requestMs } = lab.load({ url: URL, from: "client", rate: 5, duration: "2s" });
    expect(median!.ms / requestMs.p50).toBeCloseTo(1, 2);
    expect(median!.spans.map(({ crosses }) => crosses)).toEqual([undefined, true, true]);
  });
});

test("timeouts and retries multiply from tier to tier", () => {
  const lab = labOf(chain({ timeout: "200ms", retries: 2 }, { retries: 1 }));
  request(lab);
  lab.shell("router", BLOCK);
  const failed = request(lab);
  expect([failed.stdout, Math.round(failed.ms / 200)]).toEqual(["502", 6]);
  expect(failed.spans.map(({ failure }) => failure)).toEqual([
    "status 502",
    "connect timeout",
    "connect timeout",
  ]);
});

test("a pool spreads its connections over the tasks, and caps the rate", () => {
  const lab = labOf(
    [
      { from: "shop", to: "web:80", times: 1, pool: 2 },
      { from: "api", to: "db:80", times: 5, pool: 1 },
    ],
    [TIERS[0], service("api", "n1", "-p 82:80 whoami"), TIERS[2]],
  );
  const spread = lab.load({ url: URL, from: "client", rate: 5, duration: "2s" });
  expect(spread.calls![0]).toMatchObject({ made: 10, crossed: 5, connections: 2 });
  // A request holds the connection for 105 ms, and one arrives every 50 ms.
  const queued = lab.load({ url: "http://n1:82/", from: "client", rate: 20, duration: "1s" });
  expect(queued.slowest!.spans[0].waitMs / (19 * 55)).toBeCloseTo(1, 1);
  const overloaded = lab.load({
    url: "http://n1:82/",
    from: "client",
    rate: 20,
    duration: "4s",
    timeout: "500ms",
  });
  expect(overloaded.outages[0].causes[0].message).toContain("the pool of api > db:80");
});

test("a large request takes the round trips of slow start", () => {
  const lab = labOf(chain({ sent: "200kB", "keep-alive": false }));
  // The handshake, and flights of 10, 20, 40 and 80 segments.
  expect(exchanges(request(lab).spans[1].ms)).toBe(5);
});

test("a health check makes no calls", () => {
  const check = `--health-cmd 'wget -qO /dev/null http://localhost/' --health-interval 1s --health-timeout 1s whoami`;
  const lab = labOf([{ from: "shop", to: "gone:80" }], [service("shop", "n1", `-p 81:80 ${check}`)]);
  expect(lab.shell("n1", "docker ps --filter name=shop").stdout).toContain("(healthy)");
  expect(request(lab)).toMatchObject({ stdout: "502", request: 1 });
});

describe.each([
  [
    "nginx",
    "/etc/nginx/conf.d/default.conf",
    "server { listen 80; location / { proxy_pass https://shop:443; } }",
  ],
  [
    "haproxy",
    "/usr/local/etc/haproxy/haproxy.cfg",
    "defaults\\n mode http\\n timeout connect 1s\\n timeout client 9s\\n timeout server 9s\\nlisten site\\n bind :80\\n option httpchk\\n server a shop:443 ssl verify none check\\n",
  ],
  [
    "traefik --providers.file.filename=/site.yml --entrypoints.web.address=:80 --serverstransport.insecureskipverify",
    "/site.yml",
    '{ http: { routers: { r: { rule: "PathPrefix(`/`)", service: s } }, services: { s: { loadBalancer: { servers: [{ url: "https://shop:443" }] } } } } }',
  ],
])("%s with TLS to its backend", (image, path, config) => {
  const lab = labOf(
    [
      { from: "proxy", to: "shop:443" },
      { from: "shop", to: "db:80", times: 2, timeout: "1s" },
    ],
    [
      service("shop", "n1", "whoami --port 443"),
      service("db", "n2"),
      "lab$ wait 10s",
      `n1$ printf '${config}' | docker config create site -`,
      service("proxy", "n1", `-p 81:80 --config src=site,target=${path} ${image}`),
    ],
  );

  test("has a hop and a row", () => {
    expect(hopsOf(request(lab))).toEqual(["0 proxy > shop:443 x1", "1 shop > db:80 x2"]);
    const { calls, verdict } = lab.load({ url: URL, from: "client", rate: 5, duration: "2s", maxFailed: 0 });
    expect([verdict, calls!.map(({ made }) => made)]).toEqual(["true", [10, 20]]);
    expect(calls![0].connections).toBe(image.startsWith("traefik") ? 1 : 10);
  });

  test("passes on the failure of a call", () => {
    lab.shell("router", BLOCK);
    expect(request(lab)).toMatchObject({ stdout: "502", failedCall: { from: "shop", to: "db:80" } });
  });
});

test("a call in the configuration of a pod's proxy belongs to that proxy alone", () => {
  const site =
    "server { listen 81; location / { proxy_pass http://127.0.0.1:80; } location /reports/ { proxy_pass http://web; } }";
  const config = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "site" },
    data: { "default.conf": site },
  };
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "shop" },
    spec: {
      nodeName: "n1",
      containers: [
        { name: "app", image: "traefik/whoami" },
        {
          name: "proxy",
          image: "nginx",
          ports: [{ containerPort: 81, hostPort: 81 }],
          volumeMounts: [{ name: "site", mountPath: "/etc/nginx/conf.d" }],
        },
      ],
      volumes: [{ name: "site", configMap: { name: "site" } }],
    },
  };
  const commands = [
    "n1$ kubectl create deployment db --image whoami",
    "n1$ kubectl expose deployment db --port 80",
    `n1$ echo '${JSON.stringify(config)}' | kubectl apply -f -`,
    `n1$ echo '${JSON.stringify(pod)}' | kubectl apply -f -`,
  ];
  const lab = labOf(
    [
      { from: "shop", to: "web:80" },
      { from: "shop", to: "db:80" },
    ],
    commands,
    { orchestrator: "kubernetes" },
  );
  const TREE = ["0 nginx > 127.0.0.1:80 x1", "1 shop > db:80 x1"];
  expect(hopsOf(request(lab))).toEqual(TREE);
  expect(hopsOf(request(lab, `${CURL} ${URL}reports/`))).toEqual(["0 shop > web:80 x1"]);
  expect(hopsOf(request(lab, "kubectl exec shop -c proxy -- curl -s 127.0.0.1:81", "n2"))).toEqual(TREE);
});

test.each([
  [`router$ ${BLOCK}`, "firewall"],
  ["lab$ cut site2 router", "link-down"],
])("after `%s`, explain confirms %s in the call, and its fix works", (command, code) => {
  const broken = [`client$ ${CURL} ${URL}`, command, `client$ ${CURL} -m 1 ${URL} || true`];
  const lab = labOf(chain({ pool: 1 }), [...TIERS, "lab$ wait 10s", ...broken]);
  const { causes, fix } = lab.explain({ command: `curl -sS -m 20 ${URL}`, from: "client" });
  expect(causes[0]).toMatchObject({ code, certainty: "confirmed", call: { from: "api", to: "db:80" } });
  expect(fix).not.toBeNull();
});

test("the keepalive that explain advises keeps an idle connection in a load", () => {
  const sourceOf = (keys: string) => `---
segments:
  vpc: { subnet: 10.1.0.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 5ms }
machines:
  client: { vpc: 10.1.0.99 }
  n1: { vpc: 10.1.0.11, docker: true }
  gw: { vpc: 10.1.0.1, wan: 203.0.113.1, nat: aws-nat }
  db: { wan: 203.0.113.50 }
calls: [{ from: api, to: "203.0.113.50:80", ${keys} }]
---
~~~console
db$ whoami --port 80 &
n1$ docker swarm init
n1$ docker service create --name api -p 81:80 whoami
client$ ${CURL} ${URL}
lab$ wait 400s
~~~`;
  const { causes, fix } = createLab({ source: sourceOf("times: 1") }).explain({
    command: `curl -sSf ${URL}`,
    from: "client",
  });
  expect([causes[0].code, fix]).toEqual(["nat-expired", null]);
  const advised = [...causes[0].advice!.matchAll(/`([\w-]+: \w+)`/g)].map(([, keys]) => keys);
  expect(advised).toHaveLength(2);
  for (const keys of advised)
    expect(
      createLab({ source: sourceOf(keys) }).load({ url: URL, from: "client", rate: 0.002, duration: "1100s" })
        .failed,
    ).toBe(0);
});
