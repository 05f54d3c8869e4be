/** The warnings of `explain` about a command that works. */
import { expect, test } from "vitest";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { load } from "../../check/labs.ts";

const PAIR =
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }";
const REQUEST = { machine: "a", command: "nc -z -w1 10.1.0.2 80" };

test.each([
  [
    "b$ iptables -A INPUT -p tcp ! --syn -j DROP; nc -lk 80 &",
    REQUEST.command,
    [
      "further connections to 10.1.0.2:80 with more data fail; ask `meshwire check` with --from and --to for the cause",
    ],
  ],
  [
    "b$ nc -lu 7 >/dev/null & nc -lu 8 >/dev/null &",
    "for port in 7 8; do echo x | nc -u -w1 10.1.0.2 $port; done",
    ["the datagram for 10.1.0.2:7 arrived at b, but its sender received no reply"],
  ],
  ["b$ socat UDP-RECVFROM:7,fork PIPE &", "echo x | nc -u -w1 10.1.0.2 7", undefined],
])("after `%s`, `%s` passes with the warnings %j", (line, command, expected) => {
  const { verdict, warnings } = explainRequest(load(PAIR, line), { machine: "a", command });
  expect([verdict, warnings]).toEqual(["true", expected]);
});
