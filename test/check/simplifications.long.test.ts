/** A verdict is about the given network, whatever the names and order of its machines, and whatever else it has. */

import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { createLab } from "../../src/library/create-lab.ts";
import { rootFindings } from "../../src/repair/plan/reasons.ts";
import { Trial } from "../../src/repair/trial/trial.ts";
import { shortened } from "../../src/search/exchange/shortened.ts";
import type { Doubt } from "../../src/util/doubt.ts";
import { distinct } from "../../src/util/group-by.ts";
import { Prng } from "../../src/util/prng.ts";
import { withFurther } from "../support/sample.ts";

/** The seed chooses the names, the order, and the unrelated hosts, routes and rules. */
function labOf(seed: number, commands: readonly string[], loss = "0%") {
  const prng = new Prng(seed, "variant");
  const prefix = () => prng.pick(["a", "m", "z"]);
  const names: Record<string, string> = {
    N1: `${prefix()}1`,
    N2: `${prefix()}2`,
    PC: `${prefix()}pc`,
    R: `${prefix()}r`,
  };
  const spare = Array.from({ length: 4 + prng.below(3) }, (_, i) => `h${i}: { west: 10.1.0.${20 + i} }`);
  const machines = [
    "N1: { west: 10.1.0.11, docker: true }",
    "N2: { east: 10.2.0.12, docker: true }",
    "R: { west: 10.1.0.1, east: 10.2.0.1, forward: true }",
    "PC: { west: 10.1.0.50 }",
  ];
  const shuffled = machines
    .map((one) => [prng.below(100), one] as const)
    .sort(([a], [b]) => a - b)
    .map(([, one]) => one);
  const source = `---
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24, loss: ${loss} } }
machines: { ${[...spare, ...shuffled].join(", ")} }
---
\`\`\`console
${commands.join("\n")}
N2$ for i in $(seq ${30 + prng.below(100)}); do ip route add blackhole 192.0.2.$i; done
R$ iptables -A FORWARD -p tcp --dport ${9000 + prng.below(99)} -j DROP
\`\`\`
`.replace(/\b(N1|N2|PC|R)\b/g, (name) => names[name]);
  return { source, names };
}

const SWARM = [
  "N1$ docker swarm init",
  "N1$ docker swarm join-token -q worker\n<token>",
  "N2$ docker swarm join --token <token> 10.1.0.11:2377",
  "N1$ docker service create -d --mode global -p 8080:80 whoami",
  "lab$ wait 15s",
];
const BAN = "N2$ iptables -t raw -A PREROUTING -s 10.1.0.48/28 -j DROP";

test.each([
  [["N2$ ip route add 10.1.0.48/28 dev eth0"], "route"],
  [["N2$ ip addr add 10.1.0.11/32 dev lo"], "address"],
  [["N2$ sysctl -w net.ipv4.conf.eth0.arp_ignore=8"], "parameter"],
  [[BAN], null],
  [[BAN, "PC$ curl -sm 1 10.2.0.12:8080"], "rule"],
])("%j has the cause %s in every variant", (commands, kind) => {
  for (const seed of withFurther([1], [2])) {
    const { source, names } = labOf(seed, [...SWARM, ...commands]);
    const { verdict, findings } = checkLab(new Trial(loadLabFile("lab.md", source)).lab);
    const causes = distinct(
      rootFindings(findings).map(({ cause: { object } }) => `${object.machine} ${object.kind}`),
    );
    expect([verdict, ...causes]).toEqual(kind === null ? ["true"] : ["false", `${names.N2} ${kind}`]);
  }
});

test.each([
  ["1%", "true"],
  ["40%", "undecided"],
])("a path with a loss of %s is %s", (loss, verdict) => {
  const { source, names } = labOf(1, ["N2$ whoami --port 80 &"], loss);
  expect(createLab({ source }).check({ from: names.PC, to: "10.2.0.12:80" }).verdict).toBe(verdict);
});

test.each([
  ["R", "undecided"],
  ["h0", "false"],
])("after a failed command on %s, a failure is %s", (machine, verdict) => {
  const { source, names } = labOf(1, [`${machine}$ ip route add 10.3.0.0/24 via 10.9.9.9`]);
  const answer = createLab({ source, run: false }).explain(names.PC, "curl -sm 1 10.3.0.5");
  expect([answer.verdict, answer.doubts[0].what]).toEqual([verdict, expect.stringContaining("10.9.9.9")]);
});

test("a list that is too long gives a doubt that names the rest", () => {
  const doubts: Doubt[] = [];
  expect([2, 1].map((max) => shortened(doubts, ["a", "b"], max, "hosts", String))).toEqual([
    ["a", "b"],
    ["a"],
  ]);
  expect(doubts).toMatchObject([{ what: "only 1 hosts were tested, and not b" }]);
});
