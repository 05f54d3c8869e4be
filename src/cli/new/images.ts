/** Classifies the images in a user's files. */
import type { ImageSpec } from "../../host/images/image-spec.ts";
import { findImage, imageTable, registryImage, repositoryOf } from "../../host/images/images.ts";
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
