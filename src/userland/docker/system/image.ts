/**
 * docker images, pull, tag and rmi (cli/command/image). Every machine has the lab's images, and tags are
 * local to a machine.
 */

import type { ImageSpec } from "../../../host/images/image-spec.ts";
import { withTag } from "../../../host/images/images.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { Dockerd } from "../../../swarm/dockerd/dockerd.ts";
import { DockerError, NoSuchObjectError } from "../../../swarm/errors/docker-error.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, failed, forEachName, ok } from "../command.ts";
import { booleanFilter, type FilterTable, filterOf, isOn } from "../opts/filters.ts";
import { type Column, listing } from "../table.ts";

const REFERENCE = /^[a-z0-9]+(?:[._/:-][a-z0-9]+)*(?::[\w][\w.-]{0,127})?$/;

const SHORT_ID = 12;
const DEFAULT_COLUMNS = ["Repository", "Tag", "ID", "CreatedSince", "Size"];
const WITH_DIGEST = ["Repository", "Tag", "Digest", "ID", "CreatedSince", "Size"];
const RAW =
  "repository: {{.Repository}}\ntag: {{.Tag}}\nimage_id: {{.ID}}\ncreated_at: {{.CreatedAt}}\nvirtual_size: {{.Size}}\n";

export interface ImageRow {
  readonly repository: string;
  readonly tag: string;
  readonly id: string;
}

/** Placeholder for the size and creation time, which are not modelled. */
const UNKNOWN = (): string => "N/A";

export const imageColumns = (noTrunc: boolean): readonly Column<ImageRow>[] => [
  { field: "Repository", heading: "REPOSITORY", cell: ({ repository }) => repository },
  { field: "Tag", heading: "TAG", cell: ({ tag }) => tag },
  { field: "ID", heading: "IMAGE ID", cell: ({ id }) => (noTrunc ? `sha256:${id}` : id.slice(0, SHORT_ID)) },
  { field: "CreatedSince", heading: "CREATED", cell: UNKNOWN },
  { field: "CreatedAt", heading: "CREATED AT", cell: UNKNOWN },
  { field: "Size", heading: "SIZE", cell: UNKNOWN },
  { field: "Digest", heading: "DIGEST", cell: () => "<none>" },
  { field: "Containers", heading: "CONTAINERS", cell: UNKNOWN },
  { field: "VirtualSize", heading: "SIZE", cell: UNKNOWN },
  { field: "SharedSize", heading: "SHARED SIZE", cell: UNKNOWN },
  { field: "UniqueSize", heading: "UNIQUE SIZE", cell: UNKNOWN },
];

/** Splits a reference such as `localhost:5000/web:v1` into repository and tag. */
function rowOf([reference, { id }]: readonly [string, ImageSpec]): ImageRow {
  const at = reference.lastIndexOf(":");
  return { repository: reference.slice(0, at), tag: reference.slice(at + 1), id };
}

/** Returns the images of a daemon, sorted by name. */
export const imageRows = ({ images, tags }: Dockerd): ImageRow[] =>
  [...[...images].map(([name, spec]) => [withTag(name), spec] as const), ...tags].sort(byName).map(rowOf);

const byName = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number => (a < b ? -1 : 1);

export const pullDenied = (image: string): string =>
  `pull access denied for ${image}, repository does not exist or may require 'docker login': denied: requested access to the resource is denied`;

/** Returns the hint for an image that neither the machine nor the registry has. */
export function imageHint(image: string): string {
  const name = image.replace(/@.*$/, "").replace(/:[^:/]*$/, "");
  return `meshwire: unknown image ${name}; declare it in the lab file: \`images: { ${name}: { http: 80 } }\`\n`;
}

/** Returns the notice for health checks that cannot run. */
export const healthHint = (images: readonly string[]): string =>
  images.length === 0
    ? ""
    : `meshwire: the health checks of ${images.join(", ")} count as passed: their programs are not modelled\n`;

/** Returns the modelled fields of `docker image inspect`. */
export function imageJson(reference: string, { id, cmd, entrypoint, exposed }: ImageSpec) {
  const nullIfEmpty = (list: readonly string[]) => (list.length === 0 ? null : list);
  return {
    Id: `sha256:${id}`,
    RepoTags: [withTag(reference)],
    RepoDigests: [],
    Parent: "",
    Comment: "",
    Config: {
      ...(exposed.length === 0
        ? {}
        : { ExposedPorts: Object.fromEntries(exposed.map((port) => [port, {}])) }),
      Cmd: nullIfEmpty(cmd),
      Entrypoint: nullIfEmpty(entrypoint),
      Labels: null,
    },
    Architecture: "amd64",
    Os: "linux",
  };
}

/** Matches like Go's path.Match, without character classes. `*` does not cross a slash. */
function matches(name: string, pattern: string): boolean {
  const parts = pattern
    .split("*")
    .map((part) => part.replace(/[\\^$.|+()[\]{}]/g, "\\$&").replaceAll("?", "[^/]"));
  return new RegExp(`^${parts.join("[^/]*")}$`).test(name);
}

export const images: DockerCommand = {
  usage: "[OPTIONS] [REPOSITORY[:TAG]]",
  short: "Show the images on this machine",
  flags: ["format=", "quiet,q", "all,a", "no-trunc", "filter,f=", "digests", "+tree!"],
  run(flags, { dockerd }): ToolOutput {
    const [wanted] = flags.args;
    const isSelected = ({ repository, tag }: ImageRow): boolean =>
      wanted === undefined || wanted === repository || wanted === `${repository}:${tag}`;
    const notDated = (): never => {
      throw new NotModelledError("docker images --filter before or since (images have no creation time)");
    };
    const matchers: FilterTable<ImageRow> = {
      dangling: (_, value) => !isOn(value),
      label: () => false,
      before: notDated,
      since: notDated,
      reference: ({ repository, tag }, value) =>
        [repository, `${repository}:${tag}`].some((name) => matches(name, value)),
    };
    const { isNewer } = dockerd.fabric.profile.texts;
    const filter = filterOf(flags, matchers, { dangling: booleanFilter("dangling", isNewer) });
    const rows = imageRows(dockerd).filter(isSelected).filter(filter);
    const format = flags.get("format");
    const columns = imageColumns(flags.on("no-trunc"));
    const shown =
      flags.on("quiet") && format === "" ? ["ID"] : flags.on("digests") ? WITH_DIGEST : DEFAULT_COLUMNS;
    return ok(listing({ columns, shown, raw: RAW, struct: "formatter.imageContext" }, rows, flags));
  },
};

export const tag: DockerCommand = {
  usage: "SOURCE_IMAGE[:TAG] TARGET_IMAGE[:TAG]",
  short: "Give an image another name",
  flags: [],
  run(flags, { dockerd }): ToolOutput {
    const [source, target] = flags.args;
    if (!REFERENCE.test(target))
      throw new UsageError(
        `Error parsing reference: "${target}" is not a valid repository/tag: invalid reference format`,
        1,
      );
    const image = dockerd.findImage(source);
    if (image === null) throw new DockerError(`No such image: ${withTag(source)}`);
    dockerd.tags.set(withTag(target), image);
    dockerd.events.add("image", "tag", `sha256:${image.id}`, [["name", withTag(target)]]);
    return ok("");
  },
};

export const rmi: DockerCommand = {
  usage: "[OPTIONS] IMAGE [IMAGE...]",
  short: "Delete image tags",
  flags: ["force,f", "no-prune", "+platform=!"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const output = yield* forEachName(flags.args, (name) => {
      const reference = withTag(name);
      const tagged = dockerd.tags.get(reference);
      if (tagged !== undefined) {
        dockerd.tags.delete(reference);
        dockerd.events.add("image", "untag", `sha256:${tagged.id}`, [["name", `sha256:${tagged.id}`]]);
        return `Untagged: ${reference}`;
      }
      if (dockerd.findImage(name) !== null) throw new NotModelledError("docker rmi of an image's last tag");
      throw new NoSuchObjectError("image", name);
    });
    // With --force, a missing image is reported but does not fail the command.
    return flags.on("force") ? { ...output, status: 0 } : output;
  },
};

export const pull: DockerCommand = {
  usage: "[OPTIONS] NAME[:TAG|@DIGEST]",
  short: "Fetch an image from the lab's registry",
  flags: ["quiet,q", "platform=", "all-tags,a!", "disable-content-trust"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const [name] = flags.args;
    const reference = withTag(name);
    const [repository, tag] = [reference.replace(/:[^:/]*$/, ""), reference.replace(/^.*:/, "")];
    const official = repository.includes("/") ? repository : `library/${repository}`;
    const full = /^[^/]+[.:][^/]*\//.test(reference) ? reference : `docker.io/${official}:${tag}`;
    yield* dockerd.registry.reach();
    const image = dockerd.findImage(name);
    if (image === null)
      return failed(`Error response from daemon: ${pullDenied(repository)}\n${imageHint(name)}`);
    const isNew = !dockerd.hasImage(name);
    if (isNew) dockerd.tags.set(reference, image);
    dockerd.events.add("image", "pull", reference, [["name", repository]]);
    if (flags.on("quiet")) return ok(`${full}\n`);
    const assumed = reference === name ? "" : `Using default tag: ${tag}\n`;
    const status = isNew ? "Downloaded newer image for" : "Image is up to date for";
    return ok(`${assumed}${tag}: Pulling from ${official}\nStatus: ${status} ${reference}\n${full}\n`);
  },
};
