/** Image lookup: the images that every machine in a lab has, and those that the public registry provides. */
import { Prng } from "../../util/prng.ts";
import { BUSYBOX_ACCOUNTS, HAPROXY_VERSION_FILE, TRAEFIK_VERSION_FILE } from "./image-files.ts";
import type { ImageSpec } from "./image-spec.ts";
import { NGINX_USER, nginxFiles } from "./nginx-files.ts";
import { WELL_KNOWN, withVolume } from "./well-known.ts";

type Ports = number | readonly number[];

/** An image declaration in a lab file, such as `whoami: { http: 80, udp-echo: 5353 }`. */
export interface ImageDecl {
  /** The built-in image that it extends. */
  readonly from?: string;
  /** The text of its own files, by absolute path. Null removes a file or directory of the base image. */
  readonly files?: Readonly<Record<string, string | null>>;
  readonly http?: Ports;
  readonly "udp-echo"?: Ports;
  readonly command?: readonly string[];
  readonly expose?: readonly (string | number)[];
}

export type ImageTable = ReadonlyMap<string, ImageSpec>;

const WHOAMI: ImageSpec = {
  tcp: [80],
  udp: [],
  entrypoint: [],
  cmd: ["/whoami"],
  servers: ["whoami"],
  busybox: true,
  quiet: false,
  closed: false,
  exposed: [],
  id: "",
};
const PUBLIC_WHOAMI: ImageSpec = {
  ...WHOAMI,
  entrypoint: ["/whoami"],
  cmd: [],
  exposed: ["80/tcp"],
};
const NGINX: ImageSpec = {
  ...WHOAMI,
  entrypoint: ["/docker-entrypoint.sh"],
  cmd: ["nginx", "-g", "daemon off;"],
  servers: ["nginx", "nginx-debug"],
  busybox: false,
  quiet: true,
  exposed: ["80/tcp"],
  runs: "nginx",
  files: nginxFiles(80),
  user: NGINX_USER,
};
const SHELL: ImageSpec = { ...WHOAMI, tcp: [], cmd: ["sh"], servers: [] };

const BUILT_IN: Readonly<Record<string, ImageSpec>> = {
  whoami: WHOAMI,
  "containous/whoami": PUBLIC_WHOAMI,
  "traefik/whoami": PUBLIC_WHOAMI,
  nginx: NGINX,
  busybox: { ...SHELL, files: BUSYBOX_ACCOUNTS },
  "nicolaka/netshoot": { ...SHELL, cmd: ["zsh"], busybox: false },
  alpine: { ...SHELL, cmd: ["/bin/sh"] },
};

const idOf = (name: string): string => new Prng(0, `image/${name}`).hex(64);

const portsOf = (ports: Ports): readonly number[] =>
  (typeof ports === "number" ? [ports] : ports).filter((port) => port > 0);

function withFiles(image: ImageSpec, own: NonNullable<ImageDecl["files"]>): ImageSpec {
  const entries = Object.entries(own);
  const kept = [...(image.files ?? [])].filter(
    ([path]) => !entries.some(([other]) => `${path}/`.startsWith(`${other}/`)),
  );
  const added = entries.flatMap(([path, text]) => (text === null ? [] : [[path, text] as const]));
  return { ...image, files: new Map([...kept, ...added]), isConfigured: true };
}

/** Returns null if the lab file must declare the image. */
export const builtInImage = (name: string): ImageSpec | null =>
  findImage(imageTable(), name) ?? registryImage(name);

/** Returns the built-in images merged with those of a lab file, which take precedence. */
export function imageTable(declared: Readonly<Record<string, ImageDecl>> = {}): ImageTable {
  const table = new Map(Object.entries(BUILT_IN).map(([name, spec]) => [name, { ...spec, id: idOf(name) }]));
  for (const [name, decl] of Object.entries(declared)) {
    const program = name.replace(/^.*\//, "");
    const base = (decl.from === undefined ? table.get(name) : builtInImage(decl.from)) ?? {
      ...WHOAMI,
      tcp: [],
      cmd: [`/${program}`],
      servers: [program],
      closed: true,
    };
    const { http, "udp-echo": udp, command, expose } = decl;
    // A declaration describes ports and commands, and so a database keeps its volume.
    const [, image] = withVolume([withoutHub(name), base]);
    table.set(name, {
      ...(decl.files === undefined ? image : withFiles(image, decl.files)),
      ...(http === undefined ? {} : { tcp: portsOf(http) }),
      ...(udp === undefined ? {} : { udp: portsOf(udp) }),
      ...(command === undefined ? {} : { entrypoint: [], cmd: command, servers: base.servers ?? [] }),
      ...(expose === undefined
        ? {}
        : { exposed: expose.map((port) => (/\//.test(String(port)) ? String(port) : `${port}/tcp`)) }),
      id: idOf(name),
    });
  }
  return table;
}

/** Strips the tag and digest from a reference. */
export const repositoryOf = (reference: string): string =>
  reference.replace(/@sha256:[0-9a-f]+$/, "").replace(/:[^:/]*$/, "");
/** Strips the prefix of Docker Hub or one of its mirrors. */
const withoutHub = (name: string): string =>
  name.replace(/^(?:(?:docker\.io|mirror\.gcr\.io|public\.ecr\.aws\/docker|lscr\.io)\/)?(?:library\/)?/, "");

/** Returns the version in the tag of a Traefik image, if it has one. The tag `alpine` ended with version 1.7. */
export const traefikVersion = (reference: string): string | undefined =>
  /:v?([1-9](?:\.\d+)*)(?:$|[-@])/.exec(reference.replace(/:alpine$/, ":1.7"))?.[1];

/** Returns the file in which the proxy of an image finds its version. */
function versionFile(
  { runs, cmd, closed }: ImageSpec,
  reference: string,
): [path: string, version: string] | null {
  if (cmd[0] === "haproxy" && !closed)
    return [HAPROXY_VERSION_FILE, /:(\d+\.\d+)[^/]*$/.exec(reference)?.[1] ?? "latest"];
  const version = runs === "traefik" ? traefikVersion(reference) : undefined;
  return version === undefined ? null : [TRAEFIK_VERSION_FILE, version];
}

/** Adjusts an image for its tag: `alpine` tags have the BusyBox commands, and proxies know their version. */
function forTag(spec: ImageSpec, reference: string): ImageSpec {
  // The tag of a user's image is not the version of its proxy.
  if (spec.isConfigured) return spec;
  const file = versionFile(spec, reference);
  const own = file === null ? spec : { ...spec, files: new Map([...(spec.files ?? []), file]) };
  return !own.busybox && /:[^/]*alpine/.test(reference) ? { ...own, busybox: true } : own;
}

/**
 * Finds an image by reference, with or without tag and digest, or by ID prefix. Returns null if there is
 * none.
 */
export function findImage(table: ImageTable, reference: string): ImageSpec | null {
  const name = repositoryOf(reference);
  const named = table.get(imageKey(reference)) ?? table.get(name) ?? table.get(withoutHub(name));
  if (named !== undefined) return forTag(named, reference);
  if (!/^[0-9a-f]{4,64}$/.test(reference)) return null;
  const found = [...table.values()].filter(({ id }) => id.startsWith(reference));
  return found.length === 1 ? found[0] : null;
}

const serverImage = (program: string, tcp: readonly number[]): ImageSpec => ({
  ...WHOAMI,
  tcp,
  cmd: [`/${program}`],
  servers: [program],
  quiet: true,
});

/** Returns the stand-in for an unknown image. Verdicts treat its ports as guesses. */
export function assumedImage(reference: string, tcp: readonly number[], udp: readonly number[]): ImageSpec {
  const name = repositoryOf(reference);
  return {
    ...serverImage(name.replace(/^.*\//, ""), tcp),
    udp,
    closed: true,
    isAssumed: true,
    id: idOf(name),
  };
}

/** The registry of Kubernetes has had several names. */
const KUBERNETES_REGISTRY = /^(?:registry\.k8s\.io|k8s\.gcr\.io|gcr\.io\/google[-_]containers)\/(.+)/;
const KUBERNETES_IMAGES = new Map<string | undefined, ImageSpec>([
  ["busybox", BUILT_IN["busybox"]],
  ["echoserver", { ...serverImage("echoserver", [8080]), page: "echoserver" }],
  ["serve_hostname", { ...serverImage("serve_hostname", [9376]), page: "hostname" }],
]);

/** Finds an image in the public registry. Returns null if it is not a well-known image. */
export function registryImage(reference: string): ImageSpec | null {
  const name = withoutHub(repositoryOf(reference));
  const found = WELL_KNOWN.get(name) ?? KUBERNETES_IMAGES.get(KUBERNETES_REGISTRY.exec(name)?.[1]);
  return found === undefined ? null : forTag({ ...found, id: idOf(name) }, reference);
}

const PART = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
const HOST = "(?:[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?)(?:\\.[a-zA-Z0-9-]+)*(?::[0-9]+)?";
const REFERENCE = new RegExp(
  `^(?:${HOST}/)?${PART}(?:/${PART})*(?::\\w[\\w.-]{0,127})?(?:@sha256:[0-9a-f]{64})?$`,
);

/** Reports whether `text` is a valid image reference (docker/distribution reference/regexp.go). */
export const isReference = (text: string): boolean => REFERENCE.test(text);

/** Adds `:latest` to a reference without a tag or digest (reference.TagNameOnly). */
export function withTag(reference: string): string {
  return /(:[^:/]+|@sha256:[0-9a-f]+)$/.test(reference) ? reference : `${reference}:latest`;
}

/** Returns the name under which a lab file declares only one tag of an image. */
export const imageKey = (reference: string): string => withTag(reference.replace(/@.*/, ""));
