/**
 * Go templates for `--format` (cli/templates, cli/command/inspect). Like the real client, inspection executes
 * the template on typed structs first (inspect/go-value.ts) and falls back to the raw JSON.
 */

import { TemplateError } from "../../swarm/go-template/errors.ts";
import { goText, sortedEntries, typeName } from "../../swarm/go-template/format.ts";
import { BUILT_IN, type GoFunction } from "../../swarm/go-template/functions.ts";
import { parseTemplate } from "../../swarm/go-template/parse.ts";
import { executeTemplate } from "../../swarm/go-template/template.ts";
import { UsageError, withError } from "../../util/errors.ts";
import { goObject, NIL_LIST, NIL_MAP } from "./go-value.ts";

const asMap = (value: unknown): unknown =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Map)
    ? new Map(Object.entries(value))
    : value;

function jsonText(value: unknown): string {
  if (value === undefined || value === NIL_LIST || value === NIL_MAP) return "null";
  return JSON.stringify(value, (_, inner) =>
    inner instanceof Map
      ? Object.fromEntries(sortedEntries(inner).map(([key, one]) => [key, one ?? null]))
      : inner,
  );
}

/** Returns a function argument as a string, or throws Go's type error. */
function text(value: unknown): string {
  if (typeof value === "string") return value;
  throw new Error(
    value === undefined
      ? "invalid value; expected string"
      : `wrong type for value; expected string; got ${typeName(value)}`,
  );
}

const FUNCTIONS: Readonly<Record<string, GoFunction>> = {
  json: jsonText,
  join: (list, separator) => {
    if (!Array.isArray(list))
      throw new Error(`wrong type for value; expected []string; got ${typeName(list)}`);
    return list.map(goText).join(String(separator));
  },
  split: (value, separator) => text(value).split(text(separator)),
  upper: (value) => text(value).toUpperCase(),
  lower: (value) => text(value).toLowerCase(),
  title: (value) => text(value).replace(/(?<![\p{L}\p{N}_'])\p{L}/gu, (letter) => letter.toUpperCase()),
  pad: (value, before, after) =>
    text(value) === "" ? "" : " ".repeat(Number(before)) + text(value) + " ".repeat(Number(after)),
  truncate: (value, length) => text(value).slice(0, Number(length)),
};

/** Exit status for a template that does not parse. */
export const BAD_TEMPLATE_STATUS = 64;

const templateError = (error: TemplateError): UsageError =>
  new UsageError(
    `template parsing error: ${error.message}\n`,
    error.message.includes(": executing ") ? 1 : BAD_TEMPLATE_STATUS,
  );

/** Throws UsageError if the template does not parse. Commands call this before they send any request. */
export function checkTemplate(template: string): void {
  const isKnown = (name: string): boolean => Object.hasOwn(BUILT_IN, name) || Object.hasOwn(FUNCTIONS, name);
  withError(TemplateError, () => parseTemplate(template, isKnown), templateError);
}

/** Validates a table template, even if the table has no rows. Errors exit with status 1. */
export function checkRowTemplate(template: string): void {
  try {
    checkTemplate(template);
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(error.message, 1) : error;
  }
}

/** Executes `template` on `data`. Throws UsageError with Docker's message on failure. */
export function renderTemplate(template: string, data: unknown): string {
  return withError(
    TemplateError,
    () => executeTemplate(template, data, { functions: FUNCTIONS }),
    templateError,
  );
}

/**
 * Executes `template` on an inspected object. `type` names its struct in inspect/go-structs.ts, or is "" if
 * it has none. With `hasJson`, a failure on the struct is retried on the raw JSON.
 */
export function renderObject(
  template: string,
  json: unknown,
  type: string,
  { isNewer, hasJson }: { readonly isNewer: boolean; readonly hasJson: boolean },
): string {
  try {
    if (type !== "") return renderTemplate(template, goObject(json, type, isNewer));
  } catch (error) {
    if (!(error instanceof UsageError) || !hasJson) throw error;
  }
  const seen = (value: unknown): unknown => (value === null ? undefined : asMap(value));
  const options = { functions: FUNCTIONS, strict: true, convert: seen };
  return withError(TemplateError, () => executeTemplate(template, asMap(json), options), templateError);
}

/** Escapes HTML characters, as json.Marshal does by default. */
export const escapeHtml = (json: string): string =>
  json.replace(/[<>&]/g, (char) => `\\u00${char.charCodeAt(0).toString(16)}`);

/** Template functions for the header row, which return the heading unchanged (formatter.HeaderFunctions). */
const HEADING_FUNCTIONS: Readonly<Record<string, GoFunction>> = Object.fromEntries(
  Object.keys(FUNCTIONS).map((name) => [name, (...args: readonly unknown[]) => args[0]]),
);

/**
 * Executes `template` on a table row; there is no JSON fallback. `struct` is the Go type name for error
 * messages. `isHeading` selects the header row, whose fields hold the headings.
 */
export function renderRow(
  template: string,
  row: Readonly<Record<string, unknown>>,
  struct = "struct",
  isHeading = false,
): string {
  const json: GoFunction = (value) => (value === row ? escapeHtml(jsonText(value)) : jsonText(value));
  const functions = isHeading ? HEADING_FUNCTIONS : { ...FUNCTIONS, json };
  try {
    return executeTemplate(template, row, { functions });
  } catch (error) {
    if (!(error instanceof TemplateError)) throw error;
    const reason = error.message.replace(/ in type struct$/, ` in type *${struct}`);
    throw new UsageError(`template parsing error: ${reason}\n`, 1);
  }
}
