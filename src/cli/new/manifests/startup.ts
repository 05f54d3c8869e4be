/** Finds what pods wait for before they listen: time, which the lab lets pass, and servers that may be missing. */
import {
  awaitedIn,
  type Call,
  callsIn,
  callText,
  isLoopback,
  sleepSecOf,
} from "../../../host/images/start-script.ts";
import { containersOf } from "../../../kube/api/pod.ts";
import type { ContainerSpec } from "../../../kube/api/schema.ts";
import { variablesOf } from "../../../kube/node/environment.ts";
import { dictOf, textsOf } from "../../../userland/docker/stack/normalise.ts";
import { builtInImage } from "../images.ts";
import type { Section } from "../plan.ts";
import { type Application, type Template, titleOf } from "./application.ts";

const lineOf = ({ command = [], args = [] }: ContainerSpec): string => [...command, ...args].join(" ");

/** The name of a Service, or of one of its pods, resolves. */
function isDefined({ store }: Application, { owner }: Template, { host, port }: Call): boolean {
  if (/^kubernetes(?:\.default\b|$)/.test(host)) return true;
  const labels = host.replace(/\.svc(?:\..*)?$|\.$/, "").split(".");
  return [labels, labels.slice(1)].some(([name = "", namespace = owner.metadata.namespace]) => {
    const spec = store.get("Service", namespace, name)?.spec;
    if (spec === undefined) return false;
    const hasAnyPort = spec.clusterIP === "None" || spec.type === "ExternalName";
    return port === null || hasAnyPort || (spec.ports ?? []).some((one) => one.port === port);
  });
}

/** The lab skips init containers and the commands of unknown images, so their pods start without these servers. */
export function doubtWaits(app: Application): void {
  for (const pod of app.templates) {
    const { containers, initContainers = [] } = pod.spec;
    const skipped = [
      ...initContainers.filter(({ restartPolicy }) => restartPolicy !== "Always"),
      ...containers.filter(({ image }) => builtInImage(image)?.closed !== false),
    ];
    const calls = skipped.flatMap((one) => awaitedIn(lineOf(one), variablesOf(one)));
    for (const server of new Set(calls.filter((call) => !isDefined(app, pod, call)).map(callText)))
      app.doubt(
        "skipped",
        `${titleOf(pod.owner)} waits for ${server}, which no Service provides, so its real pods may never start`,
        "add that Service, or delete this entry if the server exists elsewhere",
      );
  }
}

/** An `exec` probe passes in the lab, even if it calls another host or a port that its pod does not name. */
export function doubtProbes(app: Application): void {
  for (const { owner, spec } of app.templates) {
    const containers = containersOf(spec);
    const settings = JSON.stringify(
      containers.map(({ image, ports, env, command, args }) => [
        builtInImage(image)?.tcp,
        ports,
        env,
        command,
        args,
      ]),
    );
    const namesPorts = containers.some(({ ports }) => ports?.length);
    const isOwn = (call: Call): boolean =>
      isLoopback(call) &&
      (call.port === null || !namesPorts || new RegExp(`\\b${call.port}\\b`).test(settings));
    const calls = containers.flatMap((one) =>
      [one.startupProbe, one.readinessProbe, one.livenessProbe].flatMap((probe) =>
        callsIn(textsOf(dictOf(dictOf(probe).exec).command).join(" "), variablesOf(one)),
      ),
    );
    for (const server of new Set(calls.filter((call) => !isOwn(call)).map(callText)))
      app.doubt(
        "skipped",
        `a probe of ${titleOf(owner)} calls ${server}, but the lab lets it pass without that call`,
        "delete this entry if that server answers the pod",
      );
  }
}

/** Without a probe, a pod is ready while its script still sleeps. */
export function startupWait({ templates }: Application): Section[] {
  const containers = templates.flatMap(({ spec }) => spec.containers);
  const seconds = Math.max(0, ...containers.map((one) => sleepSecOf(lineOf(one))));
  if (seconds === 0) return [];
  const steps = [{ machine: "lab", command: `wait ${seconds + 1}s` }];
  return [{ text: "A pod's script sleeps before its server starts.", steps }];
}
