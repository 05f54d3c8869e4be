/** Faults whose symptom is on another machine than their cause. */
import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { notesOf } from "../../../src/inspect/fix/remedy.ts";
import { officesLab, swarmLab } from "../../report/labs.ts";
import { apply, faultsOf, printed, started } from "./remedies.ts";

const labOf = (front: string, commands: readonly string[], blocks = "") =>
  `---\n${front}\n---\n${blocks}\n\`\`\`console\n${commands.join("\n")}\n\`\`\`\n`;

/** Applies the first remedy of each cause until the request works. Returns the causes, and all that they print. */
function chain(source: string, machine: string, request: string) {
  const live = started(source);
  const [causes, text]: string[][] = [[], []];
  for (let [fault] = faultsOf(live, machine, request); fault; [fault] = faultsOf(live, machine, request)) {
    causes.push(`${fault.code} on ${fault.machine}`);
    text.push(
      fault.message,
      ...fault.evidence,
      ...fault.remedies.flatMap((one) => [...printed(one), ...notesOf(one)]),
    );
    if (fault.remedies.length === 0 || causes.length > 3)
      return { causes: [...causes, "no fix"], text: text.join("\n") };
    apply(live, fault.remedies[0]);
  }
  return { causes, text: text.join("\n") };
}

const SITE = `segments:
  lan: { subnet: 10.5.0.0/24 }
  uplink: { subnet: 198.51.100.0/24 }
  dc: { subnet: 203.0.113.0/24 }
machines:
  edge: { lan: 10.5.0.1, uplink: 198.51.100.2, forward: true }
  inet: { uplink: 198.51.100.1, dc: 203.0.113.1, forward: true }
  hub: { dc: 203.0.113.10, ENGINE }
  far: { lan: 10.5.0.10, ENGINE }
  pc: { dc: 203.0.113.99 }
tunnels:
  wg0:
    type: wireguard
    peers: { hub: 10.99.0.1/24, far: 10.99.0.2/24 }
    endpoints: { hub: "203.0.113.10:51820" }`;
const PINNED = "docker service create -d --name web -p 80:80 --constraint node.hostname==";

describe("a node that is down", () => {
  const site = (...faults: string[]) =>
    labOf(SITE.replaceAll("ENGINE", "docker: true"), [
      "edge$ ip route add default via 198.51.100.1",
      "edge$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
      "lab$ wait 30s",
      "hub$ docker swarm init --advertise-addr 10.99.0.1",
      "hub$ docker swarm join-token -q worker\n<token>",
      "far$ docker swarm join --token <token> --advertise-addr 10.99.0.2 10.99.0.1:2377",
      `hub$ ${PINNED}far whoami`,
      "lab$ wait 10s",
      ...faults,
    ]);

  test.each([
    [
      ["lab$ crash edge", "lab$ boot edge"],
      ["no-route on edge", "nat-no-mapping on edge"],
    ],
    [["edge$ iptables -t nat -F; conntrack -F"], ["nat-no-mapping on edge"]],
    [["lab$ cut uplink edge"], ["link-down on edge"]],
    [["edge$ sysctl -w net.ipv4.ip_forward=0"], ["forwarding-off on edge"]],
    [["edge$ iptables -P FORWARD DROP"], ["firewall on edge"]],
    [["hub$ iptables -I INPUT -p udp --dport 51820 -j DROP"], ["firewall on hub"]],
    [["far$ ip route del default"], ["no-route on far"]],
  ])("is followed to %j", (faults, expected) => {
    const { causes, text } = chain(site(...faults, "lab$ wait 60s"), "pc", "curl -fsS -m 2 203.0.113.10");
    expect(causes).toEqual(expected);
    expect(text).not.toMatch(/\$ docker/);
  });

  test("is followed by a load that ends after the outage", () => {
    const at = ["2s edge$ ip route del default", "70s edge$ ip route add default via 198.51.100.1"];
    const lab = createLab({ source: site() });
    const { outages } = lab.load({ url: "http://203.0.113.10/", from: "pc", rate: 2, duration: "120s", at });
    expect(outages[0].causes[0]).toMatchObject({ code: "no-route", machine: "edge" });
  });
});

test("no fix removes a constraint, not even by a rollback", () => {
  const setup = [
    `n1$ ${PINNED}n2 whoami`,
    "n1$ docker service update -d --constraint-add node.labels.ssd==yes web",
    "lab$ wait 20s",
  ];
  const [{ message, remedies }] = faultsOf(started(swarmLab(setup)), "pc", "curl -fsS -m 2 192.168.5.1");
  expect(message).toContain("node.labels.ssd==yes");
  expect(remedies.flatMap(printed).join()).not.toMatch(/constraint|rollback/);
});

test("a new target keeps the service's other published ports", () => {
  const live = started(
    swarmLab(["n1$ docker service create -d --name web -p 80:81 -p 8080:81 whoami", "lab$ wait 10s"]),
  );
  apply(live, faultsOf(live, "pc", "curl -fsS -m 2 192.168.5.1")[0].remedies[0]);
  for (const port of [80, 8080])
    expect(live.shell("pc", `curl -fsS -m 2 192.168.5.1:${port}`).status).toBe(0);
});

const HOME = `segments:
  lan: { subnet: 192.168.7.0/24 }
  net: { subnet: 203.0.113.0/24 }
machines:
  box: { lan: 192.168.7.1, net: 203.0.113.1, BOX }
  vps: { net: 203.0.113.20, forward: true }
  pc: { net: 203.0.113.99 }
  srv: { lan: 192.168.7.11, docker: true }
  tv: { lan: 192.168.7.60 }
tunnels:
  wg0:
    type: wireguard
    peers: { vps: 10.66.0.1/24, srv: 10.66.0.2/24 }
    endpoints: { vps: "203.0.113.20:51820" }`;
const home = (box: string, ...commands: string[]) => labOf(HOME.replace("BOX", box), commands);

describe("a reply that leaves beside the tunnel", () => {
  const forward = [
    "vps$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 2000 -j DNAT --to 10.66.0.2:8080",
    "srv$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 0.0.0.0/0; docker run -d -p 8080:80 traefik/whoami",
    "srv$ ping -c 1 10.66.0.1",
  ];
  const strict =
    "box$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE; iptables -A FORWARD -m conntrack --ctstate INVALID -j DROP";
  test.each([
    ["translated", home("nat: home", ...forward)],
    ["dropped", home("forward: true", strict, "lab$ wait 6s", ...forward)],
  ])("and is %s there bypasses the port forward", (_, source) => {
    const { causes, text } = chain(source, "pc", "curl -fsS -m 2 203.0.113.20:2000");
    expect(causes).toEqual(["hairpin on vps"]);
    expect(text).not.toMatch(/Hairpin| -s /);
    expect(text).toContain("The return path is asymmetric");
  });
});

test("MASQUERADE takes an address that another machine has", () => {
  const source = home(
    "nat: home",
    "pc$ whoami --port 80 &",
    "srv$ ip addr flush dev eth0; ip addr add 192.168.7.60/24 dev eth0; ip addr add 192.168.7.11/24 dev eth0",
    "srv$ ip route replace default via 192.168.7.1 src 192.168.7.11; docker run -d --name cc nicolaka/netshoot sleep 1d",
    "srv$ ping -c 1 203.0.113.99",
    "tv$ ping -c 1 192.168.7.1",
  );
  const { causes, text } = chain(source, "srv", "docker exec cc curl -fsS -m 3 203.0.113.99");
  expect(causes).toEqual(["no-neighbour on srv"]);
  expect(text).toContain("192.168.7.60, which tv has too");
});

const PAIR = `segments:
  wan: { subnet: 203.0.113.0/24 }
machines:
  a: { wan: 203.0.113.1 }
  b: { wan: 203.0.113.2 }`;

describe("a fix holds no secret", () => {
  const key = (byte: number) => Buffer.alloc(32, byte).toString("base64");
  const wireguard = (name: string, own: number, peer: string) => [
    `${name}$ echo ${key(own)} > k; ip link add wg0 type wireguard; ip addr add 10.0.0.${own}/24 dev wg0`,
    `${name}$ wg set wg0 private-key k listen-port 51820 peer ${peer} allowed-ips 10.0.0.0/24 endpoint 203.0.113.${3 - own}:51820; ip link set wg0 up`,
  ];
  const publicKey = (byte: number) => `$(echo ${key(byte)} | wg pubkey)`;
  const b = wireguard("b", 2, publicKey(1));

  test.each([
    [
      "key-file",
      [
        ...wireguard("a", 1, publicKey(2)),
        ...b,
        `b$ echo ${key(3)} > p; wg set wg0 peer $(wg show wg0 peers) preshared-key p`,
      ],
    ],
    ["peer-key", [...wireguard("a", 1, key(2)), ...b]],
  ])("of WireGuard, but <%s>", (name, commands) => {
    const { causes, text } = chain(labOf(PAIR, commands), "a", "ping -c 1 -W 8 10.0.0.2");
    expect(causes).toEqual(["link-down on a"]);
    expect(text).toContain(`Replace <${name}> with`);
    for (const secret of [key(1), key(2), key(3), "meshwire"]) expect(text).not.toContain(secret);
  });

  test("of IPsec", () => {
    const ends = (from: number) => `src 203.0.113.${from} dst 203.0.113.${3 - from}`;
    const state = (from: number) =>
      `ip xfrm state add ${ends(from)} proto esp spi ${from}00 mode tunnel aead 'rfc4106(gcm(aes))' 0x${"c7".repeat(20)} 128`;
    const policy = (from: number, dir: string) =>
      `ip xfrm policy add ${ends(from)} dir ${dir} tmpl ${ends(from)} proto esp mode tunnel`;
    const commands = [
      `a$ ${[state(1), state(2), policy(1, "out"), policy(2, "in")].join("; ")}`,
      `b$ ${[state(2), policy(2, "out"), policy(1, "in")].join("; ")}`,
    ];
    const { causes, text } = chain(labOf(PAIR, commands), "a", "ping -c 1 -W 2 203.0.113.2");
    expect(causes).toEqual(["link-down on b"]);
    expect(text).toMatch(/ <key> 128\nReplace <key> with .* on a /);
  });
});

test("a low TTL is the fault of the sender", () => {
  const source = officesLab(["desk$ sysctl -w net.ipv4.ip_default_ttl=1"]);
  expect(chain(source, "desk", "curl -fsS -m 2 10.1.0.10").causes).toEqual(["no-route on desk"]);
});

const CLUSTER = `kubernetes: { control-plane: n1 }
segments:
  a: { subnet: 192.168.7.0/24 }
  b: { subnet: 192.168.8.0/24 }
machines:
  r: { a: 192.168.7.1, b: 192.168.8.1, forward: true }
  n1: { a: 192.168.7.11, kubernetes: true }
  n2: { b: 192.168.8.12, kubernetes: true }`;
const APP = `\`\`\`yaml app.yaml
apiVersion: v1
kind: Pod
metadata: { name: web, labels: { app: web } }
spec: { nodeSelector: { kubernetes.io/hostname: n2 }, containers: [{ name: c, image: traefik/whoami }] }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { clusterIP: 10.96.0.80, selector: { app: web }, ports: [{ port: 80 }] }
\`\`\``;
const DEPLOY = ["n1$ kubectl apply -f app.yaml", "lab$ wait 20s"];
const NO_FORWARDING = ["r$ sysctl -w net.ipv4.ip_forward=0", "lab$ wait 90s"];
const NEW_LEASE = [
  "n2$ ip addr add 10.244.7.0/32 dev flannel.1; ip addr del 10.244.1.0/32 dev flannel.1",
  "n1$ ip route del 10.244.1.0/24",
];

test.each([
  ["a lost node", [...DEPLOY, ...NO_FORWARDING], "forwarding-off on r"],
  ["a node that was lost before its pod", [...NO_FORWARDING, ...DEPLOY], "forwarding-off on r"],
  ["a deleted bridge", [...DEPLOY, "n2$ ip link del cni0"], "link-down on n2"],
  ["a new lease of flannel", [...DEPLOY, ...NEW_LEASE], "overlay-state on n2"],
])("Kubernetes: the cause of %s is found and removed", (_, commands, cause) => {
  expect(chain(labOf(CLUSTER, commands, APP), "n1", "curl -fsS -m 3 10.96.0.80").causes).toEqual([cause]);
});
