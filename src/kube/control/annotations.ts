/** The support for the annotations of Ingress objects and Services. */

import { modelled, noEffect, notModelled, SettingTable, type Shortfall } from "../../util/setting-table.ts";
import type { KubeObject, Objects } from "../api/schema.ts";
import { NGINX_PREFIX, TRAEFIK_PREFIX } from "./ingress.ts";

export const ANNOTATION_SUPPORT = new SettingTable([
  modelled("kubernetes.io/ingress.class"),
  modelled(`${TRAEFIK_PREFIX}router.: entrypoints, priority, tls`),
  noEffect(
    `*argoproj.io/*, *cattle.io/*, *cert-manager.io/*, *fluxcd.io/*, *helm.sh/*, *prometheus.io/*, */description, */owner,
    */team, app.kubernetes.io/*, config.kubernetes.io/*, external-dns.*, gethomepage.dev/*, kubectl.kubernetes.io/*,
    kubernetes.io/change-cause, kubernetes.io/tls-acme, certmanager.k8s.io/*, *.stakater.com/*, cloud.google.com/neg*`,
    "other tools read them",
  ),
  notModelled(
    "none",
    `${NGINX_PREFIX}: affinity-mode, auth-realm, client-body-buffer-size, connection-proxy-header, cors-*, enable-access-log,
    enable-opentelemetry, enable-opentracing, enable-rewrite-log, http2-push-preload, limit-burst-multiplier,
    limit-whitelist, proxy-buffer*, proxy-busy-buffers-size, proxy-cookie-*, proxy-http-version, proxy-max-temp-file-size,
    proxy-redirect-*, proxy-request-buffering, proxy-send-timeout, session-cookie-*, ssl-ciphers,
    ssl-prefer-server-ciphers, x-forwarded-prefix`,
  ),
  notModelled(
    "none",
    `${TRAEFIK_PREFIX}: router.observability.*, router.tls.certresolver, router.tls.domains.*, service.sticky.cookie.*`,
  ),
  notModelled(
    "none",
    `*/websocket-services, *-static-ip-name, */managed-certificates, */certificate-arn, */load-balancer-name, */tags,
    */ssl-policy, */group.name, *balancer-name, *balancer-id, *balancer-type, *balancer-*-tags, *balancer-access-log-*,
    *balancer-cross-zone-*, *balancer-health*, *balancer-resource-group, */azure-dns-label-name, metallb.*/address-pool,
    metallb.*/allow-shared-ip, metallb.*/ip-allocated-from-pool, metallb.*/loadBalancerIPs`,
  ),
  notModelled("failover", `${NGINX_PREFIX}proxy-next-upstream*`),
  notModelled(
    "filters",
    `${NGINX_PREFIX}: allowlist-source-range, denylist-source-range, limit-connections, limit-rpm, limit-rps,
    proxy-body-size, whitelist-source-range`,
  ),
  notModelled("any", "*"),
]);

/** Values with which an annotation asks for what the lab does, as `NAME=VALUE` without the prefix. */
const AS_IN_THE_LAB = [
  /^(?:(?:force-)?ssl-redirect|ssl-passthrough|canary|use-regex|enable-.*|service-upstream|service\.nativelb|.*-internal)=false$/,
  /^(?:ingress\.allow-http|service\.passhostheader)=true$/,
  /^(?:backend-protocol|service\.serversscheme|.*balancer-backend-protocol)=(?:http|tcp)$/i,
  /^(?:load-balance=round_robin|router\.pathmatcher=PathPrefix|.*scheme=internet-facing|target-type=ip)$/,
  /^(?:allow|white)list-source-range=0\.0\.0\.0\/0$/,
];

export interface Annotation extends Shortfall {
  readonly key: string;
  /** The key without its prefix. */
  readonly name: string;
  readonly value: string;
}

/** Matches the annotations of a Service that are for an ingress controller, and not for its load balancer. */
export const FOR_CONTROLLER = /ingress[^/]*\/|nginx|traefik|haproxy|konghq|contour/i;

/** Returns the annotations that are not modelled. A key without a prefix is private to the user. */
export function unsupportedAnnotations({ metadata }: KubeObject): Annotation[] {
  return Object.entries(metadata.annotations ?? {}).flatMap(([key, value]) => {
    const name = key.slice(key.indexOf("/") + 1);
    const shortfall = name === key ? null : ANNOTATION_SUPPORT.shortfall(key);
    if (shortfall === null) return [];
    const isHarmless = AS_IN_THE_LAB.some((pattern) => pattern.test(`${name}=${value}`));
    return { ...shortfall, key, name, value, effect: isHarmless ? "none" : shortfall.effect };
  });
}

/** Reports whether the controller of an Ingress could read an annotation. Two are known to read only their own. */
export function isReadFor({ spec, metadata }: Objects["Ingress"], key: string): boolean {
  const className = spec.ingressClassName || metadata.annotations?.["kubernetes.io/ingress.class"];
  if (className === "traefik") return key.includes("traefik");
  return className !== "nginx" || /nginx|^ingress\.kubernetes\.io\//.test(key);
}
