/** A reply's wrong route ranks before the firewall that drops it, and its fix opens nothing. */

import { expect, test } from "vitest";
import { explained } from "../../repair/explained.ts";

const TWO_FIREWALLS = `
segments: { west: { subnet: 10.4.0.0/24 }, east: { subnet: 10.5.0.0/24 } }
machines:
  one: { west: 10.4.0.1, east: 10.5.0.1, forward: true }
  two: { west: 10.4.0.2, east: 10.5.0.2, forward: true }
  ann: { west: 10.4.0.30 }
  bob: { west: 10.4.0.31 }
  db: { east: 10.5.0.9 }`;
const FIREWALLS = ["one", "two"].map(
  (name) =>
    `${name}$ nft 'add table inet f; add chain inet f through { type filter hook forward priority 0; policy drop; }; add rule inet f through ct state established accept; add rule inet f through ip saddr 10.4.0.0/24 tcp dport 3306 accept'`,
);

test.each(["replace default", "add 10.4.0.0/24", "add 10.0.0.0/8"])(
  "`ip route %s` through the standby firewall",
  (route) => {
    const lines = [
      ...FIREWALLS,
      "ann$ whoami --port 22 &",
      "db$ whoami --port 3306 &",
      `db$ ip route ${route} via 10.5.0.2`,
    ];
    const { causes, fix, works } = explained(TWO_FIREWALLS, lines, "ann", "10.5.0.9 3306");
    expect(causes[0]).toMatchObject({ code: "no-route", machine: "db" });
    expect(causes[0].message).toContain("asymmetric routing");
    expect(fix!.commands.map(({ machine }) => machine)).toEqual(["db"]);
    // db still reaches each router at its near address.
    expect(fix!.warnings.join()).not.toMatch(/such as a login|port 22/);
    expect([works("ann"), works("bob")]).toEqual([true, true]);
  },
);

const TWO_UPLINKS = `
segments:
  far: { subnet: 198.51.100.0/24 }
  dsl: { subnet: 203.0.113.0/29 }
  fibre: { subnet: 192.0.2.0/29 }
  lan: { subnet: 10.4.0.0/24 }
machines:
  core: { far: 198.51.100.1, dsl: 203.0.113.1, fibre: 192.0.2.1, forward: true, owner: provider }
  edge: { lan: 10.4.0.1, dsl: 203.0.113.2, fibre: 192.0.2.2, forward: true, gateway: 203.0.113.1 }
  ann: { far: 198.51.100.30 }
  bob: { far: 198.51.100.31 }
  mail: { lan: 10.4.0.25 }`;
const SOURCE_FILTER = "core$ iptables -A FORWARD -i eth1 ! -s 203.0.113.0/29 -j DROP";
const MASQUERADE = "iptables -t nat -A POSTROUTING ! -o eth0 -j MASQUERADE";
const IPTABLES = "edge$ iptables -t nat -A PREROUTING ! -i eth0 -p tcp --dport 993 -j DNAT --to 10.4.0.25";

test.each([
  ["iptables", SOURCE_FILTER, IPTABLES],
  [
    "nft",
    SOURCE_FILTER,
    `edge$ nft 'add table inet n; add chain inet n pre { type nat hook prerouting priority -100; }; add rule inet n pre iifname != eth0 tcp dport 993 dnat ip to 10.4.0.25'`,
  ],
  ["iptables", SOURCE_FILTER, `${IPTABLES}; ${MASQUERADE}; sysctl -qw net.ipv4.conf.all.rp_filter=1`],
  ["iptables", "core$ sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth1.rp_filter=1", IPTABLES],
])("a forward on the second uplink gets a mark with %s, after `%s`", (tool, filter, forward) => {
  const lines = [filter, forward, "mail$ whoami --port 993 &"];
  const { causes, fix, works } = explained(TWO_UPLINKS, lines, "ann", "192.0.2.2 993");
  expect(causes.at(-1)).toMatchObject({ code: "no-route", machine: "edge" });
  expect(fix!.commands.map(({ command }) => command.split(" ")[0])).toContain(tool);
  expect([works("ann"), works("bob"), works("bob", "203.0.113.2 993")]).toEqual([true, true, true]);
});
