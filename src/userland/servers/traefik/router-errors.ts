/** Disables the routers that Traefik cannot build, and says why a request finds none (pkg/server/router). */
import type { HttpRequest } from "../../../host/http/http-server.ts";
import { type Dynamic, qualified, type Router, type TcpRouter, withProvider } from "./dynamic.ts";
import type { EntryPoint } from "./entry-point.ts";
import { checkedRanges, goRegExp, hostOf, isInvalid, RuleError } from "./rule.ts";
import { listensOn } from "./tls.ts";
import { optionsName, optionsProblem } from "./tls-options.ts";
import { at, entriesAt, listAt, namesAt, type Tree, textAt } from "./tree.ts";

const MAX_LISTED = 6;

/** The internal services, each with the option that enables it, or "". */
const INTERNAL_SERVICES: ReadonlyMap<string, string> = new Map([
  ["api@internal", "api"],
  ["dashboard@internal", "api"],
  ["ping@internal", "ping"],
  ["prometheus@internal", "metrics"],
  ["rest@internal", ""],
  ["acme-http@internal", ""],
  ["noop@internal", ""],
]);

/** Like the other checks, it throws RuleError or SyntaxError. */
function checkSettings(kind: string, config: Tree): void {
  if (kind === "ipallowlist" || kind === "ipwhitelist") {
    if (checkedRanges(listAt(config, "sourcerange")).length === 0)
      throw new RuleError("sourceRange is empty");
  } else if (kind === "redirectregex" || kind === "replacepathregex") goRegExp(textAt(config, "regex"));
  else if (kind === "stripprefixregex") listAt(config, "regex").forEach(goRegExp);
  else if (kind === "redirectscheme" && textAt(config, "scheme") === "")
    throw new RuleError("you must provide a target scheme");
  else if (kind === "addprefix" && textAt(config, "prefix") === "")
    throw new RuleError("prefix cannot be empty");
  else if (kind === "basicauth" && listAt(config, "users").some((user) => user.split(":").length !== 2))
    throw new RuleError("error parsing BasicUser");
}

/** `parents` are the chains that lead to the middleware. */
function checkMiddleware(dynamic: Dynamic, name: string, parents: readonly string[]): void {
  const middleware = dynamic.middlewares.get(name);
  if (middleware === undefined) throw new RuleError(`middleware "${name}" does not exist`);
  if (parents.includes(name)) throw new RuleError(`recursion detected in middleware ${name}`);
  const kinds = entriesAt(middleware);
  if (kinds.length > 1) throw new RuleError(`multi-types middleware not supported: ${name}`);
  for (const [kind, config] of kinds) checkSettings(kind, config);
  for (const member of listAt(middleware, "chain", "middlewares"))
    checkMiddleware(dynamic, qualified(member, name.split("@")[1]), [...parents, name]);
}

function checkService(dynamic: Dynamic, options: Tree, name: string, parents: readonly string[]): void {
  const option = INTERNAL_SERVICES.get(name);
  if (option && (at(options, option) ?? "false") === "false") throw new RuleError(`${option} is not enabled`);
  if (option !== undefined) return;
  const service = dynamic.services.get(name);
  if (service === undefined) throw new RuleError(`the service "${name.replace(/^tcp:/, "")}" does not exist`);
  if (parents.includes(name)) throw new RuleError(`recursion detected in service ${name}`);
  // The transports of TCP services are not modelled.
  if (name.startsWith("tcp:")) return;
  const { transport = "default@internal", weighted } = service;
  if (transport !== "default@internal" && !dynamic.transports.has(transport))
    throw new RuleError(`servers transport not found ${transport}`);
  for (const [child] of weighted) checkService(dynamic, options, child, [...parents, name]);
}

/** Checks the references of a router in the case in which they are written. */
function checkNames({ defined }: Dynamic, options: Tree, router: Router | TcpRouter): void {
  const [kind, provider] = ["middlewares" in router ? "http" : "tcp", router.name.split("@")[1]];
  const [given, named] = [namesAt(options, "entrypoints"), listAt(router.written, "entrypoints")];
  const isMisspelt = (name: string) =>
    !given.includes(name) && given.some((one) => one.toLowerCase() === name.toLowerCase());
  if (named.length > 0 && named.every(isMisspelt))
    throw new RuleError(`no valid entryPoint for this router: ${named.join(", ")}`);
  for (const [field, noun] of [
    ["middlewares", "middleware"],
    ["service", "service"],
  ])
    for (const name of listAt(router.written, field).map((one) => withProvider(one, provider)))
      if (!INTERNAL_SERVICES.has(name) && !defined.has(`${kind}.${noun}s ${name}`))
        throw new RuleError(`${noun} "${name}" does not exist`);
}

function checkRouter(
  dynamic: Dynamic,
  options: Tree,
  entries: readonly EntryPoint[],
  router: Router | TcpRouter,
): void {
  if (!entries.some(({ name }) => listensOn(router, name)))
    throw new RuleError(`no valid entryPoint for this router: ${router.entryPoints.join(", ")}`);
  checkService(dynamic, options, router.service, []);
  checkNames(dynamic, options, router);
  if (!("middlewares" in router)) return;
  for (const name of router.middlewares) checkMiddleware(dynamic, name, []);
  const problem = optionsProblem(dynamic, optionsName(router.tls, router.name));
  if (router.isSecure && problem !== undefined) throw new RuleError(problem);
}

/** Returns the error in the middlewares of an entry point, which disables a router only there. */
export function entryPointError(
  dynamic: Dynamic,
  entry: EntryPoint,
  { name }: Pick<Router, "name">,
): string | undefined {
  try {
    for (const one of entry.middlewares) checkMiddleware(dynamic, qualified(one, name.split("@")[1]), []);
    return undefined;
  } catch (error) {
    if (!isInvalid(error)) throw error;
    return error.message;
  }
}

/** Fills `dynamic.disabled`. `options` is the static configuration. */
export function disableInvalidRouters(dynamic: Dynamic, options: Tree, entries: readonly EntryPoint[]): void {
  for (const router of [...dynamic.routers.values(), ...dynamic.tcpRouters.values()])
    try {
      checkRouter(dynamic, options, entries, router);
    } catch (error) {
      if (!isInvalid(error)) throw error;
      dynamic.disabled.set(router, error.message);
    }
}

/** Returns a clause about the router or the labels that were meant for a host name, and have been left out. */
export function skippedText({ skipped }: Dynamic, host: string): string | undefined {
  const found = skipped.find(({ hosts }) => hosts.includes(host));
  return found && `it skips ${found.subject}: ${found.reason}`;
}

/** Returns a clause that says why no router takes a request. */
export function whyUnrouted(
  dynamic: Dynamic,
  request: HttpRequest,
  entry: EntryPoint,
  isSecure: boolean,
): string {
  const routers = [...dynamic.routers.values()].filter(({ ruleText }) => ruleText !== undefined);
  const matching = routers.filter(({ rule }) => rule(request));
  const broken = matching.filter((one) => dynamic.disabled.has(one));
  const disabled = broken.find((one) => listensOn(one, entry.name)) ?? broken[0];
  if (disabled !== undefined)
    return `the router ${disabled.name} is disabled: ${dynamic.disabled.get(disabled)}`;
  const host = hostOf(request);
  const skipped = skippedText(dynamic, host);
  if (skipped !== undefined) return skipped;
  const here = matching.find((one) => listensOn(one, entry.name));
  const error = here && entryPointError(dynamic, entry, here);
  if (error !== undefined) return `the routers of the entry point ${entry.name} are disabled: ${error}`;
  if (here !== undefined)
    return `the router ${here.name} takes only requests ${isSecure ? "without" : "with"} TLS`;
  const rules = routers
    .filter((one) => listensOn(one, entry.name))
    .sort((a, b) => Number(b.hosts?.includes(host)) - Number(a.hosts?.includes(host)))
    .map(({ name, ruleText }) => `${ruleText} (${name})`);
  const provider = dynamic.skipped.find(({ subject }) => subject.startsWith("the provider"));
  return [
    `no router of the entry point ${entry.name} matches`,
    ...matching.slice(0, 1).map((one) => `The router ${one.name} is only on ${one.entryPoints.join(", ")}`),
    ...(provider === undefined ? [] : [`It skips ${provider.subject}: ${provider.reason}`]),
    ...(rules.length === 0
      ? []
      : [
          `The rules are ${rules.slice(0, MAX_LISTED).join(", ")}${rules.length > MAX_LISTED ? " and more" : ""}`,
        ]),
  ].join(". ");
}
