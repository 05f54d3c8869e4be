/** The plan of a lab around a user's files. A reader fills it, and `render.ts` writes it as a lab file. */
import { existsSync, realpathSync } from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import { MAX_COMMAND_LINES } from "../lab/file/block.ts";
import type { Replacement } from "../lab/file/front-matter.ts";
import type { Topology } from "../lab/file/topology.ts";
import type { Doubt } from "../lab/verdict.ts";
import { quotedWord } from "../userland/shell/runtime/tracing.ts";
import { FileError } from "../util/file-error.ts";
import type { Workload } from "./calls.ts";
import type { Design } from "./sites/clusters.ts";

export interface Step {
  /** A node, `client` or `lab`. */
  readonly machine: string;
  /** Build it with {@link sh} if it contains the user's text. */
  readonly command: string;
  /** Lines of expected output. Default: only exit status 0. */
  readonly expected?: readonly string[];
  /** The workload whose parameter the command gets as `$to`. */
  readonly moves?: string;
}

/** Commands, with a sentence that gives their purpose or the assumption that they make. */
export interface Section {
  readonly text: string;
  readonly steps: readonly Step[];
}

/** Our own Markdown, commands, or a fenced text. */
export type Block = string | readonly Step[] | { readonly info: string; readonly text: string };

export interface Part {
  readonly heading: string;
  readonly blocks: readonly Block[];
}

/** The machines of a lab: one LAN, or several sites. */
export interface Network {
  /** Their keys in the front matter, as YAML. */
  readonly segments: string;
  readonly machines: string;
  /** Describes them in Markdown. */
  readonly summary: string;
  readonly clientAddress: string;
  /** The address at which the client calls each node. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The addresses of a name that any node serves: one, or one in each site. */
  readonly entrances: readonly string[];
  /** The commands that join them into a cluster. */
  readonly parts: readonly Part[];
}

/** A request from the client. The lab fails unless it gets status 200, after redirects, or a UDP echo. */
export interface Request {
  /** The entrance, such as `Port 8080 of the service web`. */
  readonly text: string;
  /** `tcp` only connects. */
  readonly scheme: "http" | "https" | "tcp" | "udp";
  /** A node or an address, or a wildcard for one. */
  readonly node: string;
  /** A string is a wildcard that an earlier step has matched, such as `<port1>`. */
  readonly port: number | string;
  /** A host name, which the client resolves to the node of its first request. */
  readonly host?: string;
  readonly path?: string;
  /** Default: `200 OK`. */
  readonly status?: string;
  /** A command whose output must contain the host name of the server that answers. */
  readonly backends?: Step;
  /** Commands that change the lab for this request, and that undo the change. */
  readonly before?: readonly Step[];
  readonly after?: readonly Step[];
}

/** The nodes that may run a workload. */
export interface Place {
  readonly nodes: readonly string[];
  /** They rest on a label or a host name that the sites do not define. */
  readonly isGuess: boolean;
}

export interface LabPlan {
  readonly network: Network;
  readonly settings: Pick<Topology, "profile" | "kubernetes" | "images" | "calls">;
  readonly workloads: readonly Workload[];
  /** On sites: each workload that a parameter can move. */
  readonly placed?: ReadonlyMap<string, Place> | undefined;
  /** Sentences about the assumptions that no section states. */
  readonly assumptions: readonly string[];
  /** Clauses about calls that are not made, or that may fail. They leave the lab decided. */
  readonly warnings: readonly string[];
  /** The statuses other than 200 with which the project's own proxies answer on purpose. */
  readonly ownStatuses: readonly number[];
  /** The files to embed, by a name without white space or backticks. */
  readonly files: ReadonlyMap<string, string>;
  readonly setup: readonly Section[];
  readonly requests: readonly Request[];
  /** True if one backend can answer while another fails, so that HTTP requests are repeated. */
  readonly backendsDiffer?: boolean;
  /** Requests that start inside the cluster. */
  readonly inside?: readonly Section[];
  /** What the lab changes in the user's files. */
  readonly replaced?: readonly Replacement[];
  /** A Traefik runs, whose doubts only a run of the lab shows. */
  readonly hasTraefik?: boolean;
  /** What the lab cannot answer. Each leaves it undecided until the user deletes its entry. */
  readonly doubts: readonly Doubt[];
}

/** Reads one of the user's files. Throws FileError. */
export type ReadText = (path: string) => string;

export interface InputFile {
  /** As typed, or a name in the working directory for a pipe. */
  readonly path: string;
  readonly text: string;
}

/** The files that `--from` names. */
export interface Input {
  readonly readText: ReadText;
  /** The file or directory, as typed, or a name in the working directory for a pipe. */
  readonly path: string;
  /** Null for a directory. */
  readonly text: string | null;
  /** The further stack files, each of which overrides those before it. */
  readonly overrides: readonly InputFile[];
  /** Absent for one LAN. */
  readonly sites?: Design | undefined;
  /** The directory of the lab file. */
  readonly directory: string;
  /** Returns the name by which the lab's commands can read a file in place, or null if it must be embedded. */
  nameInLab(path: string): string | null;
}

/** Returns the nearest directory that holds all of the files. */
export function commonDirectory(files: readonly string[]): string {
  let root = dirname(resolve(files[0]));
  for (const file of files) while (relative(root, file).split(sep)[0] === "..") root = dirname(root);
  return root;
}

/** Returns the names of a proxy's files in the lab. Throws FileError if it cannot read one in place. */
export function namesInPlace(files: readonly string[], { path, nameInLab }: Input): string[] {
  return files.map((file) => {
    const name = nameInLab(dirname(path)) === null ? null : nameInLab(file);
    if (name !== null) return name;
    // A link can lead out of the directory that holds it.
    const real = (one: string): string => (existsSync(one) ? realpathSync(one) : one);
    const root = commonDirectory([join(real(dirname(path)), "lab"), ...files.map(real)]);
    throw new FileError(
      `${file}: a proxy's configuration may hold secrets, so the lab reads it in place; create the lab file in ${root}`,
    );
  });
}

/** Quotes a word so that neither the shell nor the lab file's wildcards and line structure interpret it. */
const shellWord = (word: string): string =>
  quotedWord(word.replace(/[\p{Cc}\u2028\u2029]/gu, " ")).replace(/<(?=[\w-]+>)/g, "<''");

/** A template tag for command lines. Each value becomes one word, and a list becomes several. */
export const sh = (parts: TemplateStringsArray, ...values: (string | number | readonly string[])[]): string =>
  parts.reduce((line, part, i) => line + [values[i - 1]].flat().map(String).map(shellWord).join(" ") + part);

/** Returns a step that may fail, so that `check` can go on to find the cause. */
export const unchecked = (machine: string, command: string, ...expected: string[]): Step => ({
  machine,
  command,
  expected,
});

/**
 * Returns the step that writes a here-document to a file, and fails if the file exists. A file that `hasSecret` is
 * readable only by its owner, and the shell expands its lines, so that they can read the secret from another file.
 */
export function fileStep(machine: string, path: string, lines: readonly string[], hasSecret = false): Step {
  const start = hasSecret ? `(umask 077; set -C; cat > ${path}) <<EOF` : `(set -C; cat > ${path}) <<'EOF'`;
  // Continuation prompts hinder pasting, but a lab file needs them for a very long command.
  const prompt = lines.length < MAX_COMMAND_LINES ? "" : "> ";
  return unchecked(
    machine,
    [start, ...[...lines, "EOF"].map((line) => (prompt + line).trimEnd())].join("\n"),
  );
}
