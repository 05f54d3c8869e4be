/** What a cloud's preset says about the site behind it. */
import { describe, expect, test } from "vitest";
import type { NatOptions } from "../../src/engine/index.ts";
import { createLab } from "../../src/index.ts";

function site(nat: NatOptions) {
  const lab = createLab({
    topology: {
      segments: { vpc: { subnet: "10.1.0.0/24", mtu: 9001 }, net: { subnet: "203.0.113.0/24" } },
      machines: {
        gw: { vpc: "10.1.0.1", net: "203.0.113.1", nat },
        a: { vpc: "10.1.0.11" },
        b: { vpc: "10.1.0.12" },
        far: { net: "203.0.113.50" },
      },
    },
  });
  lab.shell("a", "whoami --port 80 &");
  return lab;
}

describe("multicast", () => {
  const vrrp = (dev: string, address: string, more = "") =>
    `printf 'vrrp_instance v {\\ninterface ${dev}\\nvirtual_router_id 7\\n${more}virtual_ipaddress {\\n${address}/24\\n}\\n}\\n' >conf; keepalived -f conf`;
  const vxlan = (host: number, peers: string) =>
    `ip link add vx up type vxlan id 5 dstport 4789 dev eth0 ${peers}; ip addr add 10.9.0.${host}/24 dev vx`;
  const VRRP = vrrp("eth0", "10.1.0.200");
  const GROUP = [vxlan(1, "group 239.1.1.1"), vxlan(2, "group 239.1.1.1")];
  const BROADCAST = "ping -b -c 1 -W 1 10.1.0.255";

  test.each([
    ["a virtual address", [VRRP], "curl 10.1.0.200", true],
    ["the master's own address", [VRRP], "curl 10.1.0.11", false],
    [
      "a virtual next hop",
      [
        `sysctl net.ipv4.ip_forward=1 net.ipv4.conf.{all,eth0}.send_redirects=0; ${VRRP}`,
        "ip route replace default via 10.1.0.200",
      ],
      "ping -c 1 far",
      true,
    ],
    [
      "unicast VRRP",
      [vrrp("eth0", "10.1.0.200", "unicast_peer {\\n10.1.0.12\\n}\\n")],
      "curl 10.1.0.200",
      false,
    ],
    [
      "VRRP in a tunnel",
      [`${vxlan(1, "remote 10.1.0.12")}; ${vrrp("vx", "10.9.0.200")}`, vxlan(2, "remote 10.1.0.11")],
      "curl 10.9.0.200",
      false,
    ],
    ["a VXLAN group", GROUP, "curl 10.9.0.1", true],
    ["the underlay of a VXLAN group", GROUP, "curl 10.1.0.11", false],
    ["an answered broadcast", ["sysctl net.ipv4.icmp_echo_ignore_broadcasts=0"], BROADCAST, true],
    ["an ignored broadcast", [], `${BROADCAST}; curl 10.1.0.11`, false],
  ])("with %s", (_, [onA = ":", onB = ":"], command, isDoubted) => {
    for (const like of ["aws-nat", "home"] as const) {
      const lab = site({ like });
      lab.shell("a", onA);
      // The first run fills the caches, so the second needs no flood.
      expect(lab.shell("b", `${onB}; sleep 5; ${command}`).status).toBe(0);
      const { doubts } = lab.explain({ from: "b", command });
      expect(doubts.some(({ what }) => what.includes("multicast"))).toBe(isDoubted && like !== "home");
    }
  });
});

const PUBLIC = { a: "203.0.113.11", b: "203.0.113.12" };

describe("a hairpin has the outside MTU", () => {
  const group = () => site({ like: "aws-sg", public: PUBLIC, open: { icmp: "a", "80/tcp": "a" } });

  test("with DF, only for the public address", () => {
    const lab = group();
    const ping = (size: number, to: string) => lab.shell("b", `ping -c 1 -M do -s ${size} ${to}`).stdout;
    expect(ping(1472, PUBLIC.a)).toContain("1 received");
    expect(ping(1473, PUBLIC.a)).toContain("mtu = 1500");
    expect(ping(8000, "10.1.0.11")).toContain("1 received");
  });

  test.each([8000, 20000])("%i bytes without DF arrive in fragments", (size) => {
    const lab = group();
    lab.shell("a", "iptables -t raw -A PREROUTING -m length --length 1501: -j DROP");
    expect(lab.shell("b", `ping -c 4 -M dont -s ${size} ${PUBLIC.a}`).stdout).toContain("4 received");
  });

  test("TCP discovers it", () => {
    const lab = group();
    expect(lab.shell("b", `curl -s -m 1 '${PUBLIC.a}/data?size=90000'`).stdout).toHaveLength(90000);
    expect(lab.shell("a", `ip route get ${PUBLIC.b}`).stdout).toContain("mtu 1500");
  });
});

test.each([
  ["aws-sg", "a@203.0.113.50", "before\nafter\n"],
  ["aws-sg", "a", "before\n"],
  ["gcp-firewall", "a@203.0.113.50", "before\n"],
] as const)("a connection through %s loses its entry %s", (like, entry, received) => {
  const lab = site({ like, public: PUBLIC, open: { "7/tcp": entry, "80/tcp": entry } });
  lab.shell("a", "nc -l 7 >got &");
  lab.shell("far", `(echo before; sleep 2; echo after) | nc ${PUBLIC.a} 7 & sleep 1`);
  lab.shell("lab", "set gw open=none");
  expect(lab.shell("a", "sleep 3; cat got").stdout).toBe(received);
  expect(lab.shell("far", `curl -m 1 ${PUBLIC.a}`).status).toBe(28);
});
