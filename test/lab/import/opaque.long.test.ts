/** Tests that what is not modelled stops no import, and affects only the packets that meet it. */
import { describe, expect, test } from "vitest";
import type { LabHandle } from "../../../src/index.ts";
import { device, dumpText, ETH0, inet, load } from "./dump-text.ts";

type Sections = Record<string, string>;

const hostWith = (sections: Sections, devices: object[] = [ETH0]) =>
  load(dumpText(devices, sections), "{ import: n.dump, listen: { host: { http: 80 } } }");
const statusAt = (lab: LabHandle, port: number) =>
  lab.shell("client", `curl -s -m 1 192.168.200.10:${port}`).status;
const met = (lab: LabHandle) => lab.notes.filter((note) => note.startsWith("not modelled")).join("\n");
const filter = (...rules: string[]) => `*filter\n${rules.map((rule) => `-A INPUT ${rule}\n`).join("")}COMMIT`;
const nft = (rule: string, more = "") => ({
  "nft-ruleset": `table inet t {\n chain c {\n  type filter hook input priority 0; policy accept;\n  ${rule}\n }\n${more}}`,
});
const kind = (info_kind: string, info_data = {}) => ({ linkinfo: { info_kind, info_data } });
const routes = (...more: object[]) => ({
  route: JSON.stringify([
    ...more,
    { dst: "192.168.200.0/24", dev: "eth0", scope: "link" },
    { type: "local", dst: "192.168.200.10", dev: "eth0", table: "local", scope: "host" },
  ]),
});
const rules = (rule: object) => ({
  rule: JSON.stringify([
    { priority: 0, table: "local" },
    { priority: 5, ...rule },
    { priority: 32766, table: "main" },
  ]),
});
const [REFUSED, TIMED_OUT] = [7, 28];

test.each<[string, Sections, number]>([
  [
    "match `-m geoip ! --source-country DE` (n.dump:8)",
    { iptables: filter("-p tcp -m tcp --dport 81 -m geoip ! --source-country DE -j DROP") },
    REFUSED,
  ],
  [
    "match `-m set --match-set s src`",
    {
      iptables: filter("-p tcp --dport 81 -m set --match-set s src -j DROP"),
      ipset: "create s hash:ip\nadd s 1.1.1.1 new",
    },
    REFUSED,
  ],
  [
    "target `-j TARPIT`",
    { iptables: filter("-j ULOG", "-p tcp -s ! 10.0.0.1 --dport 81 -j TARPIT") },
    TIMED_OUT,
  ],
  [
    "target `-j NFQUEUE --queue-bypass`",
    { iptables: filter("-p tcp --dport 81 -j NFQUEUE --queue-bypass") },
    TIMED_OUT,
  ],
  [
    "match `ipsec in ip saddr 1.1.1.1` (n.dump:10)",
    nft("tcp dport 81 ipsec in ip saddr 1.1.1.1 counter drop"),
    REFUSED,
  ],
  ["match `ip saddr @s`", nft("tcp dport 81 ip saddr @s drop", " set s {\n  type new\n }\n"), REFUSED],
  ["match `xt match set`", nft('tcp dport 81 xt match "set" drop'), REFUSED],
  ["statement `queue to 3`", nft("tcp dport 81 queue to 3"), TIMED_OUT],
  ["statement `tproxy to :80`", nft("tcp dport 81 tproxy to :80 accept"), TIMED_OUT],
  ["statement `teleport 5`", nft("tcp dport 81 teleport 5"), TIMED_OUT],
  ["# match-set", nft("tcp dport 81 # match-set s src counter packets 0 bytes 0 accept"), TIMED_OUT],
  ["IPVS setting", { ipvs: "-A -t 192.168.200.10:81 -s new" }, TIMED_OUT],
])("only the packets of its rule meet %s", (what, sections, status) => {
  const lab = hostWith(sections);
  expect(lab.shell("n", "iptables-save | iptables-restore && nft list ruleset | nft -c -f -").text).toBe("");
  expect([statusAt(lab, 80), met(lab)]).toEqual([0, ""]);
  expect(statusAt(lab, 81)).toBe(status);
  expect(met(lab)).toContain(what);
});

const REDIRECT =
  '[{"kind":"u32","options":{"actions":[{"kind":"mirred","mirred_action":"redirect","to_dev":"x"}]}}]';

test.each<[string, Sections, object[]]>([
  ["the XDP program of eth0", {}, [{ ...ETH0, xdp: { mode: 2 } }]],
  ["the tc filter of eth0", { "tc-filter": `eth0 ingress ${REDIRECT}` }, [ETH0]],
  ["the tc filter of eth0", { "tc-filter": "eth0 egress filter protocol all" }, [ETH0]],
  ["the BPF program of eth0", { bpf: '[{"tc":[{"devname":"eth0","kind":"tcx/ingress"}]}]' }, [ETH0]],
  [
    "the XDP program of s0",
    {},
    [
      { ...ETH0, ...kind("bond") },
      device(3, "s0", { master: "eth0", xdp: {}, linkinfo: { info_slave_kind: "bond" } }),
    ],
  ],
  [
    "the vrf master of eth0",
    rules({ l3mdev: null }),
    [{ ...ETH0, master: "red" }, device(3, "red", kind("vrf"))],
  ],
  ["a table that the dump lacks", { nft: "table inet mine" }, [ETH0]],
  ["the iptables table rawpost", { iptables: "*rawpost\n-A POSTROUTING -j RAWSNAT\nCOMMIT" }, [ETH0]],
  [
    "the nftables chain d",
    nft("", ' chain d {\n  type new hook ingress device "eth*" priority 0;\n }\n'),
    [ETH0],
  ],
])("every request meets %s", (what, sections, devices) => {
  const lab = hostWith(sections, devices);
  expect(statusAt(lab, 80)).toBe(TIMED_OUT);
  expect(met(lab)).toContain(what);
});

test.each<[string, Sections, object?]>([
  ["the tun device x", {}, { ...kind("tun"), link_type: "none" }],
  ["the vxlan device x", {}, kind("vxlan", { external: true })],
  ["the new device x", {}, kind("new")],
  [
    "via inet6 fe80::1",
    routes({ dst: "10.9.0.0/24", via: { family: "inet6", host: "fe80::1" }, dev: "eth0" }),
  ],
  ["the route `to 10.9.0.0/24`", routes({ dst: "10.9.0.0/24", nhid: 4 })],
  [
    "encap ip",
    {
      route: routes().route.replace("[", '[{"dst":"10.9.0.0/24","encap":"ip","dst":"1.1.1.1","dev":"eth0"},'),
    },
  ],
  ["tun_id 4", rules({ dst: "10.9.0.0", dstlen: 24, tun_id: 4, table: "7" })],
])("only the packets to its subnet meet %s", (what, sections, link) => {
  const lab = hostWith(
    sections,
    link === undefined ? [ETH0] : [ETH0, device(3, "x", { ...link, ...inet("10.9.0.1", 24) })],
  );
  expect([statusAt(lab, 80), met(lab)]).toEqual([0, ""]);
  lab.shell("n", "ping -c1 -W1 10.9.0.2");
  expect(met(lab)).toContain(what);
});

const VIA = { gateway: "192.168.200.1", dev: "eth0" };

test.each<[string, string, Sections, object?]>([
  [
    "ip -d link",
    "vlan protocol 802.1Q id 20",
    {},
    { link: "eth0", ...kind("vlan", { protocol: "802.1Q", id: 20 }) },
  ],
  ["ip -d link", "macvlan mode bridge", {}, { link: "eth0", ...kind("macvlan", { mode: "bridge" }) }],
  [
    "ip -d link",
    "ikey 0.0.0.7",
    {},
    { ...kind("gre", { remote: "1.1.1.1", ikey: "0.0.0.7" }), link_type: "gre", address: "0.0.0.0" },
  ],
  ["ip link show type bridge", "x:", {}, kind("bridge", { stp_state: 1, vlan_filtering: 1 })],
  ["ip link", "x:", { "tc-filter": `eth0 ingress ${REDIRECT}` }, kind("ifb")],
  [
    "ip route",
    "default via 192.168.200.1",
    routes({ dst: "default", nhid: 3, protocol: "mine", ...VIA, metrics: [{ initcwnd: 9 }] }),
  ],
  [
    "ip route",
    "eth0 weight 3",
    routes({ dst: "default", nexthops: [VIA, { ...VIA, gateway: "192.168.200.2", weight: 3, flags: [] }] }),
  ],
  [
    "ip route get 10.9.0.2",
    "via 192.168.200.1",
    routes({ dst: "10.9.0.0/24", ...VIA }, { dst: "10.9.0.0/24", dev: "eth0" }),
  ],
  [
    "ip rule",
    "uidrange 1-2 ipproto tcp dport 5",
    rules({ uid_start: 1, uid_end: 2, ipproto: "tcp", dport: 5, dport_mask: "0xffff", table: "7" }),
  ],
  [
    "ip rule",
    "fwmark 0x1 lookup 7",
    { rule: "0:\tfrom all lookup local\n5:\tfrom all fwmark 0x1 lookup 7\n32766:\tfrom all lookup main" },
  ],
  [
    "ip route",
    "metric 5",
    {
      route:
        "unicast default dev eth0 metric 5 initcwnd 9\nlocal 192.168.200.10 dev eth0 table local scope host",
    },
  ],
  [
    "sysctl net.ipv4.tcp_rfc1337",
    "= 1",
    { sysctl: "net.netfilter.nf_conntrack_events = 1\nnet.ipv4.tcp_rfc1337 = 1" },
  ],
])("`%s` shows %s, and nothing is in doubt", (command, text, sections, link) => {
  const lab = hostWith(sections, link === undefined ? [ETH0] : [ETH0, device(3, "x", link)]);
  expect(lab.shell("n", command).text).toContain(text);
  expect([statusAt(lab, 80), met(lab)]).toEqual([0, ""]);
});

describe("the backends of iptables", () => {
  test("both see each packet", () => {
    const nat = "*nat\n-A PREROUTING -p tcp --dport 83 -j REDIRECT --to-ports 80\nCOMMIT";
    const lab = hostWith({
      iptables: filter("-p tcp --dport 81 -j DROP", "-j ACCEPT"),
      "iptables-other": `${filter("-p tcp --dport 82 -j DROP")}\n${nat}`,
    });
    expect([80, 81, 82, 83].map((port) => statusAt(lab, port))).toEqual([0, TIMED_OUT, TIMED_OUT, 0]);
  });

  test.each([
    ["counter packets 0 bytes 0 drop", 0],
    ["drop", TIMED_OUT],
  ])("are told from a native table with `%s`, if the header names neither", (rule, status) => {
    const lab = hostWith({
      iptables:
        "# Generated by iptables-save v1.8.7 on Sun\n*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -j DROP\nCOMMIT",
      "nft-ruleset": nft(rule)
        ["nft-ruleset"].replace("inet t", "ip filter")
        .replace("chain c", "chain INPUT"),
    });
    lab.shell("n", "iptables -I INPUT -j ACCEPT");
    expect(statusAt(lab, 80)).toBe(status);
  });
});

test("ufw on an imported host behaves as on the original", () => {
  const original = hostWith({});
  original.shell(
    "n",
    "ufw default reject; ufw limit OpenSSH; ufw allow 53; ufw route allow in on eth0 to 10.0.0.0/8; ufw enable",
  );
  const imported = hostWith({ iptables: original.shell("n", "iptables-save").stdout });
  for (const command of [
    "status verbose",
    "allow 80/tcp",
    "reload",
    "delete allow 53",
    "delete 1",
    "disable",
    "enable",
  ]) {
    const [expected, actual] = [original, imported].map(
      (lab) => lab.shell("n", `ufw ${command}; iptables -S`).text,
    );
    expect(actual).toBe(expected);
  }
});

test("a block list with timeouts divides the sources into two classes", () => {
  const addresses = Array.from({ length: 5000 }, (_, i) => `11.${i >> 8}.${i & 255}.1`);
  const set = ` set s {\n type ipv4_addr\n flags timeout\n elements = { ${addresses.map((one) => `${one} timeout 1h`)} }\n }\n`;
  const lab = hostWith({ ...nft("ip saddr @s drop", set), ...routes({ dst: "default", ...VIA }) });
  statusAt(lab, 80);
  // The search stops if it needs enough classes to report progress.
  const { rows } = lab.reach({
    from: "client",
    to: "n",
    source: "11.0.0.0/8",
    ports: "80",
    protocol: "tcp",
    onProgress: () => false,
  });
  expect(rows.map(({ outcomes, sources }) => [outcomes[0].verdict, sources.length])).toEqual([
    ["open", 5001],
    ["dropped", 5000],
  ]);
  expect(rows[1].sources).toEqual(addresses);
});

test("explain names no cause for a request that met an opaque object", () => {
  const lab = hostWith({}, [{ ...ETH0, xdp: {} }]);
  expect(lab.explain("client", "curl -m 1 192.168.200.10")).toMatchObject({
    verdict: "undecided",
    causes: [],
  });
});
