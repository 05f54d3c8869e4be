/** What a load says about the time after its end, its own client, and a service that does not return. */
import { describe, expect, it } from "vitest";
import { createLab, type LoadOptions, type LoadResult } from "../../../src/index.ts";

const NGINX = "events {} http { server { location / { proxy_pass http://10.5.0.11; } } }";

function labOf(commands: string, { nat = "linux", key = "", conf = NGINX } = {}) {
  const source = `---
segments:
  lan: { subnet: 10.5.0.0/24 }
  home: { subnet: 192.168.1.0/24 }
machines:
  lb: { lan: 10.5.0.5 }
  a: { lan: 10.5.0.11, ${key} }
  b: { lan: 10.5.0.12, ${key} }
  gw: { home: 192.168.1.1, lan: 10.5.0.2, nat: ${nat} }
  pc: { home: 192.168.1.9 }
---
\`\`\`console
${key === "" ? "a$ whoami --port 80 &" : ""}
${commands}
lab$ wait 20s
\`\`\`
`;
  return createLab({ source, files: { conf } });
}

const REQUESTS = { url: "http://a/", from: "pc", rate: 2 };

const load = (
  commands: string,
  options: Partial<LoadOptions>,
  settings?: Parameters<typeof labOf>[1],
): LoadResult => labOf(commands, settings).load({ ...REQUESTS, ...options });

const localPorts = (machine: string, count: number): string =>
  `${machine}$ sysctl -w net.ipv4.ip_local_port_range="40000 ${39999 + count}"`;
const proxy = (ports: number): string => `lb$ nginx -c /root/conf\n${localPorts("lb", ports)}`;
const conntrackMax = (max: number): string => `gw$ sysctl -w net.netfilter.nf_conntrack_max=${max}`;
const snat = (ports: number): string =>
  `gw$ iptables -t nat -I POSTROUTING -p tcp -j SNAT --to 10.5.0.2:2000-${1999 + ports}`;

describe("the forecast", () => {
  const limits: Record<string, (limit: number, options: Partial<LoadOptions>) => LoadResult> = {
    nf_conntrack_max: (limit, options) => load(conntrackMax(limit), options),
    "rule 1 of nat POSTROUTING": (limit, options) => load(snat(limit), options),
    ip_local_port_range: (limit, options) => load(proxy(limit), { url: "lb", ...options }),
    quota: (limit, options) => load("", options, { nat: `{ like: cgnat, quota: ${limit} }` }),
    "per-destination": (limit, options) =>
      load("", options, { nat: `{ like: azure-nat, per-destination: ${limit} }` }),
    "`ports`": (limit, options) => load("", options, { nat: `{ like: cgnat, ports: 2000-${1999 + limit} }` }),
  };

  it.each(Object.entries(limits))("for %s agrees with a longer load", (setting, send) => {
    const { exhaustions } = send(100, { duration: "20s" });
    expect(exhaustions).toMatchObject([{ setting: expect.stringContaining(setting), limit: 100 }]);
    const [outage] = send(100, { duration: "60s" }).outages;
    expect(outage.causes[0].message).toContain("allows 100");
    expect(Math.abs(exhaustions[0].atMs - outage.startMs)).toBeLessThanOrEqual(2000);
    expect(send(280, { duration: "20s" }).exhaustions).toEqual([]);
    expect(send(280, { duration: "150s" })).toMatchObject({ failed: 0, exhaustions: [] });
  });

  it.each([
    [{ maxFailed: 0 }, "undecided"],
    [{ maxFailed: 0, duration: "60s" }, "true"],
    [{ maxFailed: 0, keepAlive: true }, "true"],
    [{}, "true"],
  ])("makes %j %s", (options, verdict) => {
    expect(load(conntrackMax(200), options).verdict).toBe(verdict);
  });

  const syn = "iptables -A INPUT -p tcp --syn";
  const nft = "nft add table t; nft add chain t c '{ type filter hook input priority 0; }'; nft add rule t c";

  it.each([
    `a$ ${syn} -m limit --limit 1/s --limit-burst 80 -j ACCEPT; ${syn} -j REJECT`,
    `a$ ${syn} -m hashlimit --hashlimit-name h --hashlimit-above 1/s --hashlimit-burst 80 -j REJECT`,
    `a$ ${syn} -m recent --set; ${syn} -m recent --rcheck --seconds 200 --hitcount 160 -j REJECT`,
    `a$ ${nft} tcp flags syn limit rate over 1/second burst 80 packets reject`,
    "a$ ipvsadm -A -t 10.5.0.11:81; ipvsadm -a -t 10.5.0.11:81 -r 10.5.0.11:80 -m -x 160",
  ])("passes only a rate that lasts after %s", (commands) => {
    const options = { url: commands.includes("ipvsadm") ? "a:81" : "a", maxFailed: 0 };
    const { verdict, exhaustions } = load(commands, options);
    expect(verdict).toBe("undecided");
    const [outage] = load(commands, { ...options, duration: "90s" }).outages;
    expect(Math.abs(exhaustions[0].atMs - outage.startMs)).toBeLessThanOrEqual(2000);
    expect(load(commands, { ...options, rate: 0.5 }).verdict).toBe("true");
  });

  it.each([`${syn} -m quota ! --quota 9600 -j DROP`, `${nft} tcp flags syn quota over 9600 bytes drop`])(
    "counts the bytes of %s",
    (rule) => {
      expect(load(`a$ ${rule}`, {}).exhaustions).toMatchObject([{ kind: "rule-bytes", atMs: 80_000 }]);
    },
  );

  it("ignores a limit on logging", () => {
    expect(load(`a$ ${syn} -m limit --limit 1/s --limit-burst 80 -j LOG`, {}).exhaustions).toEqual([]);
  });

  it("follows entries that last for days", () => {
    const { exhaustions } = load("gw$ sysctl -w net.netfilter.nf_conntrack_tcp_timeout_time_wait=432000", {});
    expect(exhaustions.map(({ kind }) => kind)).toEqual(["nat-ports", "conntrack"]);
    for (const { atMs, limit } of exhaustions) expect(atMs / 1000).toBeCloseTo(limit / 2, -1);
  });

  it("does not take slow requests for a leak", () => {
    expect(load("", { url: "a/wait?s=5", timeout: "9s" }).exhaustions).toEqual([]);
  });

  it("knows that tcp_tw_reuse frees the ports of a proxy", () => {
    const reusing = `${proxy(20)}\nlb$ sysctl -w net.ipv4.tcp_tw_reuse=1`;
    expect(load(reusing, { url: "lb" })).toMatchObject({ failed: 0, exhaustions: [] });
  });
});

describe("the client", () => {
  it("does not prolong an outage with the connections that it abandons", () => {
    const at = ["2s a$ iptables -A INPUT -p tcp ! --syn -j DROP", "30s a$ iptables -F"];
    const { outages } = load(localPorts("pc", 20), { at });
    expect(outages).toMatchObject([{ recovered: true }]);
    expect(outages[0].kinds["no source port"]).toBeUndefined();
  });

  it("finds the ports that become free in a crowded range", () => {
    const lab = labOf("pc$ iptables -A OUTPUT -d 10.5.0.12 -j DROP");
    // The search remembers taken ports once a host has 8192 connections, to any peers.
    for (let i = 0; i < 8200; i++) lab.at("pc").connectTcp("10.5.0.12", 80);
    lab.shell("pc", 'sysctl -w net.ipv4.ip_local_port_range="2000 2085"');
    const at = ["0 pc$ iptables -A OUTPUT -j DROP"];
    const { outages } = lab.load({ ...REQUESTS, at, rate: 42, duration: "3s" });
    expect(outages[0].failed).toBeGreaterThan(120);
    expect(outages[0].kinds["no source port"]).toBeUndefined();
  });

  it("does not blame the lab for more open requests than it has ports", () => {
    const result = load(localPorts("pc", 4), { url: "a/wait?s=5", timeout: "9s", maxFailed: 0 });
    expect(result).toMatchObject({
      verdict: "undecided",
      doubts: [{ what: expect.stringContaining("source port") }],
    });
  });
});

const SWARM = `a$ docker swarm init
a$ docker swarm join-token -q worker
<token>
b$ docker swarm join --token <token> 10.5.0.11:2377`;
const DOCKER = { key: "docker: true" };
const service = (name: string, flags: string): string =>
  `a$ docker service create -d --name ${name} ${flags} whoami`;
const ON_B = "-p 80:80 --constraint node.hostname==b";

describe("an outage without recovery", () => {
  it.each([
    [service("web", ON_B), "lab$ crash b", /cannot be scheduled.*node.hostname==b/],
    [`${service("web", ON_B)}\na$ docker node promote b`, "lab$ crash b", /no quorum .*1 of 2/],
    [`${service("web", ON_B)}\na$ docker node promote b`, "lab$ cut lan b", /no leader/],
    [service("web", `${ON_B} --restart-condition none`), "lab$ crash b", /restart condition is `none`/],
    [service("web", ON_B), "a$ docker service scale -d web=0", /scaled to 0/],
    [service("web", ON_B), "lab$ crash a", /the URL leads only to a/],
    [service("web", ON_B), "lab$ crash gw", /do not reach the cluster. gw is powered off/],
  ])("of %j after `%s` has the obstacle %s", (commands, failure, obstacle) => {
    const unrelated = service("idle", "--constraint node.hostname==none");
    const { obstacles } = load(
      `${SWARM}\n${unrelated}\n${commands}`,
      { at: [`2s ${failure}`], rate: 1 },
      DOCKER,
    );
    expect(obstacles[0]).toMatch(obstacle);
    expect(obstacles.join()).not.toContain("idle");
  });
});

describe("another service", () => {
  const send = (role: string, options: Partial<LoadOptions>): LoadResult =>
    load(
      `${SWARM}\n${service("api", ON_B)}\n${service("site", "-p 81:80 --constraint node.hostname==a")}\nlab$ wait 10s\nlb$ haproxy -D -f /root/conf`,
      { url: "lb", at: ["2s lab$ crash b"], rate: 1, maxOutage: "30s", ...options },
      {
        ...DOCKER,
        conf: `listen web\n mode http\n bind :80\n server api a:80 check\n server site a:81 check ${role}\n`,
      },
    );

  it("is no recovery", () => {
    expect(send("backup", {})).toMatchObject({
      verdict: "undecided",
      outages: [{ recovered: false, kinds: { "other service": expect.any(Number) } }],
    });
  });

  it.each([
    ["backup", { allowService: ["site"] }, "true"],
    ["backup", { maxOutage: "1s" }, "false"],
    ["", {}, "true"],
  ])("as `%s` with %j gives %s", (role, options, verdict) => {
    expect(send(role, options).verdict).toBe(verdict);
  });
});

describe("a task has the same name in events and backends", () => {
  const removed = ({ events }: LoadResult): string =>
    events.find(({ kind }) => kind === "backend-removed")!.subject;
  const crash = { at: ["10s lab$ crash b"], duration: "70s", rate: 1 };

  it("in a global service", () => {
    const result = load(`${SWARM}\n${service("web", "-p 80:80 --mode global")}`, crash, DOCKER);
    expect(result.backends.map(({ name }) => name)).toContain(`${removed(result)} on b`);
  });

  it("in a Deployment", () => {
    const web =
      "a$ kubectl create deployment web --image whoami --replicas 2\na$ kubectl expose deployment web --port 80 --external-ip 10.5.0.11";
    const result = load(web, crash, { key: "kubernetes: true" });
    expect(result.backends.map(({ name }) => name)).toContain(removed(result));
  });
});
