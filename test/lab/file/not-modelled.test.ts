/** A lab file does not pass if one of its commands met something that is not modelled. */
import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

function ran(commands: string, keys = ""): LabFileRun {
  const source = `---
segments: { lan: { subnet: 192.0.2.0/24 } }
machines: { a: { lan: 192.0.2.1, docker: true }, b: { lan: 192.0.2.2 } }${keys && `\n${keys}`}
---
~~~console
${commands}
~~~
`;
  const run = new LabFileRun(loadLabFile("x.md", source), { traces: false, recordRun: false });
  run.run();
  run.checkLastStarts();
  return run;
}

const SCRIPT = "printf 'ls -Z\\necho after\\n' > s.sh; chmod +x s.sh";

test.each(["sh s.sh", "./s.sh", "source s.sh 2>/dev/null", "f() { ls -Z; echo after; }; f"])(
  "`%s` continues, and leaves the run undecided",
  (command) => {
    const { judgement, results } = ran(`a$ ${SCRIPT}; ${command}\na$ true`);
    expect(results[0].result.stdout).toBe("after\n");
    expect(judgement).toMatchObject({
      verdict: "undecided",
      doubts: [{ kind: "not-modelled", what: expect.stringMatching(/^x.md:6: .*\(ls -Z\)$/) }],
    });
  },
);

test("a lab file can expect the message of a script", () => {
  const run = ran(`a$ ${SCRIPT}\na$ ./s.sh\nmeshwire: not modelled: ls -Z\nafter`);
  expect(run.judgement.verdict).toBe("true");
});

test.each([
  ["./s.sh; true", "undecided"],
  ["sudo absent", "undecided"],
  ["./s.sh || true", "true"],
  ["./s.sh\n[127]", "true"],
])("%j, which names an absent program, makes the run %s", (command, verdict) => {
  expect(ran(`a$ ${command}`).judgement.verdict).toBe(verdict);
});

test.each([
  ["docker run -d node:22 node app.js", "node in node:22"],
  ["ls -Z &", "ls -Z"],
  ["iperf3 --bidir -c 127.0.0.1", "iperf3 --bidir"],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: shell syntax
  ["echo ${!X*}", "the expansion"],
])("`%s` ends the lab file, also as its last command", (command, what) => {
  expect(() => ran(`a$ ${command}`)).toThrow(`x.md:6:4: meshwire: not modelled: ${what}`);
});

const BRIDGE_TABLE =
  "nft 'add table bridge f; add chain bridge f c { type filter hook forward priority 0; policy drop; }'";
const MESH = "a$ docker swarm init >/dev/null; docker service create -p 81:80 whoami >/dev/null";
const LOCALHOST = `${MESH}\na$ curl -s -o /dev/null localhost:81\n[0]`;

test.each([
  [`b$ ${BRIDGE_TABLE}\na$ ping -c1 b >/dev/null\n[0]`, "", "undecided"],
  [`b$ ${BRIDGE_TABLE}\na$ ping -c1 b >/dev/null\n[0]`, 'assume-harmless: ["table bridge f"]', "true"],
  [`b$ ${BRIDGE_TABLE}\na$ ping -c1 127.0.0.1 >/dev/null\n[0]`, "", "true"],
  [LOCALHOST, "", "undecided"],
  [LOCALHOST, "ipv6: false", "true"],
])("%j with the keys %j is %s", (commands, keys, verdict) => {
  expect(ran(commands, keys).judgement.verdict).toBe(verdict);
});
