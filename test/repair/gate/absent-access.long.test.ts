/** A repair is measured for the hosts that the lab lacks, too. */

import { expect, test } from "vitest";
import { diffReach } from "../../../src/inspect/reach/diff.ts";
import { exposureOf } from "../../../src/repair/gate/exposure.ts";
import { textsOf } from "../../../src/repair/trial/goal.ts";
import { changed, startLab, stepsFrom } from "../../support/labs.ts";
import { moveOf } from "../moves.ts";
import { connectionHarm } from "./harms.ts";

const [before, after] = [0, 1].map(
  () =>
    startLab(
      `
segments: { apps: { subnet: 10.2.0.0/24 }, data: { subnet: 10.1.0.0/24 }, wan: { subnet: 192.0.2.0/24 } }
machines:
  r: { apps: 10.2.0.1, data: 10.1.0.1, wan: 192.0.2.1, forward: true, gateway: 192.0.2.10 }
  app: { apps: 10.2.0.10 }
  db: { data: 10.1.0.10 }
  edge: { wan: 192.0.2.10 }`,
      "db$ nc -lk 5432 & sleep 1",
      "r$ iptables -P FORWARD DROP; iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT",
    ).lab,
);

/** Replaces the match of the rule that admits the clients of db. */
function measured(old: string, now: string, common = "true") {
  const [was, is] = [old, now].map(
    (match) => `r$ ${common}; iptables -A FORWARD ${match} -p tcp --dport 5432 -j ACCEPT`,
  );
  return changed(before, was, () =>
    changed(after, is, () => {
      const moves = [moveOf(stepsFrom("iptables", is))];
      const { notes } = exposureOf(before, after, moves, null);
      return (
        connectionHarm({ before, after, moves }, null) ??
        textsOf(notes).join().replace("Beyond the lab's machines, it opens 5432/tcp of db ", "")
      );
    }),
  );
}

const closes = (sources: string) => `it closes 5432/tcp of 10.1.0.10 from ${sources}, which may be a client`;
const NAT = "iptables -t nat -A POSTROUTING -o eth2 -j MASQUERADE";

test.each([
  ["-s 10.2.0.11", "-s 10.2.0.10", "true", closes("10.2.0.11")],
  ["-s 16.2.0.10", "-s 10.2.0.10", NAT, closes("16.2.0.10")],
  ["-s 10.3.0.10", "-s 10.2.0.10", "true", closes("10.3.0.10")],
  ["-s 10.3.0.10", "-s 10.2.0.10", NAT, ""],
  ["-s 10.3.0.10", "-s 10.2.0.10", `${NAT}; ip route add 10.3.0.0/16 via 10.2.0.254`, closes("10.3.0.10")],
  ["-i eth0 -s 10.3.0.10", "-i eth0 -s 10.2.0.10", "true", ""],
  ["-i eth9", "-s 10.2.0.8/29", "true", "to 10.2.0.8-10.2.0.9, 10.2.0.11-10.2.0.15."],
  ["-i eth9", "-i eth0 ! -s 10.2.0.66", "true", "to other hosts of 10.2.0.0/24 (except 10.2.0.66)."],
  ["-i eth9", "-i eth2", NAT, "to other hosts of 192.0.2.0/24, the internet."],
])("`%s` becomes `%s`, after `%s`: %s", (old, now, common, expected) => {
  expect(measured(old, now, common)).toBe(expected);
});

test.each([
  ["10.2.0.10", undefined],
  ["10.2.0.11", "it closes 4789/udp of 10.2.0.1 from 10.2.0.11, which may be a client"],
])("VXLAN with the peer %s loses another source: %s", (peer, harm) => {
  const [was, is] = [11, 10].map(
    (host) =>
      `r$ ip link add vx up type vxlan id 1 dstport 4789 remote ${peer}; iptables -A INPUT -d 10.2.0.1 -p udp ! -s 10.2.0.${host} -j DROP`,
  );
  const moves = [moveOf(stepsFrom("iptables", is))];
  expect(
    changed(before, was, () => changed(after, is, () => connectionHarm({ before, after, moves }, null))),
  ).toBe(harm);
});

test("diff tells a ban of replies from the failed ARP for an absent host", () => {
  const [banned, open] = ["-A", "-C"].map(
    (verb) =>
      startLab(
        "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { h: { lan: 10.1.0.1 } }",
        "h$ ip netns add a; ip link add v up type veth peer name w netns a; ip addr add 10.2.0.1/24 dev v",
        "h$ ip -n a link set w up; ip -n a addr add 10.2.0.2/24 dev w; nc -lk 80 & sleep 1",
        `h$ iptables ${verb} OUTPUT -d 10.2.0.66 -j DROP || true`,
      ).lab,
  );
  const { changes } = diffReach(banned, open, { from: "h/a", source: "any", to: "10.2.0.1" });
  expect(changes).toMatchObject([{ sources: ["10.2.0.66"], ports: ["80"] }]);
});
