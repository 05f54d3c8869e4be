/** A fix keeps the limits, sets, marks and tunnels that the user wrote for a service. The expectations are model-labelled. */

import { expect, test } from "vitest";
import { explained } from "../explained.ts";

const SITE = `
segments:
  wan: { subnet: 203.0.113.0/24 }
  wan2: { subnet: 192.0.2.0/24 }
  far: { subnet: 198.51.100.0/24 }
  lan: { subnet: 10.1.0.0/24 }
machines:
  isp: { wan: 203.0.113.1, wan2: 192.0.2.1, far: 198.51.100.1, forward: true, owner: provider }
  client: { far: 198.51.100.10, gateway: 198.51.100.1 }
  bad: { far: 198.51.100.66, gateway: 198.51.100.1 }
  gw: { wan: 203.0.113.2, wan2: 192.0.2.2, lan: 10.1.0.1, gateway: 203.0.113.1, forward: true }
  web: { lan: 10.1.0.10, gateway: 10.1.0.1 }
  pc: { lan: 10.1.0.50, gateway: 10.1.0.1 }
  db: { lan: 10.1.0.11, gateway: 10.1.0.1 }`;
const COMMON = [
  "web$ whoami --port 443 &",
  "client$ whoami --port 443 &",
  "gw$ iptables -t nat -A POSTROUTING ! -o eth2 -j MASQUERADE",
  "gw$ ipset create banned hash:ip; ipset add banned 198.51.100.66",
];
const ESTABLISHED = "-m conntrack --ctstate ESTABLISHED -j ACCEPT";
const BANNED = "-m set --match-set banned src -j DROP";
const FORWARD = "gw$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 8443 -j DNAT --to 10.1.0.10:443";

function answerTo(from: string, target: string, ...lines: string[]) {
  const answer = explained(SITE, [...COMMON, ...lines], from, target);
  return { ...answer, commands: (answer.fix?.commands ?? []).map(({ command }) => command).join("\n") };
}

test("a final REJECT moves behind the ban and the limit that it hides", () => {
  const ssh = "gw$ iptables -A INPUT -p tcp --dport 22";
  const { commands, works } = answerTo(
    "client",
    "203.0.113.2 22",
    "gw$ whoami --port 22 &",
    `gw$ iptables -A INPUT ${ESTABLISHED}; iptables -A INPUT -j REJECT`,
    `${ssh} ${BANNED}`,
    `${ssh} -m recent --set`,
    `${ssh} -m recent --update --seconds 60 --hitcount 4 -j DROP`,
    `${ssh} -j ACCEPT`,
  );
  expect(commands).toMatch(/-A INPUT -j REJECT/);
  expect(commands).not.toContain("ACCEPT");
  expect([works("client"), works("bad")]).toEqual([true, false]);
});

test("the jump to a chain with a ban and a limit gets the port after DNAT", () => {
  const { commands, works } = answerTo(
    "client",
    "203.0.113.2 8443",
    FORWARD,
    `gw$ iptables -N WEB; iptables -A WEB ${BANNED}`,
    "gw$ iptables -A WEB -m hashlimit --hashlimit-above 1/min --hashlimit-burst 2 --hashlimit-name web -j DROP",
    `gw$ iptables -A WEB -j ACCEPT; iptables -P FORWARD DROP; iptables -A FORWARD ${ESTABLISHED}`,
    "gw$ iptables -A FORWARD -d 10.1.0.10 -p tcp --dport 8443 -j WEB",
  );
  expect(commands).toMatch(/-R FORWARD .*--dport 443 -j WEB$/);
  expect([works("client"), works("bad")]).toEqual([true, false]);
});

test("an ACCEPT with a tight limit is corrected, although another line also cures the request", () => {
  const { commands } = answerTo(
    "client",
    "203.0.113.2 8443",
    FORWARD,
    `gw$ iptables -P FORWARD DROP; iptables -A FORWARD ${ESTABLISHED}; iptables -A FORWARD -i eth2 -j ACCEPT`,
    "gw$ iptables -A FORWARD -d 10.1.0.10 -p tcp --dport 8443 -m limit --limit 1/min --limit-burst 2 -j ACCEPT",
  );
  expect(commands).toMatch(/-R FORWARD .*--dport 443 -m limit/);
});

test("no plain ACCEPT stands in for a limited one that names the public address and port", () => {
  const { fix, obstacle } = answerTo(
    "client",
    "203.0.113.2 8443",
    FORWARD,
    `gw$ iptables -P FORWARD DROP; iptables -A FORWARD ${ESTABLISHED}`,
    "gw$ iptables -A FORWARD -d 203.0.113.2 -p tcp --dport 8443 -m limit --limit 1/min -j ACCEPT",
  );
  expect(fix).toBeNull();
  expect(obstacle).toContain("bypasses rule 2 of filter FORWARD on gw");
});

test("a request keeps the second provider that its mark has chosen", () => {
  const { commands, causes } = answerTo(
    "pc",
    "198.51.100.10 443",
    "gw$ ip route add default via 203.0.113.1 table 101; ip route add default via 192.0.2.1 table 102",
    "gw$ ip rule add fwmark 1 table 101 pref 101; ip rule add fwmark 2 table 102 pref 102",
    "gw$ ip rule add from 192.0.2.2 table 102 pref 110; sysctl -w net.ipv4.conf.all.rp_filter=1",
    "gw$ iptables -t mangle -A PREROUTING -i eth2 -p tcp --dport 443 -j MARK --set-mark 2",
  );
  expect(commands).toBe("sysctl -w net.ipv4.conf.eth1.rp_filter=2");
  expect(causes[0].code).toBe("rp-filter");
});

test("no exception passes the kill switch of a tunnel", () => {
  const { fix, obstacle } = answerTo(
    "pc",
    "198.51.100.10 443",
    "gw$ ip link add tun0 up type ipip remote 198.51.100.99; ip route add default dev tun0 table 200",
    "gw$ iptables -A FORWARD -i eth2 -o eth0 -j REJECT",
  );
  expect(fix).toBeNull();
  expect(obstacle).toContain("outside the tunnel tun0");
});

test("a fix warns of the mark that it takes away, and opens nothing to the server's neighbours", () => {
  const { fix } = answerTo(
    "client",
    "203.0.113.2 443",
    "gw$ iptables -t mangle -A PREROUTING -d 203.0.113.2 -p tcp -j MARK --set-mark 80",
    "gw$ iptables -t mangle -A PREROUTING -p tcp --dport 443 -j MARK --set-mark 7",
    "gw$ iptables -t mangle -A POSTROUTING -m mark --mark 7 -j DSCP --set-dscp 10",
    "gw$ ipvsadm -A -f 80 -s rr; ipvsadm -a -f 80 -r 10.1.0.10:0 -m",
  );
  expect(fix!.warnings.join()).toContain(
    "no longer has the mark 0x7, which rule 1 of mangle POSTROUTING tests",
  );
  expect(fix!.scope).toBe("it opens 443/tcp of web to the internet");
});

test("hairpin NAT opens nothing to hosts that can call the server directly", () => {
  const { fix } = answerTo(
    "pc",
    "203.0.113.2 443",
    "gw$ iptables -t nat -A PREROUTING -d 203.0.113.2 -p tcp --dport 443 -j DNAT --to 10.1.0.10",
  );
  expect([fix!.verified, fix!.scope]).toEqual([true, undefined]);
});

test("an opening to a public subnet says that no rule limits it to that subnet", () => {
  const { fix } = answerTo(
    "client",
    "192.0.2.2 443",
    "isp$ iptables -A FORWARD -i eth0 ! -s 203.0.113.0/24 -j DROP",
    "gw$ ip route add default via 192.0.2.1 table 102; ip route add 10.1.0.0/24 dev eth2 table 102",
    "gw$ ip rule add fwmark 2 table 102; iptables -t mangle -A PREROUTING -i eth1 -j MARK --set-mark 2",
    "gw$ iptables -t mangle -A PREROUTING -m conntrack --ctstate NEW -j CONNMARK --save-mark",
    "gw$ iptables -t nat -A PREROUTING -i eth1 -p tcp --dport 443 -j DNAT --to 10.1.0.10",
  );
  expect(fix!.scope).toContain("the internet");
});
