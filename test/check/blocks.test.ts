/** Which drops of a firewall count as intended. */

import { expect, test } from "vitest";
import { type Block, isIntended } from "../../src/check/calls/intended-blocks.ts";

test.each<[boolean, Block["option"], string, Block["at"], Block["packet"], Block["rule"], string]>([
  [true, "egress", "stand-in", "node", "first", "other", "all nodes"],
  [false, "egress", "stand-in", "node", "first", "other", "one node"],
  [false, "egress", "stand-in", "node", "first", "nothing", "all nodes"],
  [true, "egress", "stand-in", "node", "reply", "source", "one node"],
  [false, "egress", "host", "node", "reply", "source", "one node"],
  [false, "egress", "stand-in", "node", "later", "other", "all nodes"],
  [true, "egress", "host", "router", "first", "default", "one node"],
  [false, "egress", "host", "router", "first", "port", "one node"],
  [true, "egress", "host", "host", "first", "source", "one node"],
  [true, "loop", "host", "node", "first", "other", "one node"],
  [false, "loop", "host", "node", "reply", "other", "one node"],
  [true, "visit", "stand-in", "node", "first", "source", "one node"],
  [true, "visit", "host", "node", "first", "source", "all nodes"],
  [false, "visit", "host", "node", "first", "source", "one node"],
  [true, "visit", "host", "router", "first", "default", "one node"],
  [false, "visit", "host", "router", "first", "default", "all nodes"],
  [true, "visit", "stand-in", "router", "first", "default", "one node"],
  [false, "visit", "stand-in", "router", "first", "port", "one node"],
])(
  "%s: %s with a %s, at a %s, %s packet, by %s, for %s",
  (expected, option, end, at, packet, rule, nodes) => {
    const block = {
      option,
      at,
      packet,
      rule,
      isStandIn: end === "stand-in",
      worksElsewhere: nodes === "one node",
    };
    expect(isIntended(block)).toBe(expected);
  },
);

test.each([
  [true, "other", false],
  [false, "other", true],
  [true, "source", true],
] as const)(
  "%s: every node stops a host by %s, and a gateway forwards the port: %s",
  (expected, rule, isEntrance) => {
    const block = {
      option: "visit",
      at: "node",
      packet: "first",
      isStandIn: false,
      worksElsewhere: false,
    } as const;
    expect(isIntended({ ...block, rule, isEntrance })).toBe(expected);
  },
);
