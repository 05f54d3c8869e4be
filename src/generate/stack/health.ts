/** Finds the health checks of a stack that cannot run in the lab, and are assumed to pass at their usual times. */
import { posix } from "node:path";
import { parse } from "yaml";
import { type Call, callsIn } from "../../host/images/start-script.ts";
import { dictOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { PLACEHOLDER } from "../allowlist/placeholders.ts";
import { valueAt } from "../allowlist/yaml.ts";
import type { Input } from "../plan.ts";
import { privateCopies } from "../private-copies.ts";
import type { Service } from "./load.ts";
import type { Draft } from "./read.ts";

/** A check that only sends a request. A server treats a placeholder in it as it treats the original. */
const ONE_REQUEST = /^(?:CMD(?:-SHELL)? )?(?:curl|wget) (?:(?!&&)[^|;\n])*(?:\|\| *exit \d+)?\s*$/;

const testOf = (healthcheck: unknown): readonly string[] => textsOf(dictOf(healthcheck).test);

const hasCheck = ({ keys: { healthcheck } }: Service): boolean =>
  Boolean(healthcheck) && dictOf(healthcheck).disable !== true && testOf(healthcheck)[0] !== "NONE";

/** Returns the command of a service's health check, or "". */
export const checkLineOf = (service: Service): string =>
  hasCheck(service) ? testOf(service.keys.healthcheck).join(" ") : "";

/** Returns the servers that a service's health check calls. */
export const checkCalls = (service: Service): Call[] => callsIn(checkLineOf(service), service.env);

/** `files` are the names of the stack files in the lab. `isDeclared` selects the images that lack their own programs. */
export function assumedChecks(
  draft: Draft,
  files: readonly string[],
  input: Input,
  isDeclared: (service: Service) => boolean,
): Service[] {
  const checked = draft.stack.services.filter(hasCheck);
  if (checked.length === 0) return [];
  const isEmbedded = draft.files.has(files[0]);
  const texts = isEmbedded ? draft.files : new Map(privateCopies(draft, input).files);
  const copies = files.map((file): unknown =>
    parse(texts.get(posix.normalize(file)) ?? "", { merge: true, maxAliasCount: -1, logLevel: "silent" }),
  );
  return checked.filter((service) => {
    const test = testOf(service.keys.healthcheck);
    // A placeholder comes from a variable, or from the copy.
    const words = [
      ...test,
      ...copies.flatMap((copy) => testOf(valueAt(copy, ["services", service.name, "healthcheck"]))),
    ];
    const isChanged = words.some((word) => word.includes(PLACEHOLDER)) && !ONE_REQUEST.test(test.join(" "));
    // Without a test, the settings apply to the image's own check.
    return test.length === 0 || isDeclared(service) || isChanged;
  });
}
