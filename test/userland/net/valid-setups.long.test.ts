/** Tests less common forms of `nft`, `ip` and `iptables` commands that Linux accepts. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { runsAll } from "../../support/sample.ts";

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
  a("ip netns add host; ip -n host link add name d type dummy; ip link add name d type dummy");
  expect(a("ip link set dev d netns host name e; ip -n host -br link show e")).toMatch(/^e +DOWN/);
});

test("a macvlan that starts before its parent follows the parent's carrier", () => {
  const a = machine();
  a("ip link add p type veth peer name q; ip link add name m link p type macvlan mode bridge");
  expect(a("ip link set dev m up && ip link show m")).toContain("NO-CARRIER");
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
  "ct mark & 0xff vmap { 1 : drop }",
  "reset tcp option sack-perm",
  "tcp option @9,16,8 1",
  "ip dscp set mark map { 1 : ef }",
  "reject with icmp 7",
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

test("an anonymous chain runs, is listed in its rule and survives a rollback", () => {
  const a = machine();
  a(`${CHAIN}; nft 'add rule inet t c ip daddr 127.0.0.2 jump { counter; ip ttl 9 drop; }'`);
  a("nft add rule inet t c ip daddr 127.0.0.2 counter; nft -c flush table inet t");
  a("ping -c1 -W1 -t9 -I 127.0.0.1 127.0.0.2; ping -c1 -I 127.0.0.1 127.0.0.2");
  expect(a("nft -a list ruleset").split("\n").slice(3, -3)).toEqual([
    "\t\tip daddr 127.0.0.2 jump {",
    "\t\t\tcounter packets 2 bytes 168",
    "\t\t\tip ttl 9 drop",
    "\t\t} # handle 5",
    "\t\tip daddr 127.0.0.2 counter packets 1 bytes 84 # handle 6",
  ]);
});

test.each([
  "flush chain inet t c",
  "delete chain inet t c",
  "delete rule inet t c handle 5",
  "replace rule inet t c handle 5 drop",
])("%s deletes the anonymous chain", (command) => {
  const a = machine();
  a(`${CHAIN}; nft 'add chain inet t d; add rule inet t c goto { jump d; }'`);
  expect(a("nft delete chain inet t d")).toContain("busy");
  expect(a(`nft ${command}; nft delete chain inet t d`)).toBe("");
});

test("nft points at the overlap among many add element commands", () => {
  const a = machine();
  a(`${CHAIN}; nft 'add set inet t s { type ipv4_addr . inet_service; flags interval; }'`);
  const lines = Array.from({ length: 99 }, (_, i) => `add element inet t s { 200.0.${i}.0/24 . 60-70 }\n`);
  const load = (last: string) => a(`nft -f - <<X\n${lines.join("")}add element inet t s { ${last} }\nX`);
  expect(load("200.0.7.7 . 50-60")).toMatch(/^\/dev\/stdin:100:.*File exists/);
  expect(load("200.0.7.7 . 50-59")).toBe("");
  expect(a("nft list ruleset").match(/200\.0/g)).toHaveLength(100);
});

test("nft adds and deletes elements in the order of its input", () => {
  const a = machine();
  const steps = ["add 1", "add 2", "add 3", "delete 1", "delete 2", "add 1"];
  a("nft 'add table t; add set t s { type inet_service; }'");
  a(`nft '${steps.map((step) => `${step.replace(" ", " element t s { ")} }`).join(";")}'`);
  expect(a("nft list ruleset")).toContain("{ 1, 3 }");
});

if (runsAll())
  test("nft refuses too many rules before it loads any", () => {
    const a = machine();
    expect(a(`nft -f - <<"X"\ntable t { chain c {\n${"drop\n".repeat(500_001)}}\n}\nX`)).toContain(
      "more than 500000 rules",
    );
    expect(a("nft list ruleset")).toBe("");
  });

if (runsAll())
  test("ipset refuses too many elements", () => {
    expect(machine()("ipset create s hash:ip maxelem 2000000; ipset add s 10.0.0.0/12")).toContain(
      "more than 1000000 elements",
    );
  });

test("a command takes more words than fit on the call stack", () => {
  expect(machine()("printf '%s\\n' $(echo {1..150000}) | wc -l")).toBe("150000\n");
});
