/** At an interactive terminal, programs that read input wait for it. All other programs must not wait. */
import { expect, test } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const PAGE = `---
segments: { lan: { subnet: 192.168.200.0/24 } }
machines: { m: { lan: 192.168.200.10, docker: true } }
---
`;

const { live } = new LabFileRun(loadLabFile("x.md", PAGE), { traces: false, recordRun: false });
live.watchTerminal("m", () => {}, 80);
for (const command of ["seq 3 > f", "docker swarm init", "docker run -d --name aa nginx"])
  live.shell("m", command);

/** Runs a command until it exits or waits for input, for at most one minute. */
function outcomeOf(command: string): "ends" | "reads" | "waits" {
  const typed = live.type("m", command);
  const { sim } = live.lab;
  for (const endNs = sim.now + 60 * SEC; !typed.isDone && !typed.wantsInput && sim.now < endNs;) sim.step();
  const outcome = typed.isDone ? "ends" : typed.wantsInput ? "reads" : "waits";
  if (!typed.isDone) typed.interrupt();
  typed.finish();
  return outcome;
}

test.each([
  "cat",
  "cat > g",
  "grep 1",
  "sort",
  "read x",
  "nc -l 99 & sleep 1; nc 127.0.0.1 99",
  "docker exec -i aa cat",
  "iptables-restore",
])("%s waits for input", (command) => {
  expect(outcomeOf(command)).toBe("reads");
});

test.each([
  "cat f; grep 1 f; head -1 f; awk '{ print }' f; sed -n 1p f; sort f; wc -l f; column f; diff f f; tee g < f",
  "seq 2 | xargs -n1 echo; while read l; do docker exec aa hostname; done < f; for i in 1 2; do sh -c 'cat f'; done",
  "docker exec aa cat; docker run --rm alpine cat; docker ps; docker service ls",
  "docker network create x; docker network rm x",
  "iptables -S; iptables-save | iptables-restore; ipvsadm -Ln; sysctl -p; ip -batch f; nft list ruleset; nft -f f",
  "curl -s 127.0.0.1:99; nc -z 127.0.0.1 22; ping -c1 127.0.0.1; dig +time=1 +tries=1 x",
  "cat & sleep 1",
])("%s does not wait for input", (command) => {
  expect(outcomeOf(command)).toBe("ends");
});
