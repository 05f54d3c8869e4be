/** Tests the duty `calls` of `check`, in labs that were not generated. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";
import { type ClusterOptions, clusterText, startCluster } from "../support/cluster.ts";

const directory = tempDirectory();
const create = (name: string, rest: string) => `n1$ docker service create -d --name ${name} ${rest}`;

function checked(options: ClusterOptions) {
  const { findings, warnings, doubts } = checkLab(startCluster({ nodes: 1, ...options }).lab);
  return {
    faults: findings
      .map(({ duty, problem, cause }) => `${duty} ${cause.code} ${/\((\w+)\)/.exec(problem)?.[1]}`)
      .sort(),
    remarks: [...warnings, ...doubts.map(({ what }) => what)].join("\n"),
  };
}

test("the settings of running tasks declare calls", () => {
  const variables = [
    "GOOD=http://web",
    "CLOSED=http://web:81",
    "APART=postgres://u:p@db",
    "GUESSED=http://queue:1",
    "SHARED=http://db:2",
    "OTHER=http://example.com",
  ];
  const commands = [
    create("db", "postgres"),
    create("queue", "--network app -e SHARED=http://db:2 rabbitmq"),
    create("shop", `--network app -e ${variables.join(" -e ")} whoami`),
  ];
  const { faults, remarks } = checked({ commands });
  expect(faults).toEqual(["calls dns APART", "calls no-listener CLOSED"]);
  expect(remarks).toMatch(/stand-in for queue.*shop calls 1\/tcp/);
  expect(remarks).toMatch(/if shop calls db:2 \(SHARED\)/);
});

test("the key `calls` replaces them", () => {
  const calls = [
    { from: "web", to: "web:81", origin: "NEEDED" },
    { from: "web", to: "web:82", optional: true },
    { from: "web", to: "web" },
    { from: "gone", to: "web" },
  ];
  const { faults, remarks } = checked({ orchestrator: "kubernetes", settings: { calls } });
  expect(faults).toEqual(["calls no-listener NEEDED"]);
  expect(remarks).toMatch(/if web calls web:82.*gone does not run/s);
});

test.each([
  [{ calls: [{ from: "web", to: "web:0" }] }, "expected HOST, HOST:PORT"],
  [{ images: { a: { from: "team/b" } } }, "expected a built-in image"],
  [{ images: { a: { files: { b: "" } } } }, "expected absolute paths"],
])("%j is an error", (settings, message) => {
  expect(() => loadLabFile("a.md", clusterText({ settings }))).toThrow(message);
});

test.each([1, 2])("public addresses on %i segments", async (sites) => {
  writeFileSync(join(directory, "lab.md"), clusterText({ sites }).replaceAll("192.168.", "203.0."));
  const { stdout } = await meshwire(directory, ["check", "lab.md"]);
  expect(stdout.includes("crosses the internet")).toBe(sites > 1);
});
