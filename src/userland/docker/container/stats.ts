/** docker stats and docker top (cli/command/container): the resource usage and processes of containers. */

import { type Coroutine, sleep } from "../../../host/process.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { sum } from "../../../util/sum.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, ok, requireContainer } from "../command.ts";
import { humanSize } from "../opts/resources.ts";
import { type Column, renderTable } from "../table.ts";

/**
 * Delay before the first output: the daemon takes two samples a second apart, and the client prints on its
 * next tick.
 */
const STATS_NS = 2_000_000_000;
const TICK_NS = 500_000_000;
const CLEAR_SCREEN = "\x1b[2J\x1b[H";
const DEFAULT_COLUMNS = ["ID", "Name", "CPUPerc", "MemUsage", "MemPerc", "NetIO", "BlockIO", "PIDs"];

/** Formats the bytes received and sent on the container's interfaces. Host networking counts as zero. */
function netIo({ ns, options }: Container): string {
  const devices = options.networkMode === "host" ? [] : (ns?.devices() ?? []);
  const nics = devices.filter(({ name }) => name !== "lo");
  const [received, sent] = [sum(nics, (dev) => dev.rxBytes), sum(nics, (dev) => dev.txBytes)];
  return `${humanSize(received)} / ${humanSize(sent)}`;
}

/** The client's placeholder for unknown values. CPU time, memory and block I/O are not modelled. */
const UNKNOWN = (): string => "--";

const columns = (noTrunc: boolean, nameOf: (one: Container) => string): readonly Column<Container>[] => [
  { field: "Container", heading: "CONTAINER", cell: nameOf },
  { field: "ID", heading: "CONTAINER ID", cell: ({ id, shortId }) => (noTrunc ? id : shortId) },
  { field: "Name", heading: "NAME", cell: ({ name }) => name },
  { field: "CPUPerc", heading: "CPU %", cell: UNKNOWN },
  { field: "MemUsage", heading: "MEM USAGE / LIMIT", cell: () => "-- / --" },
  { field: "MemPerc", heading: "MEM %", cell: UNKNOWN },
  { field: "NetIO", heading: "NET I/O", cell: netIo },
  { field: "BlockIO", heading: "BLOCK I/O", cell: UNKNOWN },
  {
    field: "PIDs",
    heading: "PIDS",
    cell: ({ state, pids }) => String(state === "running" ? pids.running().size : 0),
  },
];

export const stats: DockerCommand = {
  usage: "[OPTIONS] [CONTAINER...]",
  short: "Show the network I/O and process count of containers",
  flags: ["all,a", "no-stream", "no-trunc", "format="],
  onDisconnect: () => ok(""),
  *run(flags, context): Coroutine<ToolOutput> {
    const requested = new Map(flags.args.map((name) => [requireContainer(name, context), name]));
    const list = columns(flags.on("no-trunc"), (one) => requested.get(one) ?? one.shortId);
    const table = (): string => {
      const rows = context.dockerd.containers.filter(
        (one) => requested.has(one) || (requested.size === 0 && (flags.on("all") || one.state === "running")),
      );
      return renderTable({ columns: list, shown: DEFAULT_COLUMNS }, rows, flags.get("format"), false);
    };
    yield* sleep(STATS_NS);
    if (flags.on("no-stream")) return ok(table());
    for (;;) {
      context.tool.print(CLEAR_SCREEN + table());
      yield* sleep(TICK_NS);
    }
  },
};

export const top: DockerCommand = {
  usage: "CONTAINER [ps OPTIONS]",
  short: "Show the processes in a container",
  flags: [],
  stopAtArgument: true,
  run(flags, context): ToolOutput {
    const container = requireContainer(flags.args[0], context);
    if (container.state !== "running")
      throw new DockerError(context.dockerd.fabric.profile.texts.notRunning(container.id));
    container.emit("top");
    const rows = [...container.pids.running()].map(([number, { pid, comm }]) =>
      [
        "root",
        pid,
        number === 1 ? 1 : container.pid,
        0,
        "00:00",
        "?",
        "00:00:00",
        number === 1 ? container.program.join(" ") : comm,
      ].map((cell) => String(cell).padEnd(20)),
    );
    const heading = ["UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD"].map((word) => word.padEnd(20));
    return ok([heading, ...rows].map((cells) => `${cells.join("").trimEnd()}\n`).join(""));
  },
};
