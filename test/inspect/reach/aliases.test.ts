/** The addresses that only NAT rules have. */
import { expect, test } from "vitest";

import { aliasesIn } from "../../../src/inspect/reach/aliases.ts";
import { diffReach } from "../../../src/inspect/reach/diff.ts";
import { reach } from "../../../src/inspect/reach/reach.ts";
import { addressList } from "../../../src/inspect/reach/wording.ts";
import { addressTexts, rangesOf, spansOf } from "../../../src/lab/rules/ranges.ts";
import { changed, hostOf, paused, ROUTED, startLab } from "../../check/labs.ts";

const { lab } = paused(startLab(ROUTED));
const KNOWN = rangesOf(spansOf("10.2.0.10", "10.2.1.20", "10.3.0.30", "fd00::7"));
const nat = (rule: string) => `iptables -t nat -A PREROUTING ${rule}`;
const nft = (rule: string) =>
  `nft 'table ip t { chain c { type nat hook prerouting priority -100; ${rule}; }; }'`;
const NETMAP = nat("-d 172.16.0.0/16 -j NETMAP --to 10.2.0.0/16");
const MAPPED = ["172.16.0.10", "172.16.1.20"];

test.each([
  [nat("-j DNAT --to 10.2.0.10"), []],
  [nat("-d 192.0.2.0/24 -j DNAT --to 10.2.0.10"), ["192.0.2.0-192.0.2.255"]],
  [NETMAP, MAPPED],
  [nat("-d 192.0.2.0/28 -j NETMAP --to 10.2.0.0/28"), ["192.0.2.0-192.0.2.15"]],
  [`${NETMAP}; ${nat("-d 192.0.2.1 -j DNAT --to 10.3.0.30")}`, [...MAPPED, "192.0.2.1"]],
  [`${NETMAP}; ${nat("-d 192.0.2.0/24 -j DNAT --to 10.2.0.10")}`, [...MAPPED, "192.0.2.0-192.0.2.255"]],
  [`${NETMAP}; ${nat("-d 172.16.0.0 -j DNAT --to 10.2.0.10")}`, ["172.16.0.0", ...MAPPED]],
  [nat("-d 192.0.2.0/24 -j NETMAP --to 172.16.0.0/24"), ["192.0.2.10", "192.0.2.20", "192.0.2.30"]],
  [`${NETMAP}; iptables -t nat -A POSTROUTING -j NETMAP --to 172.16.0.0/16`, MAPPED],
  [
    nft("dnat ip prefix to ip daddr map { 172.16.0.0/16 : 10.2.0.0/16 }"),
    ["172.16.0.10", "172.16.0.30", "172.16.1.20"],
  ],
  [`${NETMAP}; ${nat("-d 192.0.2.4/30 -j DNAT --to 10.2.0.10")}`, [...MAPPED, "192.0.2.4-192.0.2.7"]],
  [
    `${NETMAP}; ${nat("-m iprange --dst-range 192.0.2.1-192.0.2.99 -j DNAT --to 10.2.0.10")}`,
    [...MAPPED, "192.0.2.1-192.0.2.99"],
  ],
  ["ip6tables -t nat -A PREROUTING -d fd01::/64 -j NETMAP --to fd00::/64", ["fd01::7"]],
  [nft("ip daddr 192.0.2.0/24 dnat to 10.2.0.10"), ["192.0.2.0-192.0.2.255"]],
  [nft("ip daddr 172.16.0.0/16 dnat prefix to 10.2.0.0/16"), MAPPED],
])("%s serves %j", (line, expected) => {
  expect(changed(lab, `r1$ ${line}`, () => addressTexts(aliasesIn(hostOf(lab, "r1"), KNOWN, [])))).toEqual(
    expected,
  );
});

const SMALL_MAP = nft("dnat ip prefix to ip daddr map { 172.16.0.0/24 : 10.2.0.0/24 }");

test.each([
  [NETMAP, ["10.2.5.0/25", "10.9.0.1"], [...MAPPED, "172.16.5.0-172.16.5.127"]],
  [SMALL_MAP, ["10.2.4.254/31", "10.2.5.0/27"], ["172.16.0.0-172.16.0.31", "172.16.0.254-172.16.0.255"]],
  [SMALL_MAP, ["10.2.4.0/24", "10.2.5.0"], ["172.16.0.0-172.16.0.255"]],
])("%s leads to the aliases %j from %j", (line, further, expected) => {
  const aliases = rangesOf(spansOf(...further));
  expect(
    changed(lab, `r1$ ${line}`, () => addressTexts(aliasesIn(hostOf(lab, "r1"), KNOWN, aliases))),
  ).toEqual(expected);
});

test("reach and diff find a port that is open only at such an address", () => {
  const closed = ["db$ whoami --port 22 &", "r1$ iptables -t raw -A PREROUTING -d 10.2.0.10 -j DROP"];
  const [before, after] = [closed, [...closed, `r1$ ${NETMAP}`]].map(
    (lines) => startLab(ROUTED, ...lines, "lab$ wait 1s").lab,
  );
  const verdicts = [before, after].map((one) => reach(one, { from: "app", onlyOpen: "80/tcp" }).verdict);
  expect(verdicts).toEqual(["true", "false"]);
  const { changes } = diffReach(before, after, { from: "app" });
  expect(changes.filter(({ change }) => change === "opened")).toMatchObject([
    { destinations: ["172.16.0.10"], ports: ["22"] },
  ]);
});

test.each([
  ["-d 192.168.0.50 -j DNAT --to 10.2.0.10", "172.16.0.50"],
  ["-d 192.168.0.128/25 -j NETMAP --to 10.2.0.0/25", "172.16.0.138"],
])("reach follows NETMAP to a second router's rule %s", (rule, address) => {
  const { lab } = startLab(
    `segments: { west: { subnet: 10.1.0.0/24 }, link: { subnet: 192.168.0.0/30 }, east: { subnet: 10.2.0.0/24 } }
machines:
  app: { west: 10.1.0.10 }
  r1: { west: 10.1.0.1, link: 192.168.0.1, forward: true }
  r2: { link: 192.168.0.2, east: 10.2.0.1, forward: true }
  db: { east: 10.2.0.10 }`,
    "db$ whoami --port 22 &",
    "r1$ ip route add 192.168.0.0/24 via 192.168.0.2",
    "r1$ iptables -t raw -A PREROUTING -s 10.1.0.10 ! -d 172.16.0.0/24 -j DROP",
    `r1$ ${nat("-d 172.16.0.0/24 -j NETMAP --to 192.168.0.0/24")}`,
    `r2$ ${nat(rule)}`,
    "lab$ wait 1s",
  );
  const verdicts = [address, undefined].map(
    (to) => reach(lab, { from: "app", to, onlyOpen: "80/tcp" }).verdict,
  );
  expect(verdicts).toEqual(["false", "false"]);
});

test.each([
  ["172.16.0.8/30", "true"],
  ["172.16.0.12/30", "undecided"],
])("an assertion for %s is %s, because it needs a machine behind those addresses", (to, verdict) => {
  const { lab } = startLab(
    ROUTED,
    "db$ whoami --port 22 &",
    `r1$ ${NETMAP}`,
    "r1$ iptables -A FORWARD -d 10.2.0.8/29 -m iprange ! --dst-range 10.2.0.10-10.2.0.10 -j DROP",
    "r1$ ip route add blackhole 10.2.0.11; ip route add blackhole 10.2.0.12",
    "lab$ wait 1s",
  );
  expect(reach(lab, { from: "app", to, onlyOpen: "22/tcp" }).verdict).toBe(verdict);
});

test("a list that is too long keeps its public addresses", () => {
  const texts = ["10.0.0.1", "10.0.0.3-10.0.0.4", "10.0.0.6", "192.168.0.1", "203.0.113.1"];
  expect(addressList(texts)).toBe("203.0.113.1, 10.0.0.1, 10.0.0.3-10.0.0.4 and 2 more");
  expect(addressList(texts.slice(1))).toBe(texts.slice(1).join(", "));
});
