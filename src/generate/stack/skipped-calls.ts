/** Reports the calls of replaced commands and health checks whose failure would keep a real task from serving. */
import { repositoryOf } from "../../host/images/images.ts";
import {
  awaitedIn,
  type Call,
  callText,
  deadlocked,
  isLoopback,
  pagesNeededBy,
  prerequisitesIn,
} from "../../host/images/start-script.ts";
import type { ImageTopology } from "../../lab/file/topology.ts";
import { type Doubt, guessed, skipped } from "../../lab/verdict.ts";
import { networkNames } from "../../userland/docker/stack/convert.ts";
import { staticOptions } from "../../userland/servers/traefik/options.ts";
import { at, type Tree } from "../../userland/servers/traefik/tree.ts";
import { deadlockDoubt, isStockNginx, missingPageDoubts } from "../images.ts";
import { checkCalls, checkLineOf } from "./health.ts";
import type { Service } from "./load.ts";
import { hasName } from "./names.ts";
import { commandLineOf } from "./overrides.ts";
import type { Draft } from "./read.ts";
import { traefikOptions } from "./routes.ts";

/** The lab has read the files of a proxy, but not those of another program. */
const mayListen = ({ image, proxy, keys, env, files, missing }: Service, { port }: Call): boolean =>
  port === null ||
  !image?.tcp.length ||
  image.tcp.includes(port) ||
  (proxy === undefined ? keys.configs !== undefined : missing.length > 0) ||
  JSON.stringify([keys, [...env], files.map(({ text }) => text)]).includes(String(port));

/** Returns a doubt for each server that a replaced command waits for, unless the stack provides it. */
export function waitDoubts(service: Service, { stack, name }: Draft): Doubt[] {
  const networks = networkNames(service.keys);
  const peers = stack.services.filter(({ keys }) => networkNames(keys).some((one) => networks.includes(one)));
  const missing = awaitedIn(commandLineOf(service), service.env).filter(
    (call) => !peers.some((peer) => hasName(peer, call.host, name) && mayListen(peer, call)),
  );
  return [...new Set(missing.map(callText))].map((server) => ({
    kind: "skipped",
    what: `${service.name} waits for ${server}, which no service on its networks provides, so its real tasks may never start`,
    remedy: "add that service, or delete this entry if the server exists elsewhere",
  }));
}

/** Returns a doubt if services wait for each other. A stand-in starts at once, which would end their waits. */
export function circularWaitDoubts({ stack: { services }, name }: Draft): Doubt[] {
  const waitsOf = (service: Service): Service[][] =>
    prerequisitesIn(commandLineOf(service), service.env).map((call) =>
      services.filter((peer) => hasName(peer, call.host, name)),
    );
  const stuck = deadlocked(new Map(services.map((one) => [one, waitsOf(one)])));
  return stuck.length === 0 ? [] : [deadlockDoubt(stuck.map((one) => one.name))];
}

/** Reports whether a name is in the /etc/hosts of a service's tasks, and so needs no DNS record. */
const isInHostsFile = ({ name, keys }: Service, { host }: Call, stackName: string): boolean =>
  String(keys.hostname).replace(/\{\{ *\.Service\.Name *\}\}/, `${stackName}_${name}`) === host ||
  JSON.stringify(keys.extra_hosts ?? [])
    .split(/[":=]/)
    .includes(host);

/** Returns a doubt for each call of an assumed check that goes to another host, or to a port without a server. */
export function checkDoubts(
  service: Service,
  { name }: Draft,
  images: Record<string, ImageTopology>,
): Doubt[] {
  const repository = repositoryOf(String(service.keys.image));
  const ports = Object.hasOwn(images, repository) ? [images[repository].http ?? []].flat() : null;
  const calls = new Map(checkCalls(service).map((call) => [callText(call), call]));
  return [...calls].flatMap(([server, call]): Doubt | [] => {
    const check = `the health check of ${service.name} calls ${server}`;
    const isLocal =
      isLoopback(call) || (hasName(service, call.host, name) && isInHostsFile(service, call, name));
    if (!isLocal && hasName(service, call.host, name))
      return skipped(
        `${check}, but Swarm publishes that name only after a task is healthy`,
        "call 127.0.0.1 in the health check",
      );
    if (!isLocal)
      return skipped(
        `${check}, but the lab lets it pass without that call`,
        "delete this entry if that server answers the task",
      );
    const unchecked = { ...service, keys: { ...service.keys, healthcheck: null } };
    if (ports === null && service.image?.closed === false && !mayListen(unchecked, call))
      return skipped(
        `${check}, but no other setting of that service has the port`,
        "correct the port, or delete this entry if the task listens on it",
      );
    if (ports === null || call.port === null || ports.includes(call.port)) return [];
    return guessed(
      `${check}, but ${repository} is assumed to listen on ${ports.join(", ") || "no TCP port"}`,
      "correct the port, or delete this entry if the image listens on both",
    );
  });
}

/** The option `web` of Traefik 1 includes the ping endpoint. */
const enablesPing = (options: Tree): boolean =>
  ["ping", "web"].some((key) => (at(options, key) ?? "false") !== "false");

/** Returns what lacks the ping endpoint that a check of Traefik needs, or null. */
function withoutPing(service: Service): string | null {
  const { keys, env, files } = service;
  const line = checkLineOf(service);
  const flags = /\btraefik healthcheck\b([^;&|]*)/.exec(line)?.[1];
  if (flags === undefined && !pagesNeededBy(line, env).some(({ path }) => path === "/ping")) return null;
  const isServed =
    keys.entrypoint === undefined
      ? enablesPing(traefikOptions(service))
      : /--ping\b/.test(commandLineOf(service));
  if (!isServed && (keys.entrypoint === undefined || files.length === 0)) return "the server";
  if (flags === undefined || /--(?:ping|web|configfile)\b| -c\b/i.test(flags)) return null;
  // The command reads the server's file and variables, but not its arguments.
  const own = staticOptions([], env, new Map(files.map(({ target, text }) => [target, text])));
  return enablesPing(own) ? null : "`traefik healthcheck`";
}

/** Returns a doubt if the health check of a proxy needs a page that only the lab's proxy provides. */
export function pageDoubts(service: Service): Doubt[] {
  const { name, keys, env, proxy } = service;
  const check = `the health check of ${name}`;
  const image = String(keys.image);
  const { build, volumes, configs, secrets, entrypoint, command, working_dir } = keys;
  if (!build && isStockNginx(image, [volumes, configs, secrets, entrypoint, command, working_dir]))
    return missingPageDoubts(check, image, pagesNeededBy(checkLineOf(service), env));
  const lacking = proxy === "traefik" && service.missing.length === 0 ? withoutPing(service) : null;
  if (lacking === null) return [];
  return [
    {
      kind: "skipped",
      what: `${check} passes only in the lab, because ${lacking} lacks Traefik's option ping`,
      remedy: `add --ping to ${lacking}, or ping to the static configuration file`,
    },
  ];
}
