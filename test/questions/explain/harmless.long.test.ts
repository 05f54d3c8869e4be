/** A fix does no harm on the real machines, and "works" holds for every backend. */

import { describe, expect, it } from "vitest";
import { tunnelLeak } from "../../../src/check/invariants/tunnel-leaks.ts";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { createLab, type FixCommand } from "../../../src/index.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withSurroundings } from "../../../src/questions/dump-request.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { ReportBuilder } from "../../../src/report/report.ts";
import { block, COLLECT } from "../../lab/import/round-trip/collect.ts";
import { runsAll, withFurther } from "../../support/sample.ts";

const sourceOf = (kind: string, keys: string, ...lines: string[]) => `---
segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, forward: true }
  a: { lan: 10.1.0.11, ${kind}: true }
  b: { lan: 10.1.0.12, ${kind}: true }
  c: { lan: 10.1.0.13, ${kind}: true }
  x: { wan: 203.0.113.9 }
${keys}
---${block(["x$ whoami --port 80 &", "a$ whoami --port 9000 &", ...lines, "lab$ wait 2s"])}`;
const TUNNEL = `tunnels:
  wg0: { type: wireguard, peers: { a: 10.99.0.1/24, b: 10.99.0.2/24 }, endpoints: { a: "10.1.0.11:51820", b: "10.1.0.12:51820" } }`;
const curl = (target: string) => `curl -sS -m 3 ${target}`;
const textOf = (fix: { commands: readonly FixCommand[] } | null) =>
  block(fix!.commands.map(({ machine, command }) => `${machine}$ ${command}`));
const explain = (source: string, machine: string, command: string) =>
  createLab({ source, run: false }).explain(machine, command);

function liveOf(source: string) {
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: false, recordRun: false });
  run.run();
  return run.live;
}

function fromDumps(
  source: string,
  names: string[],
  from: string,
  command: string,
  edit = (text: string) => text,
) {
  const lab = createLab({ source });
  const files = names.map((name) => ({ name: `${name}.dump`, text: edit(lab.shell(name, COLLECT).stdout) }));
  const [machine, netns] = from.split("/");
  return explainRequest(withSurroundings(loadDumps(files, null), machine, command), {
    machine,
    netns,
    command,
  });
}

describe("a fix from dumps", () => {
  it("has the real WireGuard key", () => {
    const source = sourceOf(
      "docker",
      TUNNEL,
      "a$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 10.99.0.7/32",
    );
    const { fix } = fromDumps(source, ["a", "b"], "b", curl("10.99.0.1:9000"));
    expect(createLab({ source: source + textOf(fix) }).shell("b", curl("10.99.0.1:9000")).status).toBe(0);
  });

  it("does not have the address of the invented client", () => {
    const source = sourceOf("docker", "", "a$ iptables -P INPUT DROP");
    const { fix } = fromDumps(source, ["a"], "outside", curl("10.1.0.11:9000"));
    expect(textOf(fix).match(/\d+\.\d+\.\d+\.\d+/g)).toEqual(["10.1.0.11"]);
  });

  it("has the real file of a namespace", () => {
    const source = sourceOf(
      "docker",
      "",
      "a$ docker run -d --name web whoami",
      "a$ nsenter --net=$(docker inspect -f '{{.NetworkSettings.SandboxKey}}' web) iptables -P INPUT DROP",
    );
    const { fix } = fromDumps(source, ["a"], "a", curl("172.17.0.2"));
    expect(createLab({ source: source + textOf(fix) }).shell("a", curl("172.17.0.2")).status).toBe(0);
  });

  it.each(withFurther(["docker-28"], ["docker-20.10"]))(
    "restores only the options that a request needs after a flush, with %s",
    (profile) => {
      const source = sourceOf(
        "docker",
        `profile: ${profile}`,
        "a$ docker network create --subnet 172.30.0.0/24 -o com.docker.network.bridge.enable_icc=false -o com.docker.network.bridge.enable_ip_masquerade=false closed",
        "a$ for name in p q; do docker run -d --name $name --network closed whoami; done",
        "a$ docker run -d --name web --hostname web whoami",
        "a$ iptables -P FORWARD DROP; iptables -F; iptables -t nat -F",
      );
      const withoutOptions = (text: string) => text.replace(/@section bridges\n[^@]*/, "");
      const [known, guessed] = [undefined, withoutOptions].map((edit) =>
        fromDumps(source, ["a", "gw", "x"], "a/ctr-web", curl("203.0.113.9"), edit),
      );
      expect([known, guessed].map(({ causes }) => causes[0].certainty)).toEqual(["confirmed", "suspected"]);
      expect(guessed.causes[0].evidence.join()).toContain("enable_ip_masquerade");
      for (const { fix } of [known, guessed]) {
        const lab = createLab({ source: source + textOf(fix) });
        const works = (name: string, target: string) =>
          lab.shell("a", `docker exec ${name} ${curl(target)}`).status === 0;
        expect([works("web", "203.0.113.9"), works("p", "203.0.113.9"), works("p", "172.30.0.3")]).toEqual([
          true,
          false,
          false,
        ]);
      }
    },
  );
});

it("reports a cause for a background request only if the dump shows it", () => {
  const lab = createLab({
    source: sourceOf("docker", "", "a$ iptables -A INPUT -p tcp --dport 9000 -j DROP"),
  });
  const dump = lab.shell("a", COLLECT).stdout;
  const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { import: dump }, b: { lan: 10.1.0.12 } }
---${block([`b$ (sleep 8; ${curl("10.1.0.11:9000")}) &`, "a$ (sleep 8; curl -m 5 10.1.0.77) &", "lab$ wait 20s"])}`;
  const run = new LabFileRun(
    loadLabFile("lab.md", source, null, () => dump),
    { traces: true, recordRun: true },
  );
  const builder = new ReportBuilder(run);
  run.run(() => builder.after());
  const codes = builder.finish().findings.flatMap(({ cause }) => cause?.code ?? []);
  expect(codes).toEqual(["firewall"]);
});

describe("a host with a full tunnel", () => {
  const source = sourceOf(
    "docker",
    TUNNEL,
    "a$ docker run -d --name web -p 8080:80 whoami",
    "b$ iptables -P FORWARD ACCEPT; iptables -t nat -A POSTROUTING -s 10.99.0.0/24 -o eth0 -j MASQUERADE",
    "a$ wg set wg0 fwmark 51820 peer $(wg show wg0 peers) allowed-ips 0.0.0.0/0; ip route add default dev wg0 table 51820",
    "a$ ip rule add not fwmark 51820 table 51820; ip rule add table main suppress_prefixlength 0",
  );

  it("answers directly after the fix, and keeps its own connections in the tunnel", () => {
    const lab = createLab({ source: source + textOf(explain(source, "x", curl("10.1.0.11:9000")).fix) });
    for (const port of [9000, 8080]) expect(lab.shell("x", curl(`10.1.0.11:${port}`)).status).toBe(0);
    for (const prefix of ["", "docker exec web "])
      expect(lab.shell("a", prefix + curl("203.0.113.9")).stdout).toContain("RemoteAddr: 10.1.0.12");
  });

  it.each(["to 203.0.113.9", "from 172.17.0.2"])("leaks with a rule %s", (selector) => {
    const after = liveOf(source + block([`a$ ip rule add ${selector} lookup main`]));
    expect(tunnelLeak(liveOf(source).lab, after.lab, ["a"], [])).toContain("out of wg0");
  });
});

if (runsAll())
  it("finds closed ESP on every node with a stateful firewall, and opens it only for the request", () => {
    const source = sourceOf(
      "docker",
      "",
      "a$ docker swarm init",
      "a$ docker swarm join-token -q worker",
      "<t>",
      ...["b", "c"].map((node) => `${node}$ docker swarm join --token <t> 10.1.0.11:2377`),
      "a$ docker network create -d overlay --attachable --subnet 10.5.0.0/24 --opt encrypted o",
      ...["a", "b", "c"].map(
        (node, i) => `${node}$ docker run -d --name web --network o --ip 10.5.0.10${i} whoami`,
      ),
      "lab$ wait 10s",
      ...["a", "b", "c"].map(
        (node) => `${node}$ ufw allow 2377/tcp; ufw allow 7946; ufw allow 4789/udp; ufw --force enable`,
      ),
    );
    expect(
      checkLab(liveOf(source).lab).findings.filter(({ problem }) => problem.startsWith("ESP")),
    ).toHaveLength(6);
    const { fix } = explain(source, "a", `docker exec web ${curl("10.5.0.101")}`);
    expect(fix!.commands.map(({ machine }) => machine)).not.toContain("c");
    expect(fix).toMatchObject({
      verified: true,
      notes: expect.arrayContaining([expect.stringMatching(/check. still reports: The firewall of c/)]),
    });
  });

describe("a Service", () => {
  const deploy = (name: string, replicas: number) =>
    `a$ kubectl create deployment ${name} --image traefik/whoami --replicas ${replicas}`;
  const service = (app: string) =>
    `a$ echo '{ apiVersion: v1, kind: Service, metadata: { name: front }, spec: { clusterIP: 10.96.0.80, selector: { app: ${app} }, ports: [{ port: 80 }] } }' | kubectl apply -f -`;

  it.each(["b", "c"])("does not work if the backend on %s is unreachable", (node) => {
    const source = sourceOf(
      "kubernetes",
      "",
      deploy("web", 3),
      service("web"),
      "lab$ wait 10s",
      `${node}$ iptables -I INPUT -p udp --dport 8472 -j DROP`,
    );
    expect(explain(source, "a", curl("10.96.0.80"))).toMatchObject({
      verdict: "false",
      causes: [{ code: "firewall", machine: node }],
      fix: { verified: true },
    });
  });

  it("is not pointed at another application", () => {
    const source = sourceOf("kubernetes", "", deploy("shop1", 1), service("shop2"), "lab$ wait 10s");
    expect(explain(source, "a", curl("10.96.0.80"))).toMatchObject({
      causes: [{ code: "no-backend" }],
      fix: null,
    });
  });
});

it("names no IPv4 neighbour for an IPv6 request", () => {
  const source = `---
segments: { lan: { subnet6: "fd00::/64" } }
machines: { a: { lan: "fd00::a" }, c: { lan: "fd00::c" } }
---${block(["lab$ crash c"])}`;
  const { succeeded, causes } = explain(source, "a", "ping -c1 c");
  expect(succeeded).toBe(false);
  expect(JSON.stringify(causes)).not.toMatch(/\d+\.\d+\.\d+\.\d+/);
});

it("no fix routes a request for the internet around its NAT instance", () => {
  const source = `---
segments: { private: { subnet: 10.0.2.0/24 }, public: { subnet: 10.0.1.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines:
  vpc: { private: 10.0.2.1, public: 10.0.1.1, net: 203.0.113.1, forward: true }
  nat: { public: [10.0.1.10, 10.0.1.11], forward: true, gateway: 10.0.1.1 }
  app: { private: 10.0.2.10 }
  server: { net: 203.0.113.80 }
---${block([
    "server$ whoami --port 80 &",
    "nat$ sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.all.arp_ignore=1",
    "nat$ iptables -t nat -A POSTROUTING -s 10.0.2.0/24 -j MASQUERADE",
    "vpc$ ip neigh add 10.0.1.11 lladdr 52:54:00:01:00:0b dev eth1 nud permanent",
    "vpc$ ip route add default via 10.0.1.11 table 9; ip rule add iif eth0 lookup 9",
  ])}`;
  const { causes, fix } = explain(source, "app", curl("203.0.113.80"));
  expect(causes[0]).toMatchObject({ code: "rp-filter", machine: "nat" });
  expect(fix?.commands.map(({ machine }) => machine)).toEqual(["nat"]);
});
