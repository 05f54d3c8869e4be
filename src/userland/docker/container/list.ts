/** docker ps (cli/command/container/list.go). */

import { withTag } from "../../../host/images/images.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { TASK_LABEL } from "../../../swarm/dockerd/container/task-container.ts";
import type { CommandTexts } from "../../../swarm/profile/command-texts.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, ok, requireContainer } from "../command.ts";
import {
  booleanFilter,
  type FilterTable,
  filterOf,
  hasLabel,
  isOn,
  matchesPattern,
} from "../opts/filters.ts";
import { type Column, ellipsis, labelsColumn, listing, tryTemplate } from "../table.ts";
import { goTime, humanDuration } from "../time.ts";
import { displayablePorts } from "./ports.ts";

/** Returns the health suffix of the status, such as `(healthy)` or `(health: starting)`. */
const healthText = ({ health }: Container): string =>
  health === null ? "" : ` (${health.status === "starting" ? "health: " : ""}${health.status})`;

function statusText(container: Container, now: number): string {
  if (container.state === "created") return "Created";
  if (container.state === "running")
    return `Up ${humanDuration(now - container.startedNs)}${container.isPaused ? " (Paused)" : healthText(container)}`;
  return `Exited (${container.exitCode}) ${humanDuration(now - container.finishedNs)} ago`;
}

export function containerColumns(
  noTrunc: boolean,
  now: number,
  { anyIp6 }: CommandTexts,
): Column<Container>[] {
  const truncate = (text: string, length: number): string => (noTrunc ? text : ellipsis(text, length));
  return [
    { field: "ID", heading: "CONTAINER ID", cell: (c) => (noTrunc ? c.id : c.shortId) },
    { field: "Image", heading: "IMAGE", cell: (c) => c.options.image },
    { field: "Command", heading: "COMMAND", cell: (c) => `"${truncate(c.argv.join(" "), 20)}"` },
    { field: "RunningFor", heading: "CREATED", cell: (c) => `${humanDuration(now - c.createdNs)} ago` },
    { field: "CreatedAt", heading: "CREATED AT", cell: (c) => goTime(c.createdNs) },
    labelsColumn(({ options }) => options.labels),
    {
      field: "Mounts",
      heading: "MOUNTS",
      cell: ({ options }) => options.mounts.map(({ source }) => truncate(source, 15)).join(","),
    },
    {
      field: "LocalVolumes",
      heading: "LOCAL VOLUMES",
      cell: (c) => String(c.options.mounts.filter(({ type }) => type === "volume").length),
    },
    { field: "Status", heading: "STATUS", cell: (c) => statusText(c, now) },
    { field: "Ports", heading: "PORTS", cell: (c) => displayablePorts(c, anyIp6) },
    { field: "Names", heading: "NAMES", cell: (c) => c.name },
    { field: "State", heading: "STATE", cell: (c) => c.status },
    { field: "Size", heading: "SIZE", cell: () => "N/A" },
    { field: "Networks", heading: "NETWORKS", cell: (c) => c.networkNames.join(",") },
  ];
}

/** Reports whether a port matches a filter value such as `80`, `80-90` or `53/udp`. */
function matchesPort(port: number, protocol: string, text: string): boolean {
  const [range, wanted = "tcp"] = text.split("/");
  const [first, last = first] = range.split("-").map(Number);
  return wanted === protocol && port >= first && port <= last;
}

const STATES = ["created", "running", "paused", "restarting", "removing", "exited", "dead"];
const HEALTHS = ["none", "starting", "healthy", "unhealthy"];

/** Returns the validators for filter values, with the daemon's error messages (daemon/list.go foldFilter). */
function filterValidators(isNewer: boolean): Parameters<typeof filterOf>[2] {
  const oneOf =
    (allowed: readonly string[], message: (value: string) => string) =>
    (values: readonly string[]): string | null => {
      const found = values.find((value) => !allowed.includes(value));
      return found === undefined ? null : message(found);
    };
  const mustBeOneOf = (key: string, what: string, allowed: readonly string[]) => (value: string) =>
    `invalid filter '${key}=${value}': invalid value for ${what} (${value}): must be one of ${allowed.join(", ")}`;
  return {
    status: oneOf(
      STATES,
      isNewer ? mustBeOneOf("status", "state", STATES) : (value) => `Invalid filter 'status=${value}'`,
    ),
    health: oneOf(
      HEALTHS,
      isNewer
        ? mustBeOneOf("health", "health", HEALTHS)
        : (value) => `Unrecognised filter value for health: ${value}`,
    ),
    exited: (values) => {
      const found = values.find((value) => !/^[-+]?\d+$/.test(value));
      const reason = `strconv.Atoi: parsing ${JSON.stringify(found)}: invalid syntax`;
      return found === undefined ? null : isNewer ? `invalid filter 'exited=${found}': ${reason}` : reason;
    },
    "is-task": booleanFilter("is-task", isNewer),
  };
}

const RAW =
  "container_id: {{.ID}}\nimage: {{.Image}}\ncommand: {{.Command}}\ncreated_at: {{.CreatedAt}}\nstate: {{- pad .State 1 0}}\n" +
  "status: {{- pad .Status 1 0}}\nnames: {{.Names}}\nlabels: {{- pad .Labels 1 0}}\nports: {{- pad .Ports 1 0}}\n";

export const ps: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Show the containers on this machine",
  flags: ["all,a", "filter,f=", "format=", "last,n=", "latest,l", "no-trunc", "quiet,q", "size,s"],
  run(flags, context): ToolOutput {
    const { dockerd, now } = context;
    const { containers } = dockerd;
    const order = (reference: string): number => containers.indexOf(requireContainer(reference, context));
    const matchers: FilterTable<Container> = {
      name: ({ name }, value) => matchesPattern(name, value) || matchesPattern(`/${name}`, value),
      id: ({ id }, value) => matchesPattern(id, value),
      status: ({ status }, value) => status === value,
      exited: ({ state, exitCode }, value) => state === "exited" && exitCode === Number(value),
      ancestor: ({ options }, value) => withTag(options.image) === withTag(value),
      network: ({ networkNames }, value) => networkNames.includes(value),
      label: ({ options }, value) => hasLabel(options.labels, value),
      volume: ({ options }, value) =>
        options.mounts.some(({ source, target }) => source === value || target === value),
      publish: (one, value) =>
        one.mappedPorts.some((port) => matchesPort(port.publishedPort, port.protocol, value)),
      expose: ({ options }, value) =>
        options.exposed.some((name) => matchesPort(Number.parseInt(name, 10), name.split("/")[1], value)),
      health: ({ health }, value) => (health?.status ?? "none") === value,
      "is-task": ({ options }, value) => options.labels.has(TASK_LABEL) === isOn(value),
      before: (one, value) => containers.indexOf(one) > order(value),
      since: (one, value) => containers.indexOf(one) < order(value),
    };
    const filter = filterOf(flags, matchers, filterValidators(dockerd.fabric.profile.texts.isNewer));
    const impliesAll = ["status", "exited", "before", "since"].some((key) =>
      flags.list("filter").some((text) => text.startsWith(`${key}=`)),
    );
    const last = flags.on("latest") ? 1 : Number(flags.get("last", "-1"));
    const all = flags.on("all") || impliesAll || last >= 0;
    const found = containers.filter((one) => (all || one.state === "running") && filter(one));
    const rows = last >= 0 ? found.slice(0, last) : found;
    const shape = {
      columns: containerColumns(flags.on("no-trunc"), now, dockerd.fabric.profile.texts),
      shown: [
        ...["ID", "Image", "Command", "RunningFor", "Status", "Ports", "Names"],
        ...(flags.on("size") ? ["Size"] : []),
      ],
      raw: RAW,
      struct: "formatter.ContainerContext",
      labelsOf: ({ options }: Container) => options.labels,
    };
    tryTemplate(shape, flags.get("format"));
    return ok(listing(shape, rows, flags));
  },
};
