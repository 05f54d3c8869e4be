/** The alternatives of routes and rules that choose by chance. */

import { expect, test } from "vitest";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { routeTo } from "../../../src/lab/network/underlay.ts";
import {
  type BranchOptions,
  branchesIn,
  branchesText,
  onBranch,
} from "../../../src/search/exchange/branches.ts";
import { listen, runExchanges } from "../../../src/search/exchange/exchange.ts";
import type { Doubt } from "../../../src/util/doubt.ts";
import { distinct } from "../../../src/util/group-by.ts";
import { changed, hostOf, ip, paused, ROUTED, startLab } from "../../support/labs.ts";

const { lab } = paused(startLab(ROUTED));
const multipath = (net: number) =>
  `app$ ip route add 10.${net}.0.0/24 nexthop via 10.1.0.1 nexthop via 10.1.0.2`;
const statistic = (rest: string) => `r1$ iptables -A FORWARD -m statistic --mode ${rest}`;
const ports = (rest: string) => `r1$ iptables -A FORWARD -p udp ${rest}`;
const numgen = (rest: string) =>
  `r1$ nft 'add table ip t; add chain ip t c; add rule ip t c numgen random ${rest} == 1 reject'`;

test.each<[string[], BranchOptions, string[]]>([
  [[], {}, [""]],
  [[multipath(2), multipath(3)], {}, ["1 1", "2 1", "1 2", "2 2"]],
  [[multipath(2)], { machines: ["r1"] }, [""]],
  [
    [2, 3, 4, 5, 6].map(multipath),
    {},
    ["1 1 1 1 1", "2 2 2 2 2", "2 1 1 1 1", "1 2 1 1 1", "1 1 2 1 1", "1 1 1 2 1", "1 1 1 1 2"],
  ],
  [[statistic("random --probability 0.5 -j DROP")], {}, [""]],
  [[statistic("random --probability 0.5 -j DROP")], { withLosses: true }, ["", "matches"]],
  [[ports("--sport 40000:40499 -j DROP")], {}, [""]],
  [[ports("--sport 40000:40499 -j DROP")], { withLosses: true }, ["", "40000-40499"]],
  [[ports("--dport 1024:60500 -j ACCEPT")], { withLosses: true }, ["", "60501-60999"]],
  [
    ["--dport 49152:50000 -j ACCEPT", "--dport 51820 -j DROP", "--sport 1024:65535 -j ACCEPT"].map(ports),
    { withLosses: true },
    [""],
  ],
  [[statistic("random --probability 0.0005"), statistic("random --probability 0.9995")], {}, [""]],
  [[statistic("nth --every 1000 --packet 0")], {}, ["", "matches"]],
  [[statistic("nth --every 1001 --packet 0")], {}, [""]],
  [[numgen("mod 3 offset 1")], {}, ["1", "2", "3"]],
  [
    [
      numgen("mod 15 map { 1 : 1, 2-3 : 1, 5 : 1, 15 : 1 }")
        .replace("numgen", "meta mark set numgen")
        .replace(" == 1 reject", ""),
    ],
    {},
    ["0", "2", "4", "6", "8", "10", "12", "14", "1", "5"],
  ],
  [[2, 3, 4, 5].map(multipath), {}, expect.objectContaining({ length: 16 })],
  [[numgen("mod 15")], {}, ["0", "2", "4", "6", "8", "10", "12", "14"]],
  [
    ["app$ ip link add name d up type dummy", `${multipath(2)} nexthop dev d; ip link set dev d down`],
    {},
    ["1", "2"],
  ],
  [["r1$ nft 'table ip t { chain c { tcp dport 80 reject; }; }'"], {}, [""]],
  [
    [
      "r1$ nft 'table ip t { chain c { meta mark { 3, 5 } meta mark set numgen inc mod 15 offset 2 map { 1 : 1, 7 : 1 }; }; }'",
    ],
    {},
    ["2", "4", "6", "8", "10", "12", "14", "16", "7"],
  ],
])("the branches after %j with %j", (lines, options, expected) => {
  const lastWord = (text: string) => text.replace(" dev eth0", "").split(/[ .]/).at(-1);
  expect(
    changed(lab, lines, () => branchesIn(lab, options)).map((branch) =>
      branch.map(({ text }) => lastWord(text)).join(" "),
    ),
  ).toEqual(expected);
});

test.each([
  ["random --probability 0.5 -j REJECT", [false, true]],
  ["nth --every 2 --packet 0 -j REJECT", [false, true]],
  // Counting rules of a load balancer cannot all miss, so the first branch leaves them as they are.
  [
    "nth --every 2 --packet 0 -j MARK --set-mark 1; iptables -A FORWARD -m mark --mark 1 -j REJECT",
    [true, true],
  ],
])("on the branches of the match `%s`, a call fails: %j", (rest, expected) => {
  const [from, db] = [hostOf(lab, "app"), hostOf(lab, "db")];
  const fails = (i: number) =>
    changed(lab, statistic(rest), () => {
      listen(db, "udp", 53);
      const call = { from, protocol: "udp", address: ip("10.2.0.10"), port: 53, servers: [db] } as const;
      return onBranch(branchesIn(lab)[i], () => runExchanges(lab, [call]))[0] !== null;
    });
  expect([0, 1].map(fails)).toEqual(expected);
});

test("no call fails because its branch has fewer source ports than there are calls", () => {
  const [from, db] = [hostOf(lab, "app"), hostOf(lab, "db")];
  changed(lab, ports("--dport 5060 --sport 40000:40029 -j DROP"), () => {
    listen(db, "udp", 53);
    const [, branch] = branchesIn(lab, { withLosses: true });
    const call = { from, protocol: "udp", address: ip("10.2.0.10"), port: 53, servers: [db], branch };
    expect(onBranch(branch, () => runExchanges(lab, Array(40).fill(call)))).toEqual(Array(40).fill(null));
  });
});

test("a branch takes all flows, until its work ends", () => {
  changed(lab, multipath(2), () => {
    const gateways = () =>
      distinct(
        Array.from({ length: 30 }, (_, i) =>
          formatIp(routeTo(hostOf(lab, "app"), ip(`10.2.0.${i + 1}`))!.dst.gateway),
        ),
      );
    expect(branchesIn(lab).map((branch) => onBranch(branch, gateways))).toEqual([["10.1.0.1"], ["10.1.0.2"]]);
    expect(gateways()).toHaveLength(2);
  });
});

test("failing branches are described by their common choices", () => {
  const [a, b, c, none] = ["a", "b", "c", ""].map((text) => ({ text, force: () => [] }));
  const all = [
    [a, c],
    [a, none],
    [b, c],
    [b, none],
  ];
  const textOf = (...failing: number[]) =>
    branchesText(
      failing.map((i) => all[i]),
      all,
    );
  expect([textOf(0, 1), textOf(0, 3), textOf(1, 3), textOf(0, 1, 2, 3)]).toEqual([
    "2 of 4 paths: a",
    "2 of 4 paths: a, c",
    "2 of 4 paths",
    "",
  ]);
});

test("a branch of numgen draws its value for each packet", () => {
  const db = hostOf(lab, "db");
  const call = {
    from: hostOf(lab, "app"),
    protocol: "udp",
    address: ip("10.2.0.10"),
    port: 53,
    servers: [db],
  } as const;
  changed(
    lab,
    "r1$ nft 'table ip t { chain c { type filter hook forward priority 0; numgen inc mod 2 == 1 reject; }; }'",
    () => {
      listen(db, "udp", 53);
      expect(
        branchesIn(lab).map((one) => [
          one[0].text,
          onBranch(one, () => runExchanges(lab, [call]))[0] === null,
        ]),
      ).toEqual([
        [expect.stringMatching(/^rule 1 of .* on r1 draws 0$/), true],
        [expect.stringMatching(/ draws 1$/), false],
      ]);
    },
  );
});

test("the choices beyond the limit leave a doubt", () => {
  const doubts: Doubt[] = [];
  changed(
    lab,
    Array.from({ length: 17 }, (_, i) => multipath(i + 2)),
    () => branchesIn(lab, {}, doubts),
  );
  expect(doubts).toMatchObject([
    {
      what: "only 16 separate choices of routes and rules were tested, and not app via 10.1.0.2 dev eth0",
      remedy: "test those with `meshwire check --to`",
    },
  ]);
});
