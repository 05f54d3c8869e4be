/** kubectl 1.34 on a node of a cluster. It changes the cluster's objects directly, once the control plane has answered. */

import { parseDocument, stringify } from "yaml";
import type { Coroutine } from "../../host/process.ts";
import { kindOf, qualified, referenceOf } from "../../kube/api/kinds.ts";
import { FieldError, isMapping, sortedJson } from "../../kube/api/manifest.ts";
import { MAX_REPLICAS } from "../../kube/api/settings.ts";
import { clusterOf, isWorkload } from "../../kube/cluster.ts";
import { SYSTEM_NAMESPACES } from "../../kube/control/system-objects.ts";
import { TemplateError } from "../../swarm/go-template/errors.ts";
import { executeTemplate } from "../../swarm/go-template/template.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Tool, ToolOutput } from "../command/tool.ts";
import { CommandLine, forEachManifest, type Invocation, pairsOf, targetsOf } from "./arguments.ts";
import { applyObject, awaitDeletion, patchObject, settle } from "./change.ts";
import { exec, logs } from "./containers.ts";
import { create, expose, run } from "./create.ts";
import { cordon, drain } from "./drain.ts";
import { jsonPath } from "./json-path.ts";
import { withStatus } from "./objects.ts";
import { rollout, set } from "./rollout.ts";
import { tableOf } from "./tables.ts";

/** A verb returns its output. */
type Verb = (invocation: Invocation, words: readonly string[]) => string | Coroutine<string | ToolOutput>;

export const NO_SERVER = "The connection to the server localhost:8080 was refused";

function* apply(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const { line, cluster } = invocation;
  if (words.length > 0 || line.value("filename") === undefined)
    throw new UsageError("error: name each manifest with -f");
  let text = "";
  forEachManifest(invocation, (object, given) => {
    text += `${referenceOf(object)} ${applyObject(cluster, object, given)}\n`;
  });
  yield* settle(invocation);
  return text;
}

function* remove(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const { line, cluster, errors } = invocation;
  const { objects, named } = targetsOf(invocation, words);
  if (named === 0 && errors.length === 0 && !line.isOn("all") && line.value("selector") === undefined)
    throw new UsageError("error: name the objects to delete, or use -l or --all");
  const given = line.count("grace-period");
  const graceSec = line.isOn("force") ? (given ?? 0) : given === 0 ? 1 : given;
  // The pods of a workload or a namespace end in the background.
  const awaited = cluster.pods.filter(
    ({ object }) => objects.includes(object) && line.value("wait") !== "false",
  );
  let text = "";
  for (const object of objects) {
    const { kind, metadata } = object;
    const subject = `${qualified(kind, kindOf(object))} "${metadata.name}"`;
    if (kind === "Node") throw new NotModelledError("kubectl delete node");
    if (kind === "Namespace" && SYSTEM_NAMESPACES.includes(metadata.name)) {
      errors.push(`Error from server (Forbidden): the ${subject} cannot be deleted`);
      continue;
    }
    if (cluster.find(object) !== undefined) cluster.delete(object, graceSec);
    text += `${subject} ${graceSec === 0 ? "force " : ""}deleted${metadata.namespace === undefined ? "" : ` from ${metadata.namespace} namespace`}\n`;
  }
  yield* awaitDeletion(invocation, awaited);
  return text || (errors.length === 0 && !line.isOn("ignore-not-found") ? "No resources found\n" : "");
}

function* scale(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const replicas = invocation.line.count("replicas");
  if (replicas === undefined || replicas > MAX_REPLICAS)
    throw new UsageError(`error: give --replicas=COUNT, from 0 to ${MAX_REPLICAS}`);
  let text = "";
  for (const object of targetsOf(invocation, words).objects)
    if (isWorkload(object) && object.kind !== "DaemonSet") {
      object.spec.replicas = replicas;
      text += `${referenceOf(object)} scaled\n`;
    } else invocation.errors.push(`error: ${referenceOf(object)} cannot be scaled`);
  yield* settle(invocation);
  return text;
}

function* patch(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const { line, cluster } = invocation;
  const type = line.value("type") ?? "strategic";
  if (type !== "strategic" && type !== "merge") throw new NotModelledError(`kubectl patch --type ${type}`);
  const document = parseDocument(line.value("patch") ?? "", { logLevel: "error" });
  const change: unknown = document.errors.length === 0 ? document.toJS() : null;
  if (!isMapping(change))
    throw new UsageError(`error: give a mapping with -p, such as '{"spec":{"type":"NodePort"}}'`);
  let text = "";
  for (const object of targetsOf(invocation, words).objects) {
    const isChanged = patchObject(cluster, object, change, type === "strategic");
    text += `${referenceOf(object)} patched${isChanged ? "" : " (no change)"}\n`;
  }
  yield* settle(invocation);
  return text;
}

/** `kubectl label` and `kubectl annotate`. */
function* mark(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const { line, cluster, errors } = invocation;
  const [verb] = line.words;
  const field = verb === "label" ? "labels" : "annotations";
  const added = pairsOf(words.filter((word) => word.includes("=")));
  const removed = words.filter((word) => /^[^=]+-$/.test(word)).map((word) => [word.slice(0, -1), null]);
  const changes = { ...added, ...Object.fromEntries(removed) };
  const { objects, named } = targetsOf(
    invocation,
    words.filter((word) => !/=|-$/.test(word)),
  );
  if (Object.keys(changes).length === 0 || (named === 0 && !line.isOn("all") && !line.isOn("selector")))
    throw new UsageError(`error: use kubectl ${verb} TYPE NAME KEY=VALUE`);
  let text = "";
  for (const object of objects) {
    const taken = Object.entries(object.metadata[field] ?? {}).find(
      ([key, value]) => (added[key] ?? value) !== value,
    );
    if (taken !== undefined && !line.isOn("overwrite"))
      errors.push(
        verb === "label"
          ? `error: '${taken[0]}' already has a value (${taken[1]}), and --overwrite is false`
          : `error: --overwrite is false but found the following declared annotation(s): '${taken[0]}' already has a value (${taken[1]})`,
      );
    else {
      const isChanged = patchObject(cluster, object, { metadata: { [field]: changes } });
      const labeled = `${isChanged ? (removed.length > 0 ? "un" : "") : "not "}labeled`;
      text += `${referenceOf(object)} ${verb === "label" ? labeled : "annotated"}\n`;
    }
  }
  yield* settle(invocation);
  return text;
}

/** The formats of `-o` that print an object's fields. */
const PRINTERS = new Map<string, (json: string, template: string) => string>([
  ["json", (json) => `${json}\n`],
  ["yaml", (json) => stringify(JSON.parse(json), { indentSeq: false, lineWidth: 0, version: "1.1" })],
  ["jsonpath", (json, template) => jsonPath(template, JSON.parse(json))],
  ["go-template", (json, template) => executeTemplate(template, JSON.parse(json))],
]);

function get(invocation: Invocation, words: readonly string[]): string {
  const { line, cluster, context, errors } = invocation;
  const { kinds, objects, named } = targetsOf(invocation, words);
  const [, format, template] = /^([^=]*)=?(.*)$/s.exec(line.value("output") ?? "")!;
  if (format === "name") return objects.map((object) => `${referenceOf(object)}\n`).join("");
  const print = PRINTERS.get(format);
  if (print !== undefined) {
    const items = objects.map((object) => withStatus(cluster, object));
    if (named === 1 && items.length === 0) return "";
    const json = sortedJson(
      named === 1 ? items[0] : { apiVersion: "v1", items, kind: "List", metadata: { resourceVersion: "" } },
      4,
    );
    return print(json, template);
  }
  if (format !== "" && format !== "wide")
    throw new NotModelledError(
      `kubectl get -o ${format}; available: wide, name, ${[...PRINTERS.keys()].join(", ")}`,
    );
  const showsNamespace = line.isOn("all-namespaces");
  if (objects.length + errors.length === 0 && !line.isOn("ignore-not-found"))
    (context.printError ?? context.print)(
      `No resources found${showsNamespace || !kinds[0].isNamespaced ? "" : ` in ${line.namespace} namespace.`}\n`,
    );
  const showsKind = new Set(kinds).size > 1;
  return groupBy(objects, ({ kind }) => kind)
    .map((group) => tableOf(invocation, group, showsKind))
    .join(line.isOn("no-headers") ? "" : "\n");
}

const VERBS: Readonly<Record<string, Verb>> = {
  apply,
  delete: remove,
  get,
  scale,
  exec,
  patch,
  create,
  expose,
  run,
  label: mark,
  annotate: mark,
  logs,
  set,
  rollout,
  cordon,
  uncordon: cordon,
  drain,
};

export const VERB_NAMES: readonly string[] = Object.keys(VERBS);

export const kubectl: Tool<CommandLine, ToolOutput> = {
  name: "kubectl",
  isUnbuffered: true,
  parse: (argv) => new CommandLine(argv),
  *run(line, context) {
    const [name, ...words] = line.words;
    const available = VERB_NAMES.join(", ");
    if (line.unknown.some((flag) => /^(-k|--kustomize)\b/.test(flag)))
      throw new NotModelledError("kubectl -k; save the output of a real `kubectl kustomize`, and use -f");
    if (line.unknown.length > 0 && (name === undefined || VERB_NAMES.includes(name)))
      throw new NotModelledError(
        ["kubectl", ...line.words.slice(0, name === "create" ? 2 : 1), line.unknown[0]].join(" "),
      );
    if (name === undefined) throw new UsageError(`error: name a command: ${available}`);
    const cluster = clusterOf(context.machine);
    if (cluster === null) throw new UsageError(`${NO_SERVER} - did you specify the right host or port?`);
    if (!VERB_NAMES.includes(name)) throw new NotModelledError(`kubectl ${name}; available: ${available}`);
    const { plane } = cluster;
    const problem =
      plane.request && (yield* plane.request(context.process, cluster.nodeOf(context.machine.name)!));
    if (problem) return { stdout: "", stderr: `Unable to connect to the server: ${problem}\n`, status: 1 };
    const errors: string[] = [];
    try {
      const started = VERBS[name]({ line, cluster, context, errors }, words);
      const result = typeof started === "string" ? started : yield* started;
      if (typeof result !== "string") return result;
      return {
        stdout: result,
        stderr: errors.map((error) => `${error}\n`).join(""),
        status: errors.length > 0 ? 1 : 0,
      };
    } catch (error) {
      if (error instanceof TemplateError) throw new UsageError(`error: ${error.message}`);
      throw error instanceof FieldError ? new UsageError(`error: ${error.text}`) : error;
    }
  },
};
