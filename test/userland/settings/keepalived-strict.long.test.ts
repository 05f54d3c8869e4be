/** keepalived 2.2.7 gave the expected results. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

function start(globals: string, settings: string) {
  const file = `global_defs {\n${globals}\n}\nvrrp_instance a {\ninterface eth0\nvirtual_router_id 7\n${settings}
virtual_ipaddress {\n10.1.0.100\n}\n}\n`;
  const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { lb: { lan: 10.1.0.2 }, client: { lan: 10.1.0.3 } }
---
~~~console
lb$ whoami --port 80 &
lb$ cp k.conf /etc/keepalived/keepalived.conf; systemctl start keepalived
lab$ wait 5s
~~~
`;
  return createLab({ source, files: { "k.conf": file } });
}

test.each([
  ["vrrp_strict", "state MASTER\npriority 120", false],
  ["vrrp_strict off", "", false],
  ["vrrp_strict", "accept", false],
  ["vrrp_strict", "unicast_peer {\n10.1.0.9\n}", false],
  ["", "strict_mode", false],
  ["", "accept\nno_accept", false],
  ["", "no_accept\naccept", true],
  ["vrrp_strict", "strict_mode off", true],
  ["vrrp_strict", "version 3\naccept", true],
  ["vrrp_strict", "state BACKUP\npriority 255", true],
  ["vrrp_strict", "state MASTER", true],
])("with %j and %j, the master accepts its own packets: %s", (globals, settings, accepts) => {
  const lab = start(globals, settings);
  expect(lab.shell("client", "curl -s -m 1 10.1.0.100").status).toBe(accepts ? 0 : 28);
  expect(lab.shell("client", "curl -s -m 1 10.1.0.2").status).toBe(0);
});

test("the set follows the state, and the table ends with the daemon", () => {
  const lab = start("vrrp_strict\nnftables mine\nnftables_priority 5", "");
  const rules = (command: string) => lab.shell("lb", `${command}; sleep 1; nft list ruleset`).stdout;
  expect(rules("true")).toBe(`table ip mine {
\tset vips {
\t\ttype ipv4_addr
\t\telements = { 10.1.0.100 }
\t}

\tchain out {
\t\ttype filter hook output priority filter + 5; policy accept;
\t\tip saddr @vips drop
\t}

\tchain in {
\t\ttype filter hook input priority filter + 5; policy accept;
\t\tip daddr @vips drop
\t}
}
`);
  expect(rules("ip link set eth0 down")).toMatch(/set vips \{\s+type ipv4_addr\s+\}/);
  expect(rules("systemctl stop keepalived")).toBe("");
});

test("explain names the rule and the keyword, and does not edit keepalived's table", () => {
  const lab = start("vrrp_strict", "");
  const { verdict, causes, fix } = lab.explain({
    from: "client",
    to: "10.1.0.100:80",
  });
  expect([verdict, causes[0].code, causes[0].machine, fix]).toEqual(["false", "firewall", "lb", null]);
  expect(lab.notes.join()).toContain("`vrrp_strict`");
});
