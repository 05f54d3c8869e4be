/** Tunnels and gateways with IPv6. */
import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { requires } from "../support/requires.ts";

const PEERS = {
  4: "n1: 10.9.0.1/24, vps: 10.9.0.2/24, n2: 10.9.0.3/24",
  6: 'n1: "fd09::1/64", vps: "fd09::2/64", n2: "fd09::3/64"',
};
const ENDPOINTS = { 4: "203.0.113.9:51820", 6: "[2001:db8::9]:51820" };
const FAMILIES = [
  [4, 6],
  [6, 4],
  [6, 6],
] as const;
const tunnel = (peers: string, endpoint: string) =>
  `{ wg0: { type: wireguard, peers: { ${peers} }, endpoints: { vps: "${endpoint}" } } }`;

function start({ nat = "home", tunnels = "{}", offloads = false, flowCache = true } = {}) {
  const source = `---
segments:
  lan: { subnet: 10.1.0.0/24, subnet6: "2001:db8:1::/64" }
  net: { subnet: 203.0.113.0/24, subnet6: "2001:db8::/64", latency: 1ms }
machines:
  gw:
    lan: { address: 10.1.0.1, address6: "2001:db8:1::1" }
    net: { address: 203.0.113.1, address6: "2001:db8::1" }
    nat: ${nat}
  n1: { lan: { address: 10.1.0.10, address6: "2001:db8:1::10" }, offloads: ${offloads} }
  n2: { lan: { address: 10.1.0.11, address6: "2001:db8:1::11" }, offloads: ${offloads} }
  vps: { net: { address: 203.0.113.9, address6: "2001:db8::9" } }
tunnels: ${tunnels}
---
`;
  const lab = createLab({ source, flowCache });
  const sh = (machine: string, command: string) => lab.shell(machine, command).text;
  const pings = (machine: string, args: string) => lab.shell(machine, `ping -c1 -W1 ${args}`).status === 0;
  return { lab, sh, pings };
}

/** Joins n1 and n2 by VXLAN, with ESP around it if `isEncrypted`. */
function overlay(sh: ReturnType<typeof start>["sh"], ends: string[], isEncrypted = false) {
  for (const i of [0, 1]) {
    const esp = `${[0, 1].map((j) => `ip xfrm state add src ${ends[j]} dst ${ends[1 - j]} proto esp spi 30${j} aead 'rfc4106(gcm(aes))' 0x${"ab".repeat(20)} 64`).join("\n")}
      ip xfrm policy add dst ${ends[1 - i]} proto udp dir out mark 7 tmpl proto esp
      ip6tables -t mangle -A OUTPUT -p udp -j MARK --set-mark 7`;
    const script = `ip link add vx mtu 1350 up type vxlan id 1 dstport 4789 remote ${ends[1 - i]}
      ip addr add 10.6.0.${i + 1}/24 dev vx; ip addr add fd06::${i + 1}/64 dev vx nodad
      ${isEncrypted ? esp : ""}`;
    expect(sh(`n${i + 1}`, script)).toBe("");
  }
}
const LAN6 = ["2001:db8:1::10", "2001:db8:1::11"];

describe("a gateway", () => {
  test.each(["linux", "aws-nat", "aws-sg"])(
    "%s admits only replies, and says that this is assumed",
    (nat) => {
      const { lab, pings } = start({ nat });
      expect([pings("n1", "-s 3000 2001:db8::9"), pings("vps", LAN6[0])]).toEqual([true, false]);
      expect(lab.notes.join()).toContain("gw: the gateway is assumed to route IPv6 untranslated");
    },
  );

  test("opens the inside port of a named machine, and only the family of an address", () => {
    const { lab, sh, pings } = start({
      nat: `{ like: home, open: { 80/tcp: "n1:8080", 81/tcp: 10.1.0.10, icmp: "${LAN6[1]}" } }`,
    });
    const arrives = (target: string) => sh("vps", `nc -vz -w1 ${target}`).includes("refused");
    const targets = [
      `${LAN6[0]} 8080`,
      "203.0.113.1 80",
      `${LAN6[0]} 80`,
      `${LAN6[0]} 81`,
      `${LAN6[1]} 8080`,
    ];
    expect(targets.map(arrives)).toEqual([true, true, false, false, false]);
    expect(LAN6.map((to) => pings("vps", to))).toEqual([false, true]);
    expect(sh("gw", "conntrack -L -f ipv6")).toContain("icmpv6");
    expect(sh("lab", "nat gw")).toMatch(/8080\/tcp +at 2001:db8:1::10/);
    lab.shell("lab", "set gw open=none");
    expect(sh("gw", "conntrack -L -f ipv6")).not.toContain("icmpv6");
    expect(targets.some(arrives)).toBe(false);
  });
});

describe("the key tunnels", () => {
  test.each(FAMILIES)("carries IPv%i over IPv%i through a hub, also after a reboot", (inner, outer) => {
    const { sh, pings } = start({ tunnels: tunnel(PEERS[inner], ENDPOINTS[outer]) });
    const n2 = inner === 6 ? "fd09::3" : "10.9.0.3";
    expect(pings("n1", n2)).toBe(true);
    expect(sh("vps", "wg show wg0 endpoints")).toContain(outer === 6 ? `[${LAN6[0]}]:` : "203.0.113.1:");
    for (const command of ["crash n1", "boot n1", "wait 10s"]) sh("lab", command);
    expect(pings("n1", n2)).toBe(true);
    expect(sh("n1", `ping -nc1 ${n2}9`)).toMatch(/Address unreachable|Host Unreachable/);
  });

  test.each([
    [PEERS[6], "2001:db8::9:51820", 'such as "[2001:db8::9]:51820"'],
    [PEERS[6], "[fd09::2]:1", "inside the tunnel"],
    ['n1: "fd09::1/64", vps: 10.9.0.2/24', ENDPOINTS[6], "is not in fd09::/64"],
    ['n1: "2001:db8::1/32", vps: "2001:db8::2/32"', ENDPOINTS[4], "overlaps `lan` (2001:db8:1::/64)"],
  ])("rejects %s at %s", (peers, endpoint, message) => {
    expect(() => start({ tunnels: tunnel(peers, endpoint) })).toThrow(message);
  });
});

test.each([
  ["IPv4 in VXLAN over IPv6", 4, 4, LAN6, "10.6.0.2"],
  ["IPv6 in VXLAN over IPv4", 4, 4, ["10.1.0.10", "10.1.0.11"], "fd06::2"],
  ["IPv4 VXLAN in WireGuard over IPv6", 4, 6, ["10.9.0.1", "10.9.0.3"], "10.6.0.2"],
  ["IPv6 VXLAN in WireGuard over IPv4", 6, 4, ["fd09::1", "fd09::3"], "10.6.0.2"],
] as const)("the flow cache changes no transfer of %s", (_name, inner, outer, ends, to) => {
  for (const offloads of [false, true]) {
    const [cached, uncached] = [true, false].map((flowCache) => {
      const { sh } = start({ tunnels: tunnel(PEERS[inner], ENDPOINTS[outer]), offloads, flowCache });
      overlay(sh, [...ends]);
      sh("n2", "iperf3 -s -D");
      return sh("n1", `iperf3 -c ${to} -n 500K`) + sh("n2", "ip -s link; cat /proc/net/snmp /proc/net/snmp6");
    });
    expect(cached).toMatch(/ 0 +sender/);
    expect(cached).toBe(uncached);
  }
});

test("ESP selected by a mark loses large VXLAN packets without telling their sender", () => {
  const { sh, pings } = start();
  overlay(sh, LAN6, true);
  sh("n1", "ip link set vx mtu 1424");
  expect([1376, 1380, 1380].map((size) => pings("n1", `-s ${size} 10.6.0.2`))).toEqual([true, false, false]);
  expect(sh("n1", "grep Ip6FragFails /proc/net/snmp6")).toMatch(/\s2\n/);
  expect(sh("n1", "ip route get 10.6.0.2")).not.toContain("mtu");
});

test("IPsec tunnels with IPv6 are not modelled", () => {
  const command =
    "ip xfrm policy add dst fd05::/64 dir out tmpl src 10.1.0.10 dst 10.1.0.11 proto esp mode tunnel";
  expect(() => start().sh("n1", command)).toThrow("not modelled: xfrm tunnel mode with IPv6");
});

test("tshark decrypts ESP and WireGuard over IPv6, and accepts their checksums", requires("tshark"), () => {
  const { lab, sh, pings } = start({
    tunnels: tunnel(PEERS[6], ENDPOINTS[6]).replace("type:", "keepalive: off, type:"),
  });
  overlay(sh, LAN6, true);
  const capture = lab.startCapture("all");
  for (const to of ["fd06::2", "fd09::2"]) pings("n1", to);
  const settings = [
    "udp.check_checksum:TRUE",
    "esp.enable_encryption_decode:TRUE",
    ...capture
      .espKeys()
      .trim()
      .split("\n")
      .map((line) => `uat:esp_sa:${line}`),
  ];
  const fields = ["frame.protocols", "udp.checksum.status", "icmpv6.checksum.status", "frame.comment"];
  const args = [...settings.flatMap((one) => ["-o", one]), ...fields.flatMap((one) => ["-e", one])];
  // tshark reads from a pipe, but not from the socket that Node.js gives it.
  const text = execFileSync("sh", ["-c", 'cat | tshark -r - -T fields "$@"', "sh", ...args], {
    input: capture.pcapng(),
    encoding: "utf8",
    stdio: "pipe",
  });
  expect(text).toMatch(/ipv6:esp:udp:vxlan:eth:ethertype:ipv6:icmpv6\S*\t1\t1/);
  expect(text).toMatch(/ipv6:udp:wg:\S*ipv6:icmpv6\S*\t1\t1/);
  expect(text).toContain("vxlan encap vni 1 to 2001:db8:1::11");
  expect(text).toContain("wireguard encrypt to [2001:db8::9]:51820");
});

test("neighbour discovery inside WireGuard is no journey", () => {
  const { lab, sh } = start({ tunnels: tunnel(PEERS[6], ENDPOINTS[6]) });
  const capture = lab.startCapture("idle");
  overlay(sh, ["fd09::1", "fd09::3"]);
  sh("lab", "wait 3s");
  expect(capture.files).toContain("vps__host__wg0.pcap");
  expect(capture.journeys()).toEqual([]);
});
