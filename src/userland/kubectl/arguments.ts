/** The command line of kubectl, and the objects that it names. */

import { WorkingFiles } from "../../host/fs/working-files.ts";
import { KINDS, type Kind, kindOf, qualified } from "../../kube/api/kinds.ts";
import { FieldError, type Manifest, parseManifests } from "../../kube/api/manifest.ts";
import type { KubeObject } from "../../kube/api/schema.ts";
import { matches, parseSelector } from "../../kube/api/selector.ts";
import type { Cluster } from "../../kube/cluster.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { ToolContext } from "../command/tool.ts";
import { objectsOf } from "./objects.ts";

/** `NAME[,SHORT][=]`. With `=`, the flag needs a value. The last line has those that change nothing in a lab. */
const FLAGS = `namespace,n= all-namespaces,A filename,f= recursive,R selector,l= output,o= no-headers all
  grace-period= force wait ignore-not-found replicas= container,c= stdin,i patch,p= type= overwrite
  image= port= target-port= name= protocol= labels= env= restart= rm command expose external-ip= load-balancer-ip=
  cluster-ip= session-affinity= tail= ignore-daemonsets delete-emptydir-data disable-eviction
  image-pull-policy= tty,t quiet,q validate server-side force-conflicts save-config timeout= request-timeout= kubeconfig= context=`
  .split(/\s+/)
  .map((spec) => {
    const [name, short] = spec.replace("=", "").split(",");
    return { name, short, hasValue: spec.endsWith("=") };
  });

export class CommandLine {
  readonly words: string[] = [];
  /** The words after `--`. */
  command: readonly string[] = [];
  private readonly flags: (readonly [string, string])[] = [];

  /** The flags that are not modelled. They are reported after an unknown command. */
  readonly unknown: string[] = [];

  /** Throws UsageError. */
  constructor(argv: readonly string[]) {
    const rest = [...argv];
    for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
      if (word === "--") this.command = rest.splice(0);
      else if (/^-./.test(word)) this.addFlag(word, rest);
      else this.words.push(word);
    }
  }

  private addFlag(word: string, rest: string[]): void {
    const [, long, letter, tail] = /^(?:--([^=]*)|-(.))(.*)$/s.exec(word)!;
    const flag = FLAGS.find(({ name, short }) => (long === undefined ? short === letter : name === long));
    if (flag === undefined) {
      this.unknown.push(word);
      return;
    }
    const isAttached = tail.startsWith("=") || (flag.hasValue && tail !== "");
    const value = isAttached ? tail.replace(/^=/, "") : flag.hasValue ? rest.shift() : "true";
    if (value === undefined) throw new UsageError(`error: flag needs an argument: ${word}`);
    const isLabels = letter === "l" && ["run", "expose"].includes(this.words[0]);
    this.flags.push([isLabels ? "labels" : flag.name, value]);
    if (!isAttached && tail !== "") rest.unshift(`-${tail}`);
  }

  values(name: string): string[] {
    return this.flags.flatMap(([other, value]) => (other === name ? [value] : []));
  }

  value(name: string): string | undefined {
    return this.values(name).at(-1);
  }

  isOn(name: string): boolean {
    return (this.value(name) ?? "false") !== "false";
  }

  /** Returns a flag's value as a whole number. Throws UsageError. */
  count(name: string): number | undefined {
    const text = this.value(name);
    if (text !== undefined && !/^\d+$/.test(text))
      throw new UsageError(`error: --${name} needs a whole number, found "${text}"`);
    return text === undefined ? undefined : Number(text);
  }

  get namespace(): string {
    return this.value("namespace") ?? "default";
  }
}

/** One run of kubectl. It goes on after an error with one object, and then exits with status 1. */
export interface Invocation {
  readonly line: CommandLine;
  readonly cluster: Cluster;
  readonly context: ToolContext;
  readonly errors: string[];
}

/** Returns the names and texts of the manifests at a path. */
function filesAt(path: string, invocation: Invocation): [string, string][] {
  const { context, line } = invocation;
  const { files } = context;
  if (path === "-") return [["STDIN", context.stdin]];
  if (/^https?:/.test(path))
    throw new NotModelledError(`kubectl -f with a URL; save ${path} next to the lab file`);
  if (files instanceof WorkingFiles && files.hasDirectory(path))
    return files
      .entriesOf(path)
      .filter((name) => (name.endsWith("/") ? line.isOn("recursive") : /\.(?:ya?ml|json)$/.test(name)))
      .flatMap((name) => filesAt(`${path.replace(/\/$/, "")}/${name}`, invocation));
  const text = files.get(path);
  if (text === undefined) throw new UsageError(`error: the path "${path}" does not exist`);
  return [[path, text]];
}

function inNamespace(manifest: Manifest, line: CommandLine): KubeObject {
  const object = manifest.read();
  const { metadata } = object;
  const given = line.value("namespace");
  if (!kindOf(object).isNamespaced) metadata.namespace = undefined;
  else if ((metadata.namespace ??= line.namespace) !== given && given !== undefined)
    throw new FieldError("metadata.namespace", `"${metadata.namespace}" differs from --namespace ${given}`);
  return object;
}

/** Calls `use` for each object of the flags `-f`. A FieldError is reported with its file and line. */
export function forEachManifest(
  invocation: Invocation,
  use: (object: KubeObject, given: unknown) => void,
): void {
  const { line, errors } = invocation;
  const parsed = line
    .values("filename")
    .flatMap((path) => filesAt(path, invocation))
    .flatMap<Manifest | string>(([name, text]) => parseManifests(name, text));
  if (parsed.length === 0) throw new UsageError(`error: no objects passed to ${line.words[0]}`);
  for (const manifest of parsed)
    if (typeof manifest === "string") errors.push(`error: ${manifest}`);
    else
      try {
        use(inNamespace(manifest, line), manifest.given);
      } catch (error) {
        if (!(error instanceof FieldError)) throw error;
        errors.push(`error: ${manifest.describe(error)}`);
      }
}

/** Parses words of the form `KEY=VALUE`. Throws UsageError. */
export const pairsOf = (words: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    words.map((word) => {
      const pair = /^([^=]+)=(.*)$/s.exec(word);
      if (pair === null) throw new UsageError(`error: expected KEY=VALUE, found "${word}"`);
      return pair.slice(1);
    }),
  );

const ALL = "pods,services,daemonsets,deployments,replicasets,statefulsets";

function kindNamed(word: string, cluster: Cluster): Kind {
  const found = [...KINDS, ...cluster.store.list().map(kindOf)].find((kind) =>
    [kind.kind, kind.plural, kind.short].some(
      (name) => name !== "" && [name.toLowerCase(), qualified(name, kind)].includes(word.toLowerCase()),
    ),
  );
  if (found === undefined) throw new UsageError(`error: the server doesn't have a resource type "${word}"`);
  return found;
}

export interface Targets {
  readonly kinds: readonly Kind[];
  readonly objects: readonly KubeObject[];
  /** The number of objects that were given by name. */
  readonly named: number;
}

/** Returns the objects of `TYPE[,TYPE] [NAME...]`, `TYPE/NAME...` or `-f`. A missing one is reported. */
export function targetsOf(
  invocation: Invocation,
  words: readonly string[],
  filter = invocation.line.value("selector") ?? "",
): Targets {
  const { line, cluster, errors } = invocation;
  const wanted: [Kind, string | undefined, string | null][] = [];
  if (line.value("filename") !== undefined)
    forEachManifest(invocation, (object) =>
      wanted.push([kindOf(object), object.metadata.namespace, object.metadata.name]),
    );
  else if (words.length === 0)
    throw new UsageError(`error: name the type of resource, as in \`kubectl ${line.words[0]} pods\``);
  else {
    const [types, ...names] = words;
    const pairs = types.includes("/")
      ? words.map((word) => word.split("/"))
      : types
          .replace(/^all$/, ALL)
          .split(",")
          .flatMap((type) => (names.length === 0 ? [[type]] : names.map((name) => [type, name])));
    for (const [type, name = null] of pairs)
      wanted.push([kindNamed(type, cluster), line.isOn("all-namespaces") ? undefined : line.namespace, name]);
  }
  const selector = parseSelector(filter);
  if (selector === null)
    throw new NotModelledError(`the selector "${line.value("selector")}"; use one such as app=web,tier!=db`);
  const objects = wanted.flatMap(([kind, namespace, name]) => {
    const found = objectsOf(cluster, kind).filter(
      ({ metadata }) =>
        (name ?? metadata.name) === metadata.name &&
        (!kind.isNamespaced || (namespace ?? metadata.namespace) === metadata.namespace),
    );
    if (name !== null && found.length === 0 && !line.isOn("ignore-not-found"))
      errors.push(`Error from server (NotFound): ${qualified(kind.plural, kind)} "${name}" not found`);
    return found.filter(({ metadata }) => matches(selector, metadata.labels));
  });
  return {
    kinds: wanted.map(([kind]) => kind),
    objects,
    named: wanted.filter(([, , name]) => name !== null).length,
  };
}
