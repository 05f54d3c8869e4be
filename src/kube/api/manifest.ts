/** Reads manifests: YAML or JSON documents with objects, or with lists of them. */

import { type Document, isMap, isNode, isScalar, LineCounter, parseAllDocuments } from "yaml";
import { nearest } from "../../util/suggestion.ts";
import { aliasProblem, yamlLengthProblem } from "../../util/yaml-limits.ts";
import { withDocumentMarkers, withIndentedContinuations, withoutSource } from "../../util/yaml-text.ts";
import { groupOf, KINDS, kindOf } from "./kinds.ts";
import { type KubeObject, schemaOf } from "./schema.ts";

type Path = readonly PropertyKey[];

/** A field of an object is wrong. The message does not name the field. */
export class FieldError extends Error {
  readonly path: Path;
  /** A string has its keys separated by dots. */
  constructor(path: string | Path, message: string) {
    super(message);
    this.path =
      typeof path === "string" ? path.split(".").map((key) => (/^\d+$/.test(key) ? Number(key) : key)) : path;
  }

  /** The message after the name of the field, such as `spec.ports[0].port is missing`. */
  get text(): string {
    const field = this.path
      .map((key) => (typeof key === "number" ? `[${key}]` : `.${String(key)}`))
      .join("")
      .slice(1);
    return field === ""
      ? this.message
      : `${field}${this.message.startsWith("is ") ? "" : ":"} ${this.message}`;
  }
}

/** An object in a file. */
export interface Manifest {
  /** The object as it is written. */
  readonly given: unknown;
  /** Returns the object with its defaults. Throws FieldError. */
  read(): KubeObject;
  /** Returns the message of an error with the file, the line and the field. */
  describe(error: FieldError): string;
}

export const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Removes the keys without a value, which the API server treats as absent. */
function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (!isMapping(value)) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, inner]) => (inner === null ? [] : [[key, withoutNulls(inner)]])),
  );
}

/** API groups in which every kind is built in, and `extensions`, which was removed. */
const CLOSED_GROUPS = ["", "apps", "batch", "extensions"];

function checkKind({ kind, apiVersion }: Record<string, unknown>): string {
  if (typeof kind !== "string")
    throw new FieldError("kind", "is missing: add a line such as `kind: Service`");
  const known = KINDS.find((other) => other.kind === kind);
  if (typeof apiVersion !== "string")
    throw new FieldError("apiVersion", `is missing: add \`apiVersion: ${known?.apiVersion ?? "v1"}\``);
  const found = kindOf({ kind, apiVersion });
  if (KINDS.includes(found) && [found.apiVersion, "autoscaling/v1"].includes(apiVersion)) return kind;
  if (!KINDS.includes(found) && !CLOSED_GROUPS.includes(groupOf(apiVersion))) return "other";
  const unknown = `no matches for kind "${kind}" in version "${apiVersion}"`;
  if (known !== undefined) throw new FieldError("apiVersion", `${unknown}; use ${known.apiVersion}`);
  const near = nearest(
    kind,
    KINDS.map((other) => other.kind),
  );
  throw new FieldError("kind", near === null ? unknown : `${unknown}; did you mean \`${near}\`?`);
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  int: "an integer",
  number: "a number",
  string: "a string",
  array: "a list",
  boolean: "true or false",
  object: "a mapping",
  record: "a mapping",
};

const valueText = (value: unknown): string =>
  Array.isArray(value) ? "a list" : isMapping(value) ? "a mapping" : JSON.stringify(value);

/** Messages enter lab files and reports, so they do not quote the values below these fields. */
const PRIVATE_FIELD = /^(?:env|args|command|data|stringData|annotations|httpHeaders)$/;

/** Validates an object, and returns it with its defaults. Throws FieldError. */
export function readObject(given: unknown): KubeObject {
  const value = withoutNulls(given);
  if (!isMapping(value))
    throw new FieldError([], `expected an object with apiVersion and kind, found ${valueText(value)}`);
  const { data, error } = schemaOf(checkKind(value)).safeParse(value, {
    error: (problem) => {
      if (problem.input === undefined) return "is missing";
      const found = `found ${valueText(problem.input)}`;
      if (problem.code === "invalid_type") return `expected ${TYPE_NAMES[problem.expected]}, ${found}`;
      if (problem.code === "invalid_value") return `expected ${problem.values.join(" or ")}, ${found}`;
      if (problem.code === "too_big") return `must be at most ${problem.maximum}, ${found}`;
      if (problem.code !== "too_small") return undefined;
      return problem.origin === "number"
        ? `must be at least ${problem.minimum}, ${found}`
        : "must not be empty";
    },
  });
  if (error === undefined) return data;
  // A misspelt field also shows up as a missing one.
  const first = error.issues.find(({ code }) => code === "unrecognized_keys") ?? error.issues[0];
  const isPrivate = first.path.some((key) => PRIVATE_FIELD.test(String(key)));
  throw new FieldError(
    first.code === "unrecognized_keys" ? [...first.path, first.keys[0]] : first.path,
    isPrivate ? first.message.replace(/, found .*/s, "") : first.message,
  );
}

/** Returns the offset of the innermost key or item of `path` that the document has. */
function offsetOf(document: Document, path: Path): number {
  for (let length = path.length; length > 0; length--) {
    const parent = document.getIn(path.slice(0, length - 1), true);
    const node = isMap(parent)
      ? parent.items.find(({ key }) => isScalar(key) && String(key.value) === path[length - 1])?.key
      : document.getIn(path.slice(0, length), true);
    if (isNode(node)) return node.range![0];
  }
  return document.contents?.range?.[0] ?? 0;
}

export const MAX_MANIFEST_OBJECTS = 50_000;

/** Returns the objects of a file, or the message for a file that is not valid YAML or exceeds a limit. */
export function parseManifests(file: string, text: string): Manifest[] | string {
  const tooLong = yamlLengthProblem(text);
  if (tooLong !== null) return `${file}: ${tooLong}`;
  const tooMany = `${file}: the file has more than ${MAX_MANIFEST_OBJECTS} objects; split it`;
  if ((text.match(/^---\s/gm)?.length ?? 0) > MAX_MANIFEST_OBJECTS) return tooMany;
  const lineCounter = new LineCounter();
  const place = (offset: number): string => `${file}:${lineCounter.linePos(offset).line}`;
  const manifests: Manifest[] = [];
  const documents = parseAllDocuments(withDocumentMarkers(text), {
    lineCounter,
    merge: true,
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: "error",
  });
  const problem = aliasProblem(documents);
  if (problem !== null) return `${file}: invalid YAML: ${problem}`;
  for (const document of documents) {
    const [syntax] = document.errors;
    const indented = withIndentedContinuations(text, syntax);
    if (indented !== null) return parseManifests(file, indented);
    if (syntax !== undefined)
      return `${place(syntax.pos[0])}: invalid YAML: ${withoutSource(syntax.message)}`;
    const add = (value: unknown, root: Path): void => {
      if (isMapping(value) && String(value["kind"]).endsWith("List") && Array.isArray(value["items"]))
        for (const [i, item] of value["items"].entries()) add(item, [...root, "items", i]);
      else if (value !== null)
        manifests.push({
          given: value,
          read: () => readObject(value),
          describe: ({ path, text }) => `${place(offsetOf(document, [...root, ...path]))}: ${text}`,
        });
    };
    try {
      add(JSON.parse(JSON.stringify(document.toJS({ maxAliasCount: -1 }) ?? null)), []);
    } catch (error) {
      // An alias that is undefined, or a merge of something other than a mapping.
      return `${place(offsetOf(document, []))}: invalid YAML: ${withoutSource((error as Error).message)}`;
    }
  }
  return manifests.length > MAX_MANIFEST_OBJECTS ? tooMany : manifests;
}

/** Returns JSON with sorted keys, as Go writes a map. */
export const sortedJson = (value: unknown, indent = 0): string =>
  JSON.stringify(
    value,
    (_, inner) =>
      isMapping(inner)
        ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1)))
        : inner,
    indent,
  );
