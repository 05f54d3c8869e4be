/** A request reaches the ingress controller, which has no rule or no working endpoint for it. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { labName } from "../../../kube/api/kinds.ts";
import type { Store } from "../../../kube/api/store.ts";
import { type IngressRoute, ingressRoutes, refusals, serversOf } from "../../../kube/control/ingress.ts";
import { isIngressPod } from "../../../kube/node/ingress-controller.ts";
import type { Endpoint, Frontend } from "../../../lab/kubernetes/proxy-rules.ts";
import { groupBy } from "../../../util/group-by.ts";
import { shortList } from "../../../util/list-text.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import type { Remedy } from "../../fix/remedy.ts";
import type { ClusterState, NodeState } from "./cluster-state.ts";
import { endpointFault, manifestOf } from "./services.ts";

const MAX_LISTED = 7;

function frontendOf(store: Store, node: NodeState, { ingress, backend }: IngressRoute): Frontend | undefined {
  const { namespace } = ingress.metadata;
  const { name = "", port: wanted } = backend.service ?? {};
  const port =
    wanted?.number ||
    store.get("Service", namespace, name)?.spec.ports?.find((one) => one.name === wanted?.name)?.port;
  return node.frontends.find(
    (one) => one.kind === "cluster-ip" && one.service === `${namespace}/${name}` && one.port === port,
  );
}

interface IngressPath {
  /** The namespace of a controller's pod. */
  readonly from: NetNs;
  readonly ingress: string;
  /** The ready endpoints of one backend, or the reason why Traefik skips it. */
  readonly servers: readonly Pick<Endpoint, "address" | "port">[] | string;
}

/** Returns the connections that the Ingress objects of a built cluster ask its controller to make. */
export function ingressPaths({ built }: ClusterState): IngressPath[] {
  if (!built) return [];
  const { store, pods, services } = built;
  const controllers = pods.flatMap((pod) => (isIngressPod(pod) && pod.ns) || []);
  const routes = groupBy(ingressRoutes(store.list("Ingress")), ({ ingress, backend }) =>
    JSON.stringify([labName(ingress), backend]),
  );
  return routes.flatMap(([{ ingress, backend }]) => {
    const service = store.get("Service", ingress.metadata.namespace, backend.service?.name ?? "");
    const urls = serversOf(
      backend,
      services.find((state) => state.service === service),
    );
    const servers =
      typeof urls === "string"
        ? urls
        : urls.flatMap((url) => {
            const [, host = "", port] = /\/\/(.*):(\d+)$/.exec(url) ?? [];
            const address = parseIp4(host);
            return address === null ? [] : { address, port: Number(port) };
          });
    return controllers.map((from) => ({ from, ingress: labName(ingress), servers }));
  });
}

function rulesText(store: Store, wanted: string): string {
  const rules = ingressRoutes(store.list("Ingress"))
    .sort((a, b) => Number(b.host === wanted) - Number(a.host === wanted))
    .map(({ host, path, pathType }) => `${host}${path || "/"} (${pathType})`);
  return rules.length === 0 ? "The cluster has none" : `The rules are ${shortList(rules, MAX_LISTED)}`;
}

/** Explains a status 404 or 503 that comes from Traefik, and not from the application. */
export function ingressFault(cluster: ClusterState, { request }: Failure): Fault | null {
  const store = cluster.built?.store;
  const { machine, after } = request.hops.at(-1)!;
  const refusal = store && refusals.get(store)?.get(`${after.src}:${after.sport}`);
  const node = cluster.node(machine);
  if (store === undefined || refusal === undefined || node === undefined) return null;
  const { status, host, path, route, problem } = refusal;
  const because = (reason: string, remedies?: readonly Remedy[]): Fault => {
    const message = `Traefik answers ${host}${path} with status ${status}, because ${reason}`;
    return fault("no-backend", objectAt(machine, "service", `${host}${path}`), message, remedies);
  };
  if (route === undefined)
    return because(`no Ingress rule matches that host and path. ${rulesText(store, host)}`);
  const ingress = `the Ingress ${labName(route.ingress)}`;
  if (problem !== undefined) return because(`it skips the rule of ${ingress}: ${problem}`);
  const frontend = frontendOf(store, node, route);
  const why = frontend && manifestOf(node, frontend)?.whyEmpty(frontend);
  const reason = `${ingress} leads to the Service ${route.backend.service!.name}, which has no ready endpoint${why ? `: ${why.reason}` : ""}`;
  return because(reason, why?.remedies);
}

/** Traefik connects to endpoints directly, so no NAT rule names the Service whose targetPort is closed. */
export function ingressTargetFault(cluster: ClusterState, { connection, reason }: Failure): Fault | null {
  const { at, address, dport: port } = connection;
  const [built, node] = [cluster.built, cluster.node(at.machine)];
  if (
    reason !== "NO_SOCKET" ||
    node === undefined ||
    !built?.pods.some((pod) => isIngressPod(pod) && pod.ns?.name === at.netns)
  )
    return null;
  const frontend = ingressRoutes(built.store.list("Ingress"))
    .map((route) => frontendOf(built.store, node, route))
    .find((one) => one?.endpoints.some((endpoint) => endpoint.address === address && endpoint.port === port));
  return frontend === undefined ? null : endpointFault(node, frontend, { address, port });
}
