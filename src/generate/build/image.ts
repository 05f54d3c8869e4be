/** Describes an image that the project builds, and decides whether the lab can run its proxy. */

import { posix } from "node:path";
import { type ProxyName, proxyIn } from "../../host/images/image-spec.ts";
import { builtInImage, imageKey, isReference } from "../../host/images/images.ts";
import { callText } from "../../host/images/start-script.ts";
import type { Endpoint } from "../../lab/declared/settings.ts";
import { flattened, nginxConfig, nginxView, upstreamsOf } from "../../lab/declared/upstreams.ts";
import type { ImageTopology } from "../../lab/file/topology.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { checkDirectives } from "../../userland/servers/nginx/check.ts";
import { isDirective } from "../../userland/servers/nginx/directive-names.ts";
import { PACKAGED, substituted, TEMPLATE } from "../../userland/servers/nginx/files.ts";
import type { Directive } from "../../userland/servers/nginx/syntax.ts";
import { UsageError } from "../../util/errors.ts";
import { allowedArguments } from "../allowlist/container.ts";
import { PLACEHOLDER, Placeholders } from "../allowlist/placeholders.ts";
import { type Input, namesInPlace } from "../plan.ts";
import { readStage, type Stage } from "./dockerfile.ts";
import type { Project } from "./project.ts";
import { ProxyFiles } from "./proxy-files.ts";
import type { Source } from "./sources.ts";
import { imageStart, proxyOptions, type Start, startObstacle } from "./start.ts";
import { usedVariables } from "./variables.ts";

/** How the stack or a manifest runs an image. */
export interface Use extends Start {
  readonly image: string;
  /** The paths of its mounts, and the files that they are known to hold. */
  readonly mounts: readonly string[];
  mounted(): ReadonlyMap<string, string>;
  /** The TCP ports on which it is called. */
  readonly ports: readonly number[];
  /** The cluster's DNS server, by the name or address that it has everywhere. */
  readonly nameServer: string;
  /** The paths that its probes request. */
  readonly probed?: readonly string[];
  /** Says whether it reaches a server. `elsewhere` is one that the lab lacks, and the real cluster may have. */
  reaches(server: Endpoint): "yes" | "no" | "elsewhere";
}

export interface BuiltProxy {
  readonly name: ProxyName;
  /** The configuration in the image that no mount hides. */
  readonly files: ReadonlyMap<string, string>;
  /** The entry under `images`. Its key `copy` has the paths on disk. */
  readonly declaration: ImageTopology;
  /** The statuses from 300 to 499 with which it answers on purpose. */
  readonly statuses: readonly number[];
  /** No file says that the image is built from its Dockerfile. */
  readonly isGuessed: boolean;
  /** Why the real proxy may have another configuration, as a clause. */
  readonly uncertainty: string | undefined;
}

export interface BuiltImage {
  /** Absent if the Dockerfile was not read. */
  readonly stage?: Stage;
  /** Absent if a stand-in runs. */
  readonly proxy?: BuiltProxy;
  readonly assumption: string;
  readonly doubts: readonly Doubt[];
}

/** Without this directory, the lab's nginx answers in place of the image's pages. */
const NGINX_PAGES = "/usr/share/nginx/html";
const HAPROXY_CONFIG = "/usr/local/etc/haproxy/haproxy.cfg";

/** Returns the first reason why nginx could fail in the lab and still work in reality. */
function nginxObstacle(
  all: readonly Directive[],
  absent: readonly string[],
  use: Use,
  isGuessed: boolean,
): string | undefined {
  const included = absent.find((path) => !Object.hasOwn(PACKAGED, path));
  if (included !== undefined) return `the configuration includes ${included}, which was not found`;
  const variable = all.find(({ args }) => args.some((arg) => /\$\{?[A-Z][A-Z_\d]+\b/.test(arg)));
  if (variable !== undefined) return `${variable.at} has a variable whose value is not in the files`;
  const module = all.find(({ name }) => name === "load_module");
  if (module !== undefined) return `${module.at} loads a module`;
  const targets = all.filter(({ name }) => name.endsWith("_pass"));
  const secure = targets.find(({ args }) => /^https:\/\/[^./]*(?:\/|$)/.test(args[0]));
  if (secure !== undefined) return `${secure.at} sends TLS to a server whose stand-in has none`;
  const resolver = all.find(
    ({ name, args }) => name === "resolver" && args[0]?.split(":")[0] !== use.nameServer,
  );
  if (resolver !== undefined && targets.some(({ args }) => args[0]?.includes("$")))
    return `${resolver.at} names another DNS server than the lab's`;
  const refusal = all.find(({ name, args }) => name === "return" && args[0] === "444");
  if (refusal !== undefined) return `${refusal.at} closes connections on purpose`;
  const ports = all
    .filter(({ name }) => name === "listen")
    .map(({ args }) => Number(args[0]?.split(":").at(-1)));
  const closed = use.ports.find((port) => !(ports.length > 0 ? ports : [80]).includes(port));
  return isGuessed && closed !== undefined ? `its nginx does not listen on port ${closed}` : undefined;
}

function ownStatuses(directives: readonly Directive[]): number[] {
  return directives.flatMap(({ name, args, block }) => {
    // No generated request matches a pattern.
    if (block !== null) return name === "location" && args[0]?.startsWith("~") ? [] : ownStatuses(block);
    if (name === "return") return /^[34]\d\d$/.test(args[0]) ? Number(args[0]) : [];
    if (name === "rewrite") return args[2] === "permanent" ? 301 : args[2] === "redirect" ? 302 : [];
    return name === "deny" ? 403 : name === "internal" ? 404 : [];
  });
}

function upstreamObstacle(
  name: ProxyName,
  files: ReadonlyMap<string, string>,
  use: Use,
  isGuessed: boolean,
): string | undefined {
  for (const server of upstreamsOf(name, files, use.env)) {
    if (server.host === "") continue;
    const reach = use.reaches(server);
    if (reach === "elsewhere" || (reach === "no" && isGuessed))
      return `${server.origin} forwards to ${callText(server)}, which the project does not provide to it`;
  }
  return undefined;
}

/** The build produces the pages, so the lab invents those that `try_files` and the probes look for. */
function pagesOf(all: readonly Directive[], { probed = [] }: Use): string[] {
  const argsOf = (wanted: string): string[] => all.flatMap(({ name, args }) => (name === wanted ? args : []));
  const tried = argsOf("try_files");
  if (tried.length === 0) return [];
  const pages = [
    "index.html",
    ...[...tried, ...argsOf("index").slice(0, 1), ...probed].filter((path) => /^[\w/.-]*\w$/.test(path)),
  ];
  const roots = [...argsOf("root"), ...argsOf("alias")].filter((root) => !root.includes("$"));
  return roots.flatMap((root) => pages.map((page) => posix.resolve("/etc/nginx", root, `./${page}`)));
}

const isBelow = (path: string, mount: string): boolean => `${path}/`.startsWith(mount.replace(/\/?$/, "/"));

/** No program fills a volume in the lab, and its `try_files` looks only below an absolute `root`. */
function lacksPages(all: readonly Directive[], { mounts }: Use): boolean {
  const has = (wanted: string): boolean => all.some(({ name }) => name === wanted);
  const roots = all.flatMap(({ name, args: [path = ""] }) => (name === "root" ? path : []));
  if (has("try_files") && (has("alias") || roots.some((path) => !path.startsWith("/")))) return true;
  return roots.some((path) => mounts.some((mount) => isBelow(path, mount)));
}

/** Of HAProxy's options, only the configuration files matter. */
const allowedOptions = (name: ProxyName, argv: readonly string[]): readonly string[] =>
  name === "traefik"
    ? allowedArguments(argv, name, new Placeholders()).words
    : argv.filter((word, i) => word === "-f" || argv[i - 1] === "-f");

function declarationOf(
  name: ProxyName,
  stage: Stage,
  { config, origins: { copy, variables } }: Configured,
  pages: readonly string[],
): ImageTopology {
  const base = builtInImage(stage.base)!.files ?? new Map<string, string>();
  const removed = [...base.keys()].filter((path) => path.endsWith(".conf") && !config.has(path));
  const argv = proxyOptions(name, imageStart(stage)) ?? [];
  return {
    from: stage.base,
    ...(name !== "nginx" && argv.length > 0 && { command: [name, ...allowedOptions(name, argv)] }),
    files: Object.fromEntries([
      ...[...removed, ...(name === "nginx" ? [NGINX_PAGES] : [])].map((path) => [path, null]),
      ...pages.map((path) => [path, "placeholder"]),
    ]),
    copy,
    ...(Object.keys(variables).length > 0 && { variables }),
  };
}

/** The files of a proxy's image at its start. */
interface Configured {
  readonly config: ReadonlyMap<string, string>;
  readonly origins: Required<Pick<ImageTopology, "copy" | "variables">>;
  /** Why the real proxy may have other files, as a clause. */
  readonly uncertainty: string | undefined;
}

/** Returns a clause if the lab cannot start the proxy at all. */
function configured(image: ProxyFiles, stage: Stage, name: ProxyName, use: Use): Configured | string {
  const ownStart = startObstacle(name, stage, use, [...image.paths, ...use.mounts, ...use.mounted().keys()]);
  if (ownStart !== undefined) {
    // The lab replaces the image's start with the official one, but runs the container's own as it is.
    const hasDefaultFile = name === "nginx" || image.config.has(HAPROXY_CONFIG);
    if (!hasDefaultFile || use.hasEntrypoint || proxyOptions(name, use) === null) return ownStart;
    image.start([...stage.entrypoint, ...(use.argv.length > 0 ? [] : stage.command)], stage.directory);
  }
  const script = ownStart ?? image.obstacles.at(0);
  const copy = Object.fromEntries([...image.sources].filter(([path]) => image.config.has(path)));
  // Without a script, only templates have variables, and the lab's entrypoint fills in those of the container.
  const paths = Object.keys(copy).filter((path) => script !== undefined || TEMPLATE.test(path));
  const env =
    script === undefined
      ? [...stage.env].filter(([variable]) => !use.env.has(variable))
      : [...stage.args, ...stage.env, ...use.env];
  const variables = usedVariables(
    paths.map((path) => image.config.get(path)!),
    new Map(env),
  );
  for (const path of paths) image.config.set(path, substituted(image.config.get(path)!, variables));
  image.expandTemplates(use.env);
  const hidden = variables.keys().find((variable) => variables.get(variable) === PLACEHOLDER);
  return {
    config: image.config,
    origins: { copy, variables: Object.fromEntries(variables) },
    uncertainty: script ?? (hidden && `a placeholder replaces the value of ${hidden}`),
  };
}

/** Returns the proxy, or why the lab cannot run it, as a clause. */
function proxyOf(
  project: Project,
  source: Source,
  stage: Stage,
  name: ProxyName,
  use: Use,
): BuiltProxy | string {
  const base = builtInImage(stage.base)!.files ?? new Map();
  const image = configured(new ProxyFiles(project, source.context, stage, base), stage, name, use);
  if (typeof image === "string") return image;
  const { uncertainty } = image;
  // A fault of a configuration that may not be the real one says nothing.
  const isGuessed = source.isGuessed || uncertainty !== undefined;
  const env = new Map([...stage.env, ...use.env]);
  const mounted = use.mounted();
  const unknown = use.mounts.find(
    (mount) =>
      /\.(?:conf|cfg|template)$|\/(?:etc\/\w+|conf\.d|templates)\/?$/.test(mount) &&
      mount.includes(name) &&
      ![...mounted.keys()].some((path) => isBelow(path, mount)),
  );
  if (unknown !== undefined) return `the content of the mount ${unknown} was not found`;
  const files = new Map(
    [...image.config].filter(([path]) => !use.mounts.some((mount) => isBelow(path, mount))),
  );
  const all = new Map([...files, ...mounted]);
  const absent: string[] = [];
  let config: Directive[] = [];
  try {
    if (name === "nginx") config = nginxConfig(nginxView(all, use.env, (path) => absent.push(path)));
    const isForeign = checkDirectives(config).some((one) => !isDirective(one.name));
    if (isForeign && isGuessed) return "nginx rejects its configuration";
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    if (isGuessed) return "nginx rejects its configuration";
  }
  const obstacle =
    (name === "nginx" ? nginxObstacle(flattened(config), absent, use, isGuessed) : undefined) ??
    upstreamObstacle(name, all, { ...use, env }, isGuessed);
  const forwards = (): boolean => upstreamsOf(name, all, env).some(({ host }) => host !== "");
  if (uncertainty !== undefined && (obstacle !== undefined || !forwards())) return uncertainty;
  return (
    obstacle ?? {
      name,
      files,
      declaration: declarationOf(name, stage, image, pagesOf(flattened(config), use)),
      statuses: [...ownStatuses(config), ...(lacksPages(flattened(config), use) ? [403, 404] : [])],
      isGuessed: source.isGuessed,
      uncertainty,
    }
  );
}

export function builtImage(project: Project, source: Source, use: Use): BuiltImage {
  const text = project.read(source.dockerfile);
  const stage = text === null ? null : readStage(text, source.target, source.args);
  if (stage === null) {
    const what = `the Dockerfile of ${use.image} ${text === null ? "is not in the project" : "lacks its stage"}, so a stand-in answers for whatever it builds`;
    const doubt = skipped(what, "correct `build`, or delete this entry if the image holds no proxy");
    return { assumption: `${use.image} holds no proxy. Its Dockerfile was not read.`, doubts: [doubt] };
  }
  const path = project.nameOf(source.dockerfile);
  const assumption = `${use.image} is built from ${path}${source.isGuessed ? ", although no file says so" : ""}.`;
  const doubts = stage.unread
    .slice(0, 1)
    .map((line) =>
      skipped(
        `the lab does not follow line ${line} of ${path}`,
        "correct it, or delete this entry if it changes no port, check or proxy",
      ),
    );
  const name = proxyIn(builtInImage(stage.base));
  const installsProxy = stage.steps.some((step) =>
    /\/etc\/(?:nginx|haproxy)\b/.test(step.kind === "RUN" ? step.script : step.target),
  );
  if (name === undefined && !installsProxy) return { stage, assumption, doubts };
  const base = isReference(stage.base) ? stage.base : stage.base.replace(/:[^/]*$/, "");
  const proxy =
    name === undefined
      ? "it is not based on the proxy's official image"
      : proxyOf(project, source, { ...stage, base }, name, use);
  if (typeof proxy !== "string") {
    if (proxy.uncertainty !== undefined)
      doubts.push({
        kind: "guessed",
        what: `the lab runs the configuration that ${path} copies, but ${proxy.uncertainty}`,
        remedy: "delete this entry if the real proxy forwards in the same way",
        mayCauseFailures: true,
      });
    return { stage, proxy, assumption, doubts };
  }
  const what = `a stand-in answers for the proxy of ${path}, because ${proxy}`;
  const remedy =
    "correct that, or give the image its final configuration with `from` and `files` under `images`";
  return { stage, assumption, doubts: [...doubts, skipped(what, remedy)] };
}

/** Returns the entries under `images` for the proxies. They keep their tags, by which a project can tell its images apart. Throws FileError. */
export function proxyImages(
  built: readonly (readonly [image: string, BuiltImage | undefined])[],
  doubts: Doubt[],
  input: Input,
): Record<string, ImageTopology> {
  const images = new Map<string, ImageTopology>();
  for (const [reference, { proxy } = { proxy: undefined }] of built) {
    if (proxy === undefined) continue;
    const name = imageKey(reference);
    const sources = proxy.declaration.copy!;
    const names = namesInPlace(Object.values(sources), input);
    const copy = Object.fromEntries(Object.keys(sources).map((path, i) => [path, names[i]]));
    const declaration = { ...proxy.declaration, copy };
    if (images.has(name) && JSON.stringify(images.get(name)) !== JSON.stringify(declaration))
      doubts.push({
        kind: "skipped",
        what: `the containers of ${name} have different configurations, and the lab has only one`,
        remedy: "give each its own tag",
      });
    else images.set(name, declaration);
  }
  return Object.fromEntries(images);
}
