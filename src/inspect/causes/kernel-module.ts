/** Finds the nodes that lack a kernel module of their mesh. `check` and the diagnosis of requests share these causes. */

import type { ModuleObstacle } from "../../engine/core/kernel-modules.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { dumpOf } from "../../lab/dumped-netns.ts";
import { dumpedModuleState } from "../../lab/import/import-modules.ts";
import type { MapService } from "../../lab/inventory.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { distinct } from "../../util/group-by.ts";
import { type Failure, type Fault, fault, isNode, perDiagnosis } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import type { ModuleNeed, OrchestratorDiagnosis } from "../failure/orchestrator.ts";
import { type Remedy, run } from "../fix/remedy.ts";

interface Lack extends ModuleObstacle {
  readonly need: ModuleNeed;
  /** The node cannot load it, but the host of a container might. */
  readonly isUnloaded?: true;
}

/** A node whose kernel does not meet some needs, with one cause for all of them. */
export interface UnfitNode {
  readonly unmet: readonly ModuleNeed[];
  readonly modules: readonly string[];
  readonly cause: Fault;
}

/** Returns the modules that a node cannot use, of those that `need` lists. */
function lacksOf(lab: Lab, { name, machine }: ClusterNode, need: ModuleNeed): Lack[] {
  const dump = dumpOf(lab, name);
  const { modules } = machine.kernel;
  const obstacles = need.modules.flatMap((module) => modules.obstacle(module) ?? []);
  if (obstacles.length > 0)
    return distinct(obstacles, ({ module }) => module).map((one) => ({ ...one, need }));
  if (dump === undefined || !need.wasRequested) return [];
  // A daemon stops at its first failure, so it has not requested the later modules.
  const module = need.modules.find(
    (one) => dumpedModuleState(dump, one) === "unloaded" && !modules.isLoaded(one),
  );
  return module === undefined ? [] : [{ module, files: [], need, isUnloaded: true }];
}

function adviceOf({ module, files, isUnloaded, need }: Lack): string {
  if (files.length > 0) return `Remove the line that blocks ${module} from ${files.join(" and ")}`;
  return isUnloaded
    ? `If the node is an LXC or OpenVZ container, run \`modprobe -a ${need.modules.join(" ")}\` on its host; otherwise boot a kernel whose modules are installed and may be loaded`
    : "Install the kernel's extra modules (on Ubuntu, linux-modules-extra-$(uname -r)), or boot another kernel";
}

/** No command installs a module on every distribution, so only blocked ones have a remedy. */
function remediesOf(name: string, lacks: readonly Lack[], unmet: readonly ModuleNeed[]): Remedy[] {
  if (lacks.some(({ files }) => files.length === 0)) return [];
  // A blocked module hides the blocks of those that depend on it.
  const edits = lacks.flatMap(({ need, files }) => {
    const names = need.modules.join("|").replaceAll("_", "[-_]");
    return files.flatMap((file) =>
      run("file", name, file, "sed", "-i", "-E", `/^\\s*(install|blacklist)\\s+(${names})(\\s|$)/d`, file),
    );
  });
  const steps = [...edits, ...unmet.flatMap(({ restart }) => restart.steps)];
  return [{ ...unmet[0].restart, steps: distinct(steps, ({ line }) => line) }];
}

function unfitNode(name: string, lacks: readonly Lack[]): UnfitNode {
  const unmet = [...new Set(lacks.map(({ need }) => need))];
  const modules = lacks.map(({ module }) => module);
  const effects = distinct(unmet.map(({ effect }) => effect)).join(", and ");
  const daemons = distinct(unmet.map(({ daemon }) => daemon)).join(" and ");
  const message = `${name} cannot load the kernel module${modules.length > 1 ? "s" : ""} ${modules.join(", ")}, so ${effects}. ${distinct(lacks.map(adviceOf)).join(". ")}. Then restart ${daemons}`;
  const cause = fault("kernel-module", objectAt(name, "module"), message, remediesOf(name, lacks, unmet));
  return { unmet, modules, cause: { ...cause, isFromCluster: true } };
}

export function unfitNodes(lab: Lab, diagnoses: readonly OrchestratorDiagnosis[]): UnfitNode[] {
  return lab.orchestrators.clusters().flatMap(([{ kind }, nodes]) =>
    nodes.flatMap((node) => {
      const needs = diagnoses.find((one) => one.kind === kind)?.moduleNeeds?.(node, nodes) ?? [];
      const lacks = needs.flatMap((need) => lacksOf(lab, node, need));
      return lacks.length === 0 ? [] : [unfitNode(node.name, lacks)];
    }),
  );
}

/** Returns the services whose VIP or published port a connection calls. */
export function calledServices({ lab, nodes, connection, request }: Failure): MapService[] {
  const vip = formatIp(connection.address);
  const ports = request.hops
    .filter(({ machine, netns }) => netns === "host" && isNode(nodes, machine))
    .map(({ before }) => before.dport);
  const isCalled = (text: string): boolean =>
    ports.includes(Number.parseInt(text, 10)) && text.endsWith(connection.protocol);
  return lab.orchestrators
    .services()
    .filter(
      (service) => service.vips.some((text) => text.split(/[ /]/)[0] === vip) || service.ports.some(isCalled),
    );
}

/** Reports whether a service has no running task, and one that should start on a node. */
export const waitsForNode = ({ tasks }: MapService, name: string): boolean =>
  tasks.some(({ node }) => node === name) && !tasks.some(({ state }) => state === "running");

const unfitIn = perDiagnosis(({ lab, diagnoses }) => unfitNodes(lab, diagnoses));

export const kernelModuleFault = (failure: Failure): Fault | null =>
  unfitIn(failure).find(({ unmet }) => unmet.some((need) => need.explains(failure)))?.cause ?? null;
