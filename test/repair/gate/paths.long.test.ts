/** The gate protects paths on which nothing listens, and rules that may be bans. */

import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { exposureOf } from "../../../src/repair/gate/exposure.ts";
import { stoppedPing } from "../../../src/repair/gate/pings.ts";
import { changed, ip, ROUTED, startLab, stepsFrom } from "../../support/labs.ts";
import { faultNamed, moveOf } from "../moves.ts";
import { connectionHarm, overreach } from "./harms.ts";

const [before, after] = [0, 1].map(
  () =>
    startLab(
      `ipv6: true${ROUTED}`,
      "app$ ip addr add fd00::10/64 dev eth0 nodad",
      "r1$ ip addr add fd00::1/64 dev eth0 nodad; ip route replace default via 10.2.0.254",
      "db$ ip addr add 10.2.0.20/24 dev eth0",
      "r1$ iptables -A FORWARD -p tcp --dport 80 -j DROP",
      "r1$ iptables -A FORWARD -m recent --rcheck -j DROP",
    ).lab,
);
const GUESS: Fault = {
  ...faultNamed("a"),
  doubt: "d",
  correction: { reason: "", present: "a", working: "-A FORWARD -p udp -m udp --dport 9 -j DROP" },
};

test.each([
  ["db$ iptables -A OUTPUT -p icmp -j DROP", "10.2.0.10"],
  ["r1$ ip6tables -A INPUT -p icmpv6 --icmpv6-type 128 -j DROP", "fd00::1"],
  ["db$ ip addr flush dev eth0", undefined],
  ["r1$ iptables -A INPUT -m limit --limit-burst 1 -j ACCEPT; iptables -P INPUT DROP", undefined],
  ["r2$ iptables -A INPUT -d 10.1.0.2 -j DROP", undefined],
  ["r1$ ip addr add 10.2.0.20 dev eth1; iptables -A INPUT -d 10.2.0.20 -j DROP", undefined],
])("`%s` stops the pings to %s", (line, address) => {
  const trails = [{ connection: { address: ip("10.1.0.2") } } as never];
  const moves = [moveOf([], { fault: { ...faultNamed("a"), code: "nat-no-mapping", trails } })];
  const exposure = () => ({ ...exposureOf(before, after, moves, null), clients: ["app"] });
  expect(changed(after, line, () => stoppedPing(exposure(), false))).toBe(
    address && `it stops the pings from app to ${address}`,
  );
});

test.each([
  ["-A FORWARD ! -d 10.0.0.0/8 -p tcp --dport 81 -j REJECT", GUESS, "it blocks 81/tcp"],
  ["-A FORWARD -p udp -m udp --dport 9 -j DROP", GUESS, "no harm"],
  ["-R FORWARD 1 -p tcp --dport 81 -j DROP", GUESS, "no harm"],
  ["-A FORWARD -p tcp --dport 81 -j DROP", { ...GUESS, doubt: undefined }, "no harm"],
])("without any server, `%s` is judged", (rule, fault, expected) => {
  const line = `r1$ iptables ${rule}`;
  const moves = [moveOf([]), moveOf(stepsFrom("iptables", line), { fault })];
  expect(changed(after, line, () => connectionHarm({ before, after, moves }, "app")) ?? "no harm").toContain(
    expected,
  );
});

test.each([
  ["-D FORWARD 1", undefined],
  ["-D FORWARD 2", "it deletes rule 2 of filter FORWARD on r1, which may be a ban"],
  ["-R FORWARD 2 -i eth0 -m recent --rcheck -j DROP", undefined],
])("`%s` lifts a ban: %s", (rule, harm) => {
  const line = `r1$ iptables ${rule}`;
  const moves = [moveOf(stepsFrom("iptables", line))];
  expect(changed(after, line, () => overreach({ before, after, moves, trails: () => [] }))).toBe(harm);
});

test("an address keeps its pings if another line could be the mistake", () => {
  const line = "db$ ip addr del 10.2.0.20/24 dev eth0";
  const harms = [GUESS, { ...GUESS, rivals: [GUESS] }].map((fault) =>
    changed(after, line, () =>
      connectionHarm({ before, after, moves: [moveOf([]), moveOf([], { fault })] }, "app"),
    ),
  );
  expect(harms).toEqual([undefined, "it stops the pings from app to 10.2.0.20"]);
});
