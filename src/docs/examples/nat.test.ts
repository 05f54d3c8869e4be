/** Tests NAT with single packets, in a tunnel, and with a connection. Run it with `npx vitest run`. */
import { createLab, createNetwork, ip, tcp, udp } from "meshwire";
import { expect, test } from "vitest";
import "meshwire/vitest";

function homeNetwork() {
  const net = createNetwork({ seed: 1 });
  const [lan, wan] = [net.addSegment("lan"), net.addSegment("wan")];
  const router = net.addHost("router");
  router.connect(lan, "10.1.0.1/24");
  router.connect(wan, "203.0.113.1/24");
  router.sysctl("net.ipv4.ip_forward", 1);
  router.iptables.restore(`
    *nat
    -A PREROUTING -d 203.0.113.1 -p tcp --dport 80 -j DNAT --to-destination 10.1.0.10:8080
    -A POSTROUTING -o eth1 -j MASQUERADE
    COMMIT
    *filter
    -A INPUT -i eth1 -j DROP
    COMMIT`);
  for (const [name, address] of Object.entries({ server: "10.1.0.10/24", laptop: "10.1.0.50/24" })) {
    const host = net.addHost(name);
    host.connect(lan, address);
    host.addRoute("default", { via: "10.1.0.1" });
  }
  net.addHost("internet").connect(wan, "203.0.113.9/24");
  net.at("server").listenTcp(8080);
  net.at("internet").listenTcp(443);
  return net;
}

const syn = (dst: string, dport: number) => ip({ dst }, tcp({ dport, flags: "S" }));

test.each([
  { from: "laptop", dst: "203.0.113.9", dport: 443, to: "internet", seen: { src: "203.0.113.1" } },
  {
    from: "internet",
    dst: "203.0.113.1",
    dport: 80,
    to: "server",
    seen: { src: "203.0.113.9", dport: 8080 },
  },
])("$from reaches $to through $dst:$dport", ({ from, dst, dport, to, seen }) => {
  const journey = homeNetwork().at(from).send(syn(dst, dport));
  expect(journey).toArriveAt(to, seen);
  expect(journey.replies[0]).toArriveAt(from, { src: dst, sport: dport });
});

test("other ports are closed to the internet", () => {
  const journey = homeNetwork().at("internet").send(syn("203.0.113.1", 22));
  expect(journey).toBeDropped({ at: "router", chain: "INPUT", rule: 1 });
});

test("hairpin NAT needs masquerading", () => {
  const net = homeNetwork();
  // The server replies directly, from an address that the laptop did not call.
  const [reply] = net.at("laptop").send(syn("203.0.113.1", 80)).replies;
  expect(reply).toBeDropped({ at: "laptop", reason: "NO_SOCKET" });

  net.at("router").iptables.append("POSTROUTING", "-t nat -s 10.1.0.0/24 -d 10.1.0.10 -j MASQUERADE");
  net.at("router").flushConntrack();
  const [fixed] = net.at("laptop").send(syn("203.0.113.1", 80)).replies;
  expect(fixed).toArriveAt("laptop", { src: "203.0.113.1", sport: 80 });
});

test("the eleventh connection finds no free port", () => {
  const net = homeNetwork();
  net.at("router").iptables.insert("POSTROUTING", "-t nat -o eth1 -p tcp -j MASQUERADE --to-ports 5000-5009");
  // Each connection needs its own source port. The default is always 40000.
  const connectFrom = (sport: number) =>
    net.at("laptop").send(ip({ dst: "203.0.113.9" }, tcp({ sport, dport: 443 })));
  for (let i = 0; i < 10; i++) expect(connectFrom(30000 + i)).toArriveAt("internet");
  expect(connectFrom(30010)).toBeDropped({ at: "router", reason: "CONNTRACK_CONFIRM" });
});

test("NAT between two nodes changes only the outer source of VXLAN", () => {
  const lab = createLab({
    topology: {
      segments: { west: { subnet: "10.1.0.0/24" }, east: { subnet: "10.2.0.0/24" } },
      machines: {
        n1: { west: "10.1.0.10" },
        gw: { west: "10.1.0.1", east: "10.2.0.1", forward: true },
        n2: { east: "10.2.0.10" },
      },
    },
  });
  lab.shell("gw", "iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE");
  for (const [own, peer] of [
    [1, 2],
    [2, 1],
  ]) {
    lab.shell(`n${own}`, `ip link add vx0 up type vxlan id 7 remote 10.${peer}.0.10 dstport 4789 nolearning`);
    lab.shell(`n${own}`, `ip addr add 10.0.0.${own}/24 dev vx0`);
  }
  lab.shell("n2", "whoami --udp 9999 &");

  const journey = lab.at("n1").send(ip({ dst: "10.0.0.2" }, udp({ dport: 9999 })));
  // Matchers see the inner packet of a tunnel. The outer header is in the hops.
  const outer = journey.hops.find(({ machine }) => machine === "gw")?.tunnel;
  expect([outer?.before.src, outer?.after.src]).toEqual(["10.1.0.10", "10.2.0.1"]);
  expect(journey).toArriveAt("n2", { src: "10.0.0.1" });
});

const source = `---
parameters:
  gateway: [home, aws-nat]
segments:
  lan: { subnet: 10.1.0.0/24 }
  wan: { subnet: 203.0.113.0/24 }
machines:
  app: { lan: 10.1.0.50 }
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, nat: <gateway> }
  db: { wan: 203.0.113.9 }
---`;

test.each([
  // After a reboot, the client's next segment gets the same port from this gateway.
  { gateway: "home", idle: "10m", afterIdle: true, afterReboot: true },
  { gateway: "aws-nat", idle: "5m", afterIdle: true, afterReboot: false },
  { gateway: "aws-nat", idle: "10m", afterIdle: false, afterReboot: false },
])(
  "a connection through $gateway meets $idle of silence, and a reboot",
  ({ gateway, idle, afterIdle, afterReboot }) => {
    const lab = createLab({ source, parameters: { gateway } });
    const listener = lab.at("db").listenTcp(5432);
    const client = lab.at("app").connectTcp("203.0.113.9", 5432);
    lab.wait("1s"); // `send` takes nothing during the handshake.
    const server = listener.accept()!;
    // A silent drop leaves the state ESTABLISHED, so test whether data arrives.
    const delivers = (): boolean => {
      if (client.state !== "ESTABLISHED") return false;
      client.send("query");
      lab.wait("10s");
      return server.state === "ESTABLISHED" && server.receive()?.length === 5;
    };
    expect(delivers()).toBe(true);

    lab.wait(idle);
    expect(delivers()).toBe(afterIdle);

    lab.shell("lab", "crash gw");
    lab.shell("lab", "boot gw");
    lab.wait("1m");
    expect(delivers()).toBe(afterReboot);
  },
);
