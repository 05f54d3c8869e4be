/** Tests `reach` and `diff` in dual-stack labs. */
import { expect, test } from "vitest";
import { labWith, query } from "./dual-stack.ts";

const ip6tables = (match: string) => `ip6tables -A INPUT -p tcp ${match} -j DROP`;
const nft = (rule: string, set = "") =>
  `nft 'table inet t { ${set} chain c { type filter hook input priority 0; ${rule}; }; }'`;

test.each([
  ip6tables("-s 2a00::100/120"),
  `ip6tables -A INPUT ! -s 2a00::100/120 -j ACCEPT && ${ip6tables("")}`,
  ip6tables("-m iprange --src-range 2a00::100-2a00::1ff"),
  ip6tables("-m conntrack --ctorigsrc 2a00::100/120"),
  `ipset create s hash:net,port family inet6 && ipset add s 2a00::100/120,80 && ${ip6tables("-m set --match-set s src,dst")}`,
  "ip -6 rule add pref 5 lookup local && ip -6 rule del pref 0 && ip -6 rule add pref 1 from 2a00::100/120 blackhole",
  nft("ip6 saddr 2a00::100/120 drop"),
  nft("counter ip6 saddr > 2a00::ff ip6 saddr < 2a00::200 drop"),
  nft("ct original ip6 saddr 2a00::100/120 drop"),
  nft("tcp dport . ip6 saddr { 80 . 2a00::100/120, 81 . 2a00::7 } drop"),
  nft("ip6 saddr vmap { 2a00::100/120 : drop, 2a00::200 : accept }"),
  nft(
    "ip6 saddr != @s accept; drop",
    "set s { type ipv6_addr; flags interval; elements = { 2a00::100/120 }; };",
  ),
])("finds the exact sources that `%s` drops", (commands) => {
  const { rows } = labWith(commands).reach({ ...query, source: "2a00::/16" });
  const [dropped, open] = ["dropped", "open"].map((verdict) =>
    rows.filter(({ outcomes }) => outcomes[0].verdict === verdict),
  );
  expect(dropped).toMatchObject([{ family: "ipv6", sources: ["2a00::100-2a00::1ff"], approximate: [] }]);
  expect(open).toHaveLength(rows.length - 1);
});

test("a mask with gaps is approximate", () => {
  const { rows } = labWith(ip6tables("-s ::5/::ff")).reach({ ...query, source: "2a00::/16" });
  expect(rows).toMatchObject([{ approximate: ["mask"] }]);
});

test.each([
  [{}, [undefined, "ipv6"]],
  [{ from: "old" }, [undefined]],
  [{ family: "ipv6" }, ["ipv6"]],
  [{ source: "10.0.0.1" }, [undefined]],
  [{ to: "2001:db8::2" }, ["ipv6"]],
] as const)("%j examines the families %j", (options, families) => {
  expect(
    labWith()
      .reach({ ...query, ...options })
      .rows.map(({ family }) => family),
  ).toEqual(families);
});

test.each([
  [{ to: "old", family: "ipv6" }, "old has no IPv6 address"],
  [{ to: "10.0.0.2,2001:db8::2", source: "10.0.0.1" }, "the same families"],
  [{ to: "10.0.0.2-2001:db8::2" }, "expected an IP address"],
  [{ source: "::/129" }, "expected an IP address"],
] as const)("rejects %j", (options, message) => {
  expect(() => labWith().reach({ ...query, ...options })).toThrow(message);
});

test("a rule of an inet table that one family reaches is not shadowed", () => {
  const lab = labWith(nft("meta nfproto ipv4 accept; tcp dport 80 drop; tcp dport 80 accept"));
  expect(lab.reach({ ...query, shadowed: true }).shadowed).toMatchObject([{ rule: 3 }]);
  expect(labWith().diff(lab, query).changes).toMatchObject([{ family: "ipv6", change: "lost" }]);
});

test("dropped neighbour discovery does not make a port safe", () => {
  const lab = labWith("ip6tables -A INPUT -p icmpv6 -j DROP");
  expect(lab.reach({ ...query, family: "ipv6", onlyOpen: "none" })).toMatchObject({
    verdict: "undecided",
    doubts: [{ what: expect.stringContaining("INPUT #1 on server drops neighbour discovery") }],
  });
});

test("the ports of a tentative address are open, and its duplicate detection continues", () => {
  const lab = labWith("ip addr add 2001:db8::9/64 dev eth0");
  expect(lab.reach({ ...query, to: "2001:db8::9" }).rows).toMatchObject([
    { outcomes: [{ verdict: "open" }] },
  ]);
  expect(lab.shell("server", "ip -6 addr").stdout).toContain("tentative");
  expect(lab.shell("server", "sleep 3; ip -6 addr").stdout).not.toContain("tentative");
});

test("a warm neighbour cache does not hide a firewall that drops neighbour discovery", () => {
  const lab = labWith("ping -c 1 2001:db8::1; ip6tables -A INPUT -p icmpv6 -j DROP");
  const cache = () => lab.shell("client", "ip -6 neigh").stdout;
  const before = cache();
  expect(before).toContain("2001:db8::2");
  const { rows } = lab.reach({ ...query, family: "ipv6" });
  expect(rows.map(({ approximate }) => approximate)).toEqual([["neighbour discovery"]]);
  expect(cache()).toBe(before);
});

// Linux answers "no route", and has no route_localnet for IPv6.
test("DNAT to ::1 works only for the host's own connections", () => {
  const dnat = "-p tcp --dport 81 -j DNAT --to [::1]:80";
  const lab = labWith(`ip6tables -t nat -A PREROUTING ${dnat}; ip6tables -t nat -A OUTPUT ${dnat}`);
  const connect = (machine: string) => lab.shell(machine, "nc -z -w 2 2001:db8::2 81").status;
  expect([connect("client"), connect("server")]).toEqual([1, 0]);
});
