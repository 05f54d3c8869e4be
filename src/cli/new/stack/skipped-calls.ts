/** Reports the calls of replaced commands and health checks whose failure would keep a real task from serving. */
import { repositoryOf } from "../../../host/images/images.ts";
import { awaitedIn, type Call, callText, isLoopback } from "../../../host/images/start-script.ts";
import type { ImageTopology } from "../../../lab/file/topology.ts";
import type { Doubt } from "../../../lab/verdict.ts";
import { networkNames } from "../../../userland/docker/stack/convert.ts";
import { dictOf, textsOf } from "../../../userland/docker/stack/normalise.ts";
import { PLACEHOLDER } from "../../allowlist/placeholders.ts";
import { checkCalls } from "./health.ts";
import type { Service } from "./load.ts";
import { commandLineOf } from "./overrides.ts";
import type { Draft } from "./read.ts";

function hasName({ name, keys }: Service, { host }: Call, stackName: string): boolean {
  const aliases = Object.values(dictOf(keys.networks)).flatMap((one) => textsOf(dictOf(one).aliases));
  return [name, `${stackName}_${name}`, keys.hostname, ...aliases].includes(host.replace(/^tasks\./, ""));
}

const isWritten = ({ host }: Call): boolean => !host.includes(PLACEHOLDER);

/** Returns a doubt for each server that a replaced command waits for, unless the stack provides it. */
export function waitDoubts(service: Service, { stack, name }: Draft): Doubt[] {
  const networks = networkNames(service.keys);
  const peers = stack.services.filter(({ keys }) => networkNames(keys).some((one) => networks.includes(one)));
  const mayListen = (peer: Service, { port }: Call): boolean =>
    port === null ||
    !peer.image?.tcp.length ||
    peer.image.tcp.includes(port) ||
    peer.keys.configs !== undefined ||
    JSON.stringify([peer.keys, [...peer.env]]).includes(String(port));
  const missing = awaitedIn(commandLineOf(service), service.env)
    .filter(isWritten)
    .filter((call) => !peers.some((peer) => hasName(peer, call, name) && mayListen(peer, call)));
  return [...new Set(missing.map(callText))].map((server) => ({
    kind: "skipped",
    what: `${service.name} waits for ${server}, which no service on its networks provides, so its real tasks may never start`,
    remedy: "add that service, or delete this entry if the server exists elsewhere",
  }));
}

/** Returns a doubt for each call of an assumed check that goes to another host, or to a port without a server. */
export function checkDoubts(
  service: Service,
  { name }: Draft,
  images: Record<string, ImageTopology>,
): Doubt[] {
  const repository = repositoryOf(String(service.keys.image));
  const ports = Object.hasOwn(images, repository) ? [images[repository].http ?? []].flat() : null;
  const calls = new Map(checkCalls(service).map((call) => [callText(call), call]));
  return [...calls].flatMap(([server, call]): Doubt[] => {
    const check = `the health check of ${service.name} calls ${server}`;
    if (!isWritten(call)) return [];
    if (!isLoopback(call) && !hasName(service, call, name))
      return [
        {
          kind: "skipped",
          what: `${check}, but the lab lets it pass without that call`,
          remedy: "delete this entry if that server answers the task",
        },
      ];
    if (ports === null || call.port === null || ports.includes(call.port)) return [];
    return [
      {
        kind: "guessed",
        what: `${check}, but ${repository} is assumed to listen on ${ports.join(", ") || "no TCP port"}`,
        remedy: "correct the port, or delete this entry if the image listens on both",
      },
    ];
  });
}
