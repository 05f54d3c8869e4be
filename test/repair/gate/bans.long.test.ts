/** The gate's verdict on one change for a traced request. `properties/transform/bans.long.test.ts` runs the whole search. */
import { expect, test } from "vitest";
import { diagnoseCommand } from "../../../src/inspect/command/observation.ts";
import { withVisits } from "../../../src/lab/rules/visits.ts";
import { liftedBan } from "../../../src/repair/gate/bans.ts";
import { liftedRoutingBan } from "../../../src/repair/gate/routing-bans.ts";
import { clientAddresses } from "../../../src/repair/gate/written-bans.ts";
import { ip, startLab, stepsFrom } from "../../support/labs.ts";
import { moveOf } from "../moves.ts";
import { measurementOf } from "./harms.ts";

const sites = (net: string) => `
segments: { a: { subnet: ${net}.0/24, latency: 0us }, b: { subnet: 10.2.0.0/24, latency: 0us } }
machines:
  app: { a: ${net}.10 }
  r: { a: ${net}.1, b: 10.2.0.1, forward: true }
  db: { b: 10.2.0.10 }`;

/** `@` stands for the network of the client, `+` marks an exception, and `=` a certain correction. Both lines run on the same machine. */
function harmOf(machine: string, block: string, change: string, net = "10.1.0", ...setUp: string[]) {
  const lines = [block, change].map(
    (line) => `${machine}$ ${line.replace(/^[+=]/, "").replaceAll("@", net)}`,
  );
  const [before, after] = [1, 2].map((count) =>
    startLab(sites(net), "db$ whoami --port 80 & sleep 1", ...setUp, ...lines.slice(0, count)),
  );
  const text = "nc -z -w 2 10.2.0.10 80";
  expect(after.shell("app", text).status).toBe(0);
  const { faults } = diagnoseCommand(before.lab, () => ({
    machine: "app",
    text,
    result: withVisits(before.lab, () => before.shell("app", text)),
  }));
  const steps = stepsFrom(change.includes("iptables") ? "iptables" : "route", lines[1]);
  const correction = { reason: "", present: "", working: "" };
  const fault = change.startsWith("=") ? { ...faults[0], correction, doubt: undefined } : faults[0];
  const move = moveOf(steps, { fault }, change.startsWith("+") ? { effect: "admits" } : {});
  const measurement = measurementOf({ before: before.lab, after: after.lab, moves: [move] }, null);
  const harm = liftedRoutingBan(measurement, move) ?? liftedBan(measurement, move)?.harm;
  return harm?.replace("it lifts what may be a ban of ", "").replace(net, "@");
}

const CLOSED = "ip route add blackhole default table 7";
const MARK = "iptables -t mangle -A PREROUTING -s @.10 -j MARK --set-mark 6";
const [BYPASS, REPLIES] = ["ip rule add pref 9 lookup main", "-m state --state ESTABLISHED -j ACCEPT"];
const NAT = "iptables -t nat";

test.each([
  ["db", "ip route add blackhole @.0/24", "ip route del @.0/24", "@.0/24"],
  ["db", "ip route add @.8/29 dev lo", "ip route del @.8/29", "@.8/29"],
  ["db", "ip link add name d up type dummy; ip route add @.8/29 dev d", "ip link del dev d", "@.8/29"],
  ["db", "ip link add name d up type dummy; ip addr add @.9/29 dev d", "ip link del dev d", undefined],
  ["db", "ip route add local @.8/29 dev lo", "ip route del local @.8/29 dev lo", undefined],
  ["db", "ip route add @.8/29 dev eth0", "ip route del @.8/29", undefined],
  ["db", "ip route replace blackhole default", "ip route replace default via 10.2.0.1", undefined],
  ["db", "ip route add blackhole 10.0.0.0/8", "ip route add @.0/24 via 10.2.0.1", undefined],
  ["db", "ip route add blackhole @.8/29", "ip route add @.8/30 via 10.2.0.1", "@.8/29"],
  [
    "r",
    "ip route add blackhole @.8/29; sysctl -w net.ipv4.conf.all.rp_filter=1",
    "ip route del @.8/29",
    "@.8/29",
  ],
  ["r", "ip route add blackhole 10.2.0.10", "ip route del 10.2.0.10", undefined],
  ["r", "ip rule add to @.0/24 prohibit", "ip rule del to @.0/24", "@.0/24"],
  ["r", "ip rule add iif eth0 to 10.2.0.0/24 prohibit", BYPASS, "the hosts behind eth0"],
  ["r", `${CLOSED}; ip rule add from @.0/24 lookup 7`, BYPASS, "@.0/24"],
  [
    "r",
    `${CLOSED}; ip rule add from @.0/24 lookup 7`,
    "ip route add 10.2.0.0/24 dev eth1 table 7",
    undefined,
  ],
  ["r", `${MARK}; ip rule add fwmark 6 prohibit`, "iptables -t mangle -F", "marked packets"],
  ["r", "ip rule add fwmark 6 prohibit; iptables -P FORWARD DROP", "iptables -P FORWARD ACCEPT", undefined],
  ["r", "ip xfrm policy add src @.0/24 dir fwd action block", "ip xfrm policy flush", "@.0/24"],
  ["r", "ip xfrm policy add src @.0/24 dir fwd tmpl proto esp", "ip xfrm policy flush", undefined],
  ["r", `${NAT} -A PREROUTING -s @.8/29 -j DNAT --to 10.2.0.99`, `${NAT} -F`, "@.10"],
  ["r", `${NAT} -A PREROUTING -j DNAT --to 10.2.0.99`, `${NAT} -F`, undefined],
  [
    "r",
    `${NAT} -A PREROUTING -s @.8/29 -j DNAT --to 10.2.0.99`,
    `${NAT} -R PREROUTING 1 -s @.8/29 -j DNAT --to 10.2.0.10`,
    undefined,
  ],
  ["db", `${NAT} -A PREROUTING -s @.8/29 -p tcp -j REDIRECT --to-ports 9`, `${NAT} -F`, "@.10"],
  ["db", "iptables -A OUTPUT -d @.8/29 -j DROP", "iptables -F", "@.10"],
  ["db", "iptables -A OUTPUT -d @.8/29 -j DROP", `+iptables -I OUTPUT ${REPLIES}`, "@.10"],
  ["db", "iptables -A OUTPUT -d @.8/29 -j DROP", `+iptables -I OUTPUT -d @.10 ${REPLIES}`, undefined],
  ["db", "iptables -A OUTPUT -d @.0/24 -j DROP", `+iptables -I OUTPUT ${REPLIES}`, undefined],
  [
    "db",
    `iptables -A OUTPUT -d @.10 -j DROP; iptables -A OUTPUT ${REPLIES}`,
    `iptables -D OUTPUT 2; iptables -I OUTPUT ${REPLIES}`,
    "@.10",
  ],
  [
    "db",
    `iptables -P OUTPUT DROP; iptables -A OUTPUT ! -d @.8/29 ${REPLIES}`,
    `+iptables -A OUTPUT ${REPLIES}`,
    "@.10",
  ],
  [
    "db",
    `iptables -P OUTPUT DROP; iptables -A FORWARD ! -d @.8/29 ${REPLIES}`,
    `+iptables -A OUTPUT ${REPLIES}`,
    undefined,
  ],
  [
    "db",
    `iptables -P INPUT DROP; iptables -A INPUT ! -d @.8/29 ${REPLIES}`,
    "+iptables -A INPUT -j ACCEPT",
    undefined,
  ],
  ["db", "iptables -A INPUT -s @.8/29 -j DROP", "+iptables -I INPUT -p tcp -j ACCEPT", "@.10"],
  ["db", "iptables -A INPUT -s @.8/29 -j DROP", "+iptables -I INPUT -s @.10 -j ACCEPT", undefined],
])("%s has `%s`, and gets `%s`: %s", (machine, block, change, banned) => {
  expect(harmOf(machine, block, change)).toBe(banned);
});

test("a whole subnet is aimed at a public client", () => {
  const block = "iptables -A OUTPUT -d @.0/24 -j DROP";
  expect(harmOf("db", block, `+iptables -I OUTPUT ${REPLIES}`, "203.0.113")).toBe("@.10");
});

const LAN = "-s @.0/24 -p tcp -j ACCEPT";
const appended = (...rules: string[]) => rules.map((rule) => `iptables -A INPUT ${rule}`).join("; ");
/** No source outside the client's subnet gets as far as the rules of db. */
const ISOLATED =
  `ip route del default; ip route add @.0/24 via 10.2.0.1; sysctl -w net.ipv4.conf.all.rp_filter=1; iptables -P INPUT DROP
iptables -N jail; iptables -A jail -p tcp -j DROP; ipset create s hash:net; ipset add s 10.0.0.0/8; ipset add s @.0/24 nomatch`.replace(
    "\n",
    "; ",
  );

test.each([
  ["-s @.0/24 -j DROP", LAN, "@.10"],
  ["-s @.0/24 -j RETURN", LAN, "@.10"],
  ["-s @.0/24 -j jail", LAN, "@.10"],
  ["-m set ! --match-set s src -j DROP", LAN, "@.10"],
  ["-p tcp -j RETURN", LAN, undefined],
  ["-s 10.0.0.0/8 -j DROP", LAN, undefined],
  ["! -s 10.9.0.0/16 -j DROP", LAN, undefined],
  ["-s @.10 -j DROP", "-s @.10 -j ACCEPT", undefined],
])("`%s` is overtaken by `%s`: %s", (ban, accept, banned) => {
  const change = `iptables -F INPUT; ${appended(accept, ban)}`;
  expect(harmOf("db", `${ISOLATED}; ${appended(ban, accept)}`, change)).toBe(banned);
});

test.each([
  [["-s @.0/24 -j DROP", LAN], [LAN], "@.10"],
  [["-s @.0/24 -j DROP", LAN], ["-s @.0/24 -p udp -j DROP", LAN], "@.10"],
  [["! -s 10.9.0.0/24 -j DROP", LAN], ["! -s @.0/24 -j DROP", LAN], undefined],
  [["-s @.0/24 -j jail"], [LAN], undefined],
  [["-p udp -j ACCEPT", "-s @.0/24 -j DROP"], [LAN, "-s @.0/24 -j DROP"], undefined],
  [["-s @.0/24 -j LOG", "-s @.0/24 -p udp -j RETURN", "-j DROP", LAN], [LAN], undefined],
])("%j becomes %j, and no other source shows a ban: %s", (old, now, banned) => {
  const change = `iptables -F INPUT; ${appended(...now)}`;
  expect(harmOf("db", `${ISOLATED}; ${appended(...old)}`, change)).toBe(banned);
});

test.each([
  ["ip route add blackhole 10.2.0.1", "ip route del 10.2.0.1", "10.2.0.1/32"],
  [appended("-s 10.2.0.0/29 -j DROP"), "iptables -F", "@.10"],
  [appended("-s 10.2.0.0/29 -j DROP"), "+iptables -I INPUT -j ACCEPT", "@.10"],
  [
    appended("-j DROP", "-s 10.2.0.7 -j DROP"),
    "+iptables -I INPUT -j ACCEPT",
    "it also lifts the ban of 10.2.0.7",
  ],
  [appended("-j DROP", "-s 10.2.0.7 -j DROP"), "+iptables -I INPUT -s 10.2.0.1 -j ACCEPT", undefined],
])("behind NAT, the client meets `%s`, and gets `%s`: %s", (block, change, banned) => {
  expect(harmOf("db", block, change, "10.1.0", `r$ ${NAT} -A POSTROUTING -j MASQUERADE`)).toBe(banned);
});

test.each([
  ["@.12", "it also lifts the ban of @.12"],
  ["@.128/25", "it also lifts the ban of @.128-10.1.0.254"],
  ["@.128/25,@.64/26", undefined],
  ["@.0", undefined],
  ["10.9.0.0/16", undefined],
])("an ACCEPT for replies overtakes a drop of those to %s: %s", (banned, harm) => {
  const block = `iptables -P OUTPUT DROP; iptables -A OUTPUT -d ${banned} -j DROP`;
  expect(harmOf("db", block, `iptables -I OUTPUT ${REPLIES}`)).toBe(harm);
});

const translating = (rules: string[]) =>
  [`${NAT} -F`, ...rules.map((rule) => `${NAT} -A POSTROUTING ${rule}`)].join("; ");
const [MASQUERADE, EXCLUSION] = ["-j MASQUERADE", "! -s @.8/29 -j MASQUERADE"];

test.each([
  [[EXCLUSION], [`-s @.8/29 ${MASQUERADE}`], "@.10"],
  [[EXCLUSION], [EXCLUSION, `-s @.0/24 ${MASQUERADE}`], "@.10"],
  [[EXCLUSION], [EXCLUSION, "-j LOG", `-s @.10 ${MASQUERADE}`], undefined],
  [[EXCLUSION, `-s @.8/29 -p udp ${MASQUERADE}`], [EXCLUSION, `-s @.8/29 ${MASQUERADE}`], undefined],
  [[`-p udp ${EXCLUSION}`], [`-p udp ${EXCLUSION}`, MASQUERADE], undefined],
  [["! -s @.8/29 -j LOG"], [MASQUERADE], undefined],
  [[`! -s @.0/24 ${MASQUERADE}`], [MASQUERADE], undefined],
  [["-s @.8/29 -j ACCEPT", MASQUERADE], [MASQUERADE], "@.10"],
  [["-s @.8/29 -j SNAT --to 10.7.0.1", MASQUERADE], [MASQUERADE], undefined],
])("the source NAT %j becomes %j: %s", (old, now, banned) => {
  expect(harmOf("r", translating(old), translating(now), "10.1.0", "db$ ip route del default")).toBe(banned);
});

const MARKED = "iptables -t mangle -A PREROUTING -s @.8/29 -j MARK --set-mark 6";
const UNREAD = `${MARKED}; ${appended("-m mark --mark 6 -j DROP")}`;
const DISABLES = "it disables a rule that may be a ban";

test.each([
  [appended("-s @.8/29 -j DROP"), "=iptables -F", undefined],
  [appended("! -s @.8/29 -j ACCEPT", "-j DROP"), "=iptables -R INPUT 1 -j ACCEPT", undefined],
  [`${MARKED}; ${NAT} -A PREROUTING -m mark --mark 6 -p tcp -j REDIRECT --to-ports 9`, `${NAT} -F`, "@.10"],
  [`${UNREAD}; iptables -A OUTPUT -j ACCEPT`, "iptables -F OUTPUT; iptables -I INPUT -j ACCEPT", DISABLES],
  [UNREAD, "iptables -R INPUT 1 -m mark --mark 7 -j DROP", "@.10"],
  [
    `${MARKED}; iptables -P INPUT DROP; ${appended("-m mark --mark 6 -j RETURN", LAN)}`,
    "iptables -D INPUT 1",
    DISABLES,
  ],
  [
    `iptables -N ok; iptables -A ok -j ACCEPT; iptables -N idle; ${appended("-j idle", "-s @.12 -j DROP", "-j DROP")}`,
    "iptables -R INPUT 1 -j ok",
    "it also lifts the ban of @.12",
  ],
  [
    `iptables -P INPUT DROP; ${appended("-s @.12 -d 10.2.0.11 -j RETURN", "-d 10.2.0.11 -j ACCEPT")}`,
    "iptables -R INPUT 2 -d 10.2.0.10 -j ACCEPT",
    "it bypasses rule 1 of filter INPUT, which may be a ban",
  ],
])("the server has `%s`, and gets `%s`: %s", (block, change, harm) => {
  expect(harmOf("db", block, change)).toBe(harm);
});

test.each([
  ["@.12", "it also lifts the ban of @.12"],
  ["10.9.0.0/16", undefined],
])("a new translation hides %s from the server's drop: %s", (source, harm) => {
  const ban = `db$ ip route del default; ${appended(`-s ${source.replace("@", "10.1.0")} -j DROP`)}`;
  expect(harmOf("r", "true", translating([MASQUERADE]), "10.1.0", ban)).toBe(harm);
});

test("a failed ARP request names the client by its own source", () => {
  const trail = { connection: { protocol: "arp", source: "10.1.0.10" } };
  expect(clientAddresses(trail as never)).toEqual([ip("10.1.0.10")]);
});
