/** Tests behaviour that differs between Docker 28 and Docker 20.10. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const source = (profile: string): string =>
  `---\nprofile: ${profile}\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1, docker: true } }\n---\n`;

test.each([
  [
    "docker-28",
    '{"ID":"<id>","Image":"nginx:latest","Mode":"replicated","Name":"web","Ports":"","Replicas":"1/1"}\n',
  ],
  ["docker-20.10", "json\n"],
])("--format json in %s", (profile, wanted) => {
  const lab = createLab({ source: source(profile) });
  lab.shell("a", "docker swarm init; docker service create -d --name web nginx; sleep 5");
  const { stdout } = lab.shell("a", "docker service ls --format json");
  expect(stdout.replace(/(?<="ID":")\w+/, "<id>")).toBe(wanted);
  const { stdout: nodes } = lab.shell("a", "docker node inspect --format json self");
  expect(nodes.startsWith(profile === "docker-28" ? '[{"ID":' : "json\n")).toBe(true);
});

test("docker compose is rejected with a pointer to the same packet path", () => {
  const lab = createLab({ source: source("docker-28") });
  expect(() => lab.shell("a", "docker compose up -d")).toThrow("`docker network create NET`");
});

test("containers inherit the search list and options of the host's resolv.conf", () => {
  const lab = createLab({ source: source("docker-28") });
  const host = "search lab.test\\nnameserver 10.1.0.9\\noptions timeout:2\\n";
  lab.shell("a", `printf '${host}' > /etc/resolv.conf; docker network create n`);
  lab.shell(
    "a",
    "docker run -d --name own --network n busybox sleep 99; docker run -d --name old busybox sleep 99",
  );
  const file = (name: string): string =>
    lab.shell("a", `docker exec ${name} grep -v ^# /etc/resolv.conf`).stdout.replaceAll(/^\n/gm, "");
  expect(file("own")).toBe("nameserver 127.0.0.11\nsearch lab.test\noptions timeout:2 ndots:0\n");
  expect(file("old")).toBe("nameserver 10.1.0.9\nsearch lab.test\noptions timeout:2\n");
});

test("--dns-option applies, and ndots keeps single-label names from being forwarded", () => {
  const lab = createLab({ source: source("docker-28") });
  lab.shell("a", "echo nameserver 127.0.0.53 > /etc/resolv.conf; docker network create n");
  const run = (command: string) =>
    lab.shell("a", `docker run --rm --dns-option ndots:2 --network n ${command}`);
  expect(run("busybox tail -n +5 /etc/resolv.conf").stdout).toBe(`nameserver 127.0.0.11
options ndots:2

# Based on host file: '/etc/resolv.conf' (internal resolver)
# ExtServers: [host(127.0.0.53)]
# Overrides: [options]
# Option ndots from: override
`);
  expect(run("nicolaka/netshoot dig nosuch").stdout).toContain("status: NOERROR");
  expect(run("nicolaka/netshoot dig no.such").stdout).toContain("status: SERVFAIL");
});

test("docker run accepts several networks only in Docker 28", () => {
  const run = (profile: string) => {
    const lab = createLab({ source: source(profile) });
    lab.shell(
      "a",
      "docker network create --subnet 10.5.1.0/24 n; docker network create --subnet 10.5.2.0/24 m",
    );
    const args = "--network name=n,ip=10.5.1.7,alias=x --network m busybox ip -4 -o addr";
    const { stdout, stderr } = lab.shell("a", `docker run --rm ${args}`);
    return stderr + (stdout.match(/(?<=inet )10\.5[\d.]+/g) ?? []).join(" ");
  };
  expect(run("docker-28")).toBe("10.5.1.7 10.5.2.2");
  expect(run("docker-20.10")).toContain("Container cannot be connected to network endpoints: ");
});

test("a stack may contain jobs only in Docker 28", () => {
  const deploy = (profile: string) => {
    const lab = createLab({
      source: `${source(profile)}\`\`\`yaml s.yml\nversion: "3.8"\nservices:\n  once: { image: busybox, command: sleep 1, deploy: { mode: replicated-job, replicas: 2 } }\n\`\`\`\n`,
    });
    lab.shell("a", "docker swarm init");
    const { stderr } = lab.shell("a", "docker stack deploy -c s.yml s; sleep 15");
    return stderr + lab.shell("a", "docker service ls --format '{{.Mode}} {{.Replicas}}'").stdout;
  };
  expect(deploy("docker-28")).toContain("replicated job 0/2 (2/2 completed)\n");
  expect(deploy("docker-20.10")).toContain("Unknown mode: replicated-job\n");
});

const MODERN = `services:
  web:
    image: nginx
    restart: no
    build: { context: ., secrets: [x] }
    oom_score_adj: 200
    extra_hosts: ["db=10.9.9.9"]
    networks: { default: { driver_opts: { a.b: 1 } } }
    healthcheck: { test: "true", start_period: 30s, start_interval: 2s }
`;

test("a Compose file without a version is the newest in Docker 28 and 1.0 in Docker 20.10", () => {
  const deploy = (profile: string) => {
    const lab = createLab({ source: `${source(profile)}\`\`\`yaml s.yml\n${MODERN}\`\`\`\n` });
    lab.shell("a", "docker swarm init");
    const { stderr } = lab.shell(
      "a",
      `docker stack deploy ${profile === "docker-28" ? "-d" : ""} -c s.yml s; sleep 15`,
    );
    const ask = "docker service inspect s_web -f '{{json .Spec.TaskTemplate}}'";
    return { stderr, spec: () => JSON.parse(lab.shell("a", ask).stdout) };
  };
  const { stderr, spec } = deploy("docker-28");
  expect(stderr).toBe("Ignoring unsupported options: build, restart\n\n");
  expect(spec()).toMatchObject({
    ContainerSpec: {
      Hosts: ["10.9.9.9 db"],
      OomScoreAdj: 200,
      Healthcheck: { StartPeriod: 30e9, StartInterval: 2e9 },
    },
    Networks: [{ DriverOpts: { "a.b": "1" } }],
  });
  expect(deploy("docker-20.10").stderr).toBe("unsupported Compose file version: 1.0\n");
});

test.each([
  [
    "docker-28",
    "docker: Error response from daemon: failed to set up container networking: network no not found\n\nRun 'docker run --help' for more information\n",
    "Error response from daemon: container ID is not running\n",
  ],
  [
    "docker-20.10",
    "docker: Error response from daemon: network no not found.\n",
    "Error response from daemon: Container ID is not running\n",
  ],
])("%s reports a container that is not running", (profile, started, asked) => {
  const lab = createLab({ source: source(profile) });
  expect(lab.shell("a", "docker run -d --name cc --network no nginx").stderr).toBe(started);
  expect(lab.shell("a", "docker exec cc ip addr").stderr.replace(/\b[0-9a-f]{64}\b/, "ID")).toBe(asked);
});

test.each([
  ["docker-28", "eth0@if4 2"],
  ["docker-20.10", "eth0@if5 4"],
])("a container's veth has the expected interface indexes in %s", (profile, wanted) => {
  const lab = createLab({ source: source(profile) });
  lab.shell("a", "docker run -d --name cc busybox sleep 99");
  const { stdout } = lab.shell(
    "a",
    "docker exec cc ip link show eth0 | awk '{print $2, $1}' | tr -d : | head -1",
  );
  expect(stdout).toBe(`${wanted}\n`);
});

/** Packet counters recorded with iptables 1.8.13 on Linux 6.12. */
const POLICIES: [change: string, input: number, output: number][] = [
  ["iptables -A INPUT -s 1.2.3.4 -j DROP", 2, 2],
  ["iptables -N X", 4, 4],
  ["iptables -P OUTPUT ACCEPT", 6, 0],
  ["iptables -F INPUT", 8, 2],
  ["iptables -Z OUTPUT", 10, 0],
  [String.raw`printf '*filter\n-A INPUT -s 1.2.3.5 -j DROP\nCOMMIT\n' | iptables-restore -n`, 12, 2],
  [String.raw`printf '*filter\n:OUTPUT ACCEPT [9:90]\nCOMMIT\n' | iptables-restore -n`, 14, 0],
];

test("policy counters survive table changes unless the policy itself is set", () => {
  const lab = createLab({ source: source("docker-28") });
  lab.shell("a", "iptables -P INPUT ACCEPT; iptables -P OUTPUT ACCEPT");
  for (const [change, input, output] of POLICIES) {
    lab.shell("a", `ping -c 1 127.0.0.1; ${change}`);
    const { stdout } = lab.shell("a", "iptables-save -c -t filter | grep -E '^:(IN|OUT)PUT'");
    expect(stdout.match(/(?<=\[)\d+/g)?.map(Number), change).toEqual([input, output]);
  }
});

test.each([
  ["docker-28", " -use-listen-fd"],
  ["docker-20.10", ""],
])("a published port has two proxies in %s, one of them on [::]", (profile, more) => {
  const lab = createLab({ source: source(profile) });
  lab.shell("a", "docker run -d --name cc -p 8090:80 nginx");
  const proxy = (host: string) =>
    `/usr/sbin/docker-proxy -proto tcp -host-ip ${host} -host-port 8090 -container-ip 172.17.0.2 -container-port 80${more}\n`;
  expect(lab.shell("a", "ps -C docker-proxy -o args=").stdout).toBe(proxy("0.0.0.0") + proxy("::"));
  expect(lab.shell("a", "ss -ltnH | grep 8090").stdout.replaceAll(/ +/g, " ")).toBe(
    "LISTEN 0 4096 0.0.0.0:8090 0.0.0.0:*\nLISTEN 0 4096 [::]:8090 [::]:*\n",
  );
  lab.shell("a", "docker rm -f cc");
  expect(lab.shell("a", "ss -ltnH | grep -c 8090").stdout).toBe("0\n");
});

test("a veth created inside a container uses up a host interface index when it is removed", () => {
  const lab = createLab({ source: source("docker-28") });
  const numbers = () =>
    lab.shell("a", "docker network create n; docker run -d --name cc --network n nginx; ip link").stdout;
  expect(numbers()).toMatch(/^4: br-.*\n.*\n5: veth\w+@if2:/m);
  lab.shell("a", "docker rm -f cc; docker network rm n");
  expect(numbers()).toMatch(/^7: br-.*\n.*\n8: veth\w+@if2:/m);
});

test("Linux 6.12 shows when an IPsec state was last used", () => {
  const lab = createLab({ source: source("docker-28") });
  const ends = "src 10.1.0.1 dst 10.1.0.9";
  const key = `0x${"0123456789".repeat(4)}`;
  lab.shell(
    "a",
    `ip xfrm state add ${ends} proto esp spi 4097 reqid 7 mode transport aead 'rfc4106(gcm(aes))' ${key} 128
ip xfrm policy add ${ends} dir out tmpl ${ends} proto esp reqid 7 mode transport
ip neigh add 10.1.0.9 lladdr 02:00:00:00:00:09 dev eth0`,
  );
  const lastUsed = (): string => lab.shell("a", "ip xfrm state | grep lastused").stdout;
  expect(lastUsed()).toBe("");
  lab.shell("a", "ping -c 1 -W 1 10.1.0.9; sleep 60; ping -c 1 -W 1 10.1.0.9");
  expect(lastUsed()).toMatch(/^\tlastused \d{4}-\d\d-\d\d \d\d:01:\d\d\n$/);
});
