/** Tests queries from `outside` on small dumps. */
import { expect, test } from "vitest";
import { checkExposure } from "../../../src/check/verdict/exposure.ts";
import { diffReach } from "../../../src/inspect/reach/diff.ts";
import { reach } from "../../../src/inspect/reach/reach.ts";
import { reachText } from "../../../src/inspect/reach/text.ts";
import type { ReachOptions } from "../../../src/inspect/reach/types.ts";
import { device, inet } from "../../lab/import/dump-text.ts";
import {
  ADDRESS,
  dualStack,
  dump,
  ETH0,
  kind,
  localRoute,
  only,
  ROUTE6,
  sockets,
  start,
  table,
  via,
} from "./small-dumps.ts";

const from = "outside";
const ask = (text: string, options: Partial<ReachOptions> = {}) =>
  reach(start(text).lab, { from, onlyOpen: "none", ...options });
const failures = (...args: Parameters<typeof ask>) => ask(...args).assertions!.failed.join("\n");

test.each([
  ["a /32", [device(2, "up", inet("203.0.113.10", 32))], "172.31.1.1"],
  ["a /31", [device(2, "up", inet("203.0.113.10", 31))], "203.0.113.11"],
  ["a /30", [device(2, "up", inet("203.0.113.10", 30))], "203.0.113.9"],
  [
    "a bridge",
    [
      device(2, "eth0", { master: "up" }),
      device(3, "eth1", { master: "up" }),
      device(4, "up", { ...ADDRESS, ...kind("bridge") }),
    ],
    "203.0.113.1",
  ],
  [
    "a VLAN",
    [device(2, "eth0"), device(3, "up", { ...ADDRESS, ...kind("vlan", { id: 7 }), link: "eth0" })],
    "203.0.113.1",
  ],
  [
    "PPP",
    [device(2, "up", { ...inet("203.0.113.10", 32), ...kind("ppp"), link_type: "ppp", address: undefined })],
    undefined,
  ],
])("%s is an entrance, for probes and for commands", (_, devices, gateway) => {
  const text = dump(devices, { route: via("up", gateway), iptables: only("-i up") });
  expect(failures(text)).toBe("--only-open: 80/tcp of 203.0.113.10 is open at n:80");
  expect(ask(text, { onlyOpen: "80", open: "80/tcp" })).toMatchObject({ verdict: "true", doubts: [] });
  expect(start(text).shell(from, "curl -sS -m 2 203.0.113.10").text).toContain("Hostname: n");
});

test("a block list does not hide a port from the default clients", () => {
  const blocked = ["198.51.100.0/24", "203.0.113.128/25", "96.0.0.0/4"].map(
    (net) => `INPUT -s ${net} -j DROP`,
  );
  expect(failures(dump([ETH0], { iptables: table("filter", ...blocked) }))).toContain(
    "remote clients and neighbours on eth0 (203.0.113.127) only",
  );
});

test.each([
  [
    "a local route",
    {
      route: [localRoute("192.0.2.7")],
      sockets: sockets("192.0.2.7:81"),
    },
    "81/tcp of 192.0.2.7",
  ],
  [
    "a DNAT rule",
    { iptables: table("nat", "PREROUTING -d 192.0.2.7 -p tcp --dport 81 -j DNAT --to 203.0.113.10:80") },
    "81/tcp of 192.0.2.7",
  ],
  [
    "an nftables rule",
    {
      nft: "table ip t",
      "nft-ruleset":
        "table ip t {\n\tchain c {\n\t\ttype nat hook prerouting priority -100; policy accept;\n\t\tip daddr 192.0.2.7 tcp dport 81 redirect to :80\n\t}\n}",
    },
    "81/tcp of 192.0.2.7",
  ],
  [
    "route_localnet",
    { sysctl: "net.ipv4.conf.all.route_localnet = 1", sockets: sockets("127.0.0.1:81") },
    "81/tcp of 127.0.0.1",
  ],
])("the addresses of %s are probed", (_, sections, service) => {
  expect(failures(dump([ETH0], sections), { onlyOpen: "80" })).toContain(service);
});

test("a port that is forwarded to another machine is undecided", () => {
  const iptables = table("nat", "PREROUTING -d 192.0.2.7 -p tcp --dport 81 -j DNAT --to 192.0.2.99");
  const text = dump([ETH0], { iptables, sysctl: "net.ipv4.ip_forward = 1" });
  expect(["80", "80,81"].map((onlyOpen) => ask(text, { onlyOpen }).verdict)).toEqual(["undecided", "true"]);
});

test("an address that several hosts have is probed on each", () => {
  const host = (address: string, port: number) =>
    dump(
      [
        device(2, "eth0", { ...inet(address, 32), address: `02:00:00:00:01:${port}` }),
        device(3, "br0", { ...inet("172.17.0.1", 16), ...kind("dummy") }),
      ],
      { sockets: sockets(`172.17.0.1:${port}`, "0.0.0.0:80") },
    );
  const live = start(host("203.0.113.10", 81), host("203.0.113.11", 82));
  expect(reachText(reach(live.lab, { from }))).toMatch(/^Open: 80-82\/tcp/);
  expect(live.shell("n", "curl -sS -m 2 203.0.113.11").text).toContain("Hostname: n-2");
});

test("a dump without routing rules does not pass", () => {
  expect(ask(dump([ETH0], { rule: "" })).verdict).toBe("undecided");
});

test.each([
  ["an unnumbered uplink", [device(3, "lan")], via("lan", "169.254.0.1")],
  [
    "a bridge over the veth NIC of a container",
    [
      device(3, "eth1", { ...kind("veth"), master: "lan", link_index: 9, link_netnsid: 0 }),
      device(4, "lan", { ...inet("10.0.0.2", 24), ...kind("bridge") }),
    ],
    [],
  ],
  [
    "a GRE tunnel with a public address",
    [
      device(9, "lan", {
        ...inet("192.0.2.2", 30),
        ...kind("gre", { remote: "203.0.113.9", local: "203.0.113.10" }),
        link_type: "gre",
        address: undefined,
      }),
    ],
    [],
  ],
])("%s is probed beside a NIC", (_, devices, route) => {
  expect(failures(dump([ETH0, ...devices], { route, iptables: only("-i lan") }))).toContain(
    "is open at n:80",
  );
});

test("a machine behind a router is undecided unless the router protects it", () => {
  const verdicts = ["ACCEPT", "DROP"].map((target) => {
    const sections = { sysctl: "net.ipv4.ip_forward = 1", iptables: table("filter", `FORWARD -j ${target}`) };
    return ask(dump([ETH0, device(3, "eth1", inet("10.0.0.2", 24))], sections), { to: "10.0.0.9" }).verdict;
  });
  expect(verdicts).toEqual(["undecided", "true"]);
});

test("a condition leaves out the sources that every host rejects", () => {
  const text = dump([ETH0], { iptables: only("! -s 192.0.2.9") });
  expect(failures(text, { source: "any" })).toContain("(except from 192.0.2.9)");
});

test("a port that is published on loopback is named as not covered", () => {
  const text = dump([ETH0], {
    iptables: table("nat", "PREROUTING -d 127.0.0.1 -p tcp --dport 81 -j DNAT --to 203.0.113.10:80"),
  });
  expect(ask(text).coverage!.omitted.join()).toContain("--to 127.0.0.1");
  expect(failures(text, { to: "127.0.0.1" })).toContain("81/tcp of 127.0.0.1");
});

test("a VPN is an entrance on request", () => {
  const tun = device(3, "tun0", {
    ...inet("10.8.0.1", 24),
    ...kind("tun"),
    link_type: "none",
    address: undefined,
  });
  const text = dump([ETH0, tun], { iptables: only("-i tun0") });
  expect(reachText(ask(text))).toMatch(/^The assertions hold.*Not covered:.*tun0/s);
  expect(failures(text, { entrance: "tun0" })).toContain("is open at n:80 (neighbours on tun0 only)");
  expect(failures(text, { source: "10.8.0.2" })).toContain("is open at n:80");
  expect(() => ask(text, { entrance: "tun1" })).toThrow("no host has a device `tun1`");
  expect(ask(dump([tun], { route: [] })).verdict).toBe("undecided");
});

test("a public address stands for the private one", () => {
  const text = dump([ETH0], { iptables: only("-d 203.0.113.10") });
  expect(ask(text, { to: "192.0.2.7" }).verdict).toBe("undecided");
  expect(failures(text, { to: "192.0.2.7", publicAddress: "192.0.2.7" })).toBe(
    "--only-open: 80/tcp of 192.0.2.7 is open at n:80",
  );
  expect(() => ask(text, { publicAddress: "192.0.2.7=10.0.0.1" })).toThrow(
    "no host has the address 10.0.0.1",
  );
});

test.each(["TARPIT", "TEE --gateway 203.0.113.10"])(
  "-j %s leaves only its own packets undecided",
  (target) => {
    const text = dump([ETH0], { iptables: table("filter", `INPUT -p tcp --dport 81 -j ${target}`) });
    expect(["80", "80,81"].map((onlyOpen) => ask(text, { onlyOpen }).verdict)).toEqual(["undecided", "true"]);
    expect(diffReach(start(text).lab, start(dump([ETH0])).lab, { from }).verdict).toBe("undecided");
    expect(checkExposure(start(text).lab, {}).verdict).toBe("undecided");
  },
);

test("IPv6 listeners are unknown if the dump lacks the IPv6 routes", () => {
  const addr_info = [
    ["inet", "203.0.113.10"],
    ["inet6", "2001:db8::1"],
  ].map(([family, local]) => ({ family, local, prefixlen: 24, scope: "global" }));
  const sections = {
    sockets: sockets("[::]:22", "[::1]:25"),
    ip6tables: table("nat", "PREROUTING -p tcp --dport 81 -j DNAT --to fd00::2"),
  };
  const text = dump([device(2, "eth0", { addr_info })], sections);
  expect(ask(text).rows.at(-1)).toMatchObject({
    family: "ipv6",
    ports: ["22", "81"],
    outcomes: [{ verdict: "unknown" }],
  });
  const queries = [{}, { source: "any", to: "n" }, { onlyOpen: "22,81" }, { family: "ipv4" as const }];
  expect(queries.map((query) => ask(text, query).verdict)).toEqual([
    "undecided",
    "undecided",
    "true",
    "true",
  ]);
  expect(ask(dump([ETH0], sections)).verdict).toBe("true");
  const verdicts = [text, text.replace("[::1]", "[::]")].map(
    (after) => diffReach(start(text).lab, start(after).lab, { from }).verdict,
  );
  expect(verdicts).toEqual(["true", "undecided"]);
});

test.each([
  ["iptables -I INPUT -p tcp --sport 53 -j ACCEPT", "opened"],
  ["iptables -I INPUT ! -s 203.0.113.0/24 -j ACCEPT", "opened"],
  ["ip link set eth0 down", "lost"],
  ["ip addr flush dev eth0", "lost"],
])("diff notices `%s`", (command, change) => {
  const [before, after] = [0, 1].map(() => start(dump([ETH0], { iptables: only("-s 203.0.113.0/24") })));
  after.shell("n", command);
  expect(diffReach(before.lab, after.lab, { from }).changes.map((one) => one.change)).toContain(change);
});

test("a stand-in has the address and the device of its socket", () => {
  const live = start(dump([ETH0], { sockets: sockets("127.0.0.1:81", "0.0.0.0%lo:82", "*:83", "*:83") }));
  const statuses = (machine: string, host: string) =>
    [81, 82, 83].map((port) => live.shell(machine, `curl -s ${host}:${port}`).status);
  expect([statuses(from, "n"), statuses("n", "127.0.0.1")]).toEqual([
    [7, 7, 0],
    [0, 0, 0],
  ]);
});

test.each([
  { iptables: only("-p tcp -m geoip --src-cc DE") },
  { iptables: table("filter", "INPUT -p tcp --dport 80 -m geoip --src-cc DE -j DROP") },
  { iptables: table("filter", "INPUT -p tcp --dport 80 -j NFQUEUE") },
  { iptables: table("filter", "OUTPUT -p tcp --sport 80 -j NFQUEUE") },
  {
    "nft-ruleset":
      "table inet t {\nchain c {\ntype filter hook input priority 0;\nipsec in reqid 1 drop\n}\n}",
  },
])("check is undecided, and names the line of the opaque object in %j", (sections) => {
  const { verdict, doubts } = checkExposure(start(dump([ETH0], sections)).lab, {});
  expect(verdict).toBe("undecided");
  expect(doubts[0].what).toMatch(/\(0\.dump:\d+\)/);
});

test("a port that only the IPv4 firewall closes fails the assertion, with a note", () => {
  const result = ask(dualStack());
  expect(result.assertions!.failed).toEqual(["--only-open: 80/tcp of 2001:db8::10 is open at n:80"]);
  expect(result.notes).toEqual([expect.stringMatching(/^80.tcp .* open over IPv6, .*filter INPUT #2/)]);
  expect(reachText(result)).toContain("Open: no IPv4 port.\nOpen over IPv6: 80/tcp.");
  expect(failures(dualStack(), { source: "fe80::99", to: "fe80::10" })).toContain(
    "80/tcp of fe80::10 is open",
  );
  const [before, after] = [dualStack({ ip6tables: only("-p icmpv6") }), dualStack()].map(
    (text) => start(text).lab,
  );
  expect(reach(before, { from, onlyOpen: "none", source: "any" }).verdict).toBe("true");
  expect(
    diffReach(before, after, { from }).changes.filter(({ change }) => change === "opened"),
  ).toMatchObject([{ family: "ipv6", ports: ["80"] }]);
});

test("a firewall that drops neighbour discovery loses the replies", () => {
  expect(failures(dualStack({ ip6tables: only("-p tcp") }))).toContain("is unanswered");
});

test.each([
  { ip6tables: only("-m eui64") },
  { ip6tables: "*filter\nnonsense\nCOMMIT" },
  { route6: "[{" },
  { rule6: JSON.stringify([{ priority: 0, src: "all", flowlabel: 7, table: "main" }]) },
  {
    "nft-ruleset":
      "table ip6 t {\nchain c {\ntype filter hook input priority 0; policy drop;\nip6 novel 1 accept\n}\n}",
  },
  { "tc-filter": 'eth0 ingress [{"protocol":"ipv6","kind":"bpf"}]' },
  { sockets: "", ipvs: "-A -t [2001:db8::10]:80 -s novel" },
])("%j leaves only IPv6 undecided", (sections) => {
  expect([{}, { family: "ipv4" as const }].map((query) => ask(dualStack(sections), query).verdict)).toEqual([
    "undecided",
    "true",
  ]);
});

test("a dump without IPv6 state is not compared with one that has it", () => {
  const old = dualStack().replace("route6", "unknown");
  expect(diffReach(start(old).lab, start(dualStack()).lab, { from })).toMatchObject({
    verdict: "undecided",
    changes: [],
  });
  expect(() => ask(old, { to: "2001:db8::10" })).toThrow("collect it again");
});

test("outside sends as an IPv6 neighbour, and the text leaves out forged sources", () => {
  const live = start(dualStack({ route6: JSON.stringify(ROUTE6).replace("fe80::1", "2001:db8::1") }));
  expect(live.shell(from, "curl -s [2001:db8::10]").text).toContain("RemoteAddr: [2001:db8::fffe]");
  const result = reach(live.lab, { from, source: "any" });
  expect([false, true].map((all) => reachText(result, { all }).includes("unanswered"))).toEqual([
    false,
    true,
  ]);
});

test("the clients of a dumped gateway reach the host behind it only through its firewall", () => {
  const [closed, open] = ["DROP", "ACCEPT"].map(
    (verdict) =>
      start(
        dump([ETH0, device(3, "eth1", inet("10.1.0.1", 24))], {
          iptables: table("filter", `FORWARD -j ${verdict}`),
          sysctl: "net.ipv4.ip_forward = 1",
        }),
        dump([device(4, "eth0", inet("10.1.0.10", 24))], { route: via("eth0", "10.1.0.1") }),
      ).lab,
  );
  const { changes } = diffReach(closed, open, { from });
  expect(changes.filter(({ change }) => change === "opened")).toMatchObject([
    { destinations: ["10.1.0.10"], ports: ["80"] },
  ]);
});

test("a NETMAP of all foreign addresses ends the search", () => {
  const iptables = table("nat", "PREROUTING ! -d 203.0.113.0/24 -j NETMAP --to 203.0.113.0/24");
  expect(ask(dump([ETH0], { iptables }), { onlyOpen: "80/tcp" }).rows.length).toBeLessThan(100);
});

test("a host without a route back is still behind its dumped gateway", () => {
  const { lab } = start(
    dump([ETH0, device(3, "eth1", inet("10.1.0.1", 24))], {
      iptables: table("filter", "FORWARD -j DROP"),
      sysctl: "net.ipv4.ip_forward = 1",
    }),
    dump([device(4, "eth0", inet("10.1.0.10", 24))], { route: [] }),
  );
  const { rows } = reach(lab, {
    from,
    source: "198.51.100.7",
    to: "10.1.0.10",
    ports: "80",
    protocol: "tcp",
  });
  expect(rows).toMatchObject([{ outcomes: [{ reason: "NETFILTER_DROP" }] }]);
});
