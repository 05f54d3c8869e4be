/** docker network ls, inspect, rm, prune (cli/command/network). */

import type { Coroutine } from "../../../host/process.ts";
import type { NetworkExtras } from "../../../swarm/api/network-extras.ts";
import { DockerError, NoSuchObjectError } from "../../../swarm/errors/docker-error.ts";
import { RpcError } from "../../../swarm/errors/rpc-error.ts";
import { BUILT_IN_NETWORKS, swarmNetwork } from "../../../swarm/network/local-network.ts";
import type { LocalNetwork } from "../../../swarm/network/types.ts";
import type { ToolOutput } from "../../command/tool.ts";
import {
  type DockerCommand,
  type DockerContext,
  daemonError,
  forEachNameUnbuffered,
  ok,
} from "../command.ts";
import { isUnallocated, networkJson } from "../inspect/network-json.ts";
import { inspectEach, inspectOutput } from "../inspect/output.ts";
import {
  booleanFilter,
  type FilterTable,
  filterOf,
  hasLabel,
  isOn,
  matchesPattern,
  pruneFilter,
} from "../opts/filters.ts";
import type { Flags } from "../opts/flags.ts";
import { Prompter } from "../prompt.ts";
import { type Column, labelsColumn, listing } from "../table.ts";
import { goTime } from "../time.ts";

/** Networks that exist on every node. */
const PREDEFINED: ReadonlySet<string> = new Set(["bridge", "host", "none"]);

/** A row of `docker network ls`: a local or swarm network. */
interface NetworkRow {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  readonly scope: string;
  readonly internal: boolean;
  readonly createdNs: number;
  readonly labels: ReadonlyMap<string, string>;
  readonly extras?: NetworkExtras;
}

/** Returns the networks on this node and, on a manager, all swarm networks. */
function* allNetworks({ dockerd }: DockerContext): Coroutine<NetworkRow[]> {
  const rows: NetworkRow[] = [...dockerd.controller.networks];
  if (dockerd.role !== "manager") return rows;
  try {
    for (const network of yield* dockerd.control().listNetworks())
      if (!rows.some((row) => row.id === network.id))
        rows.push({ ...network, scope: "swarm", driver: isUnallocated(network) ? "" : network.driver });
  } catch (error) {
    // Without a leader, list only the networks on this node.
    if (!(error instanceof RpcError)) throw error;
  }
  return rows;
}

const columns = (noTrunc: boolean, showsIp4: boolean): Column<NetworkRow>[] => [
  { field: "ID", heading: "NETWORK ID", cell: ({ id }) => (noTrunc ? id : id.slice(0, 12)) },
  { field: "Name", heading: "NAME", cell: ({ name }) => name },
  { field: "Driver", heading: "DRIVER", cell: ({ driver }) => driver },
  { field: "Scope", heading: "SCOPE", cell: ({ scope }) => scope },
  { field: "Internal", heading: "INTERNAL", cell: ({ internal }) => String(internal) },
  ...(showsIp4 ? [{ field: "IPv4", heading: "IPV4", cell: () => "true" }] : []),
  { field: "IPv6", heading: "IPV6", cell: ({ extras }) => String(extras?.ipv6 === true) },
  { field: "CreatedAt", heading: "CREATED AT", cell: ({ createdNs }) => goTime(createdNs) },
  labelsColumn(({ labels }) => labels),
];

const RAW = "network_id: {{.ID}}\nname: {{.Name}}\ndriver: {{.Driver}}\nscope: {{.Scope}}\n";

const BAD_DANGLING = `invalid value for filter 'dangling', must be "true" (or "1"), or "false" (or "0")`;

export const networkLs: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Show the networks that this node knows",
  flags: ["filter,f=", "format=", "no-trunc", "quiet,q"],
  *run(flags, context): Coroutine<ToolOutput> {
    const used = (id: string): boolean =>
      (context.dockerd.controller.findNetwork(id)?.endpoints ?? []).some(
        (endpoint) => !endpoint.loadBalancer,
      );
    const matchers: FilterTable<NetworkRow> = {
      name: ({ name }, value) => matchesPattern(name, value),
      driver: ({ driver }, value) => driver === value,
      scope: ({ scope }, value) => scope === value,
      id: ({ id }, value) => matchesPattern(id, value),
      label: ({ labels }, value) => hasLabel(labels, value),
      type: ({ name }, value) => (PREDEFINED.has(name) ? "builtin" : "custom") === value,
      dangling: ({ id, name }, value) => (!used(id) && !PREDEFINED.has(name)) === isOn(value),
    };
    const filter = filterOf(flags, matchers, {
      type: (values) => {
        const invalid = values.find((value) => !/^(?:builtin|custom)$/.test(value));
        return invalid === undefined ? null : `invalid filter: 'type'='${invalid}'`;
      },
      dangling: (values) =>
        values.length > 1
          ? 'got more than one value for filter key "dangling"'
          : booleanFilter("dangling", true)(values) && BAD_DANGLING,
    });
    const rows = (yield* allNetworks(context)).filter(filter).sort((a, b) => (a.name < b.name ? -1 : 1));
    const shown = ["ID", "Name", "Driver", "Scope"];
    const { enableIp4 } = context.dockerd.fabric.profile.texts.network;
    const shape = { columns: columns(flags.on("no-trunc"), enableIp4), shown, raw: RAW };
    return ok(
      listing({ ...shape, struct: "network.networkContext", labelsOf: ({ labels }) => labels }, rows, flags),
    );
  },
};

/** Finds a network by name, ID or ID prefix on this node or, on a manager, in the swarm. */
function* findNetwork(reference: string, context: DockerContext): Coroutine<LocalNetwork | null> {
  const { dockerd } = context;
  const exact = dockerd.controller.findNetwork(reference);
  if (exact !== null) return exact;
  const rows = yield* allNetworks(context);
  const row = rows.find((r) => r.name === reference) ?? rows.find((r) => r.id.startsWith(reference));
  if (row === undefined) return null;
  const local = dockerd.controller.findNetwork(row.id);
  if (local !== null) return local;
  // The swarm network is not instantiated on this node.
  const object = (yield* dockerd.control().listNetworks()).find((network) => network.id === row.id)!;
  return swarmNetwork(object, object.createdNs);
}

export const networkInspect: DockerCommand = {
  usage: "[OPTIONS] NETWORK [NETWORK...]",
  short: "Print the settings and endpoints of networks",
  flags: ["format,f=", "verbose,v"],
  *run(flags, context): Coroutine<ToolOutput> {
    const { found, errors } = yield* inspectEach(
      flags.args,
      (name) => findNetwork(name, context),
      (name) => `Error: No such network: ${name}`,
    );
    return inspectOutput(
      found.map((network) => ({
        json: networkJson(network, context, flags.on("verbose")),
        type: "network.Inspect",
      })),
      errors,
      flags,
      context,
    );
  },
};

/** Confirmation prompt for removing the ingress network (cli/command/network/remove.go). */
const INGRESS_WARNING =
  "WARNING! Before removing the routing-mesh network, make sure all the nodes in your swarm run the same docker engine " +
  "version. Otherwise, removal may not be effective and functionality of newly create ingress networks will be impaired.\n";

export const networkRm: DockerCommand = {
  usage: "NETWORK [NETWORK...]",
  short: "Delete networks",
  flags: ["+force,f"],
  *run(flags, context): Coroutine<ToolOutput> {
    const prompter = new Prompter(context.tool);
    const failures = yield* forEachNameUnbuffered(flags.args, context, function* (name) {
      const network = yield* findNetwork(name, context);
      if (network === null && flags.on("force")) return null;
      if (network === null) throw new NoSuchObjectError("network", name);
      if (network.ingress && !(yield* prompter.confirm(INGRESS_WARNING))) return null;
      yield* removeNetwork(network, context);
      return name;
    });
    if (failures.length === 0) return ok("");
    return { stdout: "", stderr: context.dockerd.fabric.profile.texts.networksLeft, status: 1 };
  },
};

export function* removeNetwork(network: LocalNetwork, { dockerd }: DockerContext): Coroutine<void> {
  if (network.scope === "swarm") {
    yield* dockerd.control().removeNetwork(network.id);
    return;
  }
  if (["bridge", "host", "none"].includes(network.name))
    throw new DockerError(`${network.name} is a pre-defined network and cannot be removed`);
  if (dockerd.controller.networks.some(({ extras }) => extras.configFrom === network.name))
    throw new DockerError(`configuration network ${JSON.stringify(network.name)} is in use`);
  const { endpoints } = network;
  if (endpoints.length > 0)
    throw new DockerError(
      `error while removing network: ${dockerd.fabric.profile.texts.networkInUse(network, endpoints)}`,
    );
  dockerd.controller.deleteBridge(network);
  dockerd.events.add("network", "destroy", network.id, [
    ["name", network.name],
    ["type", network.driver],
  ]);
}

/** Removes user-defined networks that have no containers, and returns their names. */
export function* pruneNetworks(flags: Flags, context: DockerContext): Coroutine<string[]> {
  const removed: string[] = [];
  const matches = pruneFilter<NetworkRow>(flags, context.now, (network) => network);
  const rows = (yield* allNetworks(context)).filter((row) => matches(row) && row.extras?.configOnly !== true);
  // Swarm networks are pruned first (NetworksPrune).
  for (const { id, name } of rows.sort((a, b) => Number(b.scope === "swarm") - Number(a.scope === "swarm"))) {
    const network = yield* findNetwork(id, context);
    // The network may have disappeared while the previous removal was in progress.
    if (network === null) continue;
    if (network.ingress || network.endpoints.length > 0 || BUILT_IN_NETWORKS.includes(name)) continue;
    try {
      yield* removeNetwork(network, context);
      removed.push(name);
    } catch (error) {
      daemonError(error);
    }
  }
  return removed;
}

export const networkPrune: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Delete networks that have no containers",
  flags: ["force,f", "filter="],
  *run(flags, context): Coroutine<ToolOutput> {
    const warning = "WARNING! This will remove all custom networks not used by at least one container.\n";
    if (!flags.on("force") && !(yield* new Prompter(context.tool).confirm(warning))) return ok("");
    const removed = yield* pruneNetworks(flags, context);
    return ok(removed.length === 0 ? "" : `Deleted Networks:\n${removed.join("\n")}\n\n`);
  },
};
