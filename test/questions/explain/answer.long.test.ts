/** The warnings of `explain` about a command that works. */
import { expect, test } from "vitest";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { load } from "../../support/labs.ts";

const PAIR =
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }";
const REQUEST = { machine: "a", command: "nc -z -w1 10.1.0.2 80" };

test.each([
  [
    "b$ iptables -A INPUT -p tcp ! --syn -j DROP; nc -lk 80 &",
    REQUEST.command,
    ["some further connections to 10.1.0.2:80 fail; ask `meshwire check` with --from and --to for the cause"],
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

const explain = (...lines: string[]) => explainRequest(load(PAIR, ...lines), REQUEST);

test("names the source port for which a stateless rule drops the reply", () => {
  const { causes } = explain(
    "b$ nc -lk 80 &",
    "a$ sysctl -w net.ipv4.ip_local_port_range='2000 2999'",
    "a$ iptables -P INPUT DROP; iptables -A INPUT -p tcp --dport 8000:8100 -j ACCEPT",
    "a$ iptables -A INPUT -p tcp --dport 32768:65535 ! --syn -j ACCEPT",
  );
  expect(JSON.stringify(causes)).toMatch(
    /only the ports 32768-65535, but the request had the source port 2\d{3}/,
  );
});

test("blames the error of a job on the job's own line", () => {
  const { doubts } = explain("b$ whoami --port 80 &", "b$ whoami --port 80 &", "b$ sleep 1", "b$ true");
  expect(doubts.map(({ what }) => what)).toEqual([
    expect.stringMatching(/:\d+: the job `whoami` on b reported an error \(bind: /),
  ]);
});

test("prints the notes of a lab file that stops early", () => {
  const notes: string[] = [];
  const lab = load(PAIR, "a$ modprobe nosuch", "a$ iptables --bogus");
  expect(() => explainRequest(lab, REQUEST, { onNote: (note) => notes.push(note) })).toThrow("--bogus");
  expect(notes).toEqual([expect.stringContaining("nosuch")]);
});
