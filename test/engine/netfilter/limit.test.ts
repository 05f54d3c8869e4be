/**
 * Compares the limit match with counts from Linux 6.1 (HZ=100) for ten rates. They include rates that do not
 * divide a jiffy, bursts that overflow 32 bits, and hourly and daily rates. Two more recorded rates are
 * omitted, because a packet arrived within one jiffy of a refill.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { NF_INET_LOCAL_IN } from "../../../src/engine/core/hooks.ts";
import { iptChain } from "../../../src/engine/ctl/iptables.ts";
import { iptDoTable } from "../../../src/engine/netfilter/ip-tables.ts";
import { xtOf } from "../../../src/engine/netfilter/x-tables.ts";
import { MS } from "../../../src/engine/sim/sim.ts";
import { iptables, makeBox, ok, packet, udp } from "./lab.ts";

interface Recorded {
  /** Arrival time of each packet. */
  readonly timesMs: readonly number[];
  /** One `RATE BURST` per rule. */
  readonly rules: readonly string[];
  /** Each rule's packet counter after each packet. */
  readonly counts: readonly (readonly number[])[];
}

const RECORDED = JSON.parse(
  readFileSync(new URL("./fixtures/limit-counts.json", import.meta.url), "utf8"),
) as Recorded;

test("every rate matches the same packets as on the real kernel", () => {
  const { ns, sim, pool } = makeBox();
  for (const rule of RECORDED.rules) {
    const [rate, burst] = rule.split(" ");
    ok(ns, `-A INPUT -p udp -m limit --limit ${rate} --limit-burst ${burst}`);
  }
  const seen = RECORDED.counts.map((_, i) => {
    sim.runUntil(RECORDED.timesMs[i] * MS);
    const skb = packet(pool, { proto: 17, l4: udp(1, 9) });
    iptDoTable(ns, skb, NF_INET_LOCAL_IN, null, null, xtOf(ns).table("filter"));
    skb.consume();
    return iptChain(ns, "filter", "INPUT").rules.map((rule) => rule.packets);
  });
  expect(seen).toEqual(RECORDED.counts);
});

test.each(["1/day", "1/hour --limit-burst 47"])(
  "rejects a burst whose cost overflows 32 bits: %s",
  (args) => {
    const { ns } = makeBox();
    expect(iptables(ns, `-A INPUT -m limit --limit ${args}`)).toMatchObject({
      status: 1,
      stderr: "iptables: Numerical result out of range.\n",
    });
  },
);
