/** Tests the output of `meshwire trace`: the hop list, which fits 80 columns, and the table. */
import { expect, test } from "vitest";
import { conversationLines, tableLines } from "../../src/analysis/trace/conversation-text.ts";
import { conversations } from "../../src/engine/trace/conversations.ts";
import { packetPaths } from "../../src/engine/trace/packet-paths.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";

const PLAIN = { dim: (text: string) => text, bad: (text: string) => text };
const SOURCE = `---
seed: 5
segments:
  lan: { subnet: 192.168.7.0/24 }
  mid: { subnet: 10.6.0.0/30, mtu: 1400 }
  wan: { subnet: 10.5.0.0/24 }
machines:
  n1: { lan: 192.168.7.1, docker: true, gateway: 192.168.7.9 }
  r: { lan: 192.168.7.9, mid: 10.6.0.1, gateway: 10.6.0.2, forward: true }
  r2: { wan: 10.5.0.9, mid: 10.6.0.2, gateway: 10.6.0.1, forward: true }
  pc: { wan: 10.5.0.1, gateway: 10.5.0.9 }
images:
  whoami: { http: 80 }
---
# T
\`\`\`console
n1$ docker swarm init
n1$ docker service create -d --name web -p 8080:80 whoami
lab$ wait 5s
`;

function trace(commands: string, last: string, machine = "pc") {
  const run = new LabFileRun(loadLabFile("t.md", `${SOURCE}${commands}\`\`\`\n`), {
    traces: true,
    recordRun: false,
  });
  run.run();
  const capture = run.live.startCapture("w");
  run.live.shell(machine, last);
  run.live.lab.wait(1e8);
  capture.stop();
  return conversations(packetPaths(capture.recorder)).filter(
    ({ packets }) => packets[0].path.stops[0].at.machine === machine,
  );
}

test("an ingress request shows each hop's rule and header changes", () => {
  const [one] = trace("", "curl 192.168.7.1:8080");
  const lines = conversationLines(one, PLAIN);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(lines.length).toBe(27);
  const text = lines.join("\n").replace(/:\d{5}\b/g, ":PORT");
  expect(text).toContain(`pc 10.5.0.1:PORT -> 192.168.7.1:8080  SYN
  pc              route via 10.5.0.9 dev eth0
  r2              ttl 63
  r               ttl 62
  n1              DNAT 192.168.7.1 -> 172.18.0.2 (DOCKER-INGRESS 1), ttl 61
    ingress_sbox  MARK 0x100, IPVS FWM 256 rr -> 10.0.0.4,
                  SNAT 10.5.0.1 -> 10.0.0.2 (POSTROUTING 2), ttl 60
    ovl-ingress   bridge to port veth1
    ctr-web.1     REDIRECT 10.0.0.4:8080 -> 10.0.0.4:80 (PREROUTING 1), arrived
`);
  expect(text).toMatch(/sent {3}GET \/ HTTP\/1\.1, \d+ bytes\n/);
});

test("the table lists each interface in both directions, with the cause of each change", () => {
  const [one] = trace("", "curl 192.168.7.1:8080");
  const lines = tableLines(one);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  const text = lines
    .join("\n")
    .replace(/:\d{5}\b/g, ":PORT")
    .replace(/ {2,}/g, "  ");
  expect(text).toMatch(
    /^HOP {2}DEVICE {2}SOURCE {2}DESTINATION {2}TTL\n1 {2}pc\/host\n {2}eth0 {2}10\.5\.0\.1:PORT/,
  );
  expect(text).toContain(
    "\n  by DNAT (DOCKER-INGRESS 1)\n  docker_gwbridge  10.5.0.1:PORT  172.18.0.2:8080  61\n",
  );
  expect(text).toContain(
    "\n  by IPVS FWM 256 rr, SNAT (POSTROUTING 2)\n  eth0  10.0.0.2:PORT  10.0.0.4:8080  60\n",
  );
  expect(text.match(/pc\/host/g)).toHaveLength(2);
});

test("a drop is shown at its place, and repeated drops are explained once", () => {
  const [one] = trace(
    "r$ iptables -A OUTPUT -p icmp -j DROP\n",
    "curl -m 3 '192.168.7.1:8080/data?size=5000'",
  );
  const text = conversationLines(one, PLAIN).join("\n").replace(/\s+/g, " ");
  const reason =
    "dropped at r/host/eth0: fragmentation needed: packet exceeds MTU 1400 on eth1 and DF is set";
  expect(text.split(reason)).toHaveLength(2);
  expect(text).toMatch(/reply data, 1398 bytes( \(\d+ packets, \d+ bytes\))?: dropped again/);
});

test("an out-of-order TCP segment is not reported as dropped", () => {
  const [one] = trace(
    "r$ iptables -A OUTPUT -p icmp -j DROP\n",
    "curl -m 3 '192.168.7.1:8080/data?size=5000'",
  );
  const ends = one.packets.flatMap(({ path }) => (path.end === null ? [] : [path.end.place]));
  expect(ends).not.toEqual([]);
  for (const end of ends) expect(end).toEqual({ machine: "r", netns: "host", name: "eth0" });
});

test("an ICMP error is grouped with the request that caused it", () => {
  const [ping, ...others] = trace("", "ping -c 1 -W 1 -t 1 192.168.7.1");
  expect(others).toEqual([]);
  expect(conversationLines(ping, PLAIN).join("\n")).toMatch(
    /dropped at r2\/host\/eth0: TTL exceeded[\s\S]*r2 10\.5\.0\.9 -> 10\.5\.0\.1 {2}ICMP time exceeded/,
  );
});

test("a packet to a closed port is reported as rejected", () => {
  const [closed] = trace("", "curl -m 1 192.168.7.1:99");
  expect(conversationLines(closed, PLAIN).join("\n")).toMatch(
    /rejected at n1\/host\/eth0: no socket is listening on that port\n[\s\S]*RST ACK\n[\s\S]* pc +arrived$/,
  );
});

test("a packet too large for the IPVS backend's route is reported with that route's MTU", () => {
  const [one] = trace(
    "n1$ docker service update -q --publish-add 9000:9000/udp web\n" +
      "n1$ nsenter --net=/var/run/docker/netns/ingress_sbox ip link set eth0 mtu 1300\n",
    "head -c 1350 /dev/zero | nc -u -w 1 192.168.7.1 9000",
  );
  const text = conversationLines(one, PLAIN).join("\n").replace(/\s+/g, " ");
  expect(text).toContain("packet exceeds MTU 1300 on eth0 and DF is set");
});

test("NAT between sites is shown on the outer VXLAN packet", () => {
  const source = `---
segments: { a: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  r: { a: 10.1.0.1, wan: 203.0.113.1, forward: true }
  n1: { a: 10.1.0.11, docker: true }
  n2: { wan: 203.0.113.20, docker: true }
---
\`\`\`console
r$ iptables -t nat -A PREROUTING -d 203.0.113.1 -j DNAT --to 10.1.0.11
r$ iptables -t nat -A POSTROUTING -s 10.1.0.11 -o eth1 -j SNAT --to 203.0.113.1
n1$ docker swarm init --advertise-addr 203.0.113.1 --data-path-port 7789
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 203.0.113.1:2377
n1$ docker service create -d --name web --constraint node.hostname==n1 -p 8080:80 whoami
lab$ wait 5s
\`\`\`
`;
  const run = new LabFileRun(loadLabFile("t.md", source), { traces: true, recordRun: false });
  run.run();
  const capture = run.live.startCapture("w");
  run.live.shell("r", "curl 203.0.113.20:8080");
  capture.stop();
  const [one] = conversations(packetPaths(capture.recorder)).filter(
    ({ packets }) => packets[0].path.stops[0].at.machine === "r",
  );
  const masked = (lines: readonly string[]) => lines.join("\n").replace(/:[2-6]\d{4}\b/g, ":PORT");
  expect(masked(conversationLines(one, PLAIN))).toMatch(
    /\n {2}r +tunnel: DNAT 203\.0\.113\.1 -> 10\.1\.0\.11 \(PREROUTING 1\)\n/,
  );
  expect(masked(tableLines(one))).toMatch(
    /in VXLAN from 203\.0\.113\.20:PORT to 203\.0\.113\.1:7789\n.*\n.*\n.*\n +by DNAT \(PREROUTING 1\)\n +in VXLAN from 203\.0\.113\.20:PORT to 10\.1\.0\.11:7789\n +eth0 /,
  );
});

test("NAT drops the load balancer's ICMP redirect when a task calls its own VIP", () => {
  const setup =
    "n1$ docker network create -d overlay o; docker service create -d --name me --network o whoami; sleep 5\n";
  const text = trace(setup, "docker exec $(docker ps -qf name=me) wget -qO- me", "n1")
    .flatMap((one) => conversationLines(one, PLAIN))
    .join("\n");
  expect(text).toContain("ICMP redirect 10.0.1.3");
  expect(text.replace(/\n +/g, " ")).toContain("NAT drops ICMP redirects about translated connections");
});

test.each(["ipip", "gre"])("%s: shows the tunnel hop, and a prohibit route as a drop", (kind) => {
  const ends = [
    `pc$ ip link add t0 type ${kind} local 10.5.0.1 remote 192.168.7.1; ip addr add 10.8.0.1/24 dev t0`,
  ];
  ends.push("pc$ ip link set t0 up; ip route add 10.77.0.0/24 via 10.5.0.9");
  ends.push(
    `n1$ ip link add t0 type ${kind} local 192.168.7.1 remote 10.5.0.1; ip addr add 10.8.0.2/24 dev t0`,
  );
  ends.push("n1$ ip link set t0 up", "r2$ ip route add prohibit 10.77.0.0/24", "");
  const [ping] = trace(ends.join("\n"), "ping -c 1 10.8.0.2");
  expect(
    conversationLines(ping, PLAIN).join("\n"),
  ).toContain(`pc 10.8.0.1 -> 10.8.0.2  ICMP echo request, id 1, seq 1, length 64
  pc  ${kind.toUpperCase()} to 192.168.7.1
  r2  route via 10.6.0.1 dev eth1`);
  const [prohibited] = trace(ends.join("\n"), "ping -c 1 10.77.0.1");
  expect(conversationLines(prohibited, PLAIN).join("\n")).toContain(
    "\n  r2  route prohibit\n  dropped at r2/host/eth0: ",
  );
});

test("a DNAT into WireGuard shows the rule's target, and the tunnel's addresses as those of the outer packet", () => {
  const end = (name: string, host: number, peer: string) => `${name}$ ip link add wg0 type wireguard
${name}$ wg set wg0 private-key key listen-port 51820 peer ${peer} allowed-ips 0.0.0.0/0
${name}$ ip addr add 10.66.0.${host}/24 dev wg0; ip link set wg0 up
`;
  const key = (name: string) => `${name}$ wg genkey | tee key | wg pubkey\n<${name}key>\n`;
  const setup = `${key("r2")}${key("n1")}${end("r2", 1, "<n1key> endpoint 192.168.7.1:51820")}${end("n1", 2, "<r2key>")}r2$ iptables -t nat -A PREROUTING -p tcp --dport 2000 -j DNAT --to 10.66.0.2:8080
r2$ iptables -t nat -A POSTROUTING -o wg0 -j MASQUERADE
`;
  const [request] = trace(setup, "curl 10.5.0.9:2000");
  const text = conversationLines(request, PLAIN)
    .join("\n")
    .replace(/:\d{5}\b/g, ":PORT");
  expect(text).toMatch(
    /^ {2}r2 +DNAT 10.5.0.9:2000 -> 10.66.0.2:8080 .*\n +MASQUERADE 10.5.0.1 -> 10.66.0.1 .*\n +WireGuard to/m,
  );
  expect(text).toMatch(/^ {2}n1 +out of WireGuard,\n +DNAT 10.66.0.2 -> 172.18.0.2/m);
  expect(text).not.toMatch(/^ {2}\w.*(IPVS|rewrit)/m);
  expect(tableLines(request).join("\n")).toContain("in WireGuard from 10.6.0.2:51820 to 192.168.7.1:51820");
});
