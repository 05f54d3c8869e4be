/** Tests less common forms of `nft`, `ip` and `iptables` commands that Linux accepts. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

function machine() {
  const lab = createLab({
    source: "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n",
  });
  return (command: string) => lab.shell("a", command).text;
}
const CHAIN = "nft 'add table inet t; add chain inet t c { type filter hook output priority dstnat; }'";

test.each([
  ["ip saddr { { 10.1.0.0/16, 10.3.0.0/16, }, 192.0.2.7 }", "{ 10.1.0.0/16, 10.3.0.0/16, 192.0.2.7 }"],
  ["tcp flags & (syn|ack) == { syn|ack, syn, 0 }", "tcp flags & (syn | ack) == { 0x0, syn, syn | ack }"],
  ["fib daddr oif > 0", "\tfib daddr oif > 0"],
  ["fib daddr . saddr type local", "saddr and daddr are mutually exclusive"],
])("nft answers %s", (rule, text) => {
  expect(
    machine()(`nft 'add table inet t; add chain inet t c; add rule inet t c ${rule}' && nft list ruleset`),
  ).toContain(text);
});

test("a shifted mark matches a masked set", () => {
  const a = machine();
  a(`${CHAIN}; nft 'add rule inet t c ct mark set 0x60000 meta mark set ct mark >> 16'`);
  a("nft 'add rule inet t c mark & 3 == { 1, 2 } counter mark & 3 == { 0, 3 } counter'; ping -c1 127.0.0.1");
  expect(a("nft list ruleset")).toMatch(/packets 2 .* packets 0 /);
});

test("a string must end before --to", () => {
  const a = machine();
  a("iptables -A OUTPUT -p udp -m string --string secret --algo kmp --to 40");
  for (const text of ["123456secret", "1234567secret"])
    a(`printf ${text} | socat -u - UDP-SENDTO:127.0.0.1:9`);
  expect(a("iptables-save -c")).toContain("[1:40] -A OUTPUT");
});

test("a device moves under a new name to a namespace named host", () => {
  const a = machine();
  a("ip netns add host; ip -n host link add d type dummy; ip link add d type dummy");
  expect(a("ip link set d netns host name e; ip -n host -br link show e")).toMatch(/^e +DOWN/);
});

test("a macvlan that starts before its parent follows the parent's carrier", () => {
  const a = machine();
  a("ip link add p type veth peer name q; ip link add m link p type macvlan mode bridge");
  expect(a("ip link set m up && ip link show m")).toContain("NO-CARRIER");
  expect(a("ip link set p up; ip link set q up; ip link show m")).toContain("LOWER_UP");
});

test("a path MTU disappears with its nexthop object", () => {
  const a = machine();
  const route = "ip nexthop add id 7 via 10.3.0.1 dev p; ip route add 10.4.0.0/24 nhid 7";
  a("ip netns add gw; ip link add p up type veth peer name q netns gw; ip addr add 10.3.0.2/24 dev p");
  a(
    "ip -n gw addr add 10.3.0.1/24 dev q; ip -n gw link set q up; ip -n gw link add w up mtu 1280 type dummy",
  );
  a("ip -n gw addr add 10.4.0.1/24 dev w; ip netns exec gw sysctl -w net.ipv4.ip_forward=1");
  a(`${route}; ping -c1 -W1 -M do -s 1400 10.4.0.9`);
  expect(a("ip route get 10.4.0.9")).toContain("mtu 1280");
  expect(a(`ip nexthop del id 7; ${route}; ip route get 10.4.0.9`)).not.toContain("mtu");
});

test.each([
  "jump { drop; }",
  "ct mark & 0xff vmap { 1 : drop }",
])("nft reports %s as not modelled", (rule) => {
  expect(() => machine()(`${CHAIN}; nft 'add rule inet t c ${rule}'`)).toThrow("not modelled");
});

test("iptables-restore refuses too many rules before it loads any", () => {
  const a = machine();
  expect(a(`iptables-restore <<"X"\n*filter\n${"-A INPUT\n".repeat(500_001)}COMMIT\nX`)).toContain(
    "more than 500000 rules",
  );
  expect(a("iptables -S")).not.toContain("-A");
});
