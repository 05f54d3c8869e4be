/** The account of a transfer's time names the one limit that each lab was given. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

/** a downloads from b through r. The round trip takes 40 ms, and the slower link has 10 Mbit/s. */
function explain(commands: string, bytes = 150_000, link = "", command = "") {
  const source = `---
segments:
  lan: { subnet: 10.1.0.0/24, latency: 1ms, bandwidth: 100Mbit }
  wan: { subnet: 10.2.0.0/24, latency: 19ms, bandwidth: 10Mbit }
machines:
  a: { lan: 10.1.0.9 }
  r: { lan: 10.1.0.1, wan: 10.2.0.1, forward: true }
  b: { wan: 10.2.0.9 }
  c: { wan: 10.2.0.2 }
  d: { wan: 10.2.0.3 }
---
~~~console
${link && `lab$ set wan ${link}`}
${commands}
b$ whoami --port 80 &
~~~
`;
  return createLab({ source }).explain("a", command || `curl -so /dev/null b/data?size=${bytes}`);
}

const HTB = "tc qdisc add dev eth0 root handle 1: htb default 1; tc class add dev eth0 parent 1: classid 1:1";

test.each([
  ["", "bandwidth=500kbit", "rate", "b", "bandwidth of wan (500 kbit/s) at b/host/eth0"],
  [`r$ ${HTB} htb rate 500kbit`, "", "rate", "r", "rate of htb class 1:1"],
  ["", "latency=100ms", "round-trips", "b", "(cubic on b) on a round trip of 20"],
  ["", "loss=10%", "loss", "b", "random loss on wan (10%)"],
])("after `%s` with `%s`, the limit is %s on %s", (commands, link, kind, machine, text) => {
  const { time, warnings = [], verdict } = explain(commands, undefined, link);
  expect(time!.account[0]).toMatchObject({ kind, machine, cause: expect.stringContaining(text) });
  expect(warnings.join().includes(text)).toBe(kind !== "rate" && kind !== "round-trips");
  expect(verdict).toBe("true");
});

test("the time at the link's rate is that of the frames", () => {
  const { durationMs, bytes, account } = explain("").time!;
  expect(bytes).toBeCloseTo(150_300, -3);
  const wireMs = (8 * 150_000 * 1538) / 1448 / 1e4;
  expect((account.find(({ kind }) => kind === "rate")!.share * durationMs) / wireMs).toBeCloseTo(1, 1);
});

test("behind a proxy, the account follows the slow connection to the backend", () => {
  const proxy = "r$ printf 'listen web\\n bind :81\\n server b b:80\\n' > conf; haproxy -D -f conf";
  const { bytes, account } = explain(proxy, 0, "", "curl -so /dev/null r:81/data?size=150000").time!;
  expect(account[0]).toMatchObject({ kind: "round-trips", machine: "b" });
  expect(bytes).toBeCloseTo(150_300, -3);
});

test("slow start is that of the sender, even if the handshake takes longer", () => {
  expect(explain("", 5000, "latency=100ms").time!.account[0]).toMatchObject({
    kind: "round-trips",
    machine: "b",
  });
});

test("a lost SYN costs a second", () => {
  const rule = "b$ iptables -A INPUT -p tcp --syn -m statistic --mode nth --every 99 --packet 0 -j DROP";
  expect(explain(rule, 10).warnings).toEqual([
    expect.stringMatching(/lost (1\.[01]|0\.9)\d* s to drops on b/),
  ]);
});

test.each([
  ["a", "queue"],
  ["d", "round-trips"],
])("beside an upload from %s, a request waits for the %s", (sender, kind) => {
  const upload = `c$ iperf3 -s >/dev/null &\n${sender}$ iperf3 -c c -t 60 >/dev/null &\nlab$ wait 5s`;
  expect(explain(upload, 10, "bandwidth=500kbit latency=50ms").time!.account[0].kind).toBe(kind);
});

test.each(["curl -s b", "curl -s b/wait?s=2", "sleep 2; curl -s b"])(
  "`%s` on a short path gets no account",
  (command) => {
    expect(explain("", 0, "latency=1ms", command)).not.toHaveProperty("time");
  },
);
