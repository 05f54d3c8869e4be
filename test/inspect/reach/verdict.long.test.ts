/** Tests when `reach` and `diff` are true, false and undecided. */

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { createLab, type ReachOptions } from "../../../src/index.ts";
import { diffText, reachText } from "../../../src/inspect/reach/text.ts";
import { VERDICT_STATUS } from "../../../src/lab/verdict.ts";

/** Runs commands on `server`, which has Docker or Kubernetes if they use it. */
function labOf(commands: string) {
  const key = /kubectl/.test(commands)
    ? ", kubernetes: true"
    : /docker/.test(commands)
      ? ", docker: true"
      : "";
  const source = `---
segments: { lan: { subnet: 192.0.2.0/24 } }
machines: { gateway: { lan: 192.0.2.2 }, client: { lan: 192.0.2.1 }, server: { lan: 192.0.2.10${key} } }
images: { declared: { http: 80 }, portless: {} }
---
~~~console
${commands.replace(/^(?!\[|\w+\$|iptables:|root@)/gm, "server$ ")}
lab$ wait 1s
~~~
`;
  return createLab({ source });
}

const apply = (kind: string, spec: object, apiVersion = "v1") =>
  `echo '${JSON.stringify({ apiVersion, kind, metadata: { name: "app", labels: { app: "app" } }, spec })}' | kubectl apply -f -\n`;
const pod = (image: string, container = {}, spec = {}) =>
  apply("Pod", { containers: [{ name: "app", image, ...container }], ...spec });
const service = (spec: object) =>
  apply("Service", { selector: { app: "app" }, ports: [{ port: 80 }], ...spec });
const join = (...commands: string[]) => commands.map((command) => command.trim()).join("\n");
const daemon = (config: object) =>
  `echo '${JSON.stringify(config)}' > /etc/docker/daemon.json\nsystemctl restart docker`;

const NODE_PORT = service({ type: "NodePort", ports: [{ port: 80, nodePort: 30080 }] });
const POLICY = apply("NetworkPolicy", { podSelector: {} }, "networking.k8s.io/v1");
const SWARM = "docker swarm init\ndocker service create -d --name app";
const LISTEN = "nc -lk 80 > /dev/null &";
const DENY = "iptables -P INPUT DROP";
const MUTE = "iptables -P OUTPUT DROP";
const hours = (start: string) =>
  `iptables -A INPUT -p tcp --dport 80 -m time --timestart ${start} --timestop 18:00 -j ACCEPT`;
const CRASH = "docker run -d -p 80:80 alpine false";
const forward = (match: string) =>
  `gateway$ sysctl -w net.ipv4.ip_forward=1; iptables -t nat -A PREROUTING -p ${match}`;
const OVERLAY =
  "docker swarm init; docker network create -d overlay --attachable net; docker run -d --name aa --network net whoami";
const TO_VIP = { from: "server/aa", to: "10.0.1.4", onlyOpen: "6379" };
const CONNLIMIT = "iptables -A INPUT -p tcp --dport 80 -m connlimit --connlimit-above 9 -j DROP";
const LATE = "(sleep 60; nc -lk 80) &";
const PROXIED = daemon({ iptables: false });
const probed = (port: number | string) =>
  pod("whoami", { ports: [{ name: "web", containerPort: 80 }], readinessProbe: { httpGet: { port } } });
const init = (securityContext: object) =>
  pod("whoami", {}, { initContainers: [{ name: "init", image: "alpine", securityContext }] });
const atBoot = (rule: string) =>
  `mkdir -p /etc/iptables; printf '*filter\\n${rule}\\nCOMMIT\\n' > /etc/iptables/rules.v4; systemctl enable netfilter-persistent\nlab$ crash server\nlab$ boot server`;
const nftHours = (start: string) =>
  `nft 'add table t; add chain t c { type filter hook input priority 0; }; add rule t c tcp dport 80 meta hour "${start}"-"18:00" drop'`;
const NONE = { onlyOpen: "none" };
const CLUSTER = { onlyOpen: "2377,7946,4789,8472,10250" };
const WEB = { to: "server", open: "80/tcp" };

/** `expected` is a verdict, or a part of the doubt that leaves it undecided. */
function expectVerdict(result: { ok: boolean; verdict: string }, text: string, expected: boolean | string) {
  expect([result.verdict, result.ok], text).toEqual([
    typeof expected === "string" ? "undecided" : `${expected}`,
    expected === true,
  ]);
  expect(/The assertions hold|Nothing changes/.test(text)).toBe(expected === true);
  if (typeof expected === "string")
    expect(text.replace(/\s+/g, " ")).toMatch(new RegExp(`Undecided: .*${expected}.* To decide, `));
}

describe("reach", () => {
  test.each<[string, string[], Partial<ReachOptions>, boolean | string]>([
    ["a listed port", [LISTEN], { onlyOpen: "80/tcp", ...WEB }, true],
    ["a port listed for the other protocol", [LISTEN], { onlyOpen: "80/udp" }, false],
    ["an unanswered port is exposed", [LISTEN, MUTE], NONE, false],
    ["an unanswered port is not open", [LISTEN, MUTE], WEB, false],
    ["ufw limit", [LISTEN, "ufw limit 80/tcp; ufw --force enable"], { onlyOpen: "80", ...WEB }, true],
    ["a time match", [LISTEN, DENY, hours("08:00")], NONE, "80/tcp.*time"],
    ["a time match on a required port", [LISTEN, DENY, hours("08:00")], WEB, "--open: 80/tcp"],
    ["a time match on a listed port", [LISTEN, DENY, hours("08:00")], { onlyOpen: "80" }, true],
    ["a failed command", ["docker run -d -p 80:80 unknown"], NONE, "lab.md:7: .*status 125"],
    ["a missed expectation", ["true", "[1]"], NONE, "expected result"],
    ["an expected failure", ["iptables -A missing", "[1]"], NONE, true],
    ["a failed request", ["client$ curl -s 192.0.2.10"], NONE, true],
    ["a server that timeout ended", ["timeout 1 nc -l 80"], NONE, true],
    ["an error in the middle of a line", ["iptables --bad; true"], NONE, "iptables --bad"],
    [
      "an error in a script",
      ["sh -c 'docker run -d -p 80:80 unknown; echo done'", "[0]"],
      NONE,
      "unknown image",
    ],
    ["a script that cleans up first", ["iptables -D INPUT -j DROP; true"], NONE, true],
    ["a tolerated error", ["iptables -F missing || true"], NONE, true],
    ["a job that fails later", ["docker run -p 80:80 unknown &"], NONE, "unknown image"],
    ["a counterexample beside a doubt", [LISTEN, "iptables -A missing"], NONE, false],
    ["a sysctl that only tunes", ["sysctl -w net.core.netdev_max_backlog=5000"], NONE, true],
    ["Docker's API port", [daemon({ hosts: ["tcp://0.0.0.0:2375"] })], NONE, "hosts"],
    ["Docker's API port behind a firewall", [daemon({ hosts: ["tcp://0.0.0.0:2375"] }), DENY], NONE, true],
    ["harmless daemon settings", [daemon({ hosts: ["fd://"], "live-restore": true })], NONE, true],
    ["direct routing", [daemon({ "allow-direct-routing": true })], NONE, "allow-direct-routing"],
    ["a guessed listener", ["docker run -d -p 81:81 redis"], NONE, "81/tcp.*guessed"],
    ["an image without ports", ["docker run -d -p 81:81 portless"], NONE, "guessed"],
    ["a default port", ["docker run -d -p 80:6379 redis"], { onlyOpen: "80/tcp", ...WEB }, true],
    ["a default port that was moved", ["docker run -d -e PGPORT=81 -p 80:5432 postgres"], WEB, "name 81"],
    ["a moved port is still published", ["docker run -d -e PGPORT=81 -p 80:5432 postgres"], NONE, false],
    ["a default port that is named", ["docker run -d -e PGPORT=5432 -p 80:5432 postgres"], WEB, true],
    [
      "the port of another server",
      ["docker run -d -e CACHE_HOST=db -e CACHE_PORT=81 -p 80:80 drupal"],
      WEB,
      true,
    ],
    ["known listeners", ["docker run -d -p 81:81 declared", "docker run -d -p 82:82 nginx"], NONE, true],
    ["a container's own address", ["docker run -d redis"], { from: "server", onlyOpen: "6379" }, true],
    ["defaults on the host network", ["docker run -d --network host redis"], { onlyOpen: "6379" }, true],
    [
      "a moved port on the host network",
      ["docker run -d --network host -e PGPORT=81 postgres"],
      { onlyOpen: "5432" },
      " 81/tcp",
    ],
    [
      "a mounted configuration",
      ["docker run -d --network host -v /tmp:/etc/redis redis"],
      { onlyOpen: "6379" },
      "guessed",
    ],
    ["a crashed container", ["docker run -d -p 80:80 alpine false", DENY], NONE, " 80/tcp.*exited"],
    ["a crashed container on loopback", ["docker run -d -p 127.0.0.1:80:80 alpine false"], NONE, true],
    ["a finished container", ["docker run -d -p 80:80 alpine true"], NONE, true],
    ["a stopped container", ["docker run -d --name aa -p 80:80 whoami", "docker stop aa"], NONE, true],
    ["a guessed task", [`${SWARM} -p 81:81 redis`, "sleep 5"], CLUSTER, "81/tcp.*guessed"],
    ["a task that cannot start", [`${SWARM} -p 80:80 unknown`, DENY], CLUSTER, "no running task"],
    [
      "a task with a host port",
      [`${SWARM} -p mode=host,published=80,target=80 unknown`],
      CLUSTER,
      "a task of app",
    ],
    ["a task without ports", [`${SWARM} unknown`], CLUSTER, true],
    ["a pod that cannot start", [pod("unknown"), NODE_PORT], CLUSTER, "30080/tcp"],
    ["its port, if listed", [pod("unknown"), NODE_PORT], { onlyOpen: "8472,10250,30080/tcp" }, true],
    ["the port of kubelet", [service({})], { onlyOpen: "8472" }, "10250/tcp"],
    ["its port, if required", [pod("unknown"), NODE_PORT], { ...WEB, open: "30080/tcp" }, "not started"],
    [
      "its port, if dropped before DNAT",
      [pod("unknown"), NODE_PORT, "iptables -t raw -A PREROUTING -j DROP"],
      NONE,
      true,
    ],
    ["its external IP", [pod("unknown"), service({ externalIPs: ["192.0.2.10"] })], CLUSTER, " 80/tcp"],
    ["its cluster IP", [pod("unknown"), service({})], CLUSTER, true],
    [
      "its host port",
      [pod("unknown", { ports: [{ containerPort: 80, hostPort: 81 }] }, { nodeSelector: { a: "b" } })],
      CLUSTER,
      "81/tcp",
    ],
    [
      "an assumed server",
      [pod("unknown", { ports: [{ containerPort: 80 }] }), NODE_PORT],
      { ...WEB, open: "30080/tcp" },
      "guessed",
    ],
    ["its host network", [pod("unknown", {}, { hostNetwork: true })], CLUSTER, "ErrImagePull"],
    ["a service without pods is published", [NODE_PORT], CLUSTER, "no task"],
    ["a service without pods is not open", [NODE_PORT], { ...WEB, open: "30080/tcp" }, false],
    ["a guessed pod", [pod("redis"), NODE_PORT], CLUSTER, "guessed"],
    ["a network policy opens nothing", [POLICY], CLUSTER, true],
    [
      "a network policy may close",
      [pod("whoami"), NODE_PORT, POLICY],
      { ...WEB, open: "30080/tcp" },
      "NetworkPolicy",
    ],
    ["an address that nobody has", ["true"], { to: "server,192.0.2.99", ...NONE }, "192.0.2.99"],
    ["an address without a route", ["true"], { to: "198.51.100.1", ...NONE }, "198.51.100.1"],
    ["a machine that is off", ["lab$ crash server"], { to: "192.0.2.10", ...NONE }, "no running machine"],
    [
      "an isolated container",
      ["docker run -d --name aa --network none whoami"],
      { from: "server/aa", to: "192.0.2.99", ...NONE },
      true,
    ],
    ["a machine without a route to it", ["client$ ip route flush dev eth0"], NONE, true],
    [
      "a blocked address beside a subnet",
      ["client$ iptables -A OUTPUT -d 192.0.2.99 -j DROP"],
      { to: "192.0.2.0/28,192.0.2.99", ...NONE },
      true,
    ],
    ["a port that is open only at this hour", [LISTEN, DENY, hours("00:00")], NONE, false],
    [
      "a required port at every other machine",
      [LISTEN, `gateway$ ${LISTEN}`, "docker ps"],
      { open: "80/tcp" },
      true,
    ],
    [
      "a required port of a container",
      ["docker run -d whoami"],
      { ...WEB, from: "server", to: "172.17.0.2" },
      true,
    ],
    [
      "an expected error message",
      ["iptables -D INPUT 1; true", "iptables: Index of deletion too big."],
      NONE,
      true,
    ],
    ["a pasted command that cannot run", ["root@server:~# firewall-cmd --reload"], NONE, "could not run"],
    [
      "a running pod behind a firewall",
      [pod("whoami"), NODE_PORT, "iptables -I FORWARD -j DROP"],
      CLUSTER,
      true,
    ],
    ["an idle host network behind a firewall", [pod("unknown", {}, { hostNetwork: true }), DENY], NONE, true],
    ["an external IP without pods", [service({ externalIPs: ["192.0.2.10"] })], CLUSTER, "no task"],
    [
      "an idle cluster IP, from inside",
      [pod("unknown"), service({ clusterIP: "10.96.0.80" }), "ip route replace default via 192.0.2.2"],
      { from: "server", to: "10.96.0.80", open: "80/tcp" },
      "not started",
    ],
    [
      "a host port without replicas",
      [`${SWARM} --replicas 0 -p mode=host,published=80,target=80 whoami`],
      CLUSTER,
      "no task",
    ],
    [
      "a virtual IP with default ports",
      [OVERLAY, "docker service create -q --network net redis"],
      TO_VIP,
      true,
    ],
    [
      "an idle virtual IP",
      [OVERLAY, "docker service create -d --network net unknown"],
      TO_VIP,
      "not started",
    ],
    ["a crashed container with a random port", [CRASH.replace("80:", "")], NONE, "exited"],
    ["a crashed container's port, in use", [CRASH, "sleep 1", LISTEN], WEB, true],
    [
      "a task that no node accepts",
      [`${SWARM} -p 80:80 --constraint node.role==worker whoami`],
      CLUSTER,
      "no running task",
    ],
    [
      "an idle port behind a gateway",
      [CRASH, forward("tcp --dport 81 -j DNAT --to 192.0.2.10:80")],
      { to: "gateway", ...NONE },
      "81/tcp",
    ],
    [
      "another protocol through the gateway",
      [CRASH, forward("udp --dport 81 -j DNAT --to 192.0.2.10")],
      { to: "gateway", ...NONE },
      true,
    ],
    [
      "all ports through the gateway",
      [CRASH, "docker run -d --network host redis", forward("tcp -j DNAT --to 192.0.2.10")],
      { to: "gateway", onlyOpen: "80,6379" },
      true,
    ],
    [
      "a server with another configuration",
      ["docker run -d -p 81:81 nginx nginx -c /app.conf"],
      NONE,
      "guessed",
    ],
    ["one of several ports is named", ["docker run -d -e SSH_PORT=81 -p 80:3000 gitea/gitea"], WEB, true],
    ["a time match without a listener", [DENY, hours("08:00")], NONE, true],
    [
      "a time match before a guessed listener",
      ["docker run -d --network host -e PORT=80 redis", DENY, hours("08:00")],
      NONE,
      "80/tcp",
    ],
    ["a required port that closes at night", [LISTEN, DENY, hours("00:00")], WEB, "time"],
    ["a connection limit", [LISTEN, CONNLIMIT], { onlyOpen: "80", ...WEB }, true],
    ["Docker's API port closes nothing", [LISTEN, daemon({ hosts: ["tcp://0.0.0.0:2375"] })], WEB, true],
    [
      "a guessed pod behind a cluster IP",
      [pod("redis"), service({ clusterIP: "10.96.0.80" }), "ip route replace default via 192.0.2.2"],
      { from: "server", to: "10.96.0.80", ports: "80", protocol: "tcp", ...NONE },
      "guessed",
    ],
    [
      "a range forwarded to a guessed listener",
      [
        "docker run -d redis",
        "iptables -I FORWARD -j ACCEPT; iptables -t raw -F; iptables -t nat -I PREROUTING -p tcp --dport 80:89 -j DNAT --to 172.17.0.2",
      ],
      NONE,
      "80-89/tcp.*guessed",
    ],
    ["a late listener", [LATE], NONE, " 80/tcp.*has not run `nc -lk 80`"],
    ["a late listener on a listed port", [LATE], { onlyOpen: "80" }, true],
    ["a late listener behind a firewall", [LATE, DENY], NONE, true],
    ["a late listener that has started", [LATE, "sleep 61"], WEB, true],
    ["a late listener in a script", ["printf 'sleep 60\\nnc -l 80\\n' > s; sh s &"], NONE, "has not run"],
    [
      "a late listener in a container",
      ["docker run -d -p 81:80 alpine sh -c 'sleep 60 && nc -l -p 80'"],
      NONE,
      "81/tcp.*has not run",
    ],
    [
      "a late change of the rules",
      [LISTEN, DENY, "sleep 60 && iptables -P INPUT ACCEPT &"],
      NONE,
      "has not run",
    ],
    ["a loop that only observes", ["while true; do sleep 5; date; ss -l; done &"], NONE, true],
    ["a server on loopback", ["docker run -d -p 80:6379 redis --bind 127.0.0.1"], WEB, "loopback"],
    ["a server on all addresses", ["docker run -d -p 80:6379 redis --bind 0.0.0.0"], WEB, true],
    ["a proxy without a server", [PROXIED, "docker run -d -p 80:81 whoami"], WEB, "proxy"],
    ["a proxy with a server", [PROXIED, "docker run -d -p 80:80 whoami"], WEB, true],
    ["a probe of a closed port", [probed(81), NODE_PORT], { ...WEB, open: "30080/tcp" }, "not started"],
    ["a probe of a named port", [probed("web"), NODE_PORT], { ...WEB, open: "30080/tcp" }, true],
    ["a privileged init container", [init({ capabilities: { add: ["NET_ADMIN"] } })], CLUSTER, "privileged"],
    ["an ordinary init container", [init({})], CLUSTER, true],
    ["rules that load at boot", [atBoot("-A INPUT -j DROP")], NONE, true],
    ["rules that fail at boot", [atBoot("-A MISSING -j DROP")], NONE, "failed.*at the boot"],
    [
      "rules at boot that are not modelled",
      [atBoot("-A INPUT -m osf --genre Linux -j DROP")],
      NONE,
      "at the boot of server",
    ],
    ["a failure's own message", ["docker run -d unknown"], NONE, "status 125 .*unknown image"],
    [
      "a stopped guess",
      ["docker run -d --name aa --network host -e PORT=81 redis", "docker stop aa"],
      NONE,
      true,
    ],
    [
      "rejected egress",
      ["iptables -A OUTPUT -j REJECT"],
      { from: "server", to: "192.0.2.99", ...NONE },
      true,
    ],
    ["an idle port that is closed, if listed", [CRASH], { onlyOpen: "80/tcp" }, true],
    [
      "a server on the host's loopback",
      ["docker run -d --network host redis --bind 127.0.0.1"],
      NONE,
      "loopback",
    ],
    [
      "the port of a database",
      ["docker run -d -e GF_DATABASE_PORT=3306 -p 80:3000 grafana/grafana"],
      WEB,
      true,
    ],
    ["a subnet", ["true"], { to: "192.0.2.0/24", ...NONE }, true],
    ["blocked egress", [MUTE], { from: "server", to: "192.0.2.99", ...NONE }, true],
    [
      "a port forwarded out of the lab",
      [
        "sysctl -w net.ipv4.ip_forward=1",
        "iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to 192.0.2.99",
      ],
      NONE,
      "forwards 80/tcp",
    ],
  ])("%s", (_, commands, options, expected) => {
    const result = labOf(join(...commands)).reach({ from: "client", ...options });
    expectVerdict(result, reachText(result), expected);
  });

  test("a block without prompts is a doubt", () => {
    const source =
      "---\nsegments: { lan: { subnet: 192.0.2.0/24 } }\nmachines: { a: { lan: 192.0.2.1 }, b: { lan: 192.0.2.2 } }\n---\n~~~console\na$ true\n~~~\n~~~sh\nnc -lk 80 &\n~~~\n";
    const result = createLab({ source }).reach({ from: "a", ...NONE });
    expectVerdict(result, reachText(result), "the block did not run");
  });

  test.each([
    [[NODE_PORT], "start a task"],
    [[pod("unknown"), NODE_PORT], "make it start"],
  ])("an idle service has its own remedy: %#", (commands, remedy) => {
    expect(labOf(join(...commands)).reach({ from: "client", ...CLUSTER }).doubts[0].remedy).toContain(remedy);
  });

  test("a job that has just started is a doubt", () => {
    const lab = labOf("true");
    lab.shell("server", LISTEN);
    expect(lab.reach({ from: "client", ...NONE }).doubts[0].remedy).toBe("let the lab wait first");
  });

  test("a failure says where the request ended", () => {
    const result = labOf("iptables -A missing").reach({ from: "client", ...WEB, to: "server,192.0.2.99" });
    expect(result.assertions?.failed.join()).toMatch(/is closed at server.*leaves the lab at client/);
    expect([result.notes, result.shadowed]).toEqual([[], undefined]);
  });

  test("a listing reports a failed command", () => {
    const { ok, notes } = labOf("iptables -A missing").reach({ from: "client" });
    expect([ok, notes]).toEqual([true, [expect.stringContaining("failed with status 1")]]);
  });
});

describe("diff", () => {
  const backend = (name: string) => `docker run -d --name ${name} -p 80:80 whoami`;
  const GUESSED = "docker run -d --name db -p 81:81 redis";
  const TWO = [LISTEN, "nc -lk 81 > /dev/null &"];

  test.each<[string, string[], string[], boolean | string]>([
    ["another rule with the same effect", [DENY], ["iptables -A INPUT -j DROP"], true],
    ["another backend", [backend("aa")], [backend("bb")], false],
    [
      "another port of the backend",
      TWO,
      [...TWO, "iptables -t nat -A PREROUTING -p tcp --dport 80 -j REDIRECT --to-ports 81"],
      false,
    ],
    ["a lost reply", [LISTEN], [LISTEN, MUTE], false],
    ["a failure before", ["iptables -A missing"], ["true"], "status 1"],
    ["a failure after", ["true"], ["iptables -A missing"], "status 1"],
    ["other hours", [LISTEN, DENY, hours("08:00")], [LISTEN, DENY, hours("09:00")], "time"],
    ["the same connection limit", [LISTEN, CONNLIMIT], [LISTEN, CONNLIMIT], true],
    ["the same hours without a listener", [DENY, hours("08:00")], [DENY, hours("08:00")], true],
    ["other hours of an open port", [LISTEN, DENY, hours("00:00")], [LISTEN, DENY, hours("01:00")], "time"],
    [
      "the same hours",
      [LISTEN, DENY, hours("08:00")],
      [LISTEN, DENY, "iptables -A INPUT -p udp -j DROP", hours("08:00")],
      true,
    ],
    [
      "the same hours with another rule behind them",
      [LISTEN, DENY, hours("00:00"), "iptables -A INPUT -p tcp --dport 80 -j ACCEPT"],
      [LISTEN, DENY, hours("00:00")],
      "time",
    ],
    ["the same hours in nftables", [LISTEN, nftHours("08:00")], [LISTEN, nftHours("08:00")], true],
    ["other hours in nftables", [LISTEN, nftHours("08:00")], [LISTEN, nftHours("09:00")], "time"],
    [
      "another limit that opens",
      [LISTEN, DENY, CONNLIMIT.replace("DROP", "ACCEPT")],
      [LISTEN, DENY, CONNLIMIT.replace("9 -j DROP", "1 -j ACCEPT")],
      "connlimit",
    ],
    ["a new late listener", ["true"], [LATE], "has not run"],
    ["the same guess", [GUESSED], [GUESSED], true],
    ["another guess", [GUESSED], [GUESSED.replace("-p", "-e PORT=81 -p")], "guessed"],
    ["a new container that crashes", ["docker ps"], ["docker run -d -p 80:80 alpine false"], "exited"],
    ["a new network policy", ["kubectl get pods"], [POLICY], "NetworkPolicy"],
    ["a deleted network policy", [POLICY], [POLICY, "kubectl delete networkpolicy app"], "NetworkPolicy"],
    ["an edited network policy", [POLICY], [POLICY.replace("{}", '{},"ingress":[{}]')], "NetworkPolicy"],
    ["a new connection limit", [LISTEN], [LISTEN, CONNLIMIT], "connlimit"],
    [
      "a change seen from another address",
      ["true"],
      [LISTEN, "client$ ip addr flush eth0; ip addr add 192.0.2.3/24 dev eth0"],
      false,
    ],
    ["the same network policy", [POLICY], [POLICY], true],
  ])("%s", (_, before, after, expected) => {
    const result = labOf(join(...before)).diff(labOf(join(...after)), { from: "client", to: "server" });
    expectVerdict(result, diffText(result), expected);
  });

  test("an address that only one side has is compared", () => {
    const result = labOf("true").diff(labOf("ip addr add 192.0.2.99/24 dev eth0"), {
      from: "client",
      to: "192.0.2.99",
    });
    expect(result).toMatchObject({ verdict: "false", doubts: [], notes: [] });
  });

  test("other hours of a route out of the lab", () => {
    const [before, after] = ["08:00", "09:00"].map((start) =>
      labOf(hours(start).replace("INPUT", "OUTPUT").replace("ACCEPT", "DROP")),
    );
    const result = before.diff(after, { from: "server", to: "192.0.2.0/24" });
    expect(result.doubts.map(({ what }) => what).join()).toContain("(time)");
    expect(result.notes).toEqual([expect.stringContaining("not examined (time)")]);
  });

  test.each([
    ["stopped at its limit", { onProgress: () => false }],
    ["192.0.2.99", { to: "192.0.2.99" }],
  ])("an incomplete search: %s", (expected, options) => {
    const lab = labOf("for i in $(seq 70); do iptables -A INPUT -p tcp --dport $i -j DROP; done");
    const result = lab.diff(lab, { from: "client", ...options });
    expectVerdict(result, diffText(result), expected);
  });
});

test("each verdict has its exit status", () => {
  expect(VERDICT_STATUS).toEqual({ true: 0, false: 1, undecided: 2 });
});

test("diff says whether a port was opened or lost, and for which sources", () => {
  const [closed, open, partly] = ["true", LISTEN, "iptables -A INPUT -s 192.0.2.5 -j DROP"].map(labOf);
  const changes = [
    [closed, open],
    [open, closed],
    [partly, closed],
  ].map(([before, after]) =>
    before
      .diff(after, { from: "client", to: "server", protocol: "tcp", source: "192.0.2.4/31" })
      .changes.map(({ change, sources }) => `${change} ${sources}`),
  );
  expect(changes).toEqual([
    ["opened 192.0.2.4-192.0.2.5"],
    ["lost 192.0.2.4-192.0.2.5"],
    ["changed 192.0.2.5"],
  ]);
});

test.each([{ protocol: "udp" }, { ports: "22" }] as const)("--open rejects a port outside %o", (scope) => {
  expect(() => labOf("true").reach({ from: "client", ...WEB, ...scope })).toThrow("80/tcp is not examined");
});

describe("a dump", () => {
  const DUMP = readFileSync(new URL("../../truth/docker-29/worker.dump", import.meta.url), "utf8");
  const QUERY = { from: "client", to: "server", ports: "81" };
  const imported = (dump: string) =>
    createLab({
      files: { dump },
      topology: {
        segments: { lan: { subnet: "192.168.200.0/24" } },
        machines: { client: { lan: "192.168.200.1" }, server: { import: "dump" } },
      },
    });

  test("that no probe reaches is not safe", () => {
    const lab = imported(DUMP);
    expect(lab.reach({ ...QUERY, to: "any", ...NONE }).verdict).toBe("true");
    lab.shell("client", "ip route flush dev eth0");
    const result = lab.reach({ ...QUERY, ...NONE });
    expectVerdict(result, reachText(result), "no probe from client arrived at server");
  });

  test("without sockets equals only itself", () => {
    const partial = DUMP.replace(/^@section sockets\n[^@]*/m, "");
    expect(imported(partial).diff(imported(partial), QUERY).verdict).toBe("true");
    const result = imported(partial).diff(imported(partial.replace(/\[\d+:\d+\]/, "[7:7]")), QUERY);
    expectVerdict(result, diffText(result), "the dump is incomplete");
  });
});
