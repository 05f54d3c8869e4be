/**
 * Parses the node dumps that the `meshwire collect` script writes. A dump is versioned text in which a line
 * that starts with `@` is a marker: `@meshwire-dump 1`, `@machine NAME`, `@kernel RELEASE`, `@netns PATH`,
 * `@docker`, `@section NAME`, `@missing NAME REASON` or `@end`. Each section holds the output of one command.
 */
import { ScenarioError } from "../../util/errors.ts";
import { hasDumpSections, savedDump } from "./saved-dump.ts";

/** The only supported format version. A new section needs no new version, because readers skip unknown ones. */
export const DUMP_VERSION = "1";

/** Output of one command. */
export interface DumpSection {
  readonly text: string;
  /** The 1-based line of the dump on which the output starts. */
  readonly line: number;
}

/** A namespace, with its sections by name. */
export interface DumpNetns {
  readonly path: string;
  readonly line: number;
  readonly sections: ReadonlyMap<string, DumpSection>;
  /** The sections that the script could not collect, or not completely, with the reasons. */
  readonly missing: ReadonlyMap<string, string>;
}

export interface NodeDump {
  /** File name for messages. */
  readonly file: string;
  /** The node's hostname. */
  readonly machine: string;
  /** The output of `uname -r`; "" if the dump lacks it. */
  readonly kernel: string;
  /** The namespaces, starting with the host's. */
  readonly namespaces: readonly DumpNetns[];
  /** The sections after `@docker`, which describe the container runtime and its cluster, such as `containers` and `probes`. */
  readonly runtime: ReadonlyMap<string, DumpSection>;
}

/** Path of the host's namespace in a dump. */
export const HOST_NETNS = "/proc/1/ns/net";

/** Replaces control characters other than tabs. Text from a dump reaches the terminal in many messages. */
export const withoutControls = (text: string): string => text.replace(/[^\P{Cc}\t]/gu, "?");

class DumpParser {
  readonly namespaces: DumpNetns[] = [];
  readonly runtime = new Map<string, DumpSection>();
  machine = "";
  kernel = "";
  private readonly file: string;
  private readonly lines: readonly string[];
  private target: Map<string, DumpSection> | null = null;
  private missing = new Map<string, string>();

  constructor(file: string, text: string) {
    this.file = file;
    this.lines = (savedDump(text) ?? text)
      .split("\n")
      .map((line) => withoutControls(line.replace(/\r$/, "")));
  }

  read(): void {
    const [marker, version] = this.lines[0].split(" ");
    if (marker !== "@meshwire-dump" && hasDumpSections(this.lines.join("\n")))
      throw this.error(
        1,
        "the start of the dump is missing, as in a copy from a terminal's window; redirect the script's output to a file",
      );
    if (marker !== "@meshwire-dump")
      throw this.error(
        1,
        "not a node dump: expected a line `@meshwire-dump`; create one with the script that `meshwire collect` prints",
      );
    if (version !== DUMP_VERSION)
      throw this.error(
        1,
        `unsupported dump version ${version}: expected ${DUMP_VERSION}; collect the dump again with this version of meshwire`,
      );
    const second = this.lines.findIndex((line, i) => i > 0 && /@meshwire-dump \d+$/.test(line));
    if (second >= 0)
      throw this.error(
        second + 1,
        "a second dump starts here; save each dump in a file of its own, with `>` and not `>>`",
      );
    // What follows is the terminal's, such as the farewell of ssh.
    const end = this.lines.indexOf("@end");
    if (end < 0)
      throw this.error(
        this.lines.length,
        "the dump is truncated: `@end` is missing; the script or its connection ended early, so collect it again",
      );
    let i = 1;
    while (i < end) i = this.marker(i);
    if (this.namespaces[0]?.path !== HOST_NETNS)
      throw this.error(1, `the first namespace must be the host's: \`@netns ${HOST_NETNS}\``);
  }

  /** Parses the marker at line index `i` and its content. Returns the index of the next marker. */
  private marker(i: number): number {
    const [word, value = ""] = this.lines[i].split(/ (.*)/);
    if (word === "@section") return this.section(i, value);
    if (word === "@machine") this.machine = value;
    else if (word === "@kernel") this.kernel = value;
    else if (word === "@missing") {
      const [section, reason = ""] = value.split(/ (.*)/);
      this.missing.set(section, reason);
    } else if (word === "@docker") [this.target, this.missing] = [this.runtime, new Map()];
    else if (word === "@netns") {
      [this.target, this.missing] = [new Map(), new Map()];
      this.namespaces.push({ path: value, line: i + 1, sections: this.target, missing: this.missing });
    } else if (word !== "")
      throw this.error(
        i + 1,
        `expected a marker such as \`@section addr\`, found \`${this.lines[i].slice(0, 40)}\``,
      );
    return i + 1;
  }

  private section(i: number, name: string): number {
    if (this.target === null) throw this.error(i + 1, "expected `@netns` before the first `@section`");
    let end = i + 1;
    while (end < this.lines.length && !this.lines[end].startsWith("@")) end++;
    const text = this.lines.slice(i + 1, end).join("\n");
    this.target.set(name, { text: text.trim() === "" ? "" : text, line: i + 2 });
    return end;
  }

  private error(line: number, message: string): ScenarioError {
    return new ScenarioError(this.file, line, 1, message);
  }
}

/**
 * Reports whether a file is no namespace, because no command could enter it and no container has it. A runtime can
 * leave the file of an ended container behind.
 */
function isLeftover({ path, sections, missing }: DumpNetns, runtime: NodeDump["runtime"]): boolean {
  // The script counts ports in a pipeline, which prints zeros after a failure.
  const isEmpty = [...sections].every(([name, { text }]) => text === "" || name === "ports");
  const isUsed = [...runtime.values()].some(({ text }) => text.includes(path));
  return path !== HOST_NETNS && missing.has("addr") && missing.has("link") && isEmpty && !isUsed;
}

/** Parses a dump in any form that `saved-dump.ts` knows. Throws a ScenarioError if it is malformed, truncated or of another version. */
export function parseDump(file: string, text: string): NodeDump {
  const reader = new DumpParser(file, text);
  reader.read();
  const { machine, kernel, namespaces, runtime } = reader;
  const couldEnter = namespaces[0].sections.has("addr");
  const real = namespaces.filter((netns) => !(couldEnter && isLeftover(netns, runtime)));
  return { file, machine, kernel, namespaces: real, runtime };
}
