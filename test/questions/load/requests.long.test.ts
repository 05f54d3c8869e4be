/** Loads of a few requests: their failures, causes, commands and forecasts. */
import { expect, test } from "vitest";
import { skipped } from "../../../src/lab/verdict.ts";
import { LOAD } from "../../../src/questions/load/question.ts";
import type { Given } from "../../../src/questions/options.ts";
import { answer } from "../../../src/questions/question.ts";
import { startLab } from "../../support/labs.ts";
import { HOME, planOf } from "./runs.ts";

const DEFAULTS = { url: "10.5.0.11", from: "pc", rate: 1, duration: "3s", timeout: "900ms" };
const start = (...lines: string[]) => startLab(HOME, "web$ whoami --port 80 & sleep 1", ...lines);
const load = (options: Given, ...lines: string[]) =>
  answer(LOAD, { live: start(...lines) }, { ...DEFAULTS, ...options });
const RESET = "web$ iptables -A INPUT -p tcp -j REJECT --reject-with tcp-reset";
const DROP = "web$ iptables -A INPUT -j DROP";
const UNNOTICED = "no backend was removed and no address moved before the load ended";
const NO_ENTRANCE = "the URL leads only to web, and nothing takes over its address";

test.each([
  [RESET, false, { refused: 2 }, ["firewall"], UNNOTICED],
  [RESET, true, { reset: 1, refused: 1 }, ["firewall"], UNNOTICED],
  [DROP, true, { "response timeout": 1, "connect timeout": 1 }, ["firewall"], UNNOTICED],
  ["web$ pkill whoami", true, { refused: 2 }, ["no-listener"], UNNOTICED],
  ["pc$ ip route del default", false, { unreachable: 2 }, ["no-route"], UNNOTICED],
  ["lab$ crash pc", true, { "client down": 2 }, [], UNNOTICED],
  ["lab$ cut lan web", false, { "connect timeout": 2 }, ["link-down"], NO_ENTRANCE],
])("after `%s`, with keep-alive %s, requests fail as %j", (command, keepAlive, kinds, codes, obstacle) => {
  const result = load({ at: [`500ms ${command}`], keepAlive });
  expect(result).toMatchObject({
    verdict: "true",
    connections: 1,
    backends: [{ at: "web:80", requests: 1 }],
    outages: [{ startMs: 1000, kinds }],
    obstacles: [obstacle],
    exhaustions: [],
  });
  expect([...new Set(result.outages[0].causes.map(({ code }) => code))]).toEqual(codes);
  expect(result).not.toHaveProperty("evictionMs");
});

test.each([
  [{ url: "web:81", duration: "1m" }, { refused: 10 }],
  [{ url: "web:81", duration: "1m", rate: 0.1 }, { refused: 3 }],
  [{ url: "web:81", at: ["2s lab$ crash gw"] }, { refused: 2 }],
  [{ url: "web:81", at: ["2s pc$ true"] }, { refused: 3 }],
  [{ url: "nowhere.example" }, { dns: 3 }],
  [{ url: "https://web:80" }, { tls: 3 }],
  [{ url: "web/wait?s=5" }, { "response timeout": 3 }],
])("%j is dead after %j", (options, kinds) => {
  expect(load(options)).toMatchObject({
    verdict: "false",
    failsFromStart: true,
    obstacles: [],
    exhaustions: [],
    outages: [{ kinds, causes: [{ message: expect.stringMatching(/\w/) }] }],
  });
});

test.each([
  ["HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 400 Bad\r\nContent-Length: 0\r\n\r\n", "status 400"],
  ["HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf", "closed"],
  ["SSH-2.0\r\n\r\n", "invalid response"],
])("the response %j fails as %s", (response, kind) => {
  const live = start(`web$ printf ${JSON.stringify(response)} | nc -N -l -p 81 >seen & sleep 1`);
  const { outages } = answer(LOAD, { live }, { ...DEFAULTS, url: "web:81/a", duration: "1s" });
  expect(outages[0].kinds).toEqual({ [kind]: 1 });
  expect(live.shell("web", "cat seen").stdout).toContain(
    "GET /a HTTP/1.1\r\nHost: web:81\r\nUser-Agent: meshwire\r\nConnection: close\r\n",
  );
});

test("a cause is found although it was undone before the timeout, and a later outage has its own", () => {
  const at = ["500ms lab$ crash gw", "1500ms lab$ boot gw", `7500ms ${DROP}`, "8500ms web$ iptables -F"];
  expect(load({ at, duration: "14s" })).toMatchObject({
    obstacles: [],
    outages: [{ causes: [{ message: "gw is powered off" }] }, { causes: [{ code: "firewall" }] }],
  });
});

test("a failure without a command starts tracing", () => {
  const { outages, obstacles } = load({ rate: 5, duration: "4s" }, "web$ (sleep 3; pkill whoami) &");
  expect([outages[0].causes[0].code, obstacles]).toEqual(["no-listener", []]);
});

test("a dead address of a name fails, although the client tries the next", () => {
  const hosts = "pc$ printf '10.5.0.2 shop\\n10.5.0.11 shop\\n' >>/etc/hosts";
  expect(load({ url: undefined, to: "shop:80" }, hosts)).toMatchObject({
    failed: 0,
    ok: false,
    verdict: "false",
    violations: [expect.stringMatching(/^an address of shop fails\. \w/)],
  });
});

const SILENT_FIRST = [
  "gw$ iptables -A INPUT -p tcp -j DROP",
  "pc$ printf '10.5.0.2 shop\\n192.168.1.1 shop\\n10.5.0.11 shop\\n' >>/etc/hosts",
];

test("a silent address of a name gets half of the remaining time, in a load and in curl", () => {
  const { failed, requestMs } = load({ url: "http://shop/", timeout: "800ms" }, ...SILENT_FIRST);
  expect([failed, Math.floor(requestMs.p50 / 20) * 20]).toEqual([0, 600]);
  const { status, text } = start(...SILENT_FIRST).shell("pc", "curl -sv -m 2 shop");
  expect([status, text.match(/\d+(?=ms, move on)/g)]).toEqual([0, ["1000", "500"]]);
});

const redirecting = (location: string): string[] => [
  `web$ echo 'events {} http { server { listen 81; return 301 ${location}; } }' >/etc/nginx/nginx.conf`,
  "web$ nginx",
];

test.each([[{}], [{ maxFailed: 0, at: ["0 lab$ crash gw"], from: "web" }], [{ at: ["1s web$ true"] }]])(
  "a URL that only redirects is undecided with %j, and the message has no secret",
  (options) => {
    const lines = redirecting("https://me:hunter2@shop/login?token=hunter2");
    const result = load({ url: "10.5.0.11:81", ...options }, ...lines);
    expect(result).toMatchObject({ verdict: "undecided", outages: [{ kinds: { "status 301": 3 } }] });
    expect(result.doubts[0].what).toContain("status 301 to https://shop/login?...");
    expect(JSON.stringify(result)).not.toContain("hunter2");
  },
);

test("a redirect that starts during the load is a failure", () => {
  const at = ["500ms web$ iptables -t nat -A PREROUTING -p tcp --dport 80 -j REDIRECT --to-ports 81"];
  expect(load({ at, maxFailed: 0 }, ...redirecting("/sorry"))).toMatchObject({
    verdict: "false",
    outages: [{ kinds: { "status 301": 2 } }],
  });
});

test.each([
  ["return 200 sorry", "undecided"],
  ["proxy_pass http://127.0.0.1:80", "true"],
])("an error page with `%s` makes a load %s", (page, verdict) => {
  const server = `listen 81; error_page 502 = @down; location @down { ${page}; } location / { proxy_pass http://127.0.0.1:82; }`;
  const lines = [`web$ echo 'events {} http { server { ${server} } }' >/etc/nginx/nginx.conf`, "web$ nginx"];
  expect(load({ url: "10.5.0.11:81", maxFailed: 0 }, ...lines).verdict).toBe(verdict);
});

test("commands that fail or do not end are doubts", () => {
  const at = ["false", "nosuch; true", "cat /no", "curl ftp://web/", "sleep 9", "sleep 1", "true"].map(
    (text) => `1s pc$ ${text}`,
  );
  const { doubts, events } = load({ at, duration: "4s", maxFailed: 0 });
  expect(doubts.at(-1)).toEqual(
    skipped(
      "`pc$ sleep 9` at 1s was still running when the load ended",
      "use a longer duration, or start a server with `&`",
    ),
  );
  expect(
    doubts.slice(0, -1).map(({ kind, what, remedy }) => `${kind}: ${what}; ${remedy}`),
  ).toMatchSnapshot();
  expect(events.slice(at.length - 1)).toMatchObject([
    { kind: "command", atMs: 1000, source: "pc", machines: [] },
    { kind: "command-ended", subject: "sleep 1" },
  ]);
});

const FEW_PORTS = 'pc$ sysctl -w net.ipv4.ip_local_port_range="40000 40007"';

test("the client leaves TIME-WAIT to the server, and says so if that matters", () => {
  expect(load({ duration: "12s" }, FEW_PORTS)).toMatchObject({
    failed: 0,
    connections: 12,
    exhaustions: [],
    notes: [expect.stringContaining("can use up its 8 source ports")],
  });
  expect(load({ keepAlive: true }, FEW_PORTS)).toMatchObject({ failed: 0, connections: 1, notes: [] });
  expect(load({ rate: 0.1 }, FEW_PORTS).notes).toEqual([]);
});

test("the client frees the ports of the connections that it abandons", () => {
  const at = ["500ms web$ iptables -A INPUT -p tcp ! --syn -j DROP"];
  expect(load({ at, duration: "13s" }, FEW_PORTS).outages[0].kinds).not.toHaveProperty("no source port");
});

test("the forecast has the first quota of each machine, the earliest first", () => {
  const quota = (chain: string, seconds: number): string =>
    `iptables -A ${chain} -p tcp --syn -m quota ! --quota ${600 * seconds} -j DROP`;
  const { exhaustions } = load(
    { duration: "6s", rate: 10 },
    `web$ ${quota("INPUT", 90)}; ${quota("INPUT", 80)}`,
    `gw$ ${quota("FORWARD", 20)}`,
  );
  expect(exhaustions).toMatchObject([
    { at: "gw", atMs: 20_000 },
    { kind: "rule-bytes", at: "web", setting: "rule 2 of filter INPUT", limit: 48_000, atMs: 80_000 },
  ]);
});

test("a server can be named by its machine, which the client cannot resolve", () => {
  expect(
    load({ url: undefined, to: "web:80" }, "pc$ : >/etc/hosts; echo nameserver 10.5.0.11 >/etc/resolv.conf"),
  ).toMatchObject({ failed: 0, backends: [{ at: "web:80", requests: 3 }] });
});

test.each([
  ["10.5.0.11/wait?s=5", [], undefined],
  ["10.5.0.11", [DROP], true],
])(
  "a request for %s after %j that is open at the first command fails from the start: %s",
  (url, lines, expected) => {
    expect(load({ url, timeout: "2s", at: ["500ms pc$ true"] }, ...lines).failsFromStart).toBe(expected);
  },
);

test("a request that only waits for its server during a command has no cause", () => {
  const { failed, outages } = load({
    url: "10.5.0.11/wait?s=1",
    timeout: "2s",
    at: ["500ms pc$ true", "1500ms pc$ true"],
  });
  expect([failed, outages]).toEqual([0, []]);
});

test("a client without a free port leaves an assertion undecided", () => {
  const { verdict, outages } = load(
    { url: "10.5.0.11/wait?s=1", timeout: "2s", duration: "1s", rate: 12, maxFailed: 0 },
    FEW_PORTS,
  );
  expect([verdict, outages[0].kinds, outages[0].causes[0].code]).toEqual([
    "undecided",
    { "no source port": 4 },
    "ports-exhausted",
  ]);
});

test("a gateway that has already refused connections will do so again", () => {
  const live = startLab(
    HOME.replace("nat: linux", "nat: { like: gcp-nat, quota: 30 }"),
    "web$ whoami --port 80 & sleep 1",
  );
  expect(
    answer(LOAD, { live }, { ...DEFAULTS, duration: "110s", rate: 0.5, at: ["65s lab$ nat gw flush"] })
      .exhaustions,
  ).toMatchObject([{ at: "gw", limit: 30, isRepeated: true }]);
});

test("a conntrack table that was full is marked as such", () => {
  const live = startLab(
    HOME,
    "web$ whoami --port 80 & sleep 1",
    "gw$ sysctl -qw net.netfilter.nf_conntrack_max=500",
  );
  const { outages, exhaustions } = answer(LOAD, { live }, { ...DEFAULTS, duration: "140s", rate: 5 });
  expect(outages).toHaveLength(1);
  expect(exhaustions).toMatchObject([{ kind: "conntrack", isRepeated: true }]);
});

test.each([
  [{ url: undefined }, "give a URL after the files"],
  [{ url: "web", to: "web:80" }, "give either a URL or --to"],
  [{ timeout: "soon" }, "a duration from 1ms to 24h"],
])("%j is rejected", (options, message) => {
  expect(() => planOf(options)).toThrow(message);
});

test.each([
  ["lab$ boot web", /could not run \(.*web/],
  ["pc$ ls -7", /failed with status 2 \(ls: invalid option/],
])("the doubt about `%s` has its error", (command, what) => {
  expect(load({ at: [`1s ${command}`] }).doubts).toMatchObject([
    { kind: "failed", what: expect.stringMatching(what) },
  ]);
});

test.each([
  ["400ms", 80],
  ["2s", 81],
])("a load of %s forecasts nothing for a quota on port %i", (duration, port) => {
  expect(
    load(
      { duration, rate: 10 },
      `web$ iptables -A INPUT -p tcp --dport ${port} -m quota ! --quota 99999 -j DROP`,
    ).exhaustions,
  ).toEqual([]);
});

test("a name whose addresses are all dead has one violation", () => {
  expect(
    load({ url: undefined, to: "shop:81" }, "pc$ printf '10.5.0.2 shop\\n10.5.0.11 shop\\n' >>/etc/hosts")
      .violations,
  ).toEqual(["http://shop:81/ fails from the start (refused)"]);
});

const SLOW = "gw$ tc qdisc add dev eth0 root netem delay 600ms";

test.each([
  ["", ""],
  [", loss: 20%", ""],
  ["", " loss 5%"],
])("a slow path with the link `%s` and netem `%s` misses the timeout", (link, netem) => {
  const lab = HOME.replace("10.5.0.0/24", `10.5.0.0/24${link}`);
  const live = startLab(lab, "web$ whoami --port 80 & sleep 1", SLOW + netem);
  const result = answer(LOAD, { live }, { ...DEFAULTS, url: undefined, to: "10.5.0.11:80", rate: 4 });
  expect(result).toMatchObject({
    verdict: "false",
    responseMs: expect.closeTo(1200, -2),
    violations: [expect.stringMatching(/takes 1\.2 s.*--timeout 3s, or a lower --rate/)],
    outages: [{ causes: [{ message: expect.stringContaining("misses the timeout of 900ms") }] }],
  });
});

test.each([
  ["web$ iptables -A INPUT -j DROP", "firewall"],
  ["gw$ tc qdisc add dev eth0 root netem loss 100%", "loss"],
])("after `%s`, the cause is not the timeout", (line, code) => {
  const { responseMs, outages } = load({}, "pc$ curl -s 10.5.0.11", line);
  expect([responseMs, outages[0].causes[0].code]).toEqual([undefined, code]);
});

test("a path that becomes slow has lost no packet", () => {
  expect(load({ at: [`500ms ${SLOW}`] }).outages[0].causes).toMatchObject([
    { message: expect.stringMatching(/still on their way.*--timeout$/) },
  ]);
});

test("a load waits for a server that a command starts", () => {
  const result = load({ url: "web:81", duration: "30s", at: ["14500ms web$ whoami --port 81 &"] });
  expect(result).toMatchObject({
    verdict: "true",
    outages: [{ startMs: 0, endMs: 15_000, recovered: true }],
  });
  expect(result).not.toHaveProperty("failsFromStart");
});

test("a dead URL is undecided if the command that could have started its server has failed", () => {
  expect(load({ url: "web:81", at: ["1s web$ whoamii --port 81"] })).toMatchObject({
    verdict: "undecided",
    failsFromStart: true,
    events: [{ output: expect.stringContaining("whoamii") }],
  });
});

test("each command has its output, and one at the very end follows the last response", () => {
  const count = "web$ nstat -az TcpPassiveOpens | awk '/Tcp/ { print $2 }'";
  const at = [`0 ${count}`, "1s web$ true", "1500ms lab$ nat gw", "2s pc$ echo a; echo b >&2", `3s ${count}`];
  expect(load({ at }).events.map(({ output }) => output)).toEqual([
    "0\n",
    undefined,
    expect.stringContaining("192.168.1.9"),
    "a\nb\n",
    "3\n",
  ]);
  expect(() => load({ at: ["3s web$ pkill whoami"], maxFailed: 0 })).toThrow("no request starts after 3s");
});
