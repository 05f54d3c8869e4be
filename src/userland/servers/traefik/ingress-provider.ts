/** The provider `kubernetesingress`: routers, services and certificates from the Ingress objects of a cluster. */

import { formatIpPort } from "../../../engine/wire/ip-address.ts";
import type { HttpRequest } from "../../../host/http/http-server.ts";
import { labName } from "../../../kube/api/kinds.ts";
import type { Cluster } from "../../../kube/cluster.ts";
import {
  type IngressRoute,
  ingressRoutes,
  type Refusal,
  recordRefusal,
  routeMatches,
  serversOf,
} from "../../../kube/control/ingress.ts";
import { secretData } from "../../../kube/node/environment.ts";
import type { Dynamic } from "./dynamic.ts";
import { hostOf, pathOf, type Test } from "./rule.ts";

function addCertificates(dynamic: Dynamic, { store }: Cluster): void {
  for (const { metadata, spec } of store.list("Ingress"))
    for (const { secretName = "", hosts: names = [] } of spec.tls ?? []) {
      const secret = store.get("Secret", metadata.namespace, secretName);
      if (secret === undefined) {
        const reason = `the Secret ${metadata.namespace}/${secretName} of the Ingress ${metadata.name} does not exist`;
        for (const name of secretName === "" ? [] : names) dynamic.missingCertificates.set(name, reason);
        continue;
      }
      const { "tls.crt": chain, "tls.key": key } = secretData(secret);
      dynamic.certificates.push({ source: `Secret ${metadata.namespace}/${secretName}`, chain, key, names });
    }
}

/** Adds every Ingress, whatever its class. `note` learns of a route without a backend when a request would have used it. */
export function addIngresses(dynamic: Dynamic, cluster: Cluster, note: (text: string) => void): void {
  const routes = ingressRoutes(cluster.store.list("Ingress"));
  const states = new Map(cluster.services.map((state) => [state.service, state]));
  const skipped: { route: IngressRoute; problem: string }[] = [];
  const refuse = (request: HttpRequest, why: Omit<Refusal, "host" | "path">): void =>
    recordRefusal(cluster.store, formatIpPort(request.sk.daddr, request.sk.dport), {
      ...why,
      host: hostOf(request),
      path: pathOf(request),
    });
  const addRouter = (name: string, rule: Test, priority: number, service: string) =>
    dynamic.routers.set(name, {
      name,
      rule,
      priority,
      service,
      entryPoints: [],
      middlewares: [],
      isSecure: false,
    });
  const unmatched: Test = (request) => {
    refuse(request, {
      status: 404,
      ...skipped.find(({ route }) => routeMatches(route, hostOf(request), pathOf(request))),
    });
    return false;
  };
  addRouter("unmatched@kubernetes", unmatched, -1, "noop@internal");
  for (const [i, route] of routes.entries()) {
    const { ingress, backend } = route;
    const { namespace } = ingress.metadata;
    const { name: wanted = "", port } = backend.service ?? {};
    const found = cluster.store.get("Service", namespace, wanted);
    const servers = serversOf(backend, found && states.get(found));
    const isSkipped = typeof servers === "string";
    if (isSkipped) skipped.push({ route, problem: servers });
    const rule: Test = (request) => {
      if (!routeMatches(route, hostOf(request), pathOf(request))) return false;
      if (isSkipped) note(`Traefik skips a rule of the Ingress ${labName(ingress)}: ${servers}`);
      else if (servers.length === 0) refuse(request, { status: 503, route });
      return !isSkipped;
    };
    const name = `${namespace}-${ingress.metadata.name}-${i}@kubernetes`;
    const service = `${namespace}.${wanted}.${port?.name || port?.number}@kubernetes`;
    addRouter(name, rule, routes.length - i, service);
    dynamic.services.set(service, {
      name: service,
      servers: isSkipped ? [] : servers,
      cookie: "",
      passesHost: true,
      sendProxy: null,
      weighted: [],
    });
  }
  addCertificates(dynamic, cluster);
}
