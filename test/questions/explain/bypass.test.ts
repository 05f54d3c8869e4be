/** Tests which experiments only take a request past its tunnel or its translation. */
import { expect, test } from "vitest";
import type { Trail } from "../../../src/inspect/failure/trail.ts";
import { attempt } from "../../../src/questions/explain/attempt.ts";
import { isBypass, tunnelsOf } from "../../../src/questions/explain/bypass.ts";
import type { Move } from "../../../src/repair/trial/goal.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { load } from "../../check/labs.ts";
import { move, route, rule } from "./moves.ts";

const tunnel = (own: number, remote: number) =>
  `ip link add t0 up type ipip remote 10.0.0.${remote}; ip addr add 10.9.0.${own}/24 dev t0`;
const trial = new Trial(
  load(
    `segments: { lan: { subnet: 10.0.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines: { a: { lan: 10.0.0.2 }, gw: { lan: 10.0.0.1, wan: 203.0.113.1, nat: linux }, web: { wan: 203.0.113.9 } }`,
    `a$ ${tunnel(2, 1)}; iptables -t nat -A OUTPUT -d 10.0.0.7 -j DNAT --to 10.0.0.1`,
    `gw$ ${tunnel(1, 2)}; ip link add wg0 type wireguard; wg set wg0 peer ${"A".repeat(42)}E= allowed-ips 10.8.0.0/24`,
    "gw$ nc -lk 80 &",
  ),
);
const [PLAIN, TUNNEL, DNAT, SNAT, ALLOWED, UNROUTED] = [
  "10.0.0.2",
  "10.9.0.1",
  "10.0.0.7",
  "203.0.113.9",
  "10.8.0.1",
  "10.7.0.1",
].map((to) => attempt(trial, { machine: "a", command: `nc -z -w1 ${to} 80` }).ownTrails()[0]);
const REROUTE = move(route("r"), "suspect");

test("a packet's tunnels include the one to which it lacks the route", () => {
  expect(
    [PLAIN, TUNNEL, ALLOWED, UNROUTED].map(({ request }) => [...new Set(tunnelsOf(trial.lab, request))]),
  ).toEqual([[], ["ipip"], ["wireguard"], []]);
});

test.each<[string, boolean, Trail, Trail, Move]>([
  ["keeps the tunnel", false, TUNNEL, TUNNEL, REROUTE],
  ["leaves the tunnel", true, TUNNEL, PLAIN, REROUTE],
  ["takes the reply out of the tunnel", true, TUNNEL, { ...TUNNEL, reply: PLAIN.reply }, REROUTE],
  ["undoes an unusual route into the tunnel", false, TUNNEL, PLAIN, move(route("r"), "unusual")],
  ["routes around DNAT", true, DNAT, PLAIN, REROUTE],
  ["removes DNAT", false, DNAT, PLAIN, move(rule("x"), "suspect")],
  ["routes around the NAT gateway", true, SNAT, PLAIN, REROUTE],
  ["keeps the NAT gateway", false, SNAT, SNAT, REROUTE],
])("a move that %s is a bypass: %s", (_, expected, failed, working, tried) => {
  expect(isBypass(trial.lab, failed, tried, [working])).toBe(expected);
});
