/** docker inspect, container inspect, service inspect (cli/command/system/inspect.go, cli/command/inspect). */

import type { Coroutine } from "../../host/process.ts";
import { RpcError } from "../../swarm/errors/rpc-error.ts";
import type { FileKind } from "../../swarm/manager/control-api.ts";
import { UsageError } from "../../util/errors.ts";
import type { ToolOutput } from "../command/tool.ts";
import type { DockerCommand, DockerContext } from "./command.ts";
import { containerJson } from "./inspect/container-json.ts";
import { networkJson } from "./inspect/network-json.ts";
import { type Inspected, inspectEach, inspectOutput, inspectSwarmObjects } from "./inspect/output.ts";
import { findService, serviceJson } from "./inspect/service-json.ts";
import { servicePretty } from "./inspect/service-pretty.ts";
import { findTask, taskJson } from "./inspect/task-json.ts";
import { nodeJson } from "./swarm/node.ts";
import { fetchFile, fileJson } from "./swarm/secrets.ts";
import { imageJson } from "./system/image.ts";
import { volumeJson } from "./system/volume.ts";

type Finder = (name: string, context: DockerContext) => Coroutine<unknown>;

/** Wraps a local lookup, which needs no request to a manager, as a Finder. */
const localFinder = (find: (name: string, context: DockerContext) => unknown): Finder =>
  // biome-ignore lint/correctness/useYield: a Finder is a coroutine, but local lookups never block
  function* (name, context) {
    return find(name, context);
  };

const container = localFinder((name, { dockerd }) => {
  const found = dockerd.findContainer(name);
  return found === null ? null : containerJson(found, dockerd);
});

function fileFinder(kind: FileKind): Finder {
  return function* (name, context) {
    const found = yield* fetchFile(kind, name, context);
    return found === null ? null : fileJson(kind, found);
  };
}

/** Finders by object type, in the order that the client tries them when `--type` is absent. */
const KINDS: Readonly<Record<string, Finder>> = {
  container,
  image: localFinder((name, { dockerd }) => {
    const found = dockerd.findImage(name);
    return found === null ? null : imageJson(name, found);
  }),
  network: localFinder((name, context) => {
    const found = context.dockerd.controller.findNetwork(name);
    return found === null ? null : networkJson(found, context, false);
  }),
  volume: localFinder((name, { dockerd }) => {
    const found = dockerd.volumes.find(name);
    return found === null ? null : volumeJson(found);
  }),
  service: function* (name, context) {
    const found = yield* findService(name, context);
    return found === null ? null : serviceJson(found, yield* context.dockerd.control().listNetworks());
  },
  task: function* (name, { dockerd }) {
    const task = findTask(name, yield* dockerd.control().listTasks());
    return task === null ? null : taskJson(task, yield* dockerd.control().listNetworks());
  },
  node: function* (name, { dockerd }) {
    try {
      return nodeJson(yield* dockerd.control().getNode(name));
    } catch (error) {
      if (!(error instanceof RpcError) || error.code !== "NotFound") throw error;
      return null;
    }
  },
  plugin: localFinder(() => null),
  secret: fileFinder("secret"),
  config: fileFinder("config"),
};

/** Go struct names by object type. Images have none, so templates see only their modelled JSON fields. */
const TYPES: Readonly<Record<string, string>> = {
  container: "container.InspectResponse",
  network: "network.Inspect",
  volume: "volume.Volume",
  service: "swarm.Service",
  task: "swarm.Task",
  node: "swarm.Node",
  secret: "swarm.Secret",
  config: "swarm.Config",
};

/** Object types that only a manager can look up. */
const SWARM_KINDS: ReadonlySet<string> = new Set(["service", "task", "node", "secret", "config"]);

function inspector(what: string, flags: readonly string[], type: string): DockerCommand {
  return {
    usage: `[OPTIONS] ${what} [${what}...]`,
    short: `Print ${type || "object"}s as JSON`,
    flags: ["format,f=", ...flags],
    *run(given, context): Coroutine<ToolOutput> {
      const wanted = given.get("type", type);
      const { isNewer } = context.dockerd.fabric.profile.texts;
      const known = Object.keys(KINDS).filter((kind) => isNewer || kind !== "config");
      if (wanted !== "" && !known.includes(wanted))
        throw new UsageError(`${JSON.stringify(wanted)} is not a valid value for --type`, 1);
      const isManager = context.dockerd.role === "manager";
      const kinds = known.filter(
        (kind) => kind === wanted || (wanted === "" && (isManager || !SWARM_KINDS.has(kind))),
      );
      const find = function* (name: string): Coroutine<Inspected | null> {
        for (const kind of kinds) {
          const json = yield* KINDS[kind](name, context);
          if (json !== null) return { json, type: TYPES[kind] ?? "" };
        }
        return null;
      };
      const { found, errors } = yield* inspectEach(
        given.args,
        find,
        (name) => `Error: No such ${wanted || "object"}: ${name}`,
      );
      return inspectOutput(found, errors, given, context);
    },
  };
}

export const inspect = inspector("NAME|ID", ["size,s", "type="], "");
export const containerInspect = inspector("CONTAINER", ["size,s"], "container");
export const imageInspect = inspector("IMAGE", ["+platform=!"], "image");

export const serviceInspect: DockerCommand = {
  usage: "[OPTIONS] SERVICE [SERVICE...]",
  short: "Print the spec and state of services",
  flags: ["format,f=", "pretty"],
  run(flags, context): Coroutine<ToolOutput> {
    const find = function* (name: string) {
      const control = context.dockerd.control();
      return { service: yield* control.getService(name), networks: yield* control.listNetworks() };
    };
    return inspectSwarmObjects(flags, context, find, {
      json: ({ service, networks }) => serviceJson(service, networks),
      pretty: (found) =>
        found.map(({ service, networks }) => servicePretty(service, networks, context.now)).join(""),
      missing: (name) => `Error: no such service: ${name}`,
      type: "swarm.Service",
    });
  },
};
