/** `kubectl create`, `expose` and `run`, which write an object from their flags. */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { programOf, startsServer } from "../../host/images/image-spec.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { kindOf, qualified, referenceOf } from "../../kube/api/kinds.ts";
import { readObject } from "../../kube/api/manifest.ts";
import type { Pod } from "../../kube/api/pod.ts";
import type { KubeObject, Objects, Service } from "../../kube/api/schema.ts";
import type { Labels } from "../../kube/api/selector.ts";
import { isWorkload } from "../../kube/cluster.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { ToolOutput } from "../command/tool.ts";
import { type CommandLine, forEachManifest, type Invocation, pairsOf, targetsOf } from "./arguments.ts";
import { applyObject, settle } from "./change.ts";
import { containerOf, runIn } from "./containers.ts";

/** Stores a new object, and returns the line to print. */
function add({ cluster, errors, line }: Invocation, object: KubeObject, verb = "created"): string {
  if (line.value("output") !== undefined)
    throw new NotModelledError(`kubectl ${line.words[0]} -o; use kubectl get`);
  const kind = kindOf(object);
  if (kind.isNamespaced) object.metadata.namespace ??= line.namespace;
  if (cluster.find(object) !== undefined) {
    errors.push(
      `Error from server (AlreadyExists): ${qualified(kind.plural, kind)} "${object.metadata.name}" already exists`,
    );
    return "";
  }
  applyObject(cluster, object, {});
  return `${referenceOf(object)} ${verb}\n`;
}

const labelsOf = (text: string | undefined): Labels | undefined =>
  text ? pairsOf(text.split(",")) : undefined;

function containerFlags(line: CommandLine): { image: string; ports: object[] | undefined } {
  const [images, containerPort] = [line.values("image"), line.count("port")];
  if (images.length !== 1) throw new UsageError("error: name one image with --image");
  return { image: images[0], ports: containerPort === undefined ? undefined : [{ containerPort }] };
}

function generated(line: CommandLine, [type, name]: readonly string[]): object {
  if (type !== undefined && !["deployment", "deploy", "namespace", "ns"].includes(type))
    throw new NotModelledError(`kubectl create ${type}; available: deployment, namespace, -f`);
  if (name === undefined)
    throw new UsageError("error: use kubectl create deployment NAME, namespace NAME or -f FILE");
  if (type[0] === "n") return { apiVersion: "v1", kind: "Namespace", metadata: { name } };
  const labels = { app: name };
  const flags = containerFlags(line);
  const container = {
    ...flags,
    name: flags.image.replace(/^.*\/|[:@].*/g, "").replace(/[_.]/g, "-"),
    command: line.command.length > 0 ? line.command : undefined,
  };
  const template = { metadata: { labels }, spec: { containers: [container] } };
  const spec = { replicas: line.count("replicas"), selector: { matchLabels: labels }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name, labels }, spec };
}

export function* create(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  let text = "";
  if (invocation.line.value("filename") === undefined)
    text = add(invocation, readObject(generated(invocation.line, words)));
  else
    forEachManifest(invocation, (object) => {
      text += add(invocation, object);
    });
  yield* settle(invocation);
  return text;
}

/** Returns the selector and the ports that a Service for an object has by default. */
function exposureOf(object: KubeObject): Pick<Service["spec"], "selector" | "ports"> {
  if (object.kind === "Service") return (object as Service).spec;
  if (object.kind !== "Pod" && !isWorkload(object))
    throw new UsageError(`error: cannot expose a ${object.kind}`);
  const { containers } = isWorkload(object) ? object.spec.template.spec : (object as Objects["Pod"]).spec;
  return {
    selector: isWorkload(object) ? object.spec.selector.matchLabels : (object as KubeObject).metadata.labels,
    ports: containers.flatMap(({ ports = [] }) =>
      ports.map(({ containerPort: port, protocol }) => ({ port, protocol })),
    ),
  };
}

function serviceFor(line: CommandLine, object: KubeObject): KubeObject {
  const { selector: own, ports: declared = [] } = exposureOf(object);
  const selector = labelsOf(line.value("selector")) ?? own;
  if (selector === undefined)
    throw new UsageError(`error: ${referenceOf(object)} has no labels to select; give --selector`);
  const [port, target] = [line.count("port"), line.value("target-port")];
  const ports =
    port === undefined ? declared : [{ port, protocol: declared.find((one) => one.port === port)?.protocol }];
  if (ports.length === 0 && line.value("cluster-ip") !== "None")
    throw new UsageError(`error: ${referenceOf(object)} declares no port; give --port`);
  const { name, namespace, labels } = object.metadata;
  return readObject({
    apiVersion: "v1",
    kind: "Service",
    metadata: {
      name: line.value("name") ?? name,
      namespace,
      labels: labelsOf(line.value("labels")) ?? labels,
    },
    spec: {
      type: line.value("type"),
      selector,
      ports: ports.map((one, i) => ({
        name: ports.length > 1 ? `port-${i + 1}` : undefined,
        port: one.port,
        protocol: line.value("protocol") ?? one.protocol,
        targetPort: Number(target) || target,
      })),
      clusterIP: line.value("cluster-ip"),
      externalIPs: line.value("external-ip")?.split(","),
      loadBalancerIP: line.value("load-balancer-ip"),
      sessionAffinity: line.value("session-affinity"),
    },
  });
}

export function* expose(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const services = targetsOf(invocation, words, "").objects.map((object) =>
    serviceFor(invocation.line, object),
  );
  const text = services.map((service) => add(invocation, service, "exposed")).join("");
  yield* settle(invocation);
  return text;
}

/** Runs the main program of a new pod with the user's streams. */
function* attach(invocation: Invocation, pod: Pod): Coroutine<ToolOutput> {
  const { line, cluster } = invocation;
  const ended = new WaitQueue();
  let status = 1;
  pod.attached = function* () {
    yield* waitFor(ended);
    pod.attached = null;
    return status;
  };
  try {
    yield* settle(invocation);
    const container = containerOf(invocation, [pod.name]);
    const { options, isRunning } = container;
    if (isRunning && startsServer(options.spec, options.cmdline))
      throw new NotModelledError("kubectl run -i with a server; omit -i");
    const output = yield* runIn(
      invocation,
      container,
      isRunning ? programOf(options.spec, options.cmdline) : [],
    );
    status = output.status;
    const deleted =
      line.isOn("rm") && !line.isOn("quiet")
        ? `pod "${pod.name}" deleted from ${pod.namespace} namespace\n`
        : "";
    const failed = status === 0 ? "" : `pod ${pod.namespace}/${pod.name} terminated (Error)\n`;
    // The last segments of its connections leave before the pod's interface goes.
    yield* settle(invocation);
    return { status, stdout: output.stdout + deleted, stderr: output.stderr + failed };
  } finally {
    ended.wake();
    if (line.isOn("rm") && cluster.pods.includes(pod)) cluster.delete(pod.object, 0);
    cluster.sync();
  }
}

export function* run(
  invocation: Invocation,
  [name, ...rest]: readonly string[],
): Coroutine<string | ToolOutput> {
  const { line, cluster, errors } = invocation;
  if (name === undefined) throw new UsageError("error: name the pod: kubectl run NAME --image=IMAGE");
  const stdin = line.isOn("stdin");
  if (line.isOn("rm") && !stdin) throw new UsageError("error: --rm needs -i");
  if (line.value("replicas") !== undefined)
    throw new UsageError("error: for --replicas, use kubectl create deployment");
  const container = {
    name,
    ...containerFlags(line),
    [line.isOn("command") ? "command" : "args"]: [...rest, ...line.command],
    env: Object.entries(pairsOf(line.values("env"))).map(([key, value]) => ({ name: key, value })),
    stdin,
  };
  const object = readObject({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, labels: labelsOf(line.value("labels")) ?? { run: name } },
    spec: { containers: [container], restartPolicy: line.value("restart") },
  });
  const objects = line.isOn("expose") ? [serviceFor(line, object), object] : [object];
  const text = objects.map((one) => add(invocation, one)).join("");
  if (stdin && errors.length === 0) return yield* attach(invocation, cluster.podOf(object)!);
  yield* settle(invocation);
  return text;
}
