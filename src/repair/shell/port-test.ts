/**
 * Tests a port that a gateway must admit. Nothing may listen there yet, so the receiver counts the sender's packet with a
 * rule that has no target.
 */

import type { Flow } from "../../check/deployment/deployment.ts";
import { countedTest, PAYLOAD_BYTES, SEND } from "../../check/deployment/port-probes.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { block } from "../../inspect/fix/remedy.ts";
import { wordsOf } from "../../inspect/fix/shell-line.ts";
import type { Trial } from "../trial/trial.ts";

/** The most ports that are tested after one group of changes. */
const MAX_TESTS = 24;
const HEADER_BYTES = 28;

/** Returns the arguments of `send` on the sender, and those of `count` on the receiver. */
export function probeOf({ protocol, address, port, source }: Flow): { socket: string; rule: string } {
  const kind = protocol === "tcp" ? "--syn" : `-m length --length ${PAYLOAD_BYTES + HEADER_BYTES}`;
  const sender = source === undefined ? "" : `-s ${formatIp(source)} `;
  return {
    socket: `${protocol} ${formatIp(address)} ${port}`,
    rule: `mangle PREROUTING ${sender}-p ${protocol} --dport ${port} ${kind}`,
  };
}

function passes(trial: Trial, flow: Flow): boolean {
  const { socket, rule } = probeOf(flow);
  const sending = block("condition", flow.from, "a port", [`send ${socket}`], SEND);
  return trial.apply(countedTest([sending], flow.to, wordsOf(rule), "No packet has arrived.")) === null;
}

/**
 * Returns the tests that pass in a trial whose gateways admit the flows, and the flows without one. Only the operator's
 * `machines` can send, so one of them stands in for a client. A shell cannot send ESP.
 */
export function portTests(
  trial: Trial,
  flows: readonly Flow[],
  machines: readonly string[],
): { tests: Flow[]; untested: Flow[] } {
  const found = flows.map((flow, i): Flow | undefined => {
    const { source, ...anonymous } = flow;
    if (i >= MAX_TESTS || flow.protocol === "esp" || isIp6(flow.address) || !machines.includes(flow.to))
      return undefined;
    const candidates = flow.isFromAnywhere ? machines.map((from) => ({ ...anonymous, from })) : [flow];
    return candidates.find((one) => one.from !== one.to && machines.includes(one.from) && passes(trial, one));
  });
  return {
    tests: found.filter((one) => one !== undefined),
    untested: flows.filter((_, i) => found[i] === undefined),
  };
}
