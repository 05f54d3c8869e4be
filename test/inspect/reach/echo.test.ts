/** Pings in the sandbox pass tunnels, and reach no program. */

import { expect, test, vi } from "vitest";
import { inetOf } from "../../../src/engine/inet/inet-net.ts";
import { IPPROTO_UDP } from "../../../src/engine/wire/ipv4.ts";
import { answeredPings, echoOutcomes } from "../../../src/inspect/reach/echo.ts";
import { hostOf, ip, startLab, withFields } from "../../check/labs.ts";
import { PAIR, vxlan } from "../cause-table.ts";
import { outcome, rule } from "./rows.ts";

const { lab } = startLab(
  PAIR,
  vxlan("a", 1, "10.1.0.20"),
  "a$ ip link set vx arp off",
  "b$ iptables -A INPUT -s 10.1.0.5 -j DROP; iptables -A INPUT -j ACCEPT; nc -ul 4789 & sleep 0.1",
);

test("a program on the port of a tunnel gets nothing", () => {
  const { protocols } = inetOf(hostOf(lab, "b"), 4);
  const rcv = vi.fn();
  const pings = [{ from: "a", address: ip("10.9.0.2") }];
  expect(withFields(protocols[IPPROTO_UDP]!, { rcv }, () => answeredPings(lab, pings))).toEqual([]);
  expect(rcv).not.toHaveBeenCalled();
});

test("a host without IPv6 sends only its other pings", () => {
  const pings = ["fd00::1", "10.1.0.20"].map((text) => ({ from: "a", address: ip(text) }));
  expect(answeredPings(lab, pings)).toEqual(pings.slice(1));
});

test("a request arrives, is dropped by a rule, or has no outcome", () => {
  expect(echoOutcomes(lab, "a", ["10.1.0.10", "10.1.0.5", "224.0.0.1"].map(ip), ip("10.1.0.20"))).toEqual([
    [
      outcome("open", {
        at: "b",
        port: null,
        rules: [rule({ at: "b", rule: 2, spec: "-A INPUT -j ACCEPT" })],
      }),
    ],
    [
      outcome("dropped", {
        at: "b",
        reason: "NETFILTER_DROP",
        rules: [rule({ at: "b", spec: "-A INPUT -s 10.1.0.5/32 -j DROP" })],
      }),
    ],
    [],
  ]);
});
