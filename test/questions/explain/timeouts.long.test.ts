/** The first loss is the key packet, so the client's timeout does not change the cause. */

import { expect, test } from "vitest";
import { type LoadedLabFile, loadLabFile } from "../../../src/lab/file/load.ts";
import { attemptAfter } from "../../../src/questions/explain/attempt.ts";
import { load } from "../../support/labs.ts";
import { sampled } from "../../support/sample.ts";
import { PROBLEMS, problemSource } from "./problems.ts";

/** That of curl, wget, or a test of a port with nc. */
const TIMEOUT = /(?<= -m | -T |nc -z -w )\d+/g;

/** Its fault ends by itself within the long timeout. */
const HEALING = "floating-address-moves";

function causeWithin(seconds: number, loaded: LoadedLabFile, machine: string, command: string) {
  const [fault] = attemptAfter(loaded, { machine, command: command.replace(TIMEOUT, `${seconds}`) }).faults;
  return fault && `${fault.code} on ${fault.machine}`;
}

test.each(
  sampled(
    Object.keys(PROBLEMS).filter((name) => name !== HEALING && PROBLEMS[name][1].match(TIMEOUT)),
    12,
  ),
)("%s has one cause with a short and a long timeout", (name) => {
  const [machine, command] = PROBLEMS[name];
  const loaded = loadLabFile("lab.md", problemSource(name));
  expect(causeWithin(12, loaded, machine, command)).toBe(causeWithin(2, loaded, machine, command));
});

test("a late error for the client's reset does not hide a reply from another address", () => {
  const loaded = load(
    `segments: { net: { subnet: 198.51.100.0/24 }, lan: { subnet: 10.3.0.0/24 } }
machines:
  client: { net: 198.51.100.250 }
  gw: { lan: 10.3.0.1, net: 198.51.100.33, forward: true }
  web: { lan: 10.3.0.40 }
  relay: { net: 198.51.100.60, forward: true }`,
    "relay$ ip route add 10.3.0.0/24 via 198.51.100.33",
    "relay$ iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to 10.3.0.40",
    "web$ whoami --port 80 &",
  );
  const causes = [1, 10].map((seconds) => causeWithin(seconds, loaded, "client", "curl -m 3 198.51.100.60"));
  expect(causes).toEqual(["hairpin on relay", "hairpin on relay"]);
});
