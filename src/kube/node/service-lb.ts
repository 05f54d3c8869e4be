/**
 * ServiceLB of k3s (pkg/cloudprovider/servicelb.go). Each LoadBalancer gets a DaemonSet, whose pods hold its ports as host
 * ports, and the Service publishes the addresses of their nodes. The pods forward what kube-proxy does not translate, such
 * as requests for a node's other addresses.
 */

import { formatIp4 } from "../../engine/wire/address.ts";
import type { Pod } from "../api/pod.ts";
import { type KubeObject, type Service, schemaOf } from "../api/schema.ts";
import { type Labels, matches } from "../api/selector.ts";
import type { Store } from "../api/store.ts";
import { systemWorkload } from "../control/system-objects.ts";
import { OwnedChains } from "../proxy/chains.ts";

const NAMESPACE = "kube-system";
const PREFIX = "svclb-";
const NAME_LABEL = "svccontroller.k3s.cattle.io/svcname";
const NAMESPACE_LABEL = "svccontroller.k3s.cattle.io/svcnamespace";
const ENABLE_LABEL = "svccontroller.k3s.cattle.io/enablelb";
const POOL_LABEL = "svccontroller.k3s.cattle.io/lbpool";

type Port = NonNullable<Service["spec"]["ports"]>[number];

/** The cluster, as the controller sees it. */
export interface ServiceLbContext {
  readonly store: Store;
  readonly pods: readonly Pod[];
  nodeOf(name: string | null): { readonly address: number } | undefined;
  apply(object: KubeObject): unknown;
  delete(object: KubeObject): void;
}

export const isServiceLb = ({ namespace, owner }: Pod): boolean =>
  namespace === NAMESPACE && owner.startsWith(`DaemonSet/${PREFIX}`);

const portsOf = ({ spec }: Service): Port[] =>
  (spec.ports ?? []).filter(({ protocol }) => protocol !== "SCTP");

/** A Service with a class belongs to another controller. */
const isServed = (service: Service): boolean =>
  service.spec.type === "LoadBalancer" &&
  !Object(service.spec).loadBalancerClass &&
  portsOf(service).length > 0;

/** k3s makes the name unique with the Service's UID, which a lab lacks. */
const daemonSetName = ({ metadata: { name, namespace } }: Service): string =>
  `${PREFIX}${name}${namespace === NAMESPACE ? "" : `-${namespace}`}`;

/** Once any node has the label `enablelb`, only the labelled nodes get pods. */
function nodeSelectorOf({ metadata }: Service, store: Store): Labels | undefined {
  if (!store.list("Node").some((node) => node.metadata.labels?.[ENABLE_LABEL] !== undefined))
    return undefined;
  const pool = metadata.labels?.[POOL_LABEL];
  return { [ENABLE_LABEL]: "true", ...(pool ? { [POOL_LABEL]: pool } : {}) };
}

function daemonSetOf(service: Service, store: Store) {
  const name = daemonSetName(service);
  const labels = {
    app: name,
    [NAME_LABEL]: service.metadata.name,
    [NAMESPACE_LABEL]: service.metadata.namespace,
  };
  const ports = portsOf(service).map(({ port, protocol }) => ({
    containerPort: port,
    hostPort: port,
    protocol,
  }));
  const container = { name: "lb", image: "alpine", command: ["sleep", "infinity"], ports };
  const pod = { nodeSelector: nodeSelectorOf(service, store), terminationGracePeriodSeconds: 0 };
  return systemWorkload("DaemonSet", name, labels, container, pod);
}

export class ServiceLb {
  private readonly cluster: ServiceLbContext;
  /** The DaemonSets of the controller by name, each with the JSON that it was made from. */
  private readonly daemonSets = new Map<string, string>();
  /** The addresses that the controller last gave each Service. Any others come from the user, and stay. */
  private readonly published = new Map<string, string>();

  constructor(cluster: ServiceLbContext) {
    this.cluster = cluster;
  }

  /** Creates, updates and deletes the DaemonSets. */
  deploy(isEnabled: boolean): void {
    const { cluster, daemonSets } = this;
    const services = isEnabled ? cluster.store.list("Service").filter(isServed) : [];
    const wanted = new Map(services.map((one) => [daemonSetName(one), daemonSetOf(one, cluster.store)]));
    for (const name of daemonSets.keys()) {
      if (wanted.has(name)) continue;
      daemonSets.delete(name);
      const old = cluster.store.get("DaemonSet", NAMESPACE, name);
      if (old !== undefined) cluster.delete(old);
    }
    for (const [name, object] of wanted) {
      const json = JSON.stringify(object);
      if (daemonSets.get(name) === json) continue;
      daemonSets.set(name, json);
      cluster.apply(schemaOf("DaemonSet").parse(JSON.parse(json)));
    }
  }

  /** Writes the addresses of the Services, and returns those that have any. With `Proxy`, kube-proxy ignores the addresses. */
  publish(ipMode: "VIP" | "Proxy"): Service[] {
    const served: Service[] = [];
    for (const service of this.cluster.store.list("Service")) {
      if (service.spec.type !== "LoadBalancer") continue;
      const name = daemonSetName(service);
      const present = (service.status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname);
      if (present.length > 0 && present.join() !== this.published.get(name)) continue;
      const addresses = this.addressesOf(service);
      this.published.set(name, addresses.join());
      const ingress = addresses.map((ip) => ({ ip, ipMode }));
      service.status = { loadBalancer: ingress.length > 0 ? { ingress } : {} };
      if (ingress.length > 0) served.push(service);
    }
    return served;
  }

  /** Returns the addresses of the nodes with a ready pod of ServiceLB. With the policy `Local`, they also need an endpoint. */
  private addressesOf(service: Service): string[] {
    const { metadata, spec } = service;
    const ready = this.cluster.pods.filter(({ isReady, isTerminating }) => isReady && !isTerminating);
    const hasEndpoint = (node: string | null): boolean =>
      ready.some(
        ({ nodeName, namespace, object }) =>
          nodeName === node &&
          namespace === metadata.namespace &&
          spec.selector !== undefined &&
          matches({ matchLabels: spec.selector }, object.metadata.labels),
      );
    return ready
      .filter((pod) => isServiceLb(pod) && pod.owner === `DaemonSet/${daemonSetName(service)}`)
      .filter(({ nodeName }) => spec.externalTrafficPolicy !== "Local" || hasEndpoint(nodeName))
      .map(({ nodeName }) => formatIp4(this.cluster.nodeOf(nodeName)!.address))
      .sort();
  }
}

/** Returns the DNAT rules of a pod. With the policy `Local`, they lead to the node port of its own node, an int32 address. */
function forwardingRules(service: Service, nodeAddress: number): string[] {
  const { clusterIP, externalTrafficPolicy, loadBalancerSourceRanges: ranges = [] } = service.spec;
  return portsOf(service).flatMap(({ port, nodePort, protocol }) => {
    const isLocal = externalTrafficPolicy === "Local";
    if (isLocal ? !nodePort : clusterIP === undefined || clusterIP === "None") return [];
    const target = isLocal ? `${formatIp4(nodeAddress)}:${nodePort}` : `${clusterIP}:${port}`;
    return (ranges.length > 0 ? ranges : ["0.0.0.0/0"]).map(
      (range) =>
        `-s ${range.trim()} -p ${protocol.toLowerCase()} --dport ${port} -j DNAT --to-destination ${target}`,
    );
  });
}

/** Writes the rules in a node's pods of ServiceLB, after the script of k3s-io/klipper-lb. */
export function syncServiceLb(pods: Iterable<Pod>, store: Store, nodeAddress: number): void {
  const jumps = [
    { from: "PREROUTING", rule: "-j KUBE-SVCLB" },
    { from: "POSTROUTING", rule: "-j MASQUERADE" },
  ];
  for (const pod of pods) {
    if (pod.ns === null || !isServiceLb(pod)) continue;
    const { labels = {} } = pod.object.metadata;
    const service = store.get("Service", labels[NAMESPACE_LABEL], labels[NAME_LABEL]);
    const rules = service === undefined ? [] : forwardingRules(service, nodeAddress);
    pod.ns.sysctl.set("net.ipv4.ip_forward", "1");
    new OwnedChains(pod.ns, "nat").write(new Map([["KUBE-SVCLB", rules]]), jumps, true);
  }
}
