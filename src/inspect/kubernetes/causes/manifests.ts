/** What the objects of a cluster built from manifests add to a diagnosis, and the changes to a Service that fix it. */

import { protoName } from "../../../engine/trace/comment.ts";
import { WORKLOAD_KINDS } from "../../../kube/api/kinds.ts";
import { containersOf, type Pod } from "../../../kube/api/pod.ts";
import type { Service, Workload } from "../../../kube/api/schema.ts";
import { type Labels, matches } from "../../../kube/api/selector.ts";
import type { Cluster } from "../../../kube/cluster.ts";
import type { Frontend } from "../../../lab/kubernetes/proxy-rules.ts";
import { nearest } from "../../../util/suggestion.ts";
import { type Remedy, step, thenWait } from "../../fix/remedy.ts";
import { command } from "../../fix/shell-line.ts";
import { RECONNECT_SEC } from "./control-plane.ts";

/** The labels that controllers add to their pods. */
const GENERATED_LABEL = /-(hash|generation|index)$|\/pod-name$/;

/** Why a Service has no endpoints. */
export interface Emptiness {
  readonly reason: string;
  readonly remedies?: readonly Remedy[];
  /** It cannot be what the author of the manifests wanted. */
  readonly isMistake?: boolean;
}

export const labelText = (labels: Labels): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(",");

export const labelsOf = ({ object }: Pod): Labels =>
  Object.fromEntries(
    Object.entries(object.metadata.labels ?? {}).filter(([key]) => !GENERATED_LABEL.test(key)),
  );

const selects = ({ spec }: Service, labels: Labels | undefined): boolean =>
  Object.keys(spec.selector ?? {}).length > 0 && matches({ matchLabels: spec.selector }, labels);

/** Matches the keys of the labels that tell applications apart. */
const APPLICATION_LABEL = /(?:^|[/.-])(?:app|name|component|instance|run|service)$/;

/** Reports whether two values are equal except for a typo. `shop1` and `shop2`, or `db-a` and `db-b`, are siblings. */
function isAlike(a: string, b: string): boolean {
  const stemOf = (value: string): string => value.replace(/[-_.]?v?\d+|[-_.].$/g, "");
  return a === b || (a.length > 2 && stemOf(a) !== stemOf(b) && nearest(a, [b]) !== null);
}

/** A Service, as seen from the node on which its fixes run. */
export class ServiceManifest {
  private readonly cluster: Cluster;
  private readonly service: Service;
  private readonly machine: string;

  constructor(cluster: Cluster, service: Service, machine: string) {
    this.cluster = cluster;
    this.service = service;
    this.machine = machine;
  }

  /** Returns the remedy that removes an external IP. It has none for the address of a load balancer. */
  withdraw(address: string): Remedy[] {
    const { externalIPs = [] } = this.service.spec;
    if (!externalIPs.includes(address)) return [];
    const patch = this.patch({ externalIPs: externalIPs.filter((ip) => ip !== address) });
    return thenWait(patch, this.cluster.members.length > 0 ? RECONNECT_SEC : 0);
  }

  /** Returns the remedy that merges `spec` into the Service. */
  patch(spec: object): Remedy[] {
    return this.kubectl("patch", "service", this.service.metadata.name, "-p", JSON.stringify({ spec }));
  }

  admit(client: string): Remedy[] {
    return this.patch({
      loadBalancerSourceRanges: [...(this.service.spec.loadBalancerSourceRanges ?? []), `${client}/32`],
    });
  }

  retarget(frontend: Frontend, targetPort: number | string): Remedy[] {
    const port = this.portOf(frontend)?.port;
    return port === undefined ? [] : this.patch({ ports: [{ port, targetPort }] });
  }

  /** Returns null if the Service does have endpoints for the frontend's port. */
  whyEmpty(frontend: Frontend): Emptiness | null {
    return this.whyNoPod() ?? this.whyNoPort(frontend);
  }

  /** Returns null if the Service selects a ready pod. */
  whyNoPod(): Emptiness | null {
    const { spec } = this.service;
    if (Object.keys(spec.selector ?? {}).length === 0)
      return {
        reason: "it has no selector, and no Endpoints or EndpointSlice has a ready address for this port",
      };
    const own = this.ownPods();
    const staying = own.filter(({ isTerminating }) => !isTerminating);
    if (staying.some(({ isReady }) => isReady)) return null;
    if (staying.length > 0 || own.at(0)?.isLost) {
      const { name, condition, isLost } = staying[0] ?? own[0];
      const reason = `none of its pods is ready; ${name} is ${isLost ? "lost" : condition}`;
      return { reason, isMistake: true };
    }
    const subject = `its selector ${labelText(spec.selector!)} matches`;
    const foreign = this.matchingPods().find(({ isTerminating }) => !isTerminating);
    if (foreign === undefined) return this.whyUnmatched(`${subject} no pod`);
    return { reason: `${subject} only pods in another namespace, ${foreign.namespace}`, isMistake: true };
  }

  /** Returns the pods of all namespaces that have the labels of its selector. */
  private matchingPods(): Pod[] {
    return this.cluster.pods.filter(({ object }) => selects(this.service, object.metadata.labels));
  }

  private ownPods(): Pod[] {
    return this.matchingPods().filter(({ namespace }) => namespace === this.service.metadata.namespace);
  }

  private whyNoPort(frontend: Frontend): Emptiness | null {
    const ready = this.ownPods().find((pod) => pod.isReady && !pod.isTerminating)!;
    const { targetPort, protocol } = this.portOf(frontend) ?? {};
    const declared = containersOf(ready.spec).flatMap(({ ports = [] }) =>
      ports.filter((port) => port.protocol === protocol),
    );
    if (typeof targetPort !== "string" || declared.some(({ name }) => name === targetPort)) return null;
    const ports = declared.map(({ name, containerPort }) => name ?? containerPort);
    const near = nearest(targetPort, ports.map(String));
    return {
      reason: `its targetPort is the name \`${targetPort}\`, but its pods declare ${ports.length === 0 ? `no ${protocol} port` : `only ${ports.join(", ")}`}`,
      remedies: (near === null ? ports : [near]).flatMap((port) => this.retarget(frontend, port)),
      isMistake: true,
    };
  }

  private whyUnmatched(reason: string): Emptiness {
    const { store, pods } = this.cluster;
    const { spec, metadata } = this.service;
    const isNear = ({ metadata: { namespace } }: { metadata: { namespace?: string | undefined } }) =>
      namespace === metadata.namespace;
    const idle = WORKLOAD_KINDS.flatMap((kind) => store.list(kind) as Workload[]).find(
      (workload) =>
        isNear(workload) &&
        workload.spec.replicas === 0 &&
        selects(this.service, workload.spec.template.metadata?.labels),
    );
    if (idle !== undefined) {
      const name = `${idle.kind.toLowerCase()}/${idle.metadata.name}`;
      return {
        reason: `${reason}, because ${name} is scaled to 0`,
        remedies: this.kubectl("scale", name, "--replicas=1"),
      };
    }
    const isServed = (pod: Pod): boolean =>
      store.list("Service").some((other) => isNear(other) && selects(other, labelsOf(pod)));
    // A pod was probably meant if it has the Service's name, or if it has no Service and almost the right labels.
    const likeness = (pod: Pod): number => {
      const values = Object.values(labelsOf(pod));
      const wanted = Object.entries(spec.selector!);
      const unlike = wanted.filter(([, value]) => !values.some((other) => isAlike(value, other)));
      const hasName = [pod.name, pod.owner.split("/")[1], ...values].includes(metadata.name);
      const isOther = isServed(pod) || unlike.some(([key]) => APPLICATION_LABEL.test(key));
      return isOther && !hasName ? 0 : wanted.length - unlike.length + Number(hasName);
    };
    const candidates = pods.filter((pod) => isNear(pod.object) && likeness(pod) > 0);
    const [meant] = candidates.sort((a, b) => likeness(b) - likeness(a));
    if (meant === undefined) return { reason };
    const labels = labelsOf(meant);
    if (Object.keys(labels).length === 0)
      return { reason: `${reason}; ${meant.name} has no labels`, isMistake: true };
    const shared = Object.entries(labels).filter(([key]) => key in spec.selector!);
    const selector = {
      ...Object.fromEntries(Object.keys(spec.selector!).map((key) => [key, null])),
      ...(shared.length > 0 ? Object.fromEntries(shared) : labels),
    };
    return {
      reason: `${reason}; ${meant.name} has the labels ${labelText(labels)}`,
      remedies: isServed(meant) ? [] : this.patch({ selector }),
      // With another Service for these pods, this one may be waiting for a later version.
      isMistake: !isServed(meant),
    };
  }

  private portOf({ kind, port, protocol }: Frontend) {
    return this.service.spec.ports?.find(
      (own) =>
        (kind === "node-port" ? own.nodePort : own.port) === port &&
        own.protocol.toLowerCase() === protoName(protocol),
    );
  }

  private kubectl(...args: string[]): Remedy[] {
    const { namespace = "default" } = this.service.metadata;
    const line = command("kubectl", ...(namespace === "default" ? [] : ["-n", namespace]), ...args);
    const persistence = "Make the same change in the manifest, or the next `kubectl apply` may undo it.";
    return [{ steps: step("workload", this.machine, this.service.metadata.name, line), persistence }];
  }
}
