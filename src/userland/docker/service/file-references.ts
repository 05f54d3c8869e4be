/** Parses `--secret` and `--config` (cli/opts/secret.go, config.go; cli/command/service/parse.go). */

import type { Coroutine } from "../../../host/process.ts";
import type { FileReference } from "../../../swarm/api/container-settings.ts";
import type { ControlApi, FileKind } from "../../../swarm/manager/control-api.ts";
import { UsageError } from "../../../util/errors.ts";
import { keyValue } from "../../command/key-value.ts";
import { csvFields, goInteger } from "../opts/flag-values.ts";
import type { Flags, Reject } from "../opts/flags.ts";

/** A reference to a secret or config whose ID is not resolved yet. */
export type UnresolvedFile = Omit<FileReference, "id">;

const MODE = 0o444;

/** Parses `NAME` or `source=NAME,target=FILE,uid=0,gid=0,mode=0400`. */
function parseReference(text: string, kind: FileKind, reject: Reject): UnresolvedFile {
  const fields = csvFields(text, reject);
  if (fields.length === 1 && !fields[0].includes("="))
    return { name: fields[0], target: fields[0], uid: "0", gid: "0", mode: MODE };
  const found = { source: "", target: "", uid: "0", gid: "0", mode: MODE };
  for (const field of fields) {
    const [typed, value] = keyValue(field);
    if (value === undefined) throw reject(`invalid field '${field}' must be a key=value pair`);
    const key = typed.toLowerCase();
    if (key === "source" || key === "src") found.source = value;
    else if (key === "target" || key === "uid" || key === "gid") found[key] = value;
    else if (key !== "mode") throw reject(`invalid field in ${kind} request: ${key}`);
    else {
      const mode = goInteger(value);
      if (mode === null)
        throw reject(`invalid mode specified: strconv.ParseUint: parsing "${value}": invalid syntax`);
      found.mode = mode;
    }
  }
  if (found.source === "") throw reject("source is required");
  const { source, ...rest } = found;
  return { name: source, ...rest, target: found.target || source };
}

/**
 * Resolves references against the swarm's secrets or configs. Throws UsageError with the client's message.
 */
function* resolveFiles(
  kind: FileKind,
  wanted: readonly UnresolvedFile[],
  control: ControlApi,
): Coroutine<FileReference[]> {
  if (wanted.length === 0) return [];
  const targets = new Set<string>();
  for (const { name, target } of wanted) {
    if (targets.has(target)) throw new UsageError(`duplicate ${kind} target for ${name} not allowed`, 1);
    targets.add(target);
  }
  const present = yield* control.listFiles(kind);
  return wanted.map((one) => {
    const found = present.find(({ name }) => name === one.name);
    if (found === undefined) throw new UsageError(`${kind} not found: ${one.name}`, 1);
    return { id: found.id, ...one };
  });
}

/**
 * Returns a service's secrets or configs after applying `--secret`, `--secret-add` and `--secret-rm`, or
 * their config equivalents.
 */
export function* filesFromFlags(
  kind: FileKind,
  flags: Flags,
  old: readonly FileReference[],
  control: ControlApi,
): Coroutine<FileReference[]> {
  const removed = flags.list(`${kind}-rm`);
  const wanted = [kind, `${kind}-add`].flatMap((option) =>
    flags.list(option).map((text) => parseReference(text, kind, flags.rejecter(option, text))),
  );
  return [
    ...old.filter(({ name }) => !removed.includes(name)),
    ...(yield* resolveFiles(kind, wanted, control)),
  ];
}
