/**
 * Validates a Compose file against its schema. Like the client, it reports only the most deeply nested error
 * (cli/compose/schema/schema.go, xeipuuv/gojsonschema validation.go).
 */

import { UsageError } from "../../../util/errors.ts";
import { unlessThrown } from "../../../util/unless-thrown.ts";
import { parseDuration } from "../opts/flag-values.ts";
import { exposedPorts, parseBinding } from "../opts/port-option.ts";

export type JsonType = "string" | "integer" | "number" | "boolean" | "object" | "array" | "null";

export interface Schema {
  /** Allowed types; empty allows any. */
  readonly types: readonly JsonType[];
  readonly keys?: Readonly<Record<string, Schema>>;
  /** Schema for properties not in `keys`. If absent, such properties are rejected. */
  readonly others?: Schema;
  /** Pattern of the property names that `others` applies to. */
  readonly named?: RegExp;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly unique?: boolean;
  readonly oneOf?: readonly Schema[];
  readonly format?: keyof typeof FORMATS;
  readonly enum?: readonly string[];
  /** The version 3.N that introduced this key. */
  readonly since?: number;
  /** The schema that applies instead before version 3.N. */
  readonly before?: { readonly minor: number; readonly schema: Schema };
  /** The version 3.N from which `x-` keys are allowed here. */
  readonly extensions?: number;
}

interface SchemaError {
  readonly path: readonly string[];
  readonly kind: "type" | "choice" | "other";
  readonly text: string;
}

/**
 * Returns the message for the most specific error, or null if the file is valid. `minor` is the N of version
 * 3.N.
 */
export function schemaError(schema: Schema, value: unknown, minor: number): string | null {
  const { errors: faults } = new Validation(schema, value, [], minor);
  if (faults.length === 0) return null;
  let at = 0;
  faults.forEach(({ path: place, kind }, i) => {
    const deeper = depth(place) - depth(faults[at].path);
    if (deeper > 0 || (deeper === 0 && kind === "type" && faults[at].kind !== "type")) at = i;
  });
  const { path: place, kind, text } = faults[at];
  // When no alternative matches, the error of the closest one is more useful.
  const message = kind === "choice" ? (faults[at + 1] ?? faults[at]).text : text;
  return `${fieldName(place)} ${message}`;
}

const fieldName = (path: readonly string[]): string => (path.length === 0 ? "(root)" : path.join("."));

/** Returns the nesting depth as the client counts it: by the dots in the field name. */
const depth = (path: readonly string[]): number => fieldName(path).split(".").length;

const NAMES: Readonly<Partial<Record<JsonType, string>>> = { object: "mapping", array: "list" };

function typesText(types: readonly JsonType[]): string {
  const names = types.map((type) => NAMES[type] ?? type);
  return names.length === 1 ? names[0] : `${names.slice(0, -1).join(", ")} or ${names.at(-1)}`;
}

function typeOf(value: unknown): JsonType {
  if (value === null || value === undefined) return "null";
  if (Array.isArray(value)) return "array";
  if (typeof value === "number") return Number.isInteger(value) ? "integer" : "number";
  return typeof value === "object" ? "object" : (typeof value as "string" | "boolean");
}

/** Validates one value, at `path` in a file of version 3.`minor`. */
class Validation {
  readonly errors: SchemaError[] = [];
  /** For a `oneOf`, the errors of the alternative with the highest score are reported. */
  private score = 0;
  private readonly minor: number;
  private readonly path: readonly string[];

  constructor(given: Schema, value: unknown, path: readonly string[], minor: number) {
    this.minor = minor;
    this.path = path;
    const { before } = given;
    const schema = before !== undefined && minor < before.minor ? before.schema : given;
    const type = typeOf(value);
    const { types, format } = schema;
    if (types.length > 0 && !types.includes(type) && !(type === "integer" && types.includes("number"))) {
      this.fail(`must be a ${typesText(types)}`, "type");
      this.score--;
      return;
    }

    if (schema.oneOf !== undefined) this.oneOf(schema.oneOf, value);
    else if (type === "array") this.list(schema, value as readonly unknown[]);
    else if (type === "object") this.mapping(schema, value as Readonly<Record<string, unknown>>);
    else if (type === "string") this.text(schema, value as string);
    if (format !== undefined && !FORMATS[format](String(value)))
      this.fail(
        format === "size" ? "Must be greater than or equal to 0" : `Does not match format '${format}'`,
      );
    this.score++;
  }

  private oneOf(shapes: readonly Schema[], value: unknown): void {
    let best: Validation | null = null;
    for (const shape of shapes.filter(({ since = 0 }) => since <= this.minor)) {
      const result = new Validation(shape, value, this.path, this.minor);
      if (result.errors.length === 0) return;
      if (best === null || result.score > best.score) best = result;
    }

    this.fail("Must validate one and only one schema (oneOf)", "choice");
    if (best !== null) this.add(best);
  }

  private list({ items, unique }: Schema, values: readonly unknown[]): void {
    if (items !== undefined)
      for (const [i, value] of values.entries())
        this.add(new Validation(items, value, [...this.path, String(i)], this.minor));
    if (unique !== true) return;

    const seen = new Map<string, number>();
    values.forEach((value, j) => {
      const key = JSON.stringify(value);
      const i = seen.get(key);
      if (i === undefined) seen.set(key, j);
      else this.fail(`array items[${i},${j}] must be unique`);
    });
  }

  private mapping(schema: Schema, value: Readonly<Record<string, unknown>>): void {
    const { keys = {}, others, named = /^/, required = [], extensions = Number.POSITIVE_INFINITY } = schema;
    for (const name of required) if (!Object.hasOwn(value, name)) this.fail(`${name} is required`);

    for (const [name, inner] of Object.entries(value)) {
      const known = Object.hasOwn(keys, name) && (keys[name].since ?? 0) <= this.minor;
      const shape = known ? keys[name] : others !== undefined && named.test(name) ? others : null;
      if (shape !== null) this.add(new Validation(shape, inner, [...this.path, name], this.minor));
      else if (!(name.startsWith("x-") && extensions <= this.minor))
        this.fail(`Additional property ${name} is not allowed`);
    }
  }

  private text({ enum: values }: Schema, value: string): void {
    if (values !== undefined && !values.includes(value)) {
      const allowed = values.map((one) => `"${one}"`).join(", ");
      this.fail(`${fieldName(this.path)} must be one of the following: ${allowed}`);
    }
  }

  private fail(text: string, kind: SchemaError["kind"] = "other"): void {
    this.errors.push({ path: this.path, kind, text });
  }

  private add({ errors, score }: Validation): void {
    this.errors.push(...errors);
    this.score += score;
  }
}

/** Turns a parser that throws UsageError into a predicate. */
const accepts =
  (read: (text: string) => unknown) =>
  (text: string): boolean =>
    unlessThrown(UsageError, () => read(text)) !== undefined;

const reject = (reason: string): UsageError => new UsageError(reason, 1);

const FORMATS = {
  /** The real schema expresses this as `minimum`, not as a format. */
  size: (text: string): boolean => !text.startsWith("-"),
  duration: accepts((text) => parseDuration(text, "")),
  ports: accepts((text) => parseBinding(text, reject)),
  expose: accepts((text) => exposedPorts(text, reject)),
} as const;
