/** Tests that input past a limit is refused by name, and that names and line endings have no hidden limits. */

import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { parseManifests } from "../../src/kube/api/manifest.ts";
import { runLab } from "../check/mutants/clusters.ts";
import { withFurther } from "../support/sample.ts";
import { keepBusy } from "./busy.ts";

const head = (name: string) =>
  `---\nsegments: { lan: { subnet: 10.1.0.0/16 } }\nmachines: { ${name}: { lan: 10.1.0.1, docker: true } }\n---\n`;
const run = (session: string) => createLab({ source: `${head("a")}~~~\n${session}\n~~~\n` });

const SERVICE = "docker swarm init; docker service create -d --name w";

test.each([
  ["awk 'BEGIN { s = 1; for (;;) s = s s }'", "awk: more than 64 MiB of text"],
  ["awk 'BEGIN { $1000000000 = 1 }'", "awk: more than 2000000 elements"],
  ["awk 'BEGIN { for (;;) sprintf(\"%99999s\", 1) }'", "awk: more than 30 million steps"],
  ["echo x | sed ':a;ba'", "sed: more than 30 million steps"],
  ["echo x | sed ':a;H;G;ba'", "sed: more than 64 MiB of text"],
  ["jq -n 'reduce range(99) as $i (1; [., .])'", "jq: more than 5000000 values"],
  ["jq -n '\"x\" * 1e12'", "jq: more than 64 MiB of text"],
  ["jq -n '[range(1e5)] | . - .'", "jq: more than 30 million steps"],
  ["echo '9^9^9' | bc", "bc: more than 1000000 digits"],
  ["echo 'scale=99999999; 1/3' | bc", "bc: more than 1000000 digits"],
  ["seq 20000 > a; tac a > b; diff a b", "diff: more than 100000000 pairs"],
  [`${SERVICE} --replicas 1000000 nginx`, "more than 10000 replicas"],
  [`${SERVICE} nginx; docker service scale w=10001`, "more than 10000 replicas"],
  [`${SERVICE} --replicas 2000 nginx; sleep 0.5`, "more than 1000 running containers"],
  [`${SERVICE} -p 1-65535:1-65535 nginx`, "more than 16384 published ports"],
  ["docker run -d -p 1000-30000:1000-30000 nginx", "more than 16384 published ports"],
])("%s", (command, limit) => {
  expect(() => run(`a$ ${command}`)).toThrow(new RegExp(`^lab.md:6:4: .*${limit}`));
});

test.each(withFurther(["wait"], ["skip"]))(
  "%s is refused early if periodic work would make it slow",
  (verb) => {
    expect(() => run(`a$ ping -q -i 0.01 127.0.0.1 &\nlab$ ${verb} 99d`)).toThrow(
      /^lab.md:7:6: .*100 million events: wait for at most \d+d/,
    );
  },
);

test("the handshakes of a tunnel count as work", () => {
  const source = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
tunnels:
  v: { type: wireguard, keepalive: 25s, peers: { a: 10.8.0.1/24, b: 10.8.0.2/24 }, endpoints: { a: "10.1.0.1:51820" } }
---
`;
  expect(() => createLab({ source }).shell("lab", "wait 99d")).toThrow("100 million events");
});

/** Waits for 99 days beside a job, and beside further events in the first seconds. */
function waitBeside(job: string, perSecond: number, seconds: number) {
  const live = runLab(`${head("a")}~~~\na$ ${job} &\n~~~\n`);
  keepBusy(live.lab.sim, perSecond, seconds);
  return live.shell("lab", "wait 99d");
}

test("a burst of work does not refuse a long wait", () => {
  expect(waitBeside("true", 500, 700).status).toBe(0);
});

test("a job that ends does not refuse a long wait", () => {
  expect(waitBeside("ping -q -c 3000 127.0.0.1", 400, 3000).status).toBe(0);
  expect(() => waitBeside("ping -q 127.0.0.1", 400, 3000)).toThrow("100 million events");
});

test("manifests are limited in size, objects and aliases", () => {
  const aliased = (length: number, count: number) =>
    parseManifests("m", `a: &a ${"x".repeat(length)}\nb: [${"*a,".repeat(count)}]`);
  expect(parseManifests("m", "#".repeat(17 << 20))).toMatch("larger than 16 MiB");
  expect(parseManifests("m", "---\na: 1\n".repeat(50_001))).toMatch("more than 50000 objects");
  expect(aliased(1 << 18, 70)).toMatch("excessive aliasing");
  expect(aliased(1, 10_001)).toMatch("excessive aliasing");
  expect(aliased(1, 200)).toHaveLength(1);
});

test("long waits are refused only where they would be slow or inexact", () => {
  expect(run("lab$ wait 30d").results).toHaveLength(1);
  expect(() => run("a$ docker swarm init\nlab$ wait 1000h")).toThrow(/^lab.md:7:6: .*more than 7 days/);
  expect(() => run("lab$ skip 101d")).toThrow(/^lab.md:6:6: .*more than 100 days/);
});

test("too many machines are refused at the first one past the limit", () => {
  const machines = Array.from({ length: 2001 }, (_, i) => `  m${i}: {}\n`).join("");
  const source = `---\nsegments: { lan: { subnet: 10.1.0.0/16 } }\nmachines:\n${machines}---\n`;
  expect(() => createLab({ source })).toThrow("lab.md:2004:3: a lab cannot have more than 2000 machines");
});

test("long files with a small difference are compared", () => {
  const { results } = run("a$ seq 20000 > a; sed s/^5000$/x/ a > b; diff a b");
  expect(results[0].result.stdout).toBe("5000c5000\n< 5000\n---\n> x\n");
});

test("the names of JavaScript's built-in properties are ordinary names", () => {
  const lab = createLab({ source: head("constructor") });
  const script = [
    "hostname",
    "awk 'function valueOf(x) { return x + 1 } BEGIN { print valueOf(1) }'",
    `echo '{"__proto__": 3}' | jq .__proto__`,
    "docker swarm init > /dev/null",
    "docker network create -d overlay toString > /dev/null",
    "docker service create -q --name valueOf --network toString nginx > /dev/null 2>&1",
    "docker service ls --format '{{.Name}} {{.Replicas}}'",
  ];
  expect(lab.shell("constructor", script.join("; ")).text).toBe("constructor\n2\n3\nvalueOf 1/1\n");
  expect(() => createLab({ source: head("__proto__") })).toThrow("lab.md:3:13: invalid name `__proto__`");
});

test("a rule file with CR line endings loads its rules", () => {
  const lab = createLab({
    source: head("a"),
    files: { rules: "# mine\r*filter\r-A INPUT -j DROP\rCOMMIT\r" },
  });
  expect(lab.shell("a", "iptables-restore < rules; iptables -S INPUT | tail -1").text).toBe(
    "-A INPUT -j DROP\n",
  );
});
