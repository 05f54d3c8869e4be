/** Traffic that worked keeps its path and its addresses, or the answer says why it does not. */

import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { changed, startLab, stepsFrom } from "../../support/labs.ts";
import { explained } from "../explained.ts";
import { faultNamed, moveOf } from "../moves.ts";
import { measurementOf } from "./harms.ts";

const TWO_LINES = `
segments: { lan: { subnet: 10.1.0.0/24 }, far: { subnet: 10.2.0.0/24 } }
machines:
  r1: { lan: 10.1.0.1, far: 10.2.0.1, forward: true }
  r2: { lan: 10.1.0.2, far: 10.2.0.2, forward: true }
  app: { lan: 10.1.0.10, gateway: 10.1.0.1 }
  db: { far: 10.2.0.10, gateway: 10.2.0.1 }`;
const [before, after] = [0, 1].map(
  () =>
    startLab(TWO_LINES, "db$ whoami --port 80 & iptables -A INPUT -p tcp --dport 81 -j DROP; sleep 1").lab,
);
const CERTAIN: Fault = { ...faultNamed("a"), correction: { reason: "", present: "old", working: "new" } };
const HIDE = "r1$ iptables -t nat -A POSTROUTING -s 10.1.0.10 -d 10.2.0.10 -j MASQUERADE";
const HIDDEN = "80/tcp of 10.2.0.10.* then arrive from 10.2.0.1 instead of 10.1.0.10";

test.each<[string, Fault | undefined, string]>([
  [HIDE, undefined, `^harm: connections from app to ${HIDDEN}`],
  [
    HIDE,
    CERTAIN,
    "^The fix changes working traffic: connections from app to 10.2.0.10 then arrive from 10.2.0.1 instead of 10.1.0.10",
  ],
  ["app$ ip route add 10.2.0.10 via 10.1.0.2", undefined, "^The fix changes .* then leave by eth1 of r2"],
  ["r1$ iptables -A FORWARD -p tcp --dport 80 -j DROP", CERTAIN, "^harm: it closes 80/tcp of 10.2.0.10"],
  ["r1$ iptables -A FORWARD -p udp -s 10.1.0.10 -j DROP", undefined, "^harm: connections from .* then fail"],
  [
    "db$ iptables -t nat -A PREROUTING -p tcp --dport 80 -j REDIRECT --to 82",
    undefined,
    "^harm: it closes 80/tcp",
  ],
  ["r1$ iptables -A FORWARD -p tcp --dport 81 -j REJECT", undefined, "^nothing"],
  ["r1$ iptables -A FORWARD -p tcp --dport 83 -j DROP", undefined, "^nothing"],
  ["app$ iptables -A INPUT -p tcp --dport 47111 -s 10.2.0.1 -j DROP", undefined, "^nothing"],
])("`%s` (%#)", (line, fault = faultNamed("a"), expected) => {
  const moves = [moveOf(stepsFrom("iptables", line), { fault })];
  const { harm, note } = changed(after, line, () => measurementOf({ before, after, moves }, "app").traffic());
  expect(harm ? `harm: ${harm}` : (note?.text ?? "nothing")).toMatch(new RegExp(expected));
});

test("a vetoed cure is named with its rule and commands, and its cause stays confirmed", () => {
  const { causes, fix, obstacle, rejected } = explained(
    `
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.11, docker: true }, n2: { lan: 10.1.0.12, docker: true }, app: { lan: 10.1.0.99 } }`,
    [
      "n1$ docker swarm init; docker service create --name mail --publish mode=host,published=25,target=80 whoami",
      "n1$ docker swarm join-token -q worker",
      "<token>",
      "n2$ docker swarm join --token <token> 10.1.0.11:2377",
    ],
    "app",
    "10.1.0.12 25",
  );
  expect(fix).toBeNull();
  expect(causes).toMatchObject([{ code: "no-listener", certainty: "confirmed" }]);
  expect(obstacle).toMatch(
    /update mail.* 25\/tcp of 10.1.0.11 then arrive from 10.0.0.2 instead of 10.1.0.99/,
  );
  expect(rejected).toMatchObject([{ rule: "working-traffic" }]);
  expect(rejected![0].effects!.join("\n")).toMatch(/^connections from app.* then arrive from 10.0.0.2/m);
  expect(rejected![0].commands[0].command).toContain("--publish-add");
});
