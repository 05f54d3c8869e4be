/** Classifies the images in a user's files. */
import type { ImageSpec } from "../../host/images/image-spec.ts";
import { findImage, imageTable, registryImage, repositoryOf } from "../../host/images/images.ts";
import type { Page } from "../../host/images/start-script.ts";
import type { Doubt } from "../../lab/verdict.ts";

export type ProxyName = "nginx" | "traefik" | "haproxy";

/** Returns null if the lab file must declare the image. */
export const builtInImage = (name: string): ImageSpec | null =>
  findImage(imageTable(), name) ?? registryImage(name);

/** Reports whether an image is that of a language, and so runs a program of the user's. */
export const runsOwnProgram = ({ languages }: ImageSpec, reference: string): boolean =>
  languages !== undefined || /(?:^|\/)python$/.test(repositoryOf(reference));

/** Returns the proxy in an image, if the lab follows its configuration. */
export const proxyIn = (image: ImageSpec | null): ProxyName | undefined =>
  image?.runs ?? (image?.cmd[0] === "haproxy" && !image.closed ? "haproxy" : undefined);

/** Returns a doubt if the response of an image's stand-in says nothing about the services behind it. */
export function standInDoubts(repository: string): Doubt[] {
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
