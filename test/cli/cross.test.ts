/**
 * Crosses the commands with the kinds of input. On a healthy and a broken example, each command agrees with curl in the
 * lab and names the same cause, unless `EXCEPTIONS` states what it says instead.
 */
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { reportFailure } from "../../src/cli/failure.ts";
import { LabFileRun, loadLabFile } from "../../src/lab/file/run.ts";
import { colours } from "../../src/lab/prompt/output.ts";
import type { Report } from "../../src/lab/report/model.ts";
import type { LabStatus } from "../../src/web/messages.ts";
import { newWork } from "../../src/web/work.ts";
import { hostPorts, hostWalk } from "../../src/web/worker/host.ts";
import { Session } from "../../src/web/worker/session.ts";
import { block, COLLECT } from "../lab/import/round-trip/collect.ts";
import { EXAMPLES, type Example } from "./cross-inputs.ts";
import { tempDirectory } from "./program.ts";

/** `status` is 0 if the request works and 1 if it fails. With 2, the command gives no verdict. */
interface Answer {
  readonly status: number;
  readonly text: string;
}

interface Input extends Example {
  readonly curl: string;
  /** The lab file, dump, directory of dumps or rule file. */
  readonly path: string;
  /** The same; a lab file ends with the request, and expects it to work. */
  readonly withRequest: string;
  /** The path of the healthy example. */
  readonly healthy: string;
  readonly from: readonly string[];
  readonly truth: number;
}

const directory = tempDirectory();
const newDirectory = () => mkdtempSync(join(directory, "d"));

function write(name: string, text: string, parent = newDirectory()): string {
  writeFileSync(join(parent, name), text);
  return join(parent, name);
}

function labText({ topology, files = {}, setUp, fault }: Example, isBroken: boolean): string {
  const embedded = Object.entries(files).map(([name, text]) => `~~~text ${name}\n${text}\n~~~\n`);
  const commands = block([setUp, fault.replace("$ ", "$ ! <broken> || "), "lab$ wait 2s"]);
  return `---\nparameters: { broken: [${isBroken}, ${!isBroken}] }\n${topology}\n---\n${embedded.join("")}${commands}`;
}

function prepare(example: Example, healthy?: Input): Input {
  const { dumps, rules, url } = example;
  const text = labText(example, healthy !== undefined);
  const run = new LabFileRun(loadLabFile("lab.md", text), { traces: false, recordRun: false });
  run.run();
  const { live } = run;
  const own = newDirectory();
  const saved = [
    ...(dumps ?? []).map((name) => write(`${name}.dump`, live.shell(name, COLLECT).stdout, own)),
    ...(rules === undefined ? [] : [write("rules", live.shell("n1", rules).stdout)]),
  ];
  const isLab = saved.length === 0;
  const path = saved.length > 1 ? own : (saved[0] ?? write("lab.md", text));
  const curl = `curl -fsS -m 3 -o /dev/null '${url}'`;
  return {
    ...example,
    curl,
    path,
    withRequest: isLab ? write("lab.md", text + block([`client$ ${curl} && echo ok`, "ok"])) : path,
    healthy: healthy?.path ?? path,
    from: isLab ? ["--from", "client"] : [],
    truth: Math.min(live.shell("client", curl).status, 1),
  };
}

async function meshwire(...args: string[]): Promise<Answer> {
  let text = "";
  const out = (more: string) => void (text += more);
  const outAndDrain = async (more: string) => out(more);
  const terminal = { out, err: out, outAndDrain, progress() {}, ...colours(false) };
  const context = { terminal, status: 0, seed: null };
  try {
    await buildProgram(context).parseAsync(args, { from: "user" });
  } catch (error) {
    context.status = reportFailure(error, terminal, args);
  }
  return { status: context.status, text };
}

const query = ({ from, rules, address, port }: Input) => [
  ...from,
  ...(rules === undefined ? ["--to", address] : []),
  ...["--ports", `${port}`, "--protocol", "tcp"],
];

async function trace({ path, from, curl }: Input): Promise<Answer> {
  const { status, text } = await meshwire("trace", path, ...from, curl);
  // Its own status says only that there is a trace.
  return { status: status || Number(/^\[\d+\]$/m.test(text)), text };
}

async function report({ withRequest }: Input): Promise<Answer> {
  const file = join(newDirectory(), "report.html");
  const answer = await meshwire("run", withRequest, "--quiet", "--report", file);
  if (answer.status > 1) return answer;
  const { findings }: Report = JSON.parse(/id="report">(.*?)<\/script>/.exec(readFileSync(file, "utf8"))![1]);
  return { status: Math.min(findings.length, 1), text: findings.map(({ cause }) => cause?.message).join() };
}

/** A thread is slow to start, so one sweep has both examples. */
const sweeps = new Map<string, Promise<Answer>>();

async function sweep({ withRequest, healthy, truth }: Input): Promise<Answer> {
  const out = `${healthy}-sweep`;
  if (!sweeps.has(out)) sweeps.set(out, meshwire("sweep", withRequest, "--jobs", "1", "--out", out));
  const answer = await sweeps.get(out)!;
  if (answer.status !== 1) return answer;
  const rows = readFileSync(join(out, "results.csv"), "utf8").split("\n");
  const text = rows.find((row) => row.startsWith(`${truth === 1},`))!;
  return { status: Number(!text.includes(",pass,")), text };
}

function browseHost({ path, port }: Input): Answer {
  const file = { name: "n1", text: readFileSync(path, "utf8") };
  const row = hostPorts(file, () => 0)
    .groups.flatMap(({ rows }) => rows)
    .find(({ ports, probe }) => {
      const ranges = ports
        .split("/")[0]
        .split(",")
        .map((range) => range.split("-").map(Number));
      const isTcp4 = probe!.protocol === "tcp" && !probe!.destination.includes(":");
      return isTcp4 && ranges.some(([first, last = first]) => first <= port && port <= last);
    })!;
  const isOpen = row.outcomes.every(({ verdict }) => verdict === "open");
  const walked = hostWalk(file, row.command, row.probe!).connections.find((one) => one.protocol === "tcp")!;
  expect(walked.keyPacket < 0, "the walk agrees with its row").toBe(isOpen);
  return { status: Number(!isOpen), text: JSON.stringify(row.outcomes) };
}

function browseLab({ path, curl }: Input): Answer {
  const status: Partial<LabStatus> = {};
  const session = new Session(
    newWork({ name: "lab.md", text: readFileSync(path, "utf8"), files: {} }, Infinity),
    { nowMs: () => 0, setTimer: () => () => {} },
    (message) => Object.assign(status, message.kind === "status" && message.status),
  );
  session.start();
  session.handle({ kind: "run", commands: [{ machine: "client", command: curl }] });
  const { state, causes } = status.requests!.find(({ command }) => command === curl)!;
  return { status: Number(state !== "ok"), text: causes.map(({ message }) => message).join() };
}

const COMMANDS = {
  run: ({ withRequest }) => meshwire("run", withRequest),
  trace,
  explain: ({ path, from, curl }) => meshwire("explain", path, ...from, curl),
  check: ({ path }) => meshwire("check", path),
  reach: (input) => meshwire("reach", input.path, ...query(input), "--open", `${input.port}/tcp`),
  diff: (input) => meshwire("diff", input.healthy, input.path, ...query(input)),
  // A comparison leaves out the CPU times.
  bench: ({ path, from, address, port }) =>
    meshwire(
      ...["bench", path, ...from, "--set", "seed=1,2", "--jobs", "1"],
      ...["--to", `${address.includes(":") ? `[${address}]` : address}:${port}`],
    ),
  load: ({ path, from, url }) =>
    meshwire("load", path, ...from, url, "--duration", "1s", "--max-failed", "0"),
  sweep,
  report,
  browser: (input) => (input.from.length > 0 ? browseLab(input) : browseHost(input)),
} satisfies Record<string, (input: Input) => Answer | Promise<Answer>>;

type CommandName = keyof typeof COMMANDS;
type Expected = readonly [status: number, text: RegExp];
/** What a command says about the broken example, or about both. null is a combination that cannot be entered. */
type Cell = { readonly broken: Expected } | { readonly both: Expected } | null;
type Cells = Partial<Record<CommandName, Cell>>;

const refuses = (text: RegExp, ...names: CommandName[]): Cells =>
  Object.fromEntries(names.map((name) => [name, { both: [2, text] }]));

/** The commands that do not word a cause, with any input. */
const WITHOUT_CAUSE: Cells = {
  run: { broken: [1, /curl: \(\d+\) .* 1 not as expected/] },
  reach: { broken: [1, /Failed: --open: \d+\/tcp .*is (dropped|unanswered)/] },
  diff: { broken: [1, /\d+\/tcp lost before open/] },
  bench: { broken: [2, /no packets from client\S* reach .* -j DROP/] },
  load: { broken: [2, /fails before any event .* meshwire explain /] },
};

const NEEDS_LAB: CommandName[] = ["run", "bench", "sweep", "report"];
const DROPPED_BY_POLICY: Cell = { broken: [1, /dropped.*INPUT policy/] };

const EXCEPTIONS: Partial<Record<keyof typeof EXAMPLES, Cells>> = {
  // The fault is behind the Ingress controller, where a connection from the client ends.
  Kubernetes: {
    check: { broken: [0, /network policies reject some probes/] },
    reach: { broken: [0, /open n2\/pod-traefik/] },
    diff: { broken: [0, /Nothing changes for connections from client/] },
    bench: { both: [0, /the path ends at traefik; .* use `load`/] },
  },
  "dual stack": { check: { broken: [0, /No problems/] } },
  // The port belongs to a program of the host, and not to the cluster.
  HTTPS: { check: { broken: [0, /No problems found between n1, n2/] } },
  "dump of a host": {
    ...refuses(/no front matter/, ...NEEDS_LAB),
    check: { broken: [0, /the firewall denies it over IPv4/] },
    browser: DROPPED_BY_POLICY,
  },
  "dumps of a swarm": { ...refuses(/Is a directory/, ...NEEDS_LAB), browser: null },
  "rule file": {
    ...refuses(
      /only `meshwire reach` and `meshwire diff` accept it/,
      ...NEEDS_LAB,
      "trace",
      "explain",
      "check",
      "load",
    ),
    browser: DROPPED_BY_POLICY,
  },
};

describe.each(Object.keys(EXAMPLES) as (keyof typeof EXAMPLES)[])("%s", (kind) => {
  const example: Example = EXAMPLES[kind];
  const cells = { ...WITHOUT_CAUSE, ...EXCEPTIONS[kind] };
  let inputs: Input[];
  beforeAll(() => {
    const healthy = prepare(example);
    inputs = [healthy, prepare(example, healthy)];
    expect(inputs.map(({ truth }) => truth)).toEqual([0, 1]);
  });

  test.each(
    (Object.keys(COMMANDS) as CommandName[]).filter((name) => cells[name] !== null),
  )("%s", async (name) => {
    const cell = cells[name] ?? { broken: [1, example.cause] };
    const expected: Expected[] = "both" in cell ? [cell.both, cell.both] : [[0, /^/], cell.broken];
    for (const [i, [status, text]] of expected.entries()) {
      const answer = await COMMANDS[name](inputs[i]);
      expect(answer.text.replace(/\s+/g, " ")).toMatch(text);
      expect(answer.status, answer.text).toBe(status);
    }
  });
});
