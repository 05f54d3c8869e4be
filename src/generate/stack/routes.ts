/** Finds the host names and paths that a stack's Traefik serves. */

import type { Doubt } from "../../lab/verdict.ts";
import { dictOf, labelsOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { addInstance, addTree, Dynamic, qualified } from "../../userland/servers/traefik/dynamic.ts";
import { readTree, staticOptions } from "../../userland/servers/traefik/options.ts";
import { isV2Rule } from "../../userland/servers/traefik/rule.ts";
import { listensOn } from "../../userland/servers/traefik/tls.ts";
import { entryPoints } from "../../userland/servers/traefik/traefik.ts";
import { at, listAt, type Tree, textAt } from "../../userland/servers/traefik/tree.ts";
import type { Request } from "../plan.ts";
import type { Service } from "./load.ts";

export interface Route extends Omit<Request, "node" | "port"> {
  /** The port in the proxy's container. */
  readonly port: number;
  /** The service that must answer, if another router could take the request. */
  readonly backend?: string | undefined;
  /** The router, if it asks for a password before it forwards to a service. */
  readonly guarded?: string;
}

/** Includes the container's labels. Traefik ignores them in a swarm, which a request should reveal. */
export const traefikLabels = ({ keys }: Service): [string, string][] =>
  [...labelsOf(keys.labels), ...labelsOf(dictOf(keys.deploy).labels)].filter(([key]) =>
    /^traefik\./i.test(key),
  );

/** Returns the TCP ports of a service that it publishes, or offers to Traefik. */
export const offeredPorts = (service: Service): number[] =>
  [
    ...service.ports.filter(({ protocol }) => protocol === "tcp").map(({ targetPort }) => targetPort),
    ...traefikLabels(service)
      .filter(([key]) => /(?:server|^traefik)\.port$/i.test(key))
      .map(([, port]) => Number(port)),
  ].filter((port) => port > 0 && port < 65536);

export const textsByTarget = ({ files }: Pick<Service, "files">): Map<string, string> =>
  new Map(files.map(({ target, text }) => [target, text]));

export const configText = ({ files, env }: Service): string =>
  files
    .map(({ text }) => text.replace(/(?:^|\s)#.*/g, ""))
    .join("\n")
    .replace(/\$\{(\w+)\}/g, (all, name) => env.get(name) ?? all);

/** Returns what the labels and files ask of Traefik. The address of a server is the name of its service. */
export function traefikConfig(services: readonly Service[], doubts: Doubt[]): Dynamic {
  const dynamic = new Dynamic();
  const log = (text: string) =>
    doubts.push({ kind: "failed", what: `Traefik reports: ${text}`, remedy: "correct the router" });
  // The version is not known yet, so each rule has the syntax that suits it, and `@swarm` stands for `@docker`.
  const syntaxOf = (router: Tree) => (isV2Rule(textAt(router, "rule")) ? "v2" : "v3");
  const merged = (text: string) => text.replaceAll("@swarm", "@docker");
  for (const service of services) {
    const { name, proxy, files } = service;
    const labels = new Map(traefikLabels(service).map(([key, value]) => [key, merged(value)]));
    for (const label of labels.keys())
      if (/frontend\.(?:auth|whitelist)|^traefik\.[^.]+\.frontend\.rule/i.test(label))
        doubts.push({
          kind: "not-modelled",
          what: `the label ${label} of ${name} is not modelled`,
          remedy: "use the labels of Traefik 2",
        });
    if (labels.size > 0 && labels.get("traefik.enable") !== "false")
      addInstance(
        dynamic,
        { name, labels, addr: name, port: "80" },
        { provider: "docker", defaultRule: DEFAULT_RULE, log, syntaxOf, audit() {} },
      );
    for (const { target, text } of proxy === "traefik" ? files : [])
      if (/\.(?:toml|ya?ml)$/.test(target))
        addTree(dynamic, readTree(target, merged(text)), { provider: "file", log, syntaxOf });
  }
  for (const [name, { ruleText }] of dynamic.routers)
    if (ruleText === DEFAULT_RULE) dynamic.routers.delete(name);
  return dynamic;
}

/** Marks the routers that the stack does not ask for. */
const DEFAULT_RULE = "Host(`.`)";

export function traefikOptions({ keys, env, files }: Service): Tree {
  const argv = textsOf(keys.command).filter((word, i) => i > 0 || word !== "traefik");
  return staticOptions(argv, env, textsByTarget({ files }));
}

const usesMiddleware = ({ routers, middlewares }: Dynamic, router: string, kind: string): boolean =>
  (routers.get(router)?.middlewares ?? [])
    .flatMap((one) => [
      one,
      ...listAt(middlewares.get(one), "chain", "middlewares").map((inner) =>
        qualified(inner, one.split("@")[1]),
      ),
    ])
    .some((one) => at(middlewares.get(one), kind) !== undefined);

export function traefikRoutes(traefik: Service, dynamic: Dynamic, doubts: Doubt[]): Route[] {
  const entries = entryPoints(traefikOptions(traefik));
  const routers = [...dynamic.routers.values(), ...dynamic.tcpRouters.values()];
  return routers.flatMap((router): Route[] => {
    const { name, ruleText = "", service } = router;
    const skip = (why: string, remedy: string): Route[] => {
      doubts.push({ kind: "skipped", what: `the router ${name} ${why}`, remedy });
      return [];
    };
    const uses = (kind: string) => usesMiddleware(dynamic, name, kind);
    if (/Host(?:SNI)?\([^)]*\//.test(ruleText))
      return skip("has a URL as its host name, which matches no request", "remove the scheme and the path");
    const [host] = router.hosts ?? [];
    if (host === undefined && uses("redirectscheme")) return [];
    const rule = ruleText.replace(/!\s*\w+\([^)]*\)/g, "");
    if (/(?:Regexp|Headers?|Query|Method)[(:]/i.test(rule.split("||")[0]))
      return skip("has a rule that no generated request matches", "add a request for it");
    const path =
      service === "api@internal" && !/Path/.test(rule)
        ? "/dashboard/"
        : (/Path\w*[(:]\s*[`"]?(\/[^`",;{]*)/i.exec(rule)?.[1] ?? "/");
    const own = entries.filter(
      (entry) => listensOn(router, entry.name) && (entry.name !== "traefik" || router.entryPoints.length > 0),
    );
    if (own.length === 0) return skip("names no entry point that Traefik has", "correct its entry points");
    const entry = own.find(({ port }) => port === (router.isSecure ? 443 : 80)) ?? own[0];
    const hasRival = routers.some(
      (other) => other.service !== service && (other.hosts?.length === 0 || other.hosts?.includes(host)),
    );
    const isRedirect = uses("redirectscheme") || uses("redirectregex");
    const isGuarded = uses("basicauth");
    if (
      isRedirect &&
      !router.isSecure &&
      routers.some((other) => other.isSecure && other.ruleText === ruleText)
    )
      return [];
    return [
      {
        text: `Traefik's router ${name}`,
        scheme: router.isSecure || entry.tls !== undefined ? "https" : "http",
        port: entry.port,
        path: service === "api@internal" && path === "/api" ? "/api/http/routers" : path,
        ...(host === undefined ? {} : { host }),
        ...(isGuarded ? { status: "401 Unauthorized" } : {}),
        ...(isGuarded && !service.endsWith("@internal") && { guarded: name }),
        backend:
          hasRival && !isRedirect
            ? /\/\/(.*):/.exec(dynamic.services.get(service)?.servers[0] ?? "")?.[1]
            : undefined,
      },
    ];
  });
}
