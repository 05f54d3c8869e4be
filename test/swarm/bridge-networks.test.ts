/** Each kind of bridge network compared with recordings of Docker 28.5.2 and 29.7.2: rules, ports and reachability. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const SOURCE = `---
profile: docker-28
segments: { lan: { subnet: 192.168.200.0/24 } }
machines: { client: { lan: 192.168.200.1 }, node: { lan: 192.168.200.12, docker: true } }
images: { whoami: { http: 80 } }
---
`;
const MODE = "com.docker.network.bridge.gateway_mode_ipv4";

function nodeWith(options: string, profile = "docker-28") {
  const lab = createLab({ source: SOURCE, profile });
  const node = (command: string): string => lab.shell("node", command).stdout;
  const rules = (): string[] => node("iptables-save | grep '^-A'").trim().split("\n");
  // The recorded machine had been part of a swarm.
  node("docker network create first");
  const before = rules();
  node(`docker network create -o com.docker.network.bridge.name=tbr ${options} tbr`);
  node("docker run -d --name t1 --network tbr -p 8091:80 whoami");
  return { lab, node, rules, before };
}

const KINDS = [28, 29].flatMap((release) =>
  readFileSync(`${import.meta.dirname}/fixtures/bridge-networks-${release}.txt`, "utf8")
    .trim()
    .split("\n\n")
    .map((kind) => kind.split("\n"))
    .map(([options, ...lines]) => [`docker-${release}`, options.slice(3), lines] as const),
);

test.each(KINDS)(
  "%s: docker network create %s has the recorded rules and ports",
  (profile, options, lines) => {
    const { node, rules, before } = nodeWith(options, profile);
    const ports = node("docker port t1").trim().split("\n").filter(Boolean);
    expect([...rules().filter((rule) => !before.includes(rule)), ...ports]).toEqual(lines);
    node("docker rm -f t1; docker network rm tbr");
    expect(rules()).toEqual(before);
  },
);

test.each([
  ["", { published: true, direct: false }],
  ["--internal", { published: false, direct: false }],
  [`-o ${MODE}=routed`, { published: false, direct: true }],
  [`-o ${MODE}=nat-unprotected`, { published: true, direct: true }],
])("the gateway mode determines how a client reaches a container: %s", (options, reached) => {
  const { lab, node } = nodeWith(options);
  const addr = node("docker inspect -f '{{.NetworkSettings.Networks.tbr.IPAddress}}' t1").trim();
  const answers = (at: string): boolean => lab.shell("client", `curl -s -m 1 ${at}`).status === 0;
  lab.shell("client", `ip route add ${addr}/32 via 192.168.200.12`);
  expect({ published: answers("192.168.200.12:8091"), direct: answers(addr) }).toEqual(reached);
});

test("an isolated network has no gateway, and its subnet is reused after removal", () => {
  const { lab, node } = nodeWith(`--internal -o ${MODE}=isolated`);
  const config = "docker network inspect -f '{{json .IPAM.Config}}' tbr";
  expect(node(config)).toBe('[{"Subnet":"172.19.0.0/16"}]\n');
  expect(node("ip addr show tbr")).not.toContain("inet ");
  expect(node("docker exec t1 ip route")).toBe("172.19.0.0/16 dev eth0 scope link  src 172.19.0.1 \n");
  node("docker rm -f t1; docker network rm tbr; docker network create tbr");
  expect(node(config)).toBe('[{"Subnet":"172.19.0.0/16","Gateway":"172.19.0.1"}]\n');
  const refused = (options: string): string => lab.shell("node", `docker network create ${options} x`).stderr;
  expect(refused(`-o ${MODE}=isolated`)).toBe(
    "Error response from daemon: gateway mode 'isolated' can only be used for an internal network\n",
  );
  expect(refused(`-o ${MODE}=foo`)).toBe(
    `Error response from daemon: failed to parse ${MODE} value: foo (unknown gateway mode foo)\n`,
  );
});

test("overlay subnets are reused immediately, but VNIs are not", () => {
  const lab = createLab({ source: SOURCE });
  const node = (command: string): string => lab.shell("node", command).stdout;
  node(
    "docker swarm init; for n in a b c; do docker network create -d overlay $n; done; docker network rm a b",
  );
  node("for n in d e f; do docker network create -d overlay $n; done");
  const shown = "{{(index .IPAM.Config 0).Subnet}} {{range .Options}}{{.}}{{end}}";
  expect(node(`docker network inspect -f '${shown}' c d e f`)).toBe(
    "10.0.3.0/24 4099\n10.0.1.0/24 4100\n10.0.2.0/24 4101\n10.0.4.0/24 4102\n",
  );
});

test("ports are published in container port order, and unspecified ones start at the ephemeral range", () => {
  const lab = createLab({ source: SOURCE });
  const ports = "-p 127.0.0.1:8092:80 -p 8093:53/udp -p 8094-8095:94-95 --expose 99 -P";
  lab.shell("node", `docker run -d --name t1 ${ports} whoami`);
  expect(lab.shell("node", "docker port t1 | grep -v ::").stdout).toBe(
    "53/udp -> 0.0.0.0:8093\n80/tcp -> 127.0.0.1:8092\n94/tcp -> 0.0.0.0:8094\n95/tcp -> 0.0.0.0:8095\n99/tcp -> 0.0.0.0:32768\n",
  );
  const opened = lab.shell("node", "iptables -t nat -S DOCKER | grep -o 'dport [0-9]*'").stdout;
  expect(opened).toBe("dport 8093\ndport 8092\ndport 8094\ndport 8095\ndport 32768\n");
});

const addressesOn = (node: (command: string) => string, bridge: string) =>
  node(`ip -o -4 addr show dev ${bridge}`).match(/[\d.]+\/\d+/g);

test.each([
  [
    ["172.20.0.1/24", "10.20.1.1/16"],
    ["172.20.0.1/24", "10.20.1.1/16"],
  ],
  [
    ["10.20.1.1/16", "172.20.0.1/24"],
    ["10.20.1.1/16", "172.20.0.1/24"],
  ],
  [
    ["172.20.0.1/24", "10.20.9.9/16"],
    ["172.20.0.1/24", "10.20.1.1/16"],
  ],
  [
    ["172.20.0.1/24", "172.21.0.1/24"],
    ["172.21.0.1/24", "10.20.1.1/16"],
  ],
  [["10.20.1.1/24"], ["10.20.1.1/16"]],
  [[], ["10.20.1.1/16"]],
])("a network that adopts a bridge with %j leaves %j", (before, after) => {
  const lab = createLab({ source: SOURCE });
  const node = (command: string): string => lab.shell("node", command).stdout;
  node(["ip link add tbr type bridge", ...before.map((cidr) => `ip addr add ${cidr} dev tbr`)].join("; "));
  node(
    "docker network create --subnet 10.20.0.0/16 --gateway 10.20.1.1 -o com.docker.network.bridge.name=tbr t",
  );
  expect(addressesOn(node, "tbr")).toEqual(after);
  node("systemctl restart docker");
  expect(addressesOn(node, "tbr")).toEqual(after);
});

test("the address of an existing docker0 becomes the gateway of its containers", () => {
  const lab = createLab({ source: SOURCE });
  const node = (command: string): string => lab.shell("node", command).stdout;
  node(
    "systemctl stop docker; ip addr flush dev docker0; ip addr add 10.5.0.7/24 dev docker0; systemctl start docker",
  );
  expect(addressesOn(node, "docker0")).toEqual(["10.5.0.7/24"]);
  expect(node("docker run --rm busybox ip route")).toContain("default via 10.5.0.7");
});
