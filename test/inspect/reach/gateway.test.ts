/** A NAT gateway divides the packets by its open ports and its mappings. */

import { expect, test } from "vitest";
import { reach } from "../../../src/inspect/reach/reach.ts";
import { startLab } from "../../check/labs.ts";
import { edge } from "../cause-table.ts";

test.each([
  ["{ open: { 53/udp: pc, 54/tcp: pc } }", "true", ["203.0.113.4-203.0.113.15 53"]],
  ["{ open: { 53/udp: { to: [pc], from: [203.0.113.8/31] } } }", "true", ["203.0.113.8-203.0.113.9 53"]],
  ["{ filtering: any }", "echo | nc -u -w 1 -p 40000 203.0.113.9 9", ["203.0.113.4-203.0.113.15 40000"]],
  ["{ filtering: address }", "echo | nc -u -w 1 -p 40000 203.0.113.9 9", ["203.0.113.9 40000"]],
])("the gateway %s admits, after `%s`, %j", (nat, line, expected) => {
  const { lab } = startLab(
    `segments: { lan: { subnet: 10.1.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines: { gw: { lan: 10.1.0.1, wan: 203.0.113.1, nat: ${nat} }, pc: { lan: 10.1.0.2 }, vps: { wan: 203.0.113.2 } }`,
    `pc$ ${line}`,
  );
  const { rows } = reach(lab, {
    from: "vps",
    to: "203.0.113.1",
    protocol: "udp",
    source: "203.0.113.4-203.0.113.15",
  });
  expect(
    rows.filter(({ outcomes }) => outcomes[0].at === "pc").map(({ sources, ports }) => `${sources} ${ports}`),
  ).toEqual(expected);
});

test("a security group that filters its members divides their packets", () => {
  const { lab } = startLab(
    edge(
      "nat: { filtering: port, members: filtered, public: { a: 203.0.113.10, c: 203.0.113.30 }, open: { 53/udp: c } }",
    ),
  );
  const { rows } = reach(lab, { from: "a", to: "10.1.0.30", protocol: "udp", ports: "50-59" });
  expect(rows.map(({ ports, outcomes }) => `${ports} ${outcomes[0].verdict}`)).toEqual([
    "50-52,54-59 dropped",
    "53 closed",
  ]);
});

test.each([
  [2999, ["random port"]],
  [3000, []],
])("behind the random ports 2000-2999, a rule for the source port %i depends on %j", (port, approximate) => {
  const { lab } = startLab(
    edge("nat: { ports: 2000-2999 }"),
    `b$ iptables -A INPUT -p udp --sport ${port} -j DROP`,
  );
  expect(reach(lab, { from: "a", to: "b", protocol: "udp", ports: "9" }).rows).toMatchObject([
    { approximate },
  ]);
});
