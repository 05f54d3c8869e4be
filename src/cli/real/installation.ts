/** Parses `--real NAME[=PATH]`, and checks that this computer can run those programs in a sandbox. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { Linux } from "../io/linux.ts";
import { type NamespaceSupport, namespaceSupport } from "../io/namespace-support.ts";
import { systemProgram } from "../io/system-programs.ts";
import { PROXIES } from "./launch.ts";
import { TunNamespace } from "./namespace.ts";
import { type InstalledProgram, Sandbox } from "./sandbox.ts";
import { blockUntil, realError } from "./shell.ts";

const VERSION_LIMIT_MS = 30_000;

export interface Installation {
  readonly support: NamespaceSupport;
  readonly bwrap: string;
  readonly programs: readonly (InstalledProgram & { readonly version: string })[];
}

function findProgram(text: string): InstalledProgram {
  const [name, given] = text.split(/=(.*)/s);
  const proxy = PROXIES.get(name);
  if (proxy === undefined) throw realError(`unknown program ${name}; use ${[...PROXIES.keys()].join(", ")}`);
  const path = given ?? systemProgram(name);
  if (path !== undefined && existsSync(path) && statSync(path).isFile())
    return { name, path: realpathSync(path) };
  throw realError(
    `the program ${given || name} is missing; install ${proxy.installation}, or use ${name}=PATH`,
  );
}

function versionOf(program: InstalledProgram, namespace: TunNamespace, bwrap: string): string {
  const { versionArgument, versionPattern, installation } = PROXIES.get(program.name)!;
  const sandbox = new Sandbox(namespace, bwrap, program, program.name);
  const status = sandbox.run({ args: [versionArgument], env: new Map(), cwd: "/" });
  blockUntil(() => {
    sandbox.poll();
    return status() !== null;
  }, VERSION_LIMIT_MS);
  const output = sandbox.shell.stdout.read() + sandbox.shell.stderr.read();
  const [line] = output.split("\n");
  sandbox.shell.close();
  if (status() !== 0)
    throw realError(`${program.path} does not run in the sandbox (${line}); install ${installation}`);
  const version = versionPattern.exec(output)?.[1];
  if (version !== undefined) return version;
  throw realError(
    `${program.path} is not ${program.name}, according to its output for \`${versionArgument}\`; correct the path, or install ${installation}`,
  );
}

/** `texts` are the values of the option. Throws UsageError. */
export function findInstallation(texts: readonly string[]): Installation {
  const programs = [...new Map(texts.map(findProgram).map((one) => [one.name, one])).values()];
  const support = namespaceSupport(Linux.load("--real"));
  const bwrap = systemProgram("bwrap");
  if (bwrap === undefined) throw realError("the program bwrap is missing; install bubblewrap");
  const namespace = new TunNamespace(support);
  try {
    return {
      support,
      bwrap,
      programs: programs.map((one) => ({ ...one, version: versionOf(one, namespace, bwrap) })),
    };
  } finally {
    namespace.close();
  }
}
