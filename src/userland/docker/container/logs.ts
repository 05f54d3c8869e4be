/** docker logs (cli/command/container/logs.go, daemon/logs.go). */

import { accessLogOf } from "../../../host/container/access-log.ts";
import type { ContainerLog, LogLine } from "../../../host/container/container-log.ts";
import { startsServer } from "../../../host/images/image-spec.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { Container, ContainerOptions } from "../../../swarm/dockerd/container/container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, failed, ok } from "../command.ts";
import { STREAM_EOF } from "../disconnect.ts";
import type { Flags } from "../opts/flags.ts";
import { parseTimestamp, rfc3339Fixed } from "../time.ts";
import { detailsText, logDetails } from "./log-details.ts";

/** Flags shared by `docker logs` and `docker service logs`. */
export const LOG_FLAGS = ["follow,f", "since=", "tail,n=", "timestamps,t"] as const;

/** The lines selected by `--since`, `--until` and `--tail`. */
export interface LogSelection {
  readonly sinceNs: number;
  readonly untilNs: number;
  /** Number of trailing lines; Infinity selects all. */
  readonly tail: number;
}

export function logSelection(flags: Flags, nowNs: number): LogSelection {
  const timeFlag = (name: string, fallback: number): number => {
    const text = flags.get(name);
    if (text === "") return fallback;
    const found = parseTimestamp(text, nowNs);
    if (found === null)
      throw new UsageError(
        `invalid value for "${name}": failed to parse value as time or duration: "${text}"`,
      );
    return found;
  };
  const tail = flags.get("tail", "all");
  return {
    sinceNs: timeFlag("since", Number.NEGATIVE_INFINITY),
    untilNs: timeFlag("until", Number.POSITIVE_INFINITY),
    tail: /^\d+$/.test(tail) ? Number(tail) : Number.POSITIVE_INFINITY,
  };
}

function selectLines(lines: readonly LogLine[], selection: LogSelection): readonly LogLine[] {
  const inTime = lines.filter(({ atNs }) => atNs >= selection.sinceNs && atNs <= selection.untilNs);
  return inTime.slice(Math.max(0, inTime.length - selection.tail));
}

/** Copies log lines to the client's stdout and stderr. */
export class LogReader {
  private readonly log: ContainerLog;
  private readonly tool: ToolContext;
  private readonly stamped: boolean;
  /** Prefix of each line. */
  private readonly details: string;
  private next = 0;
  /** The streams that the client is attached to. */
  streams: ReadonlySet<string> = new Set(["stdout", "stderr"]);

  constructor(log: ContainerLog, tool: ToolContext, stamped = false, details = "") {
    this.log = log;
    this.tool = tool;
    this.stamped = stamped;
    this.details = details;
  }

  /** Prints the selected existing lines. */
  print(selection: LogSelection): void {
    for (const line of selectLines(this.log.lines, selection)) this.line(line);
    this.next = this.log.lines.length;
  }

  /** Skips the existing lines. */
  skip(): void {
    this.next = this.log.lines.length;
  }

  /** Prints new lines until the container exits. */
  *follow(container: Container): Coroutine<void> {
    for (;;) {
      while (this.next < this.log.lines.length) this.line(this.log.lines[this.next++]);
      if (container.state !== "running") return;
      yield { queues: [this.log.changed] };
    }
  }

  private line({ atNs, stream, text }: LogLine): void {
    if (!this.streams.has(stream)) return;
    const shown = `${this.stamped ? `${rfc3339Fixed(atNs)} ` : ""}${this.details}${text}`;
    if (stream === "stdout" || this.tool.printError === undefined) this.tool.print(shown);
    else this.tool.printError(shown);
  }
}

export const logs: DockerCommand = {
  usage: "[OPTIONS] CONTAINER",
  short: "Print a container's output",
  flags: ["details", ...LOG_FLAGS, "until="],
  onDisconnect: () => STREAM_EOF,
  *run(flags, { dockerd, tool, now }): Coroutine<ToolOutput> {
    const [name] = flags.args;
    const container = dockerd.findContainer(name);
    if (container === null) return failed(`Error: No such container: ${name}`);
    tool.printError?.(unmodelledLogNotice(container.options));
    const { options } = container;
    if (options.logDriver?.name === "none")
      throw new DockerError("configured logging driver does not support reading");
    const details = flags.on("details") ? `${detailsText(logDetails(options), true)} ` : "";
    const reader = new LogReader(container.log, tool, flags.on("timestamps"), details);
    reader.print(logSelection(flags, now));
    if (flags.on("follow")) yield* reader.follow(container);
    return ok("");
  },
};

/**
 * Returns a notice if the image's server is a stand-in for a program whose log output is not modelled, and ""
 * otherwise.
 */
export function unmodelledLogNotice(options: Pick<ContainerOptions, "spec" | "cmdline" | "image">): string {
  const { spec, cmdline: words, image } = options;
  const isKnown =
    !spec.quiet || spec.runs !== undefined || accessLogOf(options.spec, options.cmdline) !== null;
  if (isKnown || !startsServer(spec, words)) return "";
  return `meshwire: the log output of ${image} is not modelled\n`;
}
