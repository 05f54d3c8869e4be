/** The causes and plans of `check` for the dumps of a swarm behind Linux gateways. The provider's router has no dump. */

import { expect, test } from "vitest";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { answer } from "../../../src/questions/question.ts";
import { subjectOf } from "../../../src/questions/start.ts";
import { oneOfEach, runsAll } from "../../support/sample.ts";
import {
  collectAll,
  labOfDumps,
  natSource,
  PUBLIC_A,
  PUBLIC_B,
  type Shape,
  start,
  summaryOf,
} from "./behind-nat.ts";

const NODES = ["a1", "b1"];
const ALL = [...NODES, "gw-a", "gw-b"];

const swarm = (shape: Partial<Shape>) => start(loadLabFile("lab.md", natSource({ isSwarm: true, ...shape })));

const summaryOfDumps = (live: LiveLab, names = ALL) => summaryOf(labOfDumps(collectAll(live), names));

function answerOfDumps(live: LiveLab) {
  const dumps = collectAll(live);
  const files = ALL.map((name) => ({ name, text: dumps.get(name)! }));
  return answer(CHECK, subjectOf(loadDumps(files, null), { err() {}, progress() {} }), {});
}

const MASQUERADE = "gw-a$ iptables -t nat -R POSTROUTING 1 -o eth1 -j MASQUERADE";
const ONLY_PEER = `gw-b$ iptables -A FORWARD -s ${PUBLIC_A} -j ACCEPT; iptables -A FORWARD -i eth1 -m conntrack --ctstate NEW -j DROP`;

const FAULTS: [string[], Partial<Shape>][] = [
  [["node-address on gw-a"], { after: [ONLY_PEER, MASQUERADE] }],
  [["firewall on gw-a"], { after: ["gw-a$ iptables -A FORWARD -i eth1 -p tcp --dport 2377 --syn -j DROP"] }],
  [["nat-no-mapping on gw-b"], { after: ["gw-b$ nft flush chain ip home out; conntrack -F"] }],
  [["node-address on gw-b"], { after: ["gw-b$ nft add rule ip home out masquerade"] }],
  [
    ["nat-no-mapping on gw-b"],
    { after: ["gw-b$ nft insert rule ip home in iifname eth1 udp dport 4789 dnat to 10.2.0.11:4798"] },
  ],
  [
    ["no-neighbour on gw-b"],
    { after: ["gw-b$ nft insert rule ip home in iifname eth1 udp dport 4789 dnat to 10.2.0.21"] },
  ],
  // One command cures both rules, so they share a cause.
  [
    ["firewall on gw-b"],
    {
      after: [
        "gw-b$ nft add rule ip home in udp dport 4789 dnat to 10.2.0.11; nft add rule ip home in tcp dport 7946 dnat to 10.2.0.11",
      ],
    },
  ],
  [["nat-no-mapping on gw-b", "nat-no-mapping on gw-b"], { forwards: ["udp 4789"] }],
];

test.each(oneOfEach(FAULTS, ([[first]]) => first.split(" ")[0]))(
  "%s gets a plan that repairs the lab: %j",
  (causes, shape) => {
    const live = swarm(shape);
    const { reasons, plan } = answerOfDumps(live);
    expect(reasons!.map(({ code, machine }) => `${code} on ${machine}`)).toEqual(causes);
    expect(plan!.status).toBe("verified");
    for (const { machine, command } of plan!.commands) expect(live.shell(machine, command).status).toBe(0);
    expect(summaryOf(live).verdict).toBe("true");
  },
);

test.each([
  "true",
  `ip addr flush dev eth1; ip addr add ${PUBLIC_B} peer 198.51.100.1 dev eth1; ip route add default via 198.51.100.1`,
])("a gateway with the MTU of PPPoE fragments, and is not told to raise it: %s", (address) => {
  const after = [...["gw-b", "isp"].map((name) => `${name}$ ip link set eth1 mtu 1492`), `gw-b$ ${address}`];
  const { roots, doubts } = summaryOfDumps(swarm({ after }));
  expect(doubts).toEqual([]);
  expect(roots).toMatchObject([{ link: { state: "fragments" }, cause: { code: "mtu", machine: "gw-b" } }]);
  expect(JSON.stringify(roots[0].cause.remedies)).not.toContain("mtu 1500");
});

test("a node behind NAT may have its public address on lo", () => {
  const live = swarm({ after: [`b1$ ip addr add ${PUBLIC_B}/32 dev lo`] });
  expect(summaryOfDumps(live, NODES)).toMatchObject({ verdict: "undecided", causes: [] });
});

if (runsAll())
  test("NAT is the cause of a broken encrypted overlay, also without the gateways' dumps", () => {
    const live = swarm({
      after: [
        "gw-b$ nft add rule ip home in iifname eth1 meta l4proto esp dnat to 10.2.0.11",
        "a1$ docker network create -d overlay --opt encrypted secret",
        "a1$ docker service create -d --name vault --mode global --network secret whoami",
        "lab$ wait 20s",
      ],
    });
    expect(summaryOfDumps(live).causes).toEqual(["bad-checksum on gw-a", "bad-checksum on gw-b"]);
    expect(summaryOfDumps(live, NODES).causes).toEqual(["bad-checksum on a1"]);
  });

test("an IPsec policy that a removed network has left behind is no fault", () => {
  const ends = `src 10.1.0.11 dst ${PUBLIC_B}`;
  const policy = `${ends} proto udp dport 4789 dir out mark 0xd0c4e3 tmpl ${ends} proto esp spi 7 reqid 0xd0c4e3 mode transport`;
  expect(summaryOfDumps(swarm({ after: [`a1$ ip xfrm policy add ${policy}`] }))).toMatchObject({
    verdict: "true",
  });
});

test("split gossip behind open ports points to a private advertised address", () => {
  expect(summaryOfDumps(swarm({ isPrivate: true, after: ["lab$ wait 120s"] })).causes).toEqual([
    "node-address on b1",
  ]);
});

test("a gateway that fragments a packet again is not blamed for the MTU of a node's route", () => {
  const live = swarm({ after: [`b1$ ip route add ${PUBLIC_A} via 10.2.0.1 mtu 1300`] });
  expect(summaryOfDumps(live).causes).toEqual(["mtu on b1"]);
});
