/** Tests `reach` and `diff` on dumps of real nodes, and `reach` at the prompt. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { ReachResult } from "../../src/index.ts";
import { convertDumps } from "../lab/import/convert.ts";
import { meshwire } from "./in-process.ts";
import { meshwire as spawn, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const NODES = ["swarm-manager", "swarm-worker1", "swarm-worker2"];
const QUERY = ["--from", "outside", "--to", "swarm-manager"];
const SOCKETS = `@section sockets
tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:*
tcp LISTEN 0 128 127.0.0.1:25 0.0.0.0:*
tcp LISTEN 0 128 [::]:26 [::]:*
tcp LISTEN 0 128 *:2377 *:*
tcp LISTEN 0 128 :::27 :::*
udp UNCONN 0 0 0.0.0.0%lo:53 0.0.0.0:*
udp UNCONN 0 0 0.0.0.0:123 0.0.0.0:*
udp UNCONN 0 0 *:7946 *:*
`;

/** Writes a directory of dumps whose only listeners are those of `sockets` on each host. */
function writeDumps(name: string, sockets: string, edit = (text: string) => text): string {
  mkdirSync(join(directory, name));
  for (const node of NODES) {
    const dump = convertDumps(join(import.meta.dirname, "../lab/import/fixtures/S01"), node)
      .replace(/^@section sockets\n[^@]*/m, "")
      .replace(/^@netns .*\n/m, (line) => line + sockets);
    writeFileSync(join(directory, name, `${node}.dump`), edit(dump));
  }
  return name;
}

async function reach(name: string, ...args: string[]) {
  const result = await meshwire(directory, ["reach", name, ...QUERY, "--json", `${name}.json`, ...args]);
  const { rows }: ReachResult = JSON.parse(readFileSync(join(directory, `${name}.json`), "utf8"));
  const open = rows.filter(({ outcomes }) => outcomes.some(({ verdict }) => verdict === "open"));
  return { ...result, open: open.map(({ ports, protocol }) => `${ports}/${protocol}`) };
}

test("listeners come from the dump, and diff compares directories", async () => {
  const { open, status, stdout } = await reach(writeDumps("whole", SOCKETS), "--only-open", "22/tcp");
  expect([open, status], stdout).toEqual([
    ["22/tcp", "27/tcp", "2377/tcp", "8080/tcp", "123/udp", "4789/udp", "7946/udp"],
    1,
  ]);
  expect(stdout).toContain("cluster management port");
  const later = writeDumps("later", SOCKETS.replace("127.0.0.1:25", "0.0.0.0:25"));
  const changed = await meshwire(directory, ["diff", "whole", later, ...QUERY]);
  expect(changed).toMatchObject({ status: 1, stdout: expect.stringMatching(/25\/tcp +opened/) });
}, 120_000);

test("explain has the same client outside", async () => {
  const dump = join(import.meta.dirname, "../truth/docker-29/worker.dump");
  const result = await meshwire(directory, [
    "explain",
    dump,
    "--from",
    "outside",
    "curl 192.168.200.11:8080",
  ]);
  expect(result).toMatchObject({
    status: 0,
    stdout: expect.stringContaining("The dumped rules and routes let"),
  });
}, 120_000);

test("no assertion passes on a dump without sockets", async () => {
  const { status, stdout } = await reach(writeDumps("partial", ""), "--only-open", "8080/tcp,4789/udp");
  expect([status, stdout]).toEqual([2, expect.stringContaining("missing sockets")]);
}, 120_000);

test("no assertion passes on a published port whose tasks are on nodes without a dump", async () => {
  writeDumps("one", SOCKETS);
  const query = ["--from", "outside", "--ports", "8080", "--only-open", "none"];
  const statuses = [];
  for (const node of NODES)
    statuses.push((await meshwire(directory, ["reach", `one/${node}.dump`, ...query])).status);
  // Two nodes have a task of their own.
  expect(statuses.sort()).toEqual([1, 1, 2]);
}, 120_000);

test("diff waits for the tasks of a new service", async () => {
  const machines = "machines: { a: { lan: 10.1.0.2 }, b: { lan: 10.1.0.3, docker: true } }";
  const lab = `---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\n${machines}\n---\n~~~\nb$ docker swarm init\n~~~\n`;
  writeFileSync(join(directory, "swarm.md"), lab);
  const create = "b$ docker service create -d -p 80:80 whoami";
  const { stdout } = await meshwire(directory, ["diff", "swarm.md", "--from", "a", "--run", create]);
  expect(stdout).toMatch(/80\/tcp +opened/);
}, 120_000);

test("the prompt examines the running lab", () => {
  const machines = "machines: { a: { lan: 10.0.0.2 }, b: { lan: 10.0.0.3 } }";
  writeFileSync(
    join(directory, "lab.md"),
    `---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\n${machines}\n---\n`,
  );
  const { stdout } = spawn(directory, ["shell", "lab.md"], "@b nc -lk 80 &\n@lab wait 1s\n@a reach --to b\n");
  expect(stdout).toMatch(/80\/tcp +open +b:80/);
}, 120_000);

test.each([
  ["a rule file", "-P INPUT DROP\n-A INPUT -p tcp --dport 22 -j ACCEPT\n", 1, "is open at host"],
  [
    "a dump",
    convertDumps(join(import.meta.dirname, "../lab/import/fixtures/S01"), NODES[0]),
    1,
    "is open at swarm-manager",
  ],
  ["nothing", "\n", 2, "standard input is empty"],
])("`reach -` with %s on standard input", (_, input, expected, text) => {
  const { status, stdout, stderr } = spawn(directory, ["reach", "-", "--only-open", "none"], input);
  expect((stdout + stderr).replace(/\s+/g, " ")).toContain(text);
  expect(status).toBe(expected);
});

test("an empty rule file is reported as such", async () => {
  writeFileSync(join(directory, "empty.rules"), "");
  const { status, stderr } = await meshwire(directory, ["reach", "empty.rules"]);
  expect([status, stderr]).toEqual([2, expect.stringContaining("empty.rules is empty")]);
});

test.each([
  ["198.51.100.7", 2],
  ["172.17.0.9", 0],
])(
  "the diff of a cluster's dumps for a rule that blocks %s has the status %i",
  async (source, status) => {
    const dumps = writeDumps(`blocked-${source}`, SOCKETS);
    const rule = `swarm-manager$ iptables -t raw -I PREROUTING -s ${source} -j DROP`;
    const args = ["diff", dumps, ...QUERY, "--ports", "22", "--protocol", "tcp", "--run", rule];
    expect((await meshwire(directory, args)).status).toBe(status);
  },
  120_000,
);
