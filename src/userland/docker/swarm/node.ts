/** docker node ls, inspect, update, promote, demote, rm, ps (cli/command/node). */

import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { NodeObject, Role, TaskObject } from "../../../swarm/api/objects.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import type { TlsInfo } from "../../../swarm/rpc/certificates.ts";
import type { ToolOutput } from "../../command/tool.ts";
import {
  capitalise,
  type DockerCommand,
  type DockerContext,
  daemonError,
  failed,
  forEachName,
  labelMap,
  mapJson,
  metaJson,
  ok,
} from "../command.ts";
import { inspectSwarmObjects } from "../inspect/output.ts";
import { enumFilter, filterOf, hasLabel } from "../opts/filters.ts";
import type { Flags } from "../opts/flags.ts";
import { type Column, listing, naturalCompare } from "../table.ts";
import { taskTable } from "../task-table.ts";
import { rfc3339 } from "../time.ts";
import { tlsJson } from "./swarm-info.ts";

interface NodeRow {
  readonly node: NodeObject;
  readonly self: boolean;
}

/**
 * Returns the columns of `docker node ls`. `root` is the swarm's current trust root, or null if the format
 * does not need it.
 */
const columns = (root: TlsInfo | null): readonly Column<NodeRow>[] => [
  {
    field: "ID",
    heading: "ID",
    cell: ({ node, self }) => `${node.id} ${self ? "*" : " "}`,
    value: ({ node }) => node.id,
  },
  { field: "Hostname", heading: "HOSTNAME", cell: ({ node }) => node.hostname },
  { field: "Status", heading: "STATUS", cell: ({ node }) => capitalise(node.state) },
  { field: "Availability", heading: "AVAILABILITY", cell: ({ node }) => capitalise(node.availability) },
  {
    field: "ManagerStatus",
    heading: "MANAGER STATUS",
    cell: ({ node: { managerStatus } }) => {
      if (managerStatus === undefined) return "";
      return managerStatus.leader ? "Leader" : capitalise(managerStatus.reachability);
    },
  },
  { field: "EngineVersion", heading: "ENGINE VERSION", cell: ({ node }) => node.engine?.version ?? "" },
  { field: "Self", heading: "SELF", cell: ({ self }) => String(self), value: ({ self }) => self },
  { field: "TLSStatus", heading: "TLS STATUS", cell: ({ node }) => tlsStatus(node, root) },
];

function tlsStatus({ tls }: NodeObject, root: TlsInfo | null): string {
  if (tls === undefined || root === null) return "Unknown";
  return tls.issuerKey === root.issuerKey && tls.trustRoot === root.trustRoot ? "Ready" : "Needs Rotation";
}

const DEFAULT_COLUMNS = ["ID", "Hostname", "Status", "Availability", "ManagerStatus", "EngineVersion"];

const RAW =
  "node_id: {{.ID}}\nhostname: {{.Hostname}}\nstatus: {{.Status}}\navailability: {{.Availability}}\nmanager_status: {{.ManagerStatus}}\n";

export const nodeLs: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Show the members of the swarm",
  flags: ["filter,f=", "format=", "quiet,q"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const filter = filterOf<NodeObject>(
      flags,
      {
        name: ({ hostname }, value) => hostname.startsWith(value),
        role: ({ role }, value) => role === value.toLowerCase(),
        id: ({ id }, value) => id.startsWith(value),
        label: (node, value) => hasLabel(node.engine?.labels ?? new Map(), value),
        "node.label": ({ labels }, value) => hasLabel(labels, value),
        membership: (_, value) => value.toLowerCase() === "accepted",
      },
      {
        role: enumFilter("role", ["worker", "manager"]),
        membership: enumFilter("membership", ["pending", "accepted"]),
      },
    );
    const nodes = (yield* dockerd.control().listNodes())
      .filter(filter)
      .sort((a, b) => naturalCompare(a.hostname, b.hostname));
    const format = flags.get("format");
    if (flags.on("quiet") && (format === "" || format === "table"))
      return ok(nodes.map((node) => `${node.id}\n`).join(""));
    const rows = nodes.map((node) => ({ node, self: node.id === dockerd.membership!.nodeId }));
    const needsRoot = /TLSStatus|json/.test(format);
    const root = needsRoot ? (yield* dockerd.control().info()).root.tls : null;
    const table = {
      columns: columns(root),
      shown: DEFAULT_COLUMNS,
      raw: RAW,
      struct: "node.nodeContext",
    };
    return ok(listing(table, rows, flags));
  },
};

/** Finds a node by reference or as `self`, which `inspect` and `ps` accept. */
function* findNode({ dockerd }: DockerContext, reference: string): Coroutine<NodeObject> {
  return yield* dockerd.control().getNode(reference === "self" ? dockerd.membership!.nodeId : reference);
}

export const nodeInspect: DockerCommand = {
  usage: "[OPTIONS] self|NODE [NODE...]",
  short: "Print the spec and state of nodes",
  flags: ["format,f=", "pretty"],
  run(flags, context): Coroutine<ToolOutput> {
    return inspectSwarmObjects(flags, context, (name) => findNode(context, name), {
      json: nodeJson,
      type: "swarm.Node",
      pretty: (nodes) => nodes.map(prettyNode).join(""),
    });
  },
};

export function nodeJson(node: NodeObject) {
  const { managerStatus } = node;
  return {
    ...metaJson(node),
    Spec: {
      Labels: mapJson(node.labels),
      Role: node.desiredRole,
      Availability: node.availability,
    },
    Description: {
      Hostname: node.hostname,
      Platform: { Architecture: "x86_64", OS: "linux" },
      Resources: { NanoCPUs: node.cpus * 1e9, MemoryBytes: node.memoryBytes },
      Engine: {
        EngineVersion: node.engine?.version,
        ...(node.engine?.labels.size ? { Labels: mapJson(node.engine.labels) } : {}),
        Plugins: node.engine?.plugins.map(({ type, name }) => ({ Type: type, Name: name })),
      },
      TLSInfo: tlsJson(node.tls),
    },
    Status: {
      State: node.state,
      ...(node.message === "" ? {} : { Message: node.message }),
      Addr: formatIp(node.addr),
    },
    ...(managerStatus === undefined
      ? {}
      : {
          ManagerStatus: {
            ...(managerStatus.leader ? { Leader: true } : {}),
            Reachability: managerStatus.reachability,
            Addr: managerStatus.addr,
          },
        }),
  };
}

const prettyTls = (tls: TlsInfo | undefined): string =>
  tls === undefined
    ? ""
    : `TLS Info:\n TrustRoot:\n${tls.trustRoot}\n Issuer Subject:\t${tls.issuerSubject}\n Issuer Public Key:\t${tls.issuerKey}\n`;

const labelLines = (labels: ReadonlyMap<string, string>): string =>
  Object.entries(mapJson(labels))
    .map(([key, value]) => ` - ${key}${value === "" ? "" : `=${value}`}\n`)
    .join("");

function prettyNode(node: NodeObject): string {
  const { managerStatus } = node;
  const labels = labelLines(node.labels);
  const manager =
    managerStatus === undefined
      ? ""
      : `Manager Status:\n Address:\t\t${managerStatus.addr}\n Raft Status:\t\t${capitalise(managerStatus.reachability)}\n Leader:\t\t${managerStatus.leader ? "Yes" : "No"}\n`;
  const engineLabels = labelLines(node.engine?.labels ?? new Map());
  const kinds = ["Log", "Network", "Volume"];
  const plugins = kinds
    .map(
      (kind) =>
        ` ${kind}:\t\t${(node.engine?.plugins ?? [])
          .filter(({ type }) => type === kind)
          .map(({ name }) => name)
          .join(", ")}\n`,
    )
    .join("");
  return (
    `ID:\t\t\t${node.id}\n${labels === "" ? "" : `Labels:\n${labels}`}` +
    `Hostname:              \t${node.hostname}\nJoined at:             \t${rfc3339(node.createdNs).replace("T", " ").replace("Z", " +0000 utc")}\n` +
    `Status:\n State:\t\t\t${capitalise(node.state)}\n${node.message === "" ? "" : ` Message:              \t${capitalise(node.message)}\n`}` +
    ` Availability:         \t${capitalise(node.availability)}\n Address:\t\t${formatIp(node.addr)}\n${manager}` +
    `Platform:\n Operating System:\tlinux\n Architecture:\t\tx86_64\n` +
    `Resources:\n CPUs:\t\t\t${node.cpus}\n Memory:\t\t${(node.memoryBytes / 2 ** 30).toPrecision(4)}GiB\n` +
    `Plugins:\n${plugins}Engine Version:\t\t${node.engine?.version ?? ""}\n${engineLabels === "" ? "" : `Engine Labels:\n${engineLabels}`}${prettyTls(node.tls)}`
  );
}

export const nodeUpdate: DockerCommand = {
  usage: "[OPTIONS] NODE",
  short: "Change the role, availability or labels of a node",
  flags: ["availability=", "role=", "label-add=", "label-rm="],
  *run(flags, context): Coroutine<ToolOutput> {
    const node = yield* context.dockerd.control().getNode(flags.args[0]);
    const role = oneOf(flags, "role", ["worker", "manager"]);
    const availability = oneOf(flags, "availability", ["active", "pause", "drain"]);
    const addLabels = labelMap(flags.list("label-add"));
    for (const key of flags.list("label-rm"))
      if (!node.labels.has(key) && !addLabels.has(key))
        return failed(`key ${key} doesn't exist in node's labels`);
    yield* context.dockerd.control().updateNode(node.id, {
      ...(availability === null ? {} : { availability }),
      ...(role === null ? {} : { role }),
      addLabels,
      removeLabels: flags.list("label-rm"),
    });
    return ok(`${flags.args[0]}\n`);
  },
};

/**
 * Returns the case-insensitive value of an enum flag, or null if it is absent
 * (daemon/cluster/convert/node.go).
 */
function oneOf<const T extends string>(flags: Flags, name: string, known: readonly T[]): T | null {
  if (!flags.has(name)) return null;
  const value = flags.get(name);
  const found = known.find((one) => one === value.toLowerCase());
  if (found === undefined) throw new DockerError(`invalid ${capitalise(name)}: "${value}"`);
  return found;
}

function changeRole(short: string, role: Role): DockerCommand {
  return {
    usage: "NODE [NODE...]",
    short,
    flags: [],
    *run(flags, context): Coroutine<ToolOutput> {
      let stdout = "";
      try {
        for (const name of flags.args) {
          const node = yield* context.dockerd.control().getNode(name);
          if (node.desiredRole === role) {
            stdout += `Node ${node.id} is already a ${role}.\n`;
            continue;
          }
          yield* context.dockerd.control().updateNode(node.id, { role });
          stdout +=
            role === "manager"
              ? `Node ${name} promoted to a manager in the swarm.\n`
              : `Manager ${name} demoted in the swarm.\n`;
        }
      } catch (error) {
        return failed(daemonError(error), 1, stdout);
      }
      return ok(stdout);
    },
  };
}

export const nodePromote = changeRole("Turn workers into managers", "manager");
export const nodeDemote = changeRole("Turn managers into workers", "worker");

export const nodeRm: DockerCommand = {
  usage: "[OPTIONS] NODE [NODE...]",
  short: "Delete nodes from the member list",
  flags: ["force,f"],
  run(flags, context): Coroutine<ToolOutput> {
    return forEachName(flags.args, function* (name) {
      const { id } = yield* context.dockerd.control().getNode(name);
      yield* context.dockerd.control().removeNode(id, flags.on("force"));
      return name;
    });
  },
};

export const nodePs: DockerCommand = {
  usage: "[OPTIONS] [NODE...]",
  short: "Show the tasks on nodes (default: this node)",
  flags: ["filter,f=", "format=", "no-resolve", "no-trunc", "quiet,q"],
  *run(flags, context): Coroutine<ToolOutput> {
    const names = flags.args.length === 0 ? ["self"] : flags.args;
    const all = yield* context.dockerd.control().listTasks();
    const ids = new Set<string>();
    const errors: string[] = [];
    const tasks: TaskObject[] = [];
    // The client adds each node to the same filter and prints every response, so tasks of earlier nodes
    // repeat.
    for (const name of names)
      try {
        ids.add((yield* findNode(context, name)).id);
        tasks.push(...all.filter((task) => ids.has(task.nodeId)));
      } catch (error) {
        errors.push(daemonError(error));
      }
    if (errors.length === 0) return ok(yield* taskTable(tasks, flags, context));
    return failed(errors.join("\n"), 1, tasks.length === 0 ? "" : yield* taskTable(tasks, flags, context));
  },
};
