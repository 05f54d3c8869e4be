/** The settings of a cluster, and the limits of its size. */

import { type Cidr, formatCidr, prefixToMask } from "../../engine/wire/address.ts";

export const PROXY_MODES = ["iptables", "nftables", "ipvs"] as const;
export type ProxyMode = (typeof PROXY_MODES)[number];

export interface ClusterSettings {
  readonly proxy: ProxyMode;
  /** Each node gets a /24 of it. */
  readonly pods: Cidr;
  readonly services: Cidr;
  /** The ingress controller that the cluster starts with. */
  readonly ingress?: "traefik" | undefined;
  /** True if the nodes enforce NetworkPolicy objects. */
  readonly networkPolicy?: boolean | undefined;
  /** The names of the nodes that run the control plane. Without them, it is outside the lab. */
  readonly controlPlane?: readonly string[] | undefined;
  /** The backend of flannel. Default: vxlan. */
  readonly flannel?: "vxlan" | "wireguard" | undefined;
}

export const DEFAULT_RANGES = { pods: "10.244.0.0/16", services: "10.96.0.0/16" } as const;
export const DOMAIN = "cluster.local";
/** The offset of the cluster's name server in the range of the Services. */
export const DNS_OFFSET = 10;
export const DNS_IMAGE = "coredns/coredns:1.12.1";
/** The default of terminationGracePeriodSeconds. */
export const GRACE_SEC = 30;
export const MAX_REPLICAS = 1000;
/** The default of kubelet's maxPods. */
export const MAX_PODS_PER_NODE = 110;

export const cidrText = ({ addr, prefixLen }: Cidr): string =>
  formatCidr(addr & prefixToMask(prefixLen), prefixLen);

export const cidrHas = ({ addr, prefixLen }: Cidr, address: number): boolean =>
  ((addr ^ address) & prefixToMask(prefixLen)) === 0;
