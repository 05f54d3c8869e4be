/** Classifies the images in a user's files. */

import type { ImageSpec } from "../host/images/image-spec.ts";
import { builtInImage, repositoryOf } from "../host/images/images.ts";
import type { Page } from "../host/images/start-script.ts";
import type { ContainerSettings } from "../lab/declared/calls.ts";
import { listening } from "../lab/declared/listeners.ts";
import { type Doubt, guessed } from "../lab/verdict.ts";
import type { Stage } from "./build/dockerfile.ts";
import type { BuiltImage } from "./build/image.ts";

/** Reports whether an image is that of a language, and so runs a program of the user's. */
export const runsOwnProgram = ({ languages }: ImageSpec, reference: string): boolean =>
  languages !== undefined || /(?:^|\/)python$/.test(repositoryOf(reference));

/** Returns a doubt if the response of an image's stand-in says nothing about the services behind it. */
export function standInDoubts(name: string, built: BuiltImage | undefined): Doubt[] {
  if (built?.doubts.length) return [];
  const repository = repositoryOf(built?.stage?.base ?? name);
  if (
    !/(?:nginx|traefik|haproxy|caddy|envoy|kong|varnish|openresty|swag|api.?gateway|(?<!socket-)proxy)(?!.*exporter)[^/]*$/.test(
      repository,
    )
  )
    return [];
  return [
    {
      kind: "not-modelled",
      what: `${repository} seems to be a proxy, but its stand-in answers instead of forwarding`,
      remedy: "use the image nginx, haproxy or traefik, and mount its configuration",
    },
  ];
}

/** Returns a doubt if a container is called on `ports`, and neither its Dockerfile nor its settings name any of them. */
export function unexposedDoubts(
  title: string,
  stage: Stage,
  ports: readonly number[],
  { env, argv }: ContainerSettings,
): Doubt[] {
  const exposed = stage.exposed.map(({ port }) => port);
  const server = {
    image: null,
    ports: [
      ...exposed,
      ...(builtInImage(stage.base)?.tcp ?? []),
      ...(/:.*apache/.test(stage.base) ? [80] : []),
    ],
    env: new Map([...stage.env, ...env]),
    argv: [...stage.entrypoint, ...stage.command, ...argv],
    mounts: [],
  };
  if (exposed.length === 0 || ports.length === 0 || ports.some((port) => listening(server, port) === "yes"))
    return [];
  const what = `${title} is called on port ${[...new Set(ports)].join(", ")}, but its Dockerfile exposes ${exposed.join(", ")}`;
  return [guessed(what, "correct the port, or delete this entry if the program listens there")];
}

/** Returns the doubt about `names`, which wait in a circle. */
export const deadlockDoubt = (names: readonly string[]): Doubt => ({
  kind: "skipped",
  what: `${names.join(" and ")} ${names.length > 1 ? "wait for each other" : "waits for itself"}, so the real servers may never start`,
  remedy: "remove a wait, or delete this entry if the wait has a time limit",
});

/** Reports whether a container is nginx as it is published. `settings` holds its mounts and commands. */
export const isStockNginx = (reference: string, settings: unknown): boolean =>
  /(?:^|\/)nginx(?:-unprivileged)?$/.test(repositoryOf(reference)) &&
  builtInImage(reference)?.runs === "nginx" &&
  !/\/etc\/nginx|\/usr\/share\/nginx|entrypoint\.d|\.(?:conf|sh)\b/.test(JSON.stringify(settings));

/** Returns a doubt if `check` needs a page that the stand-in of a stock nginx serves, and the real one lacks. */
export function missingPageDoubts(check: string, reference: string, pages: readonly Page[]): Doubt[] {
  const isMissing = ({ port, path }: Page): boolean =>
    builtInImage(reference)!.tcp.includes(port) && !/^\/*(?:index\.html|50x\.html)?(?:[?#]|$)/.test(path);
  if (!pages.some(isMissing)) return [];
  return [
    {
      kind: "not-modelled",
      what: `${check} requests a path for which nginx without your files answers 404, but the lab answers 200`,
      remedy: "request /, or mount the configuration or the page",
    },
  ];
}
