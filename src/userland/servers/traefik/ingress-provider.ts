/** The provider `kubernetesingress`: routers, services and certificates from the Ingress objects of a cluster. */

import { formatIpPort } from "../../../engine/wire/ip-address.ts";
import type { HttpHead } from "../../../host/http/http-message.ts";
import type { HttpRequest } from "../../../host/http/http-server.ts";
import type { Machine } from "../../../host/machine.ts";
import { labName } from "../../../kube/api/kinds.ts";
import type { Cluster } from "../../../kube/cluster.ts";
import {
  entryPointsOf,
  type IngressRoute,
  ingressRoutes,
  type Refusal,
  recordRefusal,
  routerOption,
  ruleTextOf,
  serversOf,
} from "../../../kube/control/ingress.ts";
import { secretData } from "../../../kube/node/environment.ts";
import { meetAll } from "../gaps.ts";
import type { Dynamic, Router } from "./dynamic.ts";
import type { Gaps } from "./gaps.ts";
import { routeGaps } from "./ingress-gaps.ts";
import { hostOf, pathOf, ruleOf, type Test } from "./rule.ts";

const OTHER_ENTRY = "its annotation router.entrypoints or router.tls excludes this port";

/** Reports whether a route matches a request for a host and a path, which are all that its rule reads. */
export function routeMatches(route: IngressRoute, host: string, path: string): boolean {
  const head: HttpHead = { startLine: ["GET", encodeURI(path), "HTTP/1.1"], headers: [["Host", host]] };
  return ruleOf(ruleTextOf(route), "v3")(head as HttpRequest);
}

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

/** Adds every Ingress, whatever its class. A route without a backend gets a note when a request would have used it. */
export function addIngresses(dynamic: Dynamic, cluster: Cluster, machine: Machine, gaps: Gaps): void {
  const { notes } = machine.kernel;
  const routes = ingressRoutes(cluster.store.list("Ingress"));
  const states = new Map(
    cluster.nodeOf(machine.name)!.services.map((state) => [labName(state.service), state]),
  );
  const skipped = new Map<IngressRoute, string>();
  const refuse = (request: HttpRequest, why: Omit<Refusal, "host" | "path">): void =>
    recordRefusal(cluster.store, formatIpPort(request.sk.daddr, request.sk.dport), {
      ...why,
      host: hostOf(request),
      path: pathOf(request),
    });
  const addRouter = (name: string, rule: Test, priority: number, service: string, more?: Partial<Router>) =>
    dynamic.routers.set(name, {
      name,
      rule,
      priority,
      service,
      entryPoints: [],
      middlewares: [],
      isSecure: false,
      ...more,
    });
  const unmatched: Test = (request) => {
    const route = routes.find((one) => routeMatches(one, hostOf(request), pathOf(request)));
    refuse(request, { status: 404, ...(route && { route, problem: skipped.get(route) ?? OTHER_ENTRY }) });
    return false;
  };
  addRouter("unmatched@kubernetes", unmatched, -1, "noop@internal");
  for (const [i, route] of routes.entries()) {
    const { ingress, backend } = route;
    const { namespace } = ingress.metadata;
    const { name: wanted = "", port } = backend.service ?? {};
    const found = cluster.store.get("Service", namespace, wanted);
    const servers = serversOf(backend, found && states.get(labName(found)));
    const isSkipped = typeof servers === "string";
    if (isSkipped) skipped.set(route, servers);
    const met = routeGaps(route, found, notes, gaps);
    gaps.addForRequests(met.shared);
    const matches = ruleOf(ruleTextOf(route), "v3");
    const rule: Test = (request) => {
      if (!matches(request)) return false;
      meetAll(met.own, request);
      if (isSkipped) notes.add(`Traefik skips a rule of the Ingress ${labName(ingress)}: ${servers}`);
      else if (servers.length === 0) refuse(request, { status: 503, route });
      return !isSkipped;
    };
    const name = `${namespace}-${ingress.metadata.name}-${i}@kubernetes`;
    const service = `${namespace}.${wanted}.${port?.name || port?.number}@kubernetes`;
    addRouter(name, rule, routes.length - i, service, {
      entryPoints: entryPointsOf(ingress),
      isSecure: routerOption(ingress, "tls") === "true",
    });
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
