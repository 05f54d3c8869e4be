/** Secrets and configs of a stack (cli/compose/convert: Secrets, Configs; cli/command/stack/swarm). */

import type { Coroutine } from "../../../host/process.ts";
import type { FileReference } from "../../../swarm/api/container-settings.ts";
import type { FileObject } from "../../../swarm/api/objects.ts";
import type { FileKind, FileSpec } from "../../../swarm/manager/control-api.ts";
import { UsageError } from "../../../util/errors.ts";
import type { DockerContext } from "../command.ts";
import { NAMESPACE_LABEL } from "../inspect/task-spec-json.ts";
import { attempt } from "./attempt.ts";
import type { ComposeFile } from "./compose-file.ts";
import { stackFile } from "./environment.ts";
import { fullNameOf } from "./networks.ts";
import { type Dict, isExternal, labelsOf, listOf } from "./normalise.ts";

const MODE = 0o444;
/** Placeholder content, because the swarm rejects empty secrets and configs. */
const PLACEHOLDER = "\n";

/** Creates the declared secrets or configs, or updates the labels of existing ones. */
export function* deployFiles(
  kind: FileKind,
  stack: string,
  file: ComposeFile,
  context: DockerContext,
): Coroutine<void> {
  const control = context.dockerd.control();
  const section = kind === "secret" ? file.secrets : file.configs;
  const specs = [...section]
    .filter(([, config]) => !isExternal(config))
    .map(([name, config]) => specOf(kind, stack, name, config, file, context));
  const existing = yield* control.listFiles(kind);
  for (const spec of specs) {
    const found = existing.find(({ name }) => name === spec.name);
    if (found !== undefined) {
      yield* attempt(`update ${kind} ${spec.name}`, control.updateFile(kind, found.id, spec));
      continue;
    }
    context.tool.print(`Creating ${kind} ${spec.name}\n`);
    yield* attempt(`create ${kind} ${spec.name}`, control.createFile(kind, spec));
  }
}

function specOf(
  kind: FileKind,
  stack: string,
  name: string,
  config: Dict,
  file: ComposeFile,
  context: DockerContext,
): FileSpec {
  const { driver, driver_opts: options, template_driver: templating } = config;
  const text = (): string =>
    stackFile(String(config.file), `the ${kind} ${name} is empty`, file, context) || PLACEHOLDER;
  return {
    name: fullNameOf(stack, name, config),
    labels: new Map([...labelsOf(config.labels), [NAMESPACE_LABEL, stack]]),
    data: driver === undefined ? text() : "",
    ...(driver === undefined
      ? {}
      : { driver: { name: String(driver), options: new Map(labelsOf(options)) } }),
    ...(templating === undefined ? {} : { templating: String(templating) }),
  };
}

/**
 * Returns a service's secret or config references. Throws UsageError if one is undeclared or does not exist
 * in the swarm.
 */
export function fileReferences(
  kind: FileKind,
  stack: string,
  service: Dict,
  file: ComposeFile,
  existing: readonly FileObject[],
): FileReference[] {
  const section = kind === "secret" ? file.secrets : file.configs;
  const wanted = listOf(kind === "secret" ? service.secrets : service.configs) as readonly Dict[];
  return wanted
    .map(({ source, target, uid, gid, mode }): FileReference => {
      const config = section.get(String(source));
      if (config === undefined)
        throw new UsageError(`undefined ${kind} ${JSON.stringify(String(source))}`, 1);
      const name = fullNameOf(stack, String(source), config);
      const found = existing.find((one) => one.name === name);
      if (found === undefined) throw new UsageError(`${kind} not found: ${name}`, 1);
      return {
        id: found.id,
        name,
        target: String(target ?? source),
        uid: String(uid || "0"),
        gid: String(gid || "0"),
        mode: Number(mode ?? MODE),
      };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
