/** Decides which requests meet the annotations that are not modelled. The cluster prints their notes. */

import type { Notes } from "../../../engine/core/notes.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { inNetwork } from "../../../host/host-text.ts";
import { headerOf } from "../../../host/http/http-message.ts";
import type { HttpRequest } from "../../../host/http/http-server.ts";
import { schemeOf } from "../../../host/tls/session.ts";
import { labName } from "../../../kube/api/kinds.ts";
import type { KubeObject, Service } from "../../../kube/api/schema.ts";
import {
  type Annotation,
  FOR_CONTROLLER,
  isReadFor,
  unsupportedAnnotations,
} from "../../../kube/control/annotations.ts";
import {
  entryPointsOf,
  type IngressRoute,
  ingressClassOf,
  isForTraefik,
  NGINX_PREFIX,
  routerOption,
} from "../../../kube/control/ingress.ts";
import type { Effect } from "../../../util/setting-table.ts";
import type { Condition, Gap } from "../gaps.ts";
import { bytesOf } from "../nginx/scope.ts";
import type { Gaps } from "./gaps.ts";
import { hostOf, pathOf } from "./rule.ts";

/** Annotations that can take requests which the route itself does not match, or does not win. */
const HOST_WIDE =
  /^(?:app-root|auth-tls-.*|canary|default-backend|from-to-www-redirect|router\.pathmatcher|server-alias|server-snippets?|ssl-passthrough)$/;
/** A line of a snippet that is empty, a comment, or one directive for the headers of a response. */
const RESPONSE_HEADER_LINE =
  /^(?:#.*|(?:add_header|more_(?:set|clear)_headers) (?:"[^"\\]*"|'[^'\\]*'|[^"';{}#\\])*;)?$/;
/** A connect timeout counts as not reached from this value on. */
const AMPLE_SECONDS = 5;
/** Defaults of ingress-nginx. */
const BURST_MULTIPLIER = 5;
const DEFAULTS = { "ssl-redirect": "true", "proxy-body-size": "1m", "proxy-read-timeout": "60" };

const isPlain: Condition<HttpRequest> = ({ sk }) => schemeOf(sk) === "http";
const covers = (pattern: string, host: string): boolean =>
  ["", host, host.replace(/^[^.]+/, "*")].includes(pattern);
const nginxOption = ({ ingress }: IngressRoute, name: string): string | undefined =>
  ingress.metadata.annotations?.[NGINX_PREFIX + name];

function conditionOf(
  { name, value }: Pick<Annotation, "name" | "value">,
  route: IngressRoute,
  gaps: Gaps,
): Condition<HttpRequest> {
  const limit = Number(value);
  switch (name) {
    case "rewrite-target":
      return (request) => pathOf(request) !== (pathOf(request) === "/" ? value.replace(/\$\d/g, "") : value);
    case "configuration-snippet":
    case "server-snippet": {
      const isHarmless = value.split("\n").every((line) => RESPONSE_HEADER_LINE.test(line.trim()));
      return () => !isHarmless;
    }
    case "use-regex":
      // A path that is still a pattern has its own gap.
      return () => false;
    case "ssl-redirect": {
      const hosts = (route.ingress.spec.tls ?? []).flatMap((tls) => tls.hosts ?? []);
      // The value for an AWS load balancer is a port.
      return (request) =>
        isPlain(request) && (limit > 0 || hosts.some((host) => covers(host, hostOf(request))));
    }
    case "force-ssl-redirect":
    case "ingress.allow-http":
      return isPlain;
    case "app-root":
      return (request) => pathOf(request) === "/";
    case "from-to-www-redirect":
      return (request) => hostOf(request) === `www.${route.host}` || `www.${hostOf(request)}` === route.host;
    case "server-alias":
      return (request) => hostOf(request) !== route.host;
    case "allowlist-source-range":
    case "whitelist-source-range":
      return ({ client }) => !value.split(",").some((range) => inNetwork(range.trim(), client.daddr));
    case "enable-cors":
      return ({ startLine }) => startLine[0] === "OPTIONS";
    case "affinity":
    case "service.sticky.cookie":
      return ({ headers }) => headerOf(headers, "cookie") !== undefined;
    case "client-max-body-size":
    case "proxy-body-size":
      return ({ body }) => bytesOf(value) !== 0 && !(body.length <= bytesOf(value));
    case "proxy-connect-timeout":
      return () => !(Number.parseInt(value, 10) >= AMPLE_SECONDS);
    case "limit-connections":
      return () => !(gaps.connections <= limit);
    case "limit-rpm":
    case "limit-rps": {
      const burst = limit * Number(nginxOption(route, "limit-burst-multiplier") ?? BURST_MULTIPLIER);
      const bucket = `${name} ${labName(route.ingress)}`;
      return () => gaps.rates.exceeds(bucket, name === "limit-rpm" ? limit / 60 : limit, burst);
    }
    default:
      return () => true;
  }
}

/** Defers the gap of a read timeout until the response time is known. Other gaps are returned unchanged. */
function timed(
  { name, value }: Pick<Annotation, "name" | "value">,
  gap: Gap<HttpRequest>,
  gaps: Gaps,
): Gap<HttpRequest> {
  if (name !== "proxy-read-timeout") return gap;
  const seconds = Number.parseInt(value, 10);
  // ingress-nginx uses its default in place of a value with a unit, which other controllers accept.
  const limitNs = SEC * (/^\d+$/.test(value) ? seconds : Math.min(seconds, Number(DEFAULTS[name])));
  return (request) => {
    const earlier = gaps.timeouts.get(request);
    gaps.timeouts.set(request, (elapsedNs) => {
      earlier?.(elapsedNs);
      if (!(elapsedNs < limitNs)) gap(request);
    });
  };
}

export interface RouteGaps {
  /** For the requests that the route takes. */
  readonly own: Gap<HttpRequest>[];
  /** For all requests. */
  readonly shared: Gap<HttpRequest>[];
}

export function routeGaps(
  route: IngressRoute,
  service: Service | undefined,
  notes: Notes,
  gaps: Gaps,
): RouteGaps {
  const { ingress, host, path } = route;
  const { own, shared }: RouteGaps = { own: [], shared: [] };
  const gap = (
    part: string,
    effect: Effect,
    applies: Condition<HttpRequest>,
    object: KubeObject = ingress,
  ): Gap<HttpRequest> => {
    const what = `${part} of the ${object.kind} ${labName(object)}`;
    const meetings = notes.omitIfMet({ what, effect, remedy: "test it with the real controller" });
    return (request) => {
      if (applies(request)) meetings.meet();
    };
  };
  const hasHost: Condition<HttpRequest> = (request) => covers(host, hostOf(request));
  for (const object of service === undefined ? [ingress] : [ingress, service])
    for (const annotation of unsupportedAnnotations(object)) {
      const { key, name, effect } = annotation;
      if (effect === "none" || !isReadFor(ingress, key) || (object === service && !FOR_CONTROLLER.test(key)))
        continue;
      const applies = conditionOf(annotation, route, gaps);
      const addsHosts = name === "server-alias" || name === "from-to-www-redirect";
      const found = gap(
        `the annotation ${key}`,
        effect,
        (one) => (addsHosts || hasHost(one)) && applies(one),
        object,
      );
      (HOST_WIDE.test(name) ? shared : own).push(timed(annotation, found, gaps));
    }
  if (routerOption(ingress, "entrypoints") !== "" && entryPointsOf(ingress).length === 0)
    own.push(gap("the entry point", "any", hasHost));
  if (isForTraefik(ingress)) return { own, shared };
  const [literal] = path.split(/.[*?]|[($[+]/);
  if (literal !== path)
    shared.push(gap(`the pattern ${path}`, "any", (one) => hasHost(one) && pathOf(one).startsWith(literal)));
  // Here the default class means that the annotations are those of ingress-nginx.
  if (/nginx|^traefik$/.test(ingressClassOf(ingress)))
    for (const [name, value] of Object.entries(DEFAULTS))
      if (nginxOption(route, name) === undefined) {
        const found = gap(`the default ${name}`, "any", conditionOf({ name, value }, route, gaps));
        own.push(timed({ name, value }, found, gaps));
      }
  return { own, shared };
}
