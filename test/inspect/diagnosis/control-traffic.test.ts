/** The fault of the control traffic between the nodes `a` and `b`. */
import { expect, test } from "vitest";
import { Observation } from "../../../src/inspect/command/observation.ts";
import { Diagnoser } from "../../../src/inspect/diagnosis/diagnoser.ts";
import { fixesOf, startLab, type, withFields } from "../../check/labs.ts";
import { nodesAt, ROUTED, serve } from "../cause-table.ts";

const GOSSIP = "a$ nc -z -w 1 b 7946; true";
const MANAGER = "a$ nc -z -w 1 b 2377; true";
const CLOSE = "b$ iptables -P INPUT DROP";
const opening = (port: number): string =>
  `b$ iptables -A INPUT -s 10.1.0.10 -d 10.2.0.20 -p tcp --dport ${port} -j ACCEPT`;

test.each<[string, string[], string[] | null]>([
  [
    "all blocked ports are opened, in a fixed order",
    [CLOSE, GOSSIP, MANAGER],
    [opening(2377), opening(7946)],
  ],
  [
    "a port that has passed since needs nothing",
    [serve("b", 2377), CLOSE, GOSSIP, MANAGER, opening(2377), MANAGER],
    [opening(7946)],
  ],
  ["a closed port is no fault of the network", [GOSSIP], null],
  ["other ports do not count", [CLOSE, "a$ nc -z -w 1 b 80; true"], null],
  ["other machines do not count", ["r$ iptables -P OUTPUT DROP; nc -z -w 1 10.1.0.77 7946; true"], null],
  [
    "a missing route leaves no packet",
    ["a$ ip route del default"],
    ["a$ ip route replace 10.2.0.0/24 via 10.1.0.1 dev eth0"],
  ],
])("%s", (_, lines, fix) => {
  const live = startLab(ROUTED);
  const { capture } = new Observation(live.lab);
  type(live, ...lines);
  capture.stop();
  const diagnoser = new Diagnoser(live.lab, capture.recorder);
  withFields(diagnoser, { nodes: nodesAt(live, { a: "10.1.0.10", b: "10.2.0.20" }), diagnoses: [] }, () => {
    for (const name of ["a", "b"]) {
      const found = diagnoser.controlFault(name);
      expect(found && [found.isRoot, fixesOf(found)[0]]).toEqual(fix && [true, fix]);
    }
  });
});
