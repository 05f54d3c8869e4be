/** One request for each entrance of an application, and for each Service inside the cluster. */

import { formatIp4, parseIp4 } from "../../engine/wire/address.ts";
import { labelText } from "../../inspect/kubernetes/causes/manifests.ts";
import { labName } from "../../kube/api/kinds.ts";
import { containersOf, hostPortsOf } from "../../kube/api/pod.ts";
import type { KubeObject, Service } from "../../kube/api/schema.ts";
import {
  entryPointsOf,
  type IngressRoute,
  ingressClassOf,
  ingressRoutes,
  routerOption,
} from "../../kube/control/ingress.ts";
import { type Port, portLabel } from "../../repair/design/flows.ts";
import { routeMatches } from "../../userland/servers/traefik/ingress-provider.ts";
import { nodeAddress } from "../lan.ts";
import { type Place, type Request, type Section, type Step, sh } from "../plan.ts";
import { type Layout, outsideAddress, publicFilter } from "../sites/layout.ts";
import { type Application, type Template, titleOf } from "./application.ts";
import { isProxy } from "./images.ts";

/** The node that runs kubectl, and receives the requests that any node serves. */
export const NODE = "n1";
const FIRST_BALANCER = "198.51.100.1";
const FIRST_NODE_PORT = 30000;
const INGRESS_PORTS = [80, 443];
const EXTERNAL_CLASS = /\b(?:alb|gce|application-gateway|cloudflare|tailscale|ngrok)\b/;

export const kubectl = (namespace: string | undefined, rest: string, expected?: string[]): Step => ({
  machine: NODE,
  command: `kubectl ${(namespace ?? "default") === "default" ? "" : sh`-n ${namespace!} `}${rest}`,
  ...(expected && { expected }),
});

const hasProxy = (app: Application, pods: readonly Template[]): boolean =>
  pods.some(({ spec }) => spec.containers.some((one) => isProxy(app, one)));
const isTls = (port: number, name = ""): boolean => port === 443 || name.startsWith("https");

/** A stand-in server answers plain HTTP on all of its TCP ports. */
function schemeOf(
  app: Application,
  pods: readonly Template[],
  protocol: string,
  port: number,
  name?: string,
): Request["scheme"] {
  if (protocol === "UDP") return "udp";
  return hasProxy(app, pods) && isTls(port, name) ? "https" : "http";
}

const portOf = (protocol: string, port: number): Port => ({
  protocol: protocol === "UDP" ? "udp" : "tcp",
  port,
});

/** The sites of a cluster, and the nodes that may run each workload. */
interface Sites {
  readonly design: Layout;
  readonly placed: ReadonlyMap<string, Place>;
}

export class Entrances {
  readonly setup: Section[] = [];
  readonly requests: Request[] = [];
  readonly inside: Section[] = [];
  /** The ports of the nodes that the gateways of sites must open. */
  readonly ports: Port[] = [];
  private readonly app: Application;
  private readonly sites: Sites | undefined;
  private readonly lookups: Step[] = [];
  private readonly clientNamespaces = new Set<string | undefined>();
  private balancers = 0;

  constructor(app: Application, sites?: Sites) {
    this.app = app;
    this.sites = sites;
    this.setup.push({ text: "The cluster chooses these ports and nodes:", steps: this.lookups });
    const routes = ingressRoutes(app.store.list("Ingress"));
    if (routes.length > 0) for (const port of INGRESS_PORTS) this.open("TCP", port);
    for (const route of routes) this.addRoute(route, routes);
    for (const service of app.store.list("Service"))
      if (service.spec.type === "ExternalName")
        app.assumptions.add(`The server behind ${titleOf(service)} is not part of the lab.`);
      else if (service.spec.selector === undefined)
        app.doubt(
          "skipped",
          `${titleOf(service)} has no selector`,
          "add one, or add its server as a machine",
        );
      else if (service.spec.type === "ClusterIP" && (sites || !service.spec.externalIPs?.length))
        this.addInside(service);
      else if (sites !== undefined) this.addOnSites(service);
      else this.addService(service);
    for (const service of app.store.list("Service").filter(({ spec }) => sites && spec.externalIPs?.length))
      app.warnings.push(
        `the client cannot call the external IPs of ${titleOf(service)}, because no gateway leads to them`,
      );
    for (const pod of app.templates)
      for (const { hostPort: port, protocol, name } of hostPortsOf(pod.spec)) {
        const text = `Host port ${port} of ${titleOf(pod.owner)}`;
        if (routes.length > 0 && INGRESS_PORTS.includes(port))
          app.doubt(
            "not-modelled",
            `the built-in Traefik takes port ${port} from ${titleOf(pod.owner)}`,
            "remove one of them",
          );
        else {
          this.open(protocol, port);
          const node = this.nodeOf(pod);
          if (node !== null)
            this.requests.push({ text, scheme: schemeOf(app, [pod], protocol, port, name), node, port });
        }
      }
  }

  private isOpen(protocol: string, port: number): boolean {
    return this.ports.map(portLabel).includes(portLabel(portOf(protocol, port)));
  }

  private open(protocol: string, port: number): void {
    if (!this.isOpen(protocol, port)) this.ports.push(portOf(protocol, port));
  }

  /** Returns a wildcard for a field that has a value only when the lab runs. */
  private lookUp(name: string, { metadata }: KubeObject, target: string, field: string, filter = ""): string {
    const wildcard = `<${name}${this.lookups.length + 1}>`;
    this.lookups.push(
      kubectl(metadata.namespace, `get ${target} -o jsonpath='{${field}}'${filter}`, [wildcard]),
    );
    return wildcard;
  }

  /** Returns the address of a node that runs a pod; null, with a warning, if the client can call no such node. */
  private nodeOf({ owner, labels }: Template): string | null {
    const isPod = owner.kind === "Pod";
    const target = isPod ? sh`pod ${owner.metadata.name}` : sh`pods -l ${labelText(labels)}`;
    if (this.sites === undefined)
      return this.lookUp("node", owner, target, `${isPod ? "" : ".items[0]"}.status.hostIP`);
    const filter = publicFilter(this.sites.design, this.sites.placed.get(labName(owner))?.nodes);
    if (filter === null) {
      this.app.warnings.push(
        `the client cannot call ${titleOf(owner)}, because no gateway leads to its nodes`,
      );
      return null;
    }
    const field = `${isPod ? "" : ".items[*]"}.spec.nodeName`;
    return this.lookUp("node", owner, target, field, ` | tr ' ' '\\n'${filter} | grep -m1 .`);
  }

  /** Returns the node for the requests to a Service. */
  private entranceOf(service: Service): string | null {
    const [pod] = this.app.selectedBy(service);
    if (service.spec.externalTrafficPolicy === "Local" && pod !== undefined) return this.nodeOf(pod);
    return this.sites ? outsideAddress(this.sites.design.manager) : nodeAddress(0);
  }

  private addRoute(route: IngressRoute, routes: readonly IngressRoute[]): void {
    const { app } = this;
    const {
      ingress,
      backend: { service: wanted },
      pathType,
    } = route;
    const title = titleOf(ingress);
    const undecided = (what: string) => app.doubt("not-modelled", what, "test it with the real controller");
    const className = ingressClassOf(ingress);
    if (EXTERNAL_CLASS.test(className))
      undecided(
        `${title} has the class ${className}, whose proxy is outside the cluster and reports other client addresses than the lab's Traefik`,
      );
    const [host, path] = [route.host.replace("*", "any"), route.path || "/"];
    const service = app.store.get("Service", ingress.metadata.namespace, wanted?.name ?? "");
    const port = service?.spec.ports?.find(
      (one) => one.port === wanted!.port.number || one.name === (wanted!.port.name ?? null),
    );
    // Traefik skips such a rule, and a shorter path could answer in its place.
    if (port === undefined)
      app.doubt(
        "failed",
        `${title} sends ${host}${path} to ${wanted?.name}:${wanted?.port.name ?? wanted?.port.number}, but its namespace has no such Service or port`,
        "correct the backend, or add the Service",
      );
    const winner = routes.find((other) => routeMatches(other, host, path)) ?? route;
    if (/[(*$[?]/.test(path))
      undecided(`the paths of ${title} are patterns, which the built-in Traefik takes literally`);
    else if (port !== undefined && isTls(port.port, port.name) && !hasProxy(app, app.selectedBy(service!)))
      undecided(`Traefik sends TLS to ${titleOf(service!)}, whose stand-in server has none`);
    else if (winner !== route && pathType !== "Default")
      app.assumptions.add(`Several rules match ${host}${path}, and that of ${titleOf(winner.ingress)} wins.`);
    else if (winner === route) {
      const isSecure = ingress.spec.tls?.some(
        ({ hosts }) => hosts?.some((one) => [host, host.replace(/^[^.]+/, "*")].includes(one)) ?? true,
      );
      const entryPoints = entryPointsOf(ingress);
      const wantsTls = isSecure || routerOption(ingress, "tls") === "true";
      const entry = (entryPoints.length > 0 ? entryPoints.includes("websecure") : wantsTls)
        ? ({ scheme: "https", port: 443 } as const)
        : ({ scheme: "http", port: 80 } as const);
      this.requests.push({
        text: `Through ${title} to ${wanted?.name}`,
        ...entry,
        node: this.sites ? outsideAddress(this.sites.design.manager) : NODE,
        path,
        ...(host === "" ? {} : { host }),
      });
    }
  }

  private addService(service: Service): void {
    const { metadata, spec, status } = service;
    const pods = this.app.selectedBy(service);
    const node = this.entranceOf(service)!;
    const target = sh`service ${metadata.name}`;
    const addresses = [...(spec.externalIPs ?? [])];
    const steps: Step[] = [];
    if (spec.type === "LoadBalancer") {
      const given = spec.loadBalancerIP || status?.loadBalancer?.ingress?.[0]?.ip;
      const loadBalancerIP = given ?? formatIp4(parseIp4(FIRST_BALANCER)! + this.balancers++);
      addresses.push(loadBalancerIP);
      if (given === undefined)
        steps.push(
          kubectl(metadata.namespace, `patch ${target} -p '${JSON.stringify({ spec: { loadBalancerIP } })}'`),
        );
    }
    steps.push(
      ...addresses.map((address) => ({
        machine: "client",
        command: `ip route replace ${address} via ${node}`,
      })),
    );
    this.setup.push({
      text: `Assumed: packets for ${titleOf(service)} reach a node unchanged, as with MetalLB. A proxy in front would hide the client.`,
      steps,
    });
    for (const [i, { port, nodePort, protocol, name }] of (spec.ports ?? []).entries()) {
      const request = {
        text: `Port ${port} of ${titleOf(service)} (${spec.type})`,
        scheme: schemeOf(this.app, pods, protocol, port, name),
      };
      this.requests.push(...addresses.map((address) => ({ ...request, node: address, port })));
      if (spec.type === "NodePort")
        this.requests.push({
          ...request,
          node,
          port: nodePort || this.lookUp("port", service, target, `.spec.ports[${i}].nodePort`),
        });
    }
  }

  /**
   * ServiceLB of k3s gives each port of the nodes to one LoadBalancer. Other requests need a node port, whose number
   * the gateways must know.
   */
  private addOnSites(service: Service): void {
    const { app } = this;
    const { metadata, spec } = service;
    const given = app.store.list("Service").flatMap((one) => one.spec.ports ?? []);
    const freePort = (protocol: string): number => {
      let port = FIRST_NODE_PORT;
      while (
        given.some(({ nodePort }) => nodePort === port) ||
        ["TCP", "UDP"].some((one) => this.isOpen(one, port))
      )
        port++;
      this.open(protocol, port);
      return port;
    };
    const own = spec.ports ?? [];
    const isBalanced =
      spec.type === "LoadBalancer" &&
      !Object(spec).loadBalancerClass &&
      own.every(({ protocol, port }) => !this.isOpen(protocol, port));
    const ports = own.map((one) =>
      isBalanced || one.nodePort ? one : { ...one, nodePort: freePort(one.protocol) },
    );
    if (ports.some((one, i) => one !== own[i]))
      this.setup.push({
        text: `Assumed: clients call ${titleOf(service)} at these node ports.`,
        steps: [
          kubectl(
            metadata.namespace,
            sh`patch service ${metadata.name} --type merge -p ${JSON.stringify({ spec: { ports } })}`,
          ),
        ],
      });
    const node = this.entranceOf(service);
    for (const { port, nodePort, protocol, name } of ports) {
      const called = isBalanced ? port : nodePort!;
      this.open(protocol, called);
      const text = `Port ${port} of ${titleOf(service)} (${spec.type})`;
      const scheme = schemeOf(app, app.selectedBy(service), protocol, port, name);
      if (node !== null) this.requests.push({ text, scheme, node, port: called });
    }
  }

  /** A stand-in server calls no other Service, so a pod of the lab does. */
  private addInside(service: Service): void {
    const {
      metadata: { name, namespace },
      spec,
    } = service;
    const pods = this.app.selectedBy(service);
    const steps: Step[] = [];
    if (!this.clientNamespaces.has(namespace))
      steps.push(kubectl(namespace, "run lab-client --image nicolaka/netshoot -- sleep infinity"));
    this.clientNamespaces.add(namespace);
    const hasPolicy = this.app.store
      .list("NetworkPolicy")
      .some(({ metadata }) => metadata.namespace === namespace);
    if (hasPolicy || !spec.ports?.length)
      steps.push(kubectl(namespace, sh`get endpoints ${name} --no-headers | grep -F .`));
    const declared = pods.flatMap((pod) => containersOf(pod.spec)).flatMap(({ ports = [] }) => ports);
    for (const { port: own, targetPort, protocol } of spec.ports ?? []) {
      // A headless Service translates no port.
      const target =
        typeof targetPort === "string"
          ? declared.find((one) => one.name === targetPort)?.containerPort
          : targetPort;
      const port = (spec.clusterIP === "None" && target) || own;
      const overTcp = hasProxy(this.app, pods)
        ? sh`nc -zv -w 5 ${name} ${port}`
        : sh`curl -sS -m 5 ${name}:${port} | grep -E 'RemoteAddr|client_address'`;
      const command =
        protocol === "UDP" ? sh`sh -c ${`echo hello | nc -u -w 2 ${name} ${port}`} | grep from=` : overTcp;
      steps.push(
        kubectl(
          namespace,
          `exec lab-client -- ${command}${hasPolicy ? " || true" : ""}`,
          hasPolicy ? [] : undefined,
        ),
      );
    }
    const policy = hasPolicy
      ? " A NetworkPolicy may reject that pod on purpose, so only the endpoints are checked."
      : "";
    this.inside.push({ text: `A pod calls ${titleOf(service)}.${policy}`, steps });
  }
}
