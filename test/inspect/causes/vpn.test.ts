/** The packets and machines that the IPsec policies of a router cover. */

import { expect, test } from "vitest";
import { evadedPolicy, policyFor, tunnelPolicies } from "../../../src/inspect/causes/ipsec.ts";
import { isJoinedByVpn } from "../../../src/inspect/causes/node-address.ts";
import { addressed } from "../../support/headers.ts";
import { changed, hostOf, ip, paused, startLab } from "../../support/labs.ts";
import { ROUTED } from "../cause-table.ts";

const { lab } = paused(startLab(ROUTED));
const router = hostOf(lab, "r");
const policy = (selector: string, machine = "r"): string =>
  `${machine}$ ip xfrm policy add ${selector} tmpl src 10.2.0.1 dst 10.2.0.20 proto esp mode tunnel`;
const OUT = policy("src 10.1.0.0/24 dst 10.2.0.0/24 dir out");

test.each([
  [OUT, 1],
  [OUT.replace("tunnel", "transport"), 0],
  [OUT.replace("tmpl", "if_id 5 tmpl"), 0],
  [OUT.replace(/tmpl.*/, ""), 0],
])("`%s` adds %i policies of tunnels", (line, count) => {
  expect(changed(lab, line, () => tunnelPolicies(router))).toHaveLength(count);
});

test.each([
  ["10.1.0.10", "10.2.0.20", true, true],
  ["10.1.0.10", "10.2.0.20", false, false],
  ["10.1.1.10", "10.2.0.20", true, false],
  ["10.1.0.10", "10.2.1.20", true, false],
])("a packet from %s to %s (outbound: %s) has a policy: %s", (src, dst, isOut, expected) => {
  expect(changed(lab, OUT, () => policyFor(router, addressed({ src, dst }), isOut) !== undefined)).toBe(
    expected,
  );
});

test.each([
  ["10.2.0.1", "10.2.0.20", true],
  ["10.1.0.1", "10.2.0.20", false],
  ["10.1.0.10", "10.7.0.1", false],
])("after a translation to %s > %s, source NAT has evaded the policy: %s", (src, dst, expected) => {
  const before = addressed({ src: "10.1.0.10", dst: "10.2.0.20" });
  expect(changed(lab, OUT, () => evadedPolicy(router, before, addressed({ src, dst })) !== undefined)).toBe(
    expected,
  );
});

test.each([
  ["a policy for the destination", [policy("dst 10.7.0.0/24 dir out"), OUT], "10.2.0.20", true],
  ["a policy for the sender", [policy("dst 10.1.0.0/24 dir out")], "10.2.0.20", true],
  ["a policy for another site", [policy("dst 10.7.0.0/24 dir out")], "10.2.0.20", false],
  ["the sender's own policy", [policy("dst 10.2.0.0/24 dir out", "a")], "10.2.0.20", false],
  ["a policy for an unused address", [OUT], "10.2.0.21", false],
  ["a router without a route", ["r$ ip route flush dev eth0"], "10.2.0.20", false],
])("the VPN between routers, with %s", (_, lines, address, expected) => {
  expect(changed(lab, lines, () => isJoinedByVpn(lab, "a", ip(address)))).toBe(expected);
});
