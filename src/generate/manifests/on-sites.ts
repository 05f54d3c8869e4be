/** Fits the node selectors of manifests to the nodes of the sites, and lets the lab's parameters move the workloads. */

import { labName } from "../../kube/api/kinds.ts";
import { hostPortsOf } from "../../kube/api/pod.ts";
import type { Workload } from "../../kube/api/schema.ts";
import type { Constraint } from "../../swarm/manager/scheduler/constraint.ts";
import { moveFunction } from "../moves.ts";
import { type Place, type Section, sh } from "../plan.ts";
import type { Design } from "../sites/clusters.ts";
import { type Demand, guessLabels, HOSTNAME, LABEL, ROLE, type SiteLabels } from "../sites/labels.ts";
import { type Application, type Template, titleOf } from "./application.ts";
import { HOSTNAME_LABEL, type Nodes } from "./cluster.ts";
import { kubectl } from "./entrances.ts";

const ZONE_LABEL = "topology.kubernetes.io/zone";
/** Has a node's name in the lab if the manifests know it by another. */
const NAME_LABEL = "node-name";
/** All nodes of a cluster usually have the same value. */
const isPlatform = (label: string): boolean => /^(?:beta\.)?kubernetes\.io\/(?:os|arch)$/.test(label);
const SERVER_LABEL = /^node-role\.kubernetes\.io\/(?:control-plane|master|etcd)$/;

export interface SitePlacement {
  readonly design: Design;
  readonly nodes: Nodes;
  readonly placed: ReadonlyMap<string, Place>;
  /** The commands before and after `kubectl apply`. */
  readonly before: readonly Section[];
  readonly after: readonly Section[];
}

function demandOf({ owner, spec }: Template): Demand {
  const equal = (key: string, wanted: string): Constraint => ({ key, wanted, isEqual: true });
  const selected = Object.entries(spec.nodeSelector ?? {}).filter(([label]) => !isPlatform(label));
  const needs = [
    ...selected.map(([label, value]) => equal(label === HOSTNAME_LABEL ? HOSTNAME : LABEL + label, value)),
    ...(spec.nodeName ? [equal(HOSTNAME, spec.nodeName)] : []),
  ];
  const isOnePerNode = hostPortsOf(spec).length > 0 && needs.every(({ key }) => key !== HOSTNAME);
  return {
    name: labName(owner),
    needs,
    wishes: selected.some(([label]) => SERVER_LABEL.test(label)) ? [equal(ROLE, "manager")] : [],
    nodes: isOnePerNode ? ((owner as Workload).spec.replicas ?? 1) : 1,
    spreads: [],
  };
}

function movingSection(
  workloads: readonly Template[],
  { design, letterLabel }: SiteLabels,
  nameLabel: string,
): Section {
  const patch = (selector: string): string =>
    `kubectl patch "$@" --type merge -p \\\n    '{"spec":{"template":{"spec":{"nodeName":"","nodeSelector":${selector}}}}}'`;
  // Without the scaling, a pod of the former template would start first, and take the volume.
  const scale = (count: string): string =>
    `{ [ $3 = daemonset ] || kubectl scale "$@" --replicas ${count}; }`;
  const commands = [
    `n=$(kubectl get "$@" -o jsonpath='{.spec.replicas}')`,
    scale("0"),
    patch("null"),
    patch(`{"'$key'":"'$to'"}`),
    scale(`\${n:-1}`),
  ];
  const definition = moveFunction(
    design,
    `key=${letterLabel}`,
    `kubectl get node "$to" >/dev/null || return; key=${nameLabel}`,
    commands.join(" && \\\n    "),
  );
  const { machine } = kubectl(undefined, "");
  return {
    text: "A parameter other than auto replaces the node selector of its workload.",
    steps: [
      { machine, command: definition },
      ...workloads.map(({ owner }) => ({
        machine,
        command: sh`move -n ${owner.metadata.namespace!} ${owner.kind.toLowerCase()} ${owner.metadata.name}`,
        moves: labName(owner),
      })),
    ],
  };
}

/** Throws FileError if the sites have too few nodes. */
export function placeOnSites(app: Application, sites: Design): SitePlacement {
  const labels = guessLabels(sites, app.templates.map(demandOf), ZONE_LABEL);
  const { design } = labels;
  const names = design.nodes.map(({ name }) => name);
  const platform = app.templates
    .flatMap(({ spec }) => Object.entries(spec.nodeSelector ?? {}))
    .filter(([label]) => isPlatform(label));
  const isRenamed = design.nodes.some((node) => labels.hostnameOf(node) !== node.name);
  const nodes: Nodes = new Map(
    design.nodes.map((node) => {
      const names = isRenamed && { [HOSTNAME_LABEL]: labels.hostnameOf(node), [NAME_LABEL]: node.name };
      return [node.name, { ...Object.fromEntries([...labels.labelsOf(node), ...platform]), ...names }];
    }),
  );
  for (const template of app.templates) {
    const { nodeName } = template.spec;
    if (labels.nodesOf(demandOf(template)).length === 0 || (nodeName && !names.includes(nodeName)))
      app.doubts.push({
        kind: "guessed",
        what: `no node has the name or all labels that ${titleOf(template.owner)} asks for`,
        remedy: "give it a site or a node under `parameters`",
        mayCauseFailures: true,
      });
  }
  // The scheduling of a single pod cannot change.
  const workloads = app.templates.filter(({ owner }) => owner.kind !== "Pod");
  const onAll = (verb: string) => [kubectl(undefined, sh`${verb} ${names}`)];
  return {
    design,
    nodes,
    placed: new Map(workloads.map(demandOf).map((demand) => [demand.name, labels.placeOf(demand)])),
    before: [{ text: "A volume stays on its first node, so no pod starts yet.", steps: onAll("cordon") }],
    after: [
      movingSection(workloads, labels, isRenamed ? NAME_LABEL : HOSTNAME_LABEL),
      { text: "Start the pods.", steps: onAll("uncordon") },
    ],
  };
}
