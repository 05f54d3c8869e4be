/** Loads on labs whose outages follow from their events. */

import { describe, expect, it } from "vitest";
import { createLab, type LoadOptions } from "../../../src/index.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withSurroundings } from "../../../src/questions/dump-request.ts";
import { LOAD } from "../../../src/questions/load/question.ts";
import { eventText } from "../../../src/questions/load/wording.ts";
import { answer } from "../../../src/questions/question.ts";
import { COLLECT } from "../../lab/import/round-trip/collect.ts";

function labOf(commands: string, { key = "", files = {}, flowCache = true } = {}) {
  const source = `---
segments:
  lan: { subnet: 10.5.0.0/24 }
  home: { subnet: 192.168.1.0/24 }
machines:
  client: { lan: 10.5.0.9 }
  lb: { lan: 10.5.0.5 }
  a: { lan: 10.5.0.11, ${key} }
  b: { lan: 10.5.0.12, ${key} }
  gw: { home: 192.168.1.1, lan: 10.5.0.2, nat: aws-nat }
  pc: { home: 192.168.1.9 }
---
\`\`\`console
${commands}
lab$ wait 20s
\`\`\`
`;
  const lab = createLab({ source, files, flowCache });
  return (options: Partial<LoadOptions>) =>
    lab.load({ url: "http://a/", from: "client", duration: "20s", ...options });
}

const SERVERS = "a$ whoami --port 80 &\nb$ whoami --port 80 &";
const load = (options: Partial<LoadOptions>) => labOf(SERVERS)(options);
const rejecting = (from: number, until: number) => [
  `${from}ms a$ iptables -A INPUT -p tcp --syn -j REJECT --reject-with tcp-reset`,
  `${until}ms a$ iptables -F`,
];

describe("requests", () => {
  it("do not wait for slow responses", () => {
    const result = load({ url: "http://a/wait?s=1", rate: 500, duration: "1s" });
    expect(result).toMatchObject({
      ok: true,
      sent: 500,
      failed: 0,
      backends: [{ name: "a:80", requests: 500 }],
    });
    expect(result.requestMs.p99).toBeCloseTo(1005, -1);
  });

  it("count against the limit across all outages", () => {
    const at = [...rejecting(950, 1450), ...rejecting(12950, 13450)];
    expect(load({ at, maxFailed: 9 })).toMatchObject({
      verdict: "false",
      outages: [{ failed: 5 }, { failed: 5 }],
    });
  });

  it("have percentiles that do not depend on when the slow ones came", () => {
    const at = ["50ms a$ tc qdisc add dev eth0 root netem delay 100ms", "1s a$ tc qdisc del dev eth0 root"];
    const { p50, p95 } = load({ at, duration: "5s" }).requestMs;
    expect(p50).toBeLessThan(100);
    expect(p95).toBeGreaterThan(200);
  });

  it("notice a NAT flush only on established connections", () => {
    const flush = { from: "pc", at: ["5050ms lab$ nat gw flush"] };
    expect(load(flush)).toMatchObject({ failed: 0, connections: 200 });
    expect(load({ ...flush, keepAlive: true })).toMatchObject({
      failed: 1,
      outages: [{ startMs: 5100, causes: [{ machine: "gw" }] }],
    });
  });

  it("are diagnosed if they were under way at the failure", () => {
    const { outages } = load({ url: "http://a/wait?s=1", from: "pc", at: ["8050ms lab$ nat gw flush"] });
    expect(outages).toMatchObject([{ failed: 10, causes: [{ machine: "gw" }] }]);
  });

  it("fail while the client is off", () => {
    expect(
      load({ at: ["4950ms lab$ crash client", "7950ms lab$ boot client"], keepAlive: true }).outages,
    ).toMatchObject([{ kinds: { "client down": 30 }, recovered: true }]);
  });

  it("verify the certificate of the host name", () => {
    const send = labOf("a$ nginx -c /root/nginx.conf", {
      files: {
        "nginx.conf":
          "events {} http { ssl_certificate /c.pem; ssl_certificate_key /k.pem; server { listen 443 ssl; return 404; } server { listen 443 ssl; server_name shop; return 200; } }",
      },
    });
    const https = { url: "https://a/", duration: "1s", keepAlive: true };
    expect(() => send({ ...https, host: "other" })).toThrow("(tls)");
    expect(() => send({ ...https, insecure: true })).toThrow("(status 404)");
    expect(send({ ...https, insecure: true, host: "shop" })).toMatchObject({
      failed: 0,
      connections: 1,
      backends: [{ name: "a:443" }],
    });
  });
});

describe("an outage", () => {
  it("has the times and the cause of its event", () => {
    expect(load({ at: rejecting(1950, 4950) }).outages).toMatchObject([
      {
        startMs: 2000,
        endMs: 5000,
        failed: 30,
        recovered: true,
        kinds: { refused: 30 },
        causes: [{ code: "firewall", machine: "a" }],
      },
    ]);
  });
});

describe("a cause", () => {
  it.each([
    ["lab$ cut lan a", "lab$ heal lan a", "The link of a to segment lan is cut"],
    ["lab$ crash gw", "lab$ boot gw", "gw is powered off"],
    ["a$ iptables -A INPUT -j DROP", "a$ iptables -F", "The firewall of a drops"],
  ])("is `%s`, although it was undone before the timeout", (fault, repair, message) => {
    const { outages } = load({
      from: "pc",
      timeout: "900ms",
      duration: "5s",
      at: [`2s ${fault}`, `2800ms ${repair}`],
    });
    expect(outages[0].causes[0].message).toContain(message);
    expect(outages[0].causes.map((cause) => cause.message).join()).not.toContain("carrier");
  });

  it("is on the sender's segment, although another has the same MAC address", () => {
    const send = labOf(
      `${SERVERS}\na$ ip link set eth0 address 02:00:00:00:77:77\npc$ ip link set eth0 address 02:00:00:00:77:77`,
    );
    expect(send({ at: ["1s lab$ crash a"], duration: "2s" }).outages[0].causes).toMatchObject([
      { message: "a is powered off" },
    ]);
  });

  it("on dumps lies inside them", () => {
    const lab = createLab({
      source: "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { n1: { lan: 10.1.0.10 } }\n---\n",
    });
    lab.shell("n1", "whoami --port 80 & sleep 1");
    const dumps = [{ name: "n1.dump", text: lab.shell("n1", COLLECT).stdout }];
    const causes = (command: string) => {
      const loaded = withSurroundings(loadDumps(dumps, null), "outside", "curl 10.1.0.10", {});
      const run = new LabFileRun(loaded, { traces: false, recordRun: false });
      run.run();
      const options = { url: "10.1.0.10", from: "outside", duration: "3s", at: [`1s n1$ ${command}`] };
      return answer(LOAD, run, options).outages[0].causes;
    };
    expect(causes("iptables -A INPUT -j DROP")).toMatchObject([{ code: "firewall", machine: "n1" }]);
    expect(
      causes("sysctl -w net.ipv4.ip_forward=1; iptables -t nat -A PREROUTING -j DNAT --to 10.1.0.77"),
    ).toMatchObject([{ code: "unknown", message: expect.stringContaining("The dumps cannot decide") }]);
  });
});

const rejectingEvery = (nth: number) => [
  `10s a$ iptables -A INPUT -p tcp --syn -m statistic --mode nth --every ${nth} --packet 0 -j REJECT`,
];

describe("assertions", () => {
  it.each([
    [{ at: rejecting(1950, 4950), maxOutage: "3s", maxFailed: 30 }, "true"],
    [{ at: rejecting(1950, 4950), maxOutage: "2.9s" }, "false"],
    [{ at: rejecting(1950, 4950), maxFailed: 29 }, "false"],
    [{ at: rejecting(14000, 15050), maxOutage: "1h" }, "false"],
    [{ at: ["5s lab$ crash a"] }, "true"],
    [{ at: rejectingEvery(7), rate: 1, duration: "31s", maxOutage: "5s" }, "undecided"],
    [{ at: rejectingEvery(70), duration: "30s", maxOutage: "5s" }, "true"],
    [{ at: [...rejecting(1950, 2950), ...rejecting(8950, 9950)], rate: 1, maxOutage: "5s" }, "true"],
    [{ at: ["1s a$ (sleep 2; iptables -A NOSUCH) &"], maxFailed: 0 }, "undecided"],
    [{ at: ["1s lab$ crash b", "2s b$ true"], maxFailed: 0 }, "undecided"],
  ])("%j is %s", (options, verdict) => {
    expect(load(options)).toMatchObject({ verdict, ok: verdict === "true" });
  });

  it.each([
    [{ url: "http://a:81/" }, "fails before any event (refused); `explain`"],
    [{ url: "http://10.5.0.77/", at: ["1s lab$ crash b"] }, "fails before any event"],
    [{ url: "ftp://a/" }, "expected an http:// or https:// URL"],
    [{ from: "a/nosuch" }, "has no namespace"],
    [{ maxFailures: 0 }, "unknown option"],
  ])("%j is rejected", (options, message) => {
    expect(() => load(options as LoadOptions)).toThrow(message);
  });
});

describe("the lab's reactions", () => {
  const crash = { at: ["2s lab$ crash b"] };

  it.each([
    [
      "haproxy -D -f",
      "listen web\n mode http\n bind :80\n server a 10.5.0.11:80 check\n server b 10.5.0.12:80 check\n",
      "HAProxy on lb removes backend web/b",
    ],
    [
      "nginx -c",
      "events {} http { upstream u { server 10.5.0.11; server 10.5.0.12; } server { location / { proxy_pass http://u; proxy_connect_timeout 1s; proxy_next_upstream off; } } }",
      "nginx on lb removes backend 10.5.0.12:80",
    ],
  ])("of %s", (command, conf, event) => {
    const result = labOf(`${SERVERS}\nlb$ ${command} /root/conf`, { files: { conf } })({
      ...crash,
      url: "lb",
    });
    expect(result.events.map(eventText)).toContain(event);
    expect(result.backends.map(({ name }) => name)).toEqual(["a:80", "b:80"]);
    expect(result.outages).toHaveLength(command.startsWith("nginx") ? 2 : 1);
    for (const { causes } of result.outages) expect(causes).toMatchObject([{ machine: "b" }]);
  });

  it("of keepalived", () => {
    const conf =
      "vrrp_instance v {\ninterface eth0\nvirtual_router_id 1\nvirtual_ipaddress {\n10.5.0.100/24\n}\n}\n";
    const send = labOf(`${SERVERS}\nb$ keepalived -f conf\na$ keepalived -f conf`, { files: { conf } });
    const { events, ok, outages } = send({ ...crash, url: "10.5.0.100", maxOutage: "4s" });
    expect([ok, eventText(events[1])]).toEqual([true, "keepalived on a takes over 10.5.0.100"]);
    expect(outages[0].causes).toMatchObject([{ message: "b is powered off" }]);
  });

  const SWARM = `a$ docker swarm init
a$ docker swarm join-token -q worker
<token>
b$ docker swarm join --token <token> 10.5.0.11:2377
a$ docker service create -d --name web --replicas 2 -p 80:80 whoami`;

  it("of a swarm, with and without the flow cache", () => {
    const [result, slow] = [true, false].map((flowCache) =>
      labOf(SWARM, { key: "docker: true", flowCache })({ ...crash, duration: "30s" }),
    );
    const removal = result.events.find(({ kind }) => kind === "backend-removed")!;
    expect(Math.abs(result.outages[0].endMs - removal.atMs)).toBeLessThan(1200);
    expect(result.events.map(eventText)).toEqual(
      expect.arrayContaining(["gossip on a marks b down", "Swarm on a marks b down"]),
    );
    expect(slow).toEqual(result);
  });

  it("of a blocking service update", () => {
    const { ok, events } = labOf(SWARM, { key: "docker: true" })({
      at: ["1s a$ docker service update --force web"],
      duration: "40s",
      maxFailed: 0,
    });
    expect([ok, events.at(-1)!.kind]).toEqual([true, "command-ended"]);
  });

  const kubernetes = (command: string, options: Partial<LoadOptions>) =>
    labOf(
      "a$ kubectl create deployment web --image whoami --replicas 2\na$ kubectl expose deployment web --port 80 --external-ip 10.5.0.11",
      { key: "kubernetes: true" },
    )({ at: [`2s ${command}`], duration: "65s", rate: 5, ...options });

  it.each([
    ["", "false"],
    ["readinessProbe: { httpGet: { port: 80 } }", "undecided"],
  ])("of an update to a wrong image with `%s`", (probe, verdict) => {
    const web = `{ apiVersion: apps/v1, kind: Deployment, metadata: { name: web }, spec: { replicas: 2, selector: { matchLabels: { app: web } },
  template: { metadata: { labels: { app: web } }, spec: { containers: [{ name: web, image: whoami, ${probe} }] } } } }`;
    const result = labOf(
      "a$ kubectl apply -f web\na$ kubectl expose deployment web --port 80 --external-ip 10.5.0.11",
      { key: "kubernetes: true", files: { web } },
    )({ at: ["1s a$ kubectl set image deploy/web web=redis"], maxFailed: 0 });
    expect(result.verdict).toBe(verdict);
    expect(result.outages[0].causes.map(({ message }) => message).join()).toContain("listens on 6379/tcp");
  });

  it("of Kubernetes", () => {
    expect(kubernetes("lab$ crash b", { maxOutage: "55s" })).toMatchObject({
      ok: true,
      events: expect.arrayContaining([expect.objectContaining({ kind: "node-down", atMs: 52000 })]),
    });
    expect(kubernetes("lab$ cut lan b", { maxOutage: "55s" }).verdict).toBe("true");
    const { outages, backends } = kubernetes("a$ kubectl rollout restart deployment web", {
      duration: "15s",
      rate: 20,
    });
    expect(backends).toHaveLength(4);
    expect(outages[0].causes[0].message).toContain("is terminating");
  });
});

// The figures are those of HAProxy 2.6 and nginx 1.22.
describe("failover", () => {
  const through = (command: string, config: string, options: Partial<LoadOptions>) =>
    labOf(`${SERVERS}\nlb$ ${command} /root/lb.conf`, { files: { "lb.conf": config } })({
      url: "http://lb/",
      duration: "30s",
      ...options,
    });
  const haproxy = (before: string, after: string, options: Partial<LoadOptions> = {}) =>
    through(
      "haproxy -D -f",
      `listen web\n mode http\n bind :80\n timeout connect 5s\n ${before}\n server a a:80 check\n server b b:80 check backup\n ${after}\n`,
      { at: ["3s a$ pkill whoami"], ...options },
    );
  const nginx = (upstream: string) =>
    through(
      "nginx -c",
      `events {} http { upstream u { ${upstream} } server { listen 80; location / { proxy_pass http://u; } } }`,
      { at: ["3s a$ iptables -A INPUT -j DROP"] },
    );

  it("default-server applies only to later servers", () => {
    const slow = "default-server inter 5s";
    expect(haproxy("", slow).failed).toBe(haproxy("", "").failed);
    expect(haproxy(slow, "").failed).toBeGreaterThan(haproxy("", "").failed);
  });

  it.each(["1s", "20s"])(
    "a health check that is not modelled leaves a limit of %s undecided",
    (maxOutage) => {
      expect(haproxy("", "", { maxOutage }).verdict).not.toBe("undecided");
      expect(haproxy("option ssl-hello-chk", "", { maxOutage })).toMatchObject({
        verdict: "undecided",
        doubts: [{ what: "`option ssl-hello-chk` of haproxy on lb is not modelled" }],
      });
    },
  );

  it.each([
    ["option httpchk GET /health\n http-check expect status 200", 11],
    ["option httpchk\n timeout check 500", 6.5],
    ["option httpchk\n default-server fastinter 100", 7.2],
  ])("%j removes a hung server after about %d s", (lines, seconds) => {
    const { verdict, failed } = haproxy(lines, "", { at: ["3s a$ pkill -STOP whoami"], maxOutage: "15s" });
    expect(verdict).toBe("true");
    expect(Math.abs(failed / 10 - seconds)).toBeLessThan(1.1);
  });

  it("a TLS hello removes a hung server", () => {
    const config =
      "listen w\n bind :443\n option ssl-hello-chk\n server a a:443 check\n server b b:443 check\n";
    const commands = "a$ whoami --port 443 &\nb$ whoami --port 443 &\nlb$ haproxy -D -f lb.conf";
    const result = labOf(commands, { files: { "lb.conf": config } })({
      url: "https://lb/",
      insecure: true,
      rate: 2,
      duration: "25s",
      at: ["3s a$ pkill -STOP whoami"],
      maxOutage: "15s",
    });
    expect(result).toMatchObject({ verdict: "true", outages: [{ recovered: true }] });
  });

  it("a TCP check never removes a hung server", () => {
    const options = { at: ["3s a$ pkill -STOP whoami"], maxOutage: "15s" };
    expect(haproxy("option httpchk\n option tcp-check", "", options).verdict).toBe("false");
  });

  it("nginx stops connecting when the client gives up, which frees a slot of max_conns", () => {
    expect(Math.abs(nginx("server a max_conns=1; server b backup;").failed - 14)).toBeLessThanOrEqual(1);
  });

  it("nginx rejects a backup server after ip_hash", () => {
    expect(() => nginx("ip_hash; server a; server b backup;")).toThrow(/does not support parameter "backup"/);
  });
});
