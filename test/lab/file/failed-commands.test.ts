/** The verdict of a run in which a command has failed. */
import { expect, test } from "vitest";
import { finalJudgement } from "../../../src/cli/run/judgement.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { runJob } from "../../../src/questions/sweep/run-job.ts";

const sourceOf = (commands: string): string => `---
segments: { lan: { subnet: 192.0.2.0/24 } }
machines: { a: { lan: 192.0.2.1 }, b: { lan: 192.0.2.2 } }
---
~~~console
${commands}
~~~
`;

function ran(text: string, file = "x.md"): LabFileRun {
  const run = new LabFileRun(loadLabFile(file, text), { traces: false, recordRun: false });
  run.run();
  return run;
}

test.each([
  'test "$(curl -s b)" = 200',
  "ip route | grep -q 10.9",
  "nc -z b 80",
  "curl -sf b",
  "[[ 1 = 2 ]]",
  "! ping -c 1 b >/dev/null",
  "sh -c 'exit 3'",
  "grep -q x /etc/hostname && ip link add d0 type dummy",
  "timeout 1 curl -s 192.0.2.9",
  "timeout 1 tcpdump -c 1 udp >/dev/null 2>&1",
  "curl -fsS b",
  "ping -c 1 -W 1 192.0.2.9",
  "nc -z b 80 && echo open",
  "ip route add 10.9.0.0/24 via 10.8.0.1",
])("`%s` fails, which leaves the run undecided", (command) => {
  const { judgement, results } = ran(sourceOf(`a$ ${command}`));
  expect(judgement).toMatchObject({ verdict: "undecided", doubts: [{ kind: "failed", line: 6 }] });
  for (const accepted of [`\n[${results[0].result.status}]`, " || true"])
    expect(ran(sourceOf(`a$ ${command}${accepted}`)).judgement.verdict).toBe("true");
});

test.each([
  "root@a:~# curl b",
  "a$ nc -l 80\n^C",
  "a$ iptables -D INPUT -j DROP 2>/dev/null",
  "a$ pkill nginx",
  "a$ ip addr add 192.0.2.1/24 dev eth0 2>/dev/null",
  "a$ timeout 1 tcpdump -w a.pcap 2>/dev/null",
  "root@a:~# nc -z b 80",
])("`%s` may fail", (command) => {
  const { judgement, results } = ran(sourceOf(command));
  expect([judgement.verdict, results[0].result.status > 0]).toEqual(["true", true]);
});

const SERVER =
  "b$ whoami --port 8080 & printf 'HTTP/1.1 503 No\\r\\nContent-Length: 0\\r\\n\\r\\n' | nc -l 81 &\n";

test.each([
  ["curl -s b | head -1", "`curl`, which failed with status 7"],
  ['echo "$(wget -qO- b)"', "`wget`, which failed with status 4"],
  ["timeout 1 curl -s 192.0.2.9 | cat", "`curl`, which failed with status"],
  ["if nc -z b 80; then echo open; fi", "`nc`, which failed with status 1"],
  ["for port in 80 8080; do curl -s b:$port && echo ok; done", "`curl`, which failed with status 7"],
  ["for try in 1 2; do nc -z b 80 && break; sleep 1; done", "`nc`, which failed with status 1"],
  ["ip route add 10.9.0.0/24 via 10.8.0.1 2>&1 | tail -1", "`ip`, which failed with status 2"],
  ["curl -s b:81", "`curl`, which got HTTP 503"],
])("the status 0 of `%s` hides a failure, which leaves the run undecided", (command, failure) => {
  const { judgement, results } = ran(sourceOf(`${SERVER}a$ ${command}`));
  expect(results[1].result.status).toBe(0);
  expect(judgement.doubts).toMatchObject([{ line: 7, what: expect.stringContaining(failure) }]);
  for (const accepted of ["\n[0]", " || true"])
    expect(ran(sourceOf(`${SERVER}a$ ${command}${accepted}`)).judgement.verdict).toBe("true");
});

test.each([
  "a$ curl -s 'b:8080/data?size=3000000' | head -c 1",
  "a$ wget -qO- 'b:8080/data?size=3000000' | head -c 1",
  "a$ ping b | head -2",
  "a$ ! nc -z b 80",
  "a$ nc -z b 80 && echo open || echo closed",
  "a$ ip route | grep 10.9 | wc -l",
  "a$ ip link del d0; ip link add d0 type dummy",
  "b$ (sleep 3; whoami --port 80) &\na$ until curl -sf b; do sleep 1; done",
])("`%s` hides no failure", (command) => {
  expect(ran(sourceOf(`${SERVER}${command}`)).judgement).toEqual({ verdict: "true", doubts: [] });
});

test("a server that has failed to start does not prove that its port is blocked", () => {
  const run = ran(sourceOf("b$ (sleep 1; nc -l 192.0.2.7 80) &\nlab$ wait 2s\nb$ true\na$ nc -z b 80\n[1]"));
  expect(run.judgement.doubts).toMatchObject([{ what: expect.stringContaining("x.md:6: the job `nc`") }]);
});

test("a sweep has the doubt of an unchecked failure, but a question about the lab does not", () => {
  const source = sourceOf("a$ nc -z b 80");
  const { result } = runJob({ file: "x.md", source, files: {}, parameters: {}, seed: 1 });
  expect(result.doubts).toMatchObject([{ line: 6 }]);
  expect(ran(source).live.lab.doubts("delivered")).toEqual([]);
});

test.each([
  ["ebtables -L", "undecided"],
  ["ip netns exec absent true", "false"],
])("a script that stops at `%s` is %s", (command, verdict) => {
  expect(ran(`set -e\n${command}\necho done\n`, "up.sh").judgement.verdict).toBe(verdict);
});

test("a mismatch after a skipped program decides nothing, unlike one before it", () => {
  const [skip, mismatch] = ["a$ echo 'ovs-vsctl add-br br0; true' > s; sh s", "a$ ip link show br0\n[0]"];
  expect(ran(sourceOf(`${skip}\n${mismatch}`)).judgement.verdict).toBe("undecided");
  expect(ran(sourceOf(`${mismatch}\n${skip}`)).judgement.verdict).toBe("false");
});

test.each(["a$ ping -c 1 <address>", "a$ echo <address> up", "lab$ wait <address>"])(
  "`%s` names the command that has left its wildcard without a value",
  (command) => {
    const run = ran(sourceOf(`a$ curl -s b\nIP: <address>\n${command}\na$ echo on\non`));
    expect(run.results.map(({ problem }) => problem)).toEqual([
      null,
      expect.stringMatching(/^x.md:8:\d+: `<address>` has no value, because the command on line 6 /),
      null,
    ]);
    expect([0, 1].map((updated) => finalJudgement(run, updated).verdict)).toEqual(["false", "undecided"]);
  },
);
