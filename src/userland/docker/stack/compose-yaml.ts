/** Parses Compose YAML as the client's library does (gopkg.in/yaml.v2, or yaml.v3 in Docker 28). */

import {
  type Document,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  type ScalarTag,
  type Tags,
} from "yaml";
import type { ComposeTraits } from "../../../swarm/profile/command-texts.ts";
import { aliasProblem, yamlLengthProblem } from "../../../util/yaml-limits.ts";
import { withIndentedContinuations } from "../../../util/yaml-text.ts";
import { type Dict, fail, isDict } from "./normalise.ts";
import { duplicateKeyErrors, yamlErrorMessage } from "./yaml-errors.ts";

const FLOAT = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?$/;

const BOOLEANS: Readonly<Record<string, RegExp>> = {
  true: /^(?:true|True|TRUE)$/,
  false: /^(?:false|False|FALSE)$/,
};

/**
 * Adapts the YAML 1.1 tags to the client's parser: no base-60 numbers (so `22:22` is a string), no
 * timestamps, and a lone dot is not a float.
 */
const plainTags = (tags: Tags, { yesIsBoolean: yesIsSwitch }: ComposeTraits): Tags =>
  tags.flatMap((tag) => {
    if (typeof tag === "string" || !("test" in tag)) return [tag];
    if (tag.tag === "tag:yaml.org,2002:bool" && !yesIsSwitch)
      return [{ ...tag, test: BOOLEANS[String(tag.test?.test("true"))] } as ScalarTag];
    if (tag.format === "TIME" || tag.tag === "tag:yaml.org,2002:timestamp") return [];
    const isFloat = tag.tag === "tag:yaml.org,2002:float" && tag.format === undefined;
    return [isFloat && tag.test?.test(".") === true ? ({ ...tag, test: FLOAT } as ScalarTag) : tag];
  });

/** Returns the first non-string mapping key and its path, or null if there is none. */
function nonStringKey(node: unknown, path: string): { readonly path: string; readonly key: unknown } | null {
  const inner = isMap(node)
    ? node.items.map(({ key, value }) => [isScalar(key) ? key.value : key, value] as const)
    : isSeq(node)
      ? node.items.map((item, i) => [i, item] as const)
      : [];
  for (const [key, value] of inner) {
    if (isMap(node) && (key === null || typeof key === "number" || typeof key === "boolean"))
      return { path, key };
    const childPath = isMap(node)
      ? `${path === "" ? "" : `${path}.`}${String(key)}`
      : `${path}[${String(key)}]`;
    const found = nonStringKey(value, childPath);
    if (found !== null) return found;
  }
  return null;
}

/** Returns the document's value with aliases resolved. */
function contentOf(document: Document): unknown {
  const problem = aliasProblem([document]);
  if (problem !== null) fail(`yaml: ${problem}`);
  try {
    return document.toJS({ maxAliasCount: -1 });
  } catch (error) {
    const [, anchor] = /^Unresolved alias .*: (\S+)$/.exec((error as Error).message) ?? [];
    return fail(
      anchor === undefined
        ? "yaml: map merge requires map or sequence of maps as the value"
        : `yaml: unknown anchor '${anchor}' referenced`,
    );
  }
}

/** Parses a Compose file into its top-level mapping. Throws UsageError with the client's message. */
export function composeYaml(text: string, reading: ComposeTraits): Dict {
  const tooLong = yamlLengthProblem(text);
  if (tooLong !== null) fail(`yaml: ${tooLong}`);
  const customTags = (tags: Tags): Tags => plainTags(tags, reading);
  const lineCounter = new LineCounter();
  const options = { version: "1.1", customTags, uniqueKeys: false, merge: true, lineCounter } as const;
  const document = parseDocument(text, { ...options, prettyErrors: false, logLevel: "error" });
  const isOlder = reading.yesIsBoolean;
  // Only the first document of a multi-document file is used.
  const error = document.errors.find(({ code }) => code !== "MULTIPLE_DOCS");
  const indented = withIndentedContinuations(text, error);
  if (indented !== null) return composeYaml(indented, reading);
  if (error !== undefined) fail(`yaml: ${yamlErrorMessage(error, text, lineCounter, !isOlder)}`);
  const duplicates = isOlder ? "" : duplicateKeyErrors(document, lineCounter);
  if (duplicates !== "") fail(`yaml: unmarshal errors:\n${duplicates}`);
  const noMapping = `${isOlder ? "Top" : "top"}-level object must be a mapping`;
  const badKey = nonStringKey(document.contents, "");
  if (badKey !== null && isOlder)
    fail(
      `Non-string key ${badKey.path === "" ? "at top level" : `in ${badKey.path}`}: ${badKey.key === null ? "<nil>" : String(badKey.key)}`,
    );
  if (badKey !== null)
    fail(badKey.path === "" ? noMapping : "json: unsupported type: map[interface {}]interface {}");
  const root = contentOf(document);
  return isDict(root) ? root : fail(noMapping);
}
