/** Tests the causes that only an experiment finds, how sure `explain` is, and what its fixes open. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

/** A gateway between a LAN and the internet. */
const EDGE = `
segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, forward: true }
  srv: { lan: 10.1.0.10 }
  lb: { lan: 10.1.0.5, forward: true, gateway: 10.1.0.1 }
  out: { wan: 203.0.113.9 }
  other: { wan: 203.0.113.66 }`;
const WEB = "srv$ whoami --port 80 &";
const curl = (target: string) => `curl -sSf -m 2 ${target}`;

function explain(lines: string[], machine: string, command: string, topology = EDGE) {
  const source = `---${topology}\n---\n\`\`\`console\n${lines.join("\n")}\n\`\`\`\n`;
  const result = createLab({ source, run: false }).explain(machine, command);
  return {
    ...result,
    found: result.causes.map(({ code, machine, certainty }) => `${code} on ${machine}, ${certainty}`),
    steps: result.fix?.commands.map(({ machine, command }) => `${machine}$ ${command}`),
  };
}

test("finds a policy rule that misroutes a reply, and says where the fix is made permanent", () => {
  const { found, steps, facts, fix } = explain(
    [
      "out$ whoami --port 80 &",
      "gw$ ip route add default via 203.0.113.66 table 7; ip rule add pref 50 iif eth1 lookup 7",
    ],
    "srv",
    curl("203.0.113.9"),
  );
  expect(facts[0]).toMatch(/-> 203\.0\.113\.9:80: The request arrived, but the reply was dropped at other/);
  expect(facts.join("\n")).toMatch(/SYN ACK\n.* gw .*dropped at other/s);
  expect(found).toEqual(["no-route on gw, confirmed"]);
  expect(steps).toEqual(["gw$ ip rule add to 10.1.0.0/24 lookup main priority 49"]);
  expect(fix!.persistence).toEqual([expect.stringMatching(/^A restart of gw undoes the routing change/)]);
});

test("blames a too wide NAT rule, not the firewall that drops the translated packet", () => {
  const { found, steps } = explain(
    [
      WEB,
      "gw$ iptables -t nat -A POSTROUTING -j MASQUERADE",
      "srv$ iptables -A INPUT -p tcp ! -s 203.0.113.9 -j DROP",
    ],
    "out",
    curl("10.1.0.10"),
  );
  expect(found).toEqual(["firewall on gw, confirmed"]);
  expect(steps).toEqual(["gw$ iptables -t nat -I POSTROUTING 1 -d 10.1.0.0/24 -j RETURN"]);
});

test("finds an nftables rule that hides the client's address, although no packet is lost", () => {
  const { found } = explain(
    [
      WEB,
      "gw$ nft 'add table ip t; add chain ip t post { type nat hook postrouting priority 100; }; add rule ip t post masquerade'",
    ],
    "out",
    `${curl("10.1.0.10")} | grep 'RemoteAddr: 203.0.113.9'`,
  );
  expect(found).toEqual(["firewall on gw, confirmed"]);
});

test("does not blame a NAT rule that is needed", () => {
  const { found } = explain(
    [
      "out$ whoami --port 80 &",
      "gw$ iptables -t nat -A POSTROUTING -j MASQUERADE",
      "out$ iptables -A INPUT -s 203.0.113.1 -j DROP",
    ],
    "srv",
    curl("203.0.113.9"),
  );
  expect(found).toEqual(["firewall on out, suspected"]);
});

test("finds a bridge port without hairpin mode", () => {
  const { found, steps } = explain(
    [
      "lb$ modprobe br_netfilter; ip link add br0 type bridge; ip addr add 10.9.0.1/24 dev br0; ip link set br0 up",
      "lb$ ip netns add p; ip link add v type veth peer name e; ip link set e netns p; ip link set v master br0 up",
      "lb$ ip -n p addr add 10.9.0.2/24 dev e; ip -n p link set e up; ip -n p route add default via 10.9.0.1",
      "lb$ ip netns exec p whoami --port 80 &",
      "lb$ iptables -t nat -A PREROUTING -d 10.8.0.1 -j DNAT --to 10.9.0.2; iptables -t nat -A POSTROUTING -d 10.9.0.2 -j MASQUERADE",
    ],
    "lb",
    `ip netns exec p ${curl("10.8.0.1")}`,
  );
  expect(found).toEqual(["hairpin on lb, confirmed"]);
  expect(steps).toEqual(["lb$ bridge link set dev v hairpin on"]);
});

test("never sends a port to another program, and only suspects what it has not tested", () => {
  const { found, fix } = explain(
    [
      "srv$ whoami --port 5432 &",
      "gw$ iptables -t nat -A PREROUTING -i eth1 -p tcp --dport 80 -j DNAT --to 10.1.0.10:80",
    ],
    "out",
    curl("203.0.113.1"),
  );
  expect({ found, fix }).toEqual({ found: ["no-listener on srv, suspected"], fix: null });
});

test("withholds a change that works but forwards every port", () => {
  const { causes, fix } = explain(
    [
      WEB,
      "srv$ whoami --port 5432 &",
      "gw$ iptables -t mangle -A PREROUTING -i eth1 -j MARK --set-mark 1",
      "gw$ iptables -t nat -A PREROUTING -m mark --mark 1 -p tcp -j DNAT --to 203.0.113.1",
      "gw$ iptables -t nat -A PREROUTING -p tcp -d 203.0.113.1 -j DNAT --to 10.1.0.10",
    ],
    "out",
    curl("203.0.113.1"),
  );
  expect(fix).toBeNull();
  expect(causes[0].evidence.at(-1)).toMatch(/has a cost: it also exposes another service, 5432/);
});

test("admits the replies of all connections, and lists what that opens", () => {
  const { steps, fix } = explain(
    [
      "out$ whoami --port 80 &",
      "other$ whoami --port 8443 &",
      WEB,
      "gw$ iptables -A FORWARD -i eth1 -j DROP",
    ],
    "srv",
    curl("203.0.113.9"),
  );
  expect(steps).toEqual(["gw$ iptables -I FORWARD 1 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"]);
  const opened = fix!.opens.map(
    ({ sources, destinations, ports }) => `${sources} -> ${destinations}:${ports}`,
  );
  expect(opened).toContain("10.1.0.10 -> 203.0.113.66:8443");
  expect(opened.filter((text) => text.startsWith("203."))).toEqual([]);
});

test("removes a rule only if that opens nothing else", () => {
  const lines = [WEB, "srv$ iptables -A INPUT -p tcp --dport 80 -j DROP"];
  const pair =
    "\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { srv: { lan: 10.1.0.10 }, out: { lan: 10.1.0.9 } }";
  expect(explain(lines, "out", curl("10.1.0.10"), pair).steps).toEqual([
    "srv$ iptables -D INPUT -p tcp -m tcp --dport 80 -j DROP",
  ]);
  expect(explain(lines, "out", curl("10.1.0.10")).steps![0]).toMatch(
    /-I INPUT 1 -s 203\.0\.113\.0\/24 .* ACCEPT/,
  );
});

test.each([
  ["-g", "no-route on srv, confirmed", /does not have the virtual IP 10\.1\.0\.100/],
  ["-m", "no-route on srv, confirmed", /^lb translates the destination.* default route of srv/],
])("explains an IPVS real server (%s) that is not set up for its director", (method, cause, message) => {
  const director = `lb$ ip addr add 10.1.0.100/32 dev eth0; ipvsadm -A -t 10.1.0.100:80; ipvsadm -a -t 10.1.0.100:80 -r 10.1.0.10 ${method}`;
  const { found, causes } = explain([WEB, director], "out", curl("10.1.0.100"));
  expect(found).toEqual([cause]);
  expect(causes[0].message).toMatch(message);
});

const DOCKER = `
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { h: { lan: 10.1.0.11, docker: true } }
images: { resolver: { command: [dnsmasq, -k, --address=/a.test/192.0.2.7] } }`;

test("names the macvlan device that its host cannot reach", () => {
  const { causes, fix } = explain(
    [
      "h$ docker network create -d macvlan --subnet 10.1.0.0/24 -o parent=eth0 pub",
      "h$ docker run -d --network pub --ip 10.1.0.77 whoami",
    ],
    "h",
    "curl -sS -m 5 10.1.0.77",
    DOCKER,
  );
  expect(causes[0].message).toMatch(/macvlan device of eth0/);
  expect([fix, causes[0].advice]).toEqual([null, expect.stringContaining("an unused address")]);
});

test("names the source of a reply that the client discards", () => {
  const { causes } = explain(
    ["h$ docker run -d -p 54:53/udp resolver", "h$ docker run -d --name cc nicolaka/netshoot sleep 1d"],
    "h",
    "docker exec cc dig +tries=1 +time=1 -p 54 @10.1.0.11 a.test",
    DOCKER,
  );
  expect(causes[0].message).toMatch(/replies from 172\.17\.0\.1:54, but the client called 10\.1\.0\.11:54/);
});

const tunnel = (wan: string, gateway: string) => `
segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24${wan} } }
machines:
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, ${gateway} }
  home: { lan: 10.1.0.10 }
  vps: { wan: 203.0.113.9 }
tunnels:
  wg0: { type: wireguard, peers: { vps: 10.99.0.1/24, home: 10.99.0.2/24 }, endpoints: { vps: "203.0.113.9:51820" }, mtu: 1420 }`;

test("lowers the MTU of a WireGuard tunnel whose fragments are dropped", () => {
  const { steps } = explain(
    ["vps$ whoami --port 80 &"],
    "home",
    curl("'10.99.0.1/data?size=20000' -o /dev/null"),
    tunnel(", mtu: 1400", "nat: azure-nat"),
  );
  expect(steps).toEqual(["home$ ip link set wg0 mtu 1320", "vps$ ip link set wg0 mtu 1320"]);
});

const OUT = "out$ whoami --port 80 &";

test("reverts the line that broke the lab, and only the faulty part of it", () => {
  const { causes, found, steps } = explain(
    [
      OUT,
      "srv$ ip link set eth0 mtu 1400; ip route replace default via 10.1.0.77",
      "srv$ sysctl -w net.ipv4.tcp_sack=0",
    ],
    "srv",
    curl("203.0.113.9"),
  );
  expect(found).toEqual(["no-neighbour on srv, suspected"]);
  expect(causes[0]).toMatchObject({ line: 12, correction: { present: "default via 10.1.0.77 dev eth0" } });
  expect(steps).toEqual(["srv$ ip route replace default via 10.1.0.1 dev eth0"]);
});

test("finds a setting that no detector knows", () => {
  const { found, steps } = explain(
    [OUT, "gw$ tc qdisc add dev eth1 root netem delay 3s"],
    "srv",
    curl("203.0.113.9"),
  );
  expect(found).toEqual(["loss on gw, confirmed"]);
  expect(steps).toEqual(["gw$ tc qdisc del dev eth1 root"]);
});

test("blames the firewall to which a route leads, and keeps that route", () => {
  const { found, steps } = explain(
    [OUT, "lb$ iptables -P FORWARD DROP", "srv$ ip route add 203.0.113.0/24 via 10.1.0.5"],
    "srv",
    curl("203.0.113.9"),
  );
  expect(found[0]).toBe("firewall on lb, suspected");
  expect(steps?.join()).not.toContain("route del");
});

test("only suspects a firewall that admits other sources", () => {
  const { found, fix } = explain(
    [WEB, "srv$ iptables -A INPUT ! -s 10.1.0.5 -j DROP"],
    "out",
    curl("10.1.0.10"),
  );
  expect(found).toEqual(["firewall on srv, suspected"]);
  expect(fix!.verified).toBe(true);
});

test("does not take traffic out of a broken tunnel", () => {
  const gre = (key: number, local: number, remote: number) =>
    `ip tunnel add g mode gre local 203.0.113.${local} remote 203.0.113.${remote} key ${key}; ip link set g up`;
  const { found, fix } = explain(
    [WEB, `gw$ ${gre(1, 1, 9)}`, `out$ ${gre(2, 9, 1)}`, "out$ ip route add 10.1.0.0/24 dev g"],
    "out",
    curl("10.1.0.10"),
  );
  expect(found).toEqual(["link-down on gw, suspected", "link-down on out, suspected"]);
  expect(fix!.commands.map(({ command }) => command)).toContain(
    "ip link add g type gre remote 203.0.113.9 local 203.0.113.1 key 2",
  );
});

test.each([
  ["id 6 dstport 4789", "true", "link-down on srv, suspected; link-down on lb, suspected"],
  ["id 5 dstport 4789", "iptables -A INPUT -p udp -j DROP", "firewall on srv, confirmed"],
])("follows ARP into a VXLAN tunnel (%s, %s)", (settings, rule, cause) => {
  const vxlan = (options: string, own: number, remote: number) =>
    `ip link add vx type vxlan ${options} remote 10.1.0.${remote}; ip addr add 10.5.0.${own}/24 dev vx; ip link set vx up`;
  const lines = [WEB, `lb$ ${vxlan("id 5 dstport 4789", 5, 10)}`, `srv$ ${vxlan(settings, 10, 5)}; ${rule}`];
  expect(explain(lines, "lb", curl("10.5.0.10")).found.join("; ")).toBe(cause);
});

test("does not attach a client to a network that has another server", () => {
  const host =
    "\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { n1: { lan: 10.1.0.10, docker: true } }";
  const lines = [
    "n1$ docker network create back; docker network create front",
    "n1$ docker run -d --name app --network back whoami",
    "n1$ docker run -d --name box --network front nicolaka/netshoot sleep 1d",
  ];
  const request = `docker exec box ${curl("app")}`;
  expect(explain(lines, "n1", request, host).steps).toContain("n1$ docker network connect back box");
  const withDatabase = [...lines, "n1$ docker run -d --name db --network back postgres", "lab$ wait 5s"];
  expect(explain(withDatabase, "n1", request, host).steps?.[0]).toBe("n1$ docker network connect front app");
});

test("lists two rules of one firewall as two causes, and says why each is suspected", () => {
  const drop = (chain: string) => `srv$ iptables -A ${chain} -s 203.0.113.0/24 -j DROP`;
  const { causes } = explain([WEB, drop("PREROUTING -t raw"), drop("INPUT")], "out", curl("10.1.0.10"));
  expect(causes.map(({ message }) => /of (raw|filter)/.exec(message)![1])).toEqual(["raw", "filter"]);
  const suspected = { certainty: "suspected", doubt: expect.any(String) };
  expect(causes).toMatchObject([suspected, suspected]);
});

test("withholds a change that closes a working connection", () => {
  const lines = [
    WEB,
    "lb$ whoami --port 80 &",
    "gw$ iptables -t mangle -A PREROUTING -i eth1 -j MARK --set-mark 1",
    "gw$ iptables -t nat -A PREROUTING -m mark --mark 1 -p tcp --dport 81 -j DNAT --to 10.1.0.5:80",
    "gw$ iptables -t nat -A PREROUTING -m mark ! --mark 1 -p tcp --dport 80 -d 203.0.113.1 -j DNAT --to 10.1.0.10",
  ];
  const { causes, fix } = explain(lines, "out", curl("203.0.113.1"));
  expect(fix).toBeNull();
  expect(causes[0].evidence.at(-1)).toMatch(/has a cost: it closes 81\/tcp/);
});

test("warns if a fix repairs the replies of only one port", () => {
  const lines = [WEB, "srv$ whoami --port 81 &", "srv$ iptables -t raw -A OUTPUT -d 203.0.113.0/24 -j DROP"];
  const { fix } = explain(lines, "out", curl("10.1.0.10"));
  expect(fix?.warnings).toContainEqual(expect.stringMatching(/81\/tcp .* still gets no reply/));
});

test("changes no public host that the lab file leaves alone", () => {
  const deaf = EDGE.replace("113.9 ", "113.9, sysctl: { net.ipv4.icmp_echo_ignore_all: 1 } ");
  const { causes, fix } = explain([], "srv", "ping -c 1 -W 1 203.0.113.9", deaf);
  expect(fix).toBeNull();
  expect(causes[0].evidence.at(-1)).toMatch(/changes out, .* third party/);
});

test("does not route around a NAT instance", () => {
  const lines = [
    OUT,
    "lb$ iptables -t nat -A POSTROUTING -j MASQUERADE; iptables -P FORWARD DROP",
    "srv$ ip route add 203.0.113.0/24 via 10.1.0.5",
  ];
  expect(explain(lines, "srv", curl("203.0.113.9")).steps![0]).toMatch(/^lb\$ iptables/);
});

test("overrides none of Docker's isolation rules", () => {
  const lines = [
    "h$ docker network create --subnet 172.30.0.0/24 -o com.docker.network.bridge.enable_icc=false a",
    "h$ docker run -d --network a whoami; docker run -d --name cc --network a nicolaka/netshoot sleep 1d",
  ];
  const { causes, fix } = explain(lines, "h", `docker exec cc ${curl("172.30.0.2")}`, DOCKER);
  expect(fix).toBeNull();
  expect(causes[0].message).toMatch(/\(icc\) is off/);
});
