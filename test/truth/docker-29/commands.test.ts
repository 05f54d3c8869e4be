/** `reach`, `diff` and `explain` on Docker 29. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { diffReach } from "../../../src/inspect/reach/diff.ts";
import { reach } from "../../../src/inspect/reach/reach.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { type LoadedLabFile, loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import type { Lab } from "../../../src/lab/lab.ts";

const DUMP = readFileSync(`${import.meta.dirname}/worker.dump`, "utf8");

function labOf(loaded: LoadedLabFile): Lab {
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  return run.live.lab;
}

test("the dump of a real node forwards its published port to the task", () => {
  const lab = labOf(loadDumps([{ name: "worker.dump", text: DUMP }], null, true));
  const { rows } = reach(lab, {
    from: "outside",
    to: "192.168.200.11",
    protocol: "tcp",
    ports: "8080",
    sourcePorts: "40000",
  });
  expect(rows).toMatchObject([{ outcomes: [{ verdict: "open", at: "swarm-worker1/ctr-web.1", port: 80 }] }]);
});

test("a diff of cluster nodes says that it omits named sources, which --source any compares", () => {
  const banned = DUMP.replace(/^\*filter\n(:.*\n)*/m, "$&-A INPUT -s 192.0.2.7 -j DROP\n");
  const [before, after] = [DUMP, banned].map((text) =>
    labOf(loadDumps([{ name: "n.dump", text }], null, true)),
  );
  const query = { from: "outside", to: "192.168.200.11", ports: "7946" };
  expect(JSON.stringify(diffReach(before, after, query))).toContain("sources that rules name (--source any)");
  expect(diffReach(before, after, { ...query, source: "any" }).verdict).toBe("false");
});

test("a restarted daemon orders its rules as in that dump", () => {
  const source = `---
profile: docker-29
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.2, docker: true } }
---
\`\`\`console
n1$ docker swarm init; sleep 5; systemctl restart docker; sleep 20
n1$ docker service create -d -p 8080:80 whoami; sleep 10
n1$ iptables-save
\`\`\`
`;
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: false, recordRun: false });
  run.run();
  const rules = (saved: string, table: string) =>
    saved.split(`*${table}\n`)[1].split("COMMIT")[0].match(/-A .*/g);
  const { text } = run.results.at(-1)!.result;
  for (const table of ["filter", "nat"]) expect(rules(text, table)).toEqual(rules(DUMP, table));
});

test("the upgrade from Docker 28 opens the port that a firewall script blocked", () => {
  const [source] = readFileSync("captures/problems/firewall-script-after-upgrade.md", "utf8").split(
    /^## Fix/m,
  );
  const [before, after] = ["docker-28", "docker-29"].map((profile) =>
    labOf(loadLabFile("lab.md", source.replace("docker-29", profile))),
  );
  for (const from of ["client", "n1/guest"])
    expect(diffReach(before, after, { from, to: "192.168.1.11" }).changes).toMatchObject([
      { change: "opened", protocol: "tcp", ports: ["8081"] },
    ]);
});
