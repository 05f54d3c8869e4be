/**
 * Compares the shell language and text utilities with bash 5.2, coreutils, grep, sed and awk on Debian 12.
 */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Kernel } from "../../../src/engine/core/kernel.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { MS, SEC, Sim } from "../../../src/engine/sim/sim.ts";
import { FileSystem } from "../../../src/host/fs/file-system.ts";
import { Machine } from "../../../src/host/machine.ts";
import { sleep } from "../../../src/host/process.ts";
import type { Tool } from "../../../src/userland/command/tool.ts";
import { Shell } from "../../../src/userland/shell/exec/shell.ts";
import { startChild } from "../../../src/userland/shell/runtime/context.ts";
import { ShellState } from "../../../src/userland/shell/runtime/state.ts";
import { Input, TextSink } from "../../../src/userland/shell/runtime/streams.ts";
import { parseShell } from "../../../src/userland/shell/syntax/parser.ts";
import { ShellSyntaxError } from "../../../src/userland/shell/syntax/syntax-error.ts";
import { NotModelledError } from "../../../src/util/errors.ts";
import { Prng } from "../../../src/util/prng.ts";

/** A tool that sleeps for the given milliseconds and prints its namespace. */
const where: Tool<number> = {
  name: "where",
  parse: (argv) => Number(argv[0] ?? 0),
  *run(ms, context) {
    yield* sleep(ms * MS);
    return { stdout: `${context.ns.name} ${ms} ${context.stdin}\n`, stderr: "", status: ms === 13 ? 4 : 0 };
  },
};

const inside: Tool<readonly string[], { stdout: string; stderr: string; status: number }> = {
  name: "inside",
  parse: (argv) => argv,
  *run(argv, context) {
    return yield* context.exec(argv, context.machine.netns("box"));
  },
};

function createShell(files: Record<string, string> = {}) {
  const sim = new Sim();
  const kernel = new Kernel("m1", sim, new SkbPool(), new Prng(1, "t"), []);
  kernel.createNs("box", "/run/netns/box");
  const machine = new Machine("m1", kernel);
  const tools = new Map([
    ["where", where as Tool],
    ["inside", inside as Tool],
  ]);
  const context = {
    machine,
    ns: machine.hostNs,
    tools,
    files: new FileSystem({ files: Object.entries(files) }),
  };
  const state = new ShellState();
  const run = (text: string) => {
    const out = new TextSink();
    const err = new TextSink();
    const script = parseShell(text);
    const io = { input: new Input(""), out, err };
    const child = startChild(context, "bash", context.ns, (process) =>
      new Shell(context, process, state).run(script, io),
    );
    while (child.process.exitStatus === null && sim.step());
    if (child.error !== null) throw child.error;
    return { stdout: out.text, stderr: err.text, status: child.process.exitStatus };
  };
  return { run, sim, context, machine };
}

interface Vectors {
  readonly file: string;
  readonly vectors: readonly { command: string; stdout: string; status: number }[];
}
const { file, vectors }: Vectors = JSON.parse(
  readFileSync(new URL("fixtures/shell-vectors.json", import.meta.url), "utf8"),
);

describe("command lines print what bash prints", () => {
  test.each(vectors.map((vector) => [vector.command, vector] as const))(
    "%s",
    (command, { stdout, status }) => {
      const result = createShell({ s: file }).run(command);
      expect(result.stdout).toBe(stdout);
      expect(result.status).toBe(status);
    },
  );
});

describe("processes", () => {
  test("a foreground command consumes virtual time, and a background job does not delay the prompt", () => {
    const { run, sim } = createShell();
    run("where 500");
    const after = sim.now;
    expect(Math.floor(after / MS)).toBe(501);
    run("where 1000 &");
    expect(sim.now).toBe(after);
    expect(run("wait").stdout).toBe("");
    expect(Math.floor(sim.now / MS)).toBe(1502);
  });

  test("jobs run concurrently", () => {
    const { run, sim } = createShell();
    const { stdout } = run("for i in 30 20 10; do where $i & done; wait");
    expect(stdout).toBe("host 10 \nhost 20 \nhost 30 \n");
    expect(Math.floor(sim.now / MS)).toBe(31);
  });

  test("timeout terminates a command and exits with 124", () => {
    const { run, sim } = createShell();
    expect(run("timeout 2 where 9000; echo $?").stdout).toBe("124\n");
    expect(sim.now).toBe(2 * SEC);
    expect(run("timeout 2 where 1; echo $?").stdout).toBe("host 1 \n0\n");
  });

  test("a stopped job resumes on SIGCONT", () => {
    const { run } = createShell();
    expect(run("(sleep 1; echo late) & kill -STOP $!; sleep 2; echo first; kill -CONT $!; wait").stdout).toBe(
      "first\nlate\n",
    );
  });

  test("kill terminates a job", () => {
    const { run, sim } = createShell();
    expect(run("where 60000 & kill $!; wait $!; echo $?").stdout).toBe("143\n");
    expect(sim.now).toBeLessThan(SEC);
  });

  test("a tool can run a command in another namespace", () => {
    const { run } = createShell();
    expect(run("echo in | inside where 1").stdout).toBe("box 1 in\n\n");
    expect(run("inside sh -c 'where 2 | cut -c1-3; exit 9'; echo $?").stdout).toBe("box\n9\n");
    expect(run("inside nosuch").stderr).toBe("bash: nosuch: command not found\n");
  });

  test("hostname and date come from the lab, also under sudo", () => {
    const { run } = createShell();
    expect(run("sudo hostname; date; date +%T").stdout).toBe("m1\nSat Nov 21 04:00:00 UTC 2026\n04:00:00\n");
  });
});

describe("errors", () => {
  test("an unknown command exits with 127 and bash's message", () => {
    expect(createShell().run("foo bar")).toEqual({
      stdout: "",
      stderr: "bash: foo: command not found\n",
      status: 127,
    });
  });

  test("column formats a file as a table with the given separators", () => {
    expect(createShell({ f: "a:b\ncc:d\n" }).run("column -ts: -o' | ' f").stdout).toBe("a  | b\ncc | d\n");
  });

  test("a real but unsupported command is reported as not modelled", () => {
    expect(() => createShell().run("scp f worker1:")).toThrow(NotModelledError);
  });

  test.each([
    ["f() { f; }; f", "bash: f: maximum function nesting level exceeded (200)\n"],
    ["seq 1 100000000 | wc -l", "seq: more than 1000000 numbers: the command was stopped\n"],
    ["echo 1 2 | xargs -n 0 echo", "xargs: value 0 for -n option should be >= 1\n"],
  ])("%s terminates with an error", (text, stderr) => {
    expect(createShell().run(text).stderr).toBe(stderr);
  });

  test.each([
    ["echo 'a", 5, "unexpected EOF while looking for matching `''"],
    ['echo "a', 5, "unexpected EOF while looking for matching `\"'"],
    ["echo a | | b", 9, "syntax error near unexpected token `|'"],
    ["for i in 1; echo; done", 12, "syntax error near unexpected token `echo'"],
    ["echo a )", 7, "syntax error near unexpected token `)'"],
    ["if true; then echo", 18, "syntax error: unexpected end of file"],
    ["done", 0, "syntax error near unexpected token `done'"],
    ["echo >", 6, "syntax error near unexpected token `newline'"],
    ["echo $(echo 'x)", 7, "unexpected EOF while looking for matching `)'"],
  ])("%s is a syntax error at the right offset", (text, offset, message) => {
    try {
      parseShell(text);
      expect.unreachable();
    } catch (error) {
      expect(error).toBeInstanceOf(ShellSyntaxError);
      expect((error as ShellSyntaxError).message).toBe(`bash: ${message}`);
      expect((error as ShellSyntaxError).offset).toBe(offset);
    }
  });
});
