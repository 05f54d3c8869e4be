/** Chooses the values that the lab fills into a proxy's copied configuration, as envsubst does in the real image. */

import { PLACEHOLDER } from "../allowlist/placeholders.ts";

/** The lab file gets the values of these directives, which decide about packets. Any other can be a secret. */
const ALLOWED =
  /^(?:listen|bind|server(?:_name)?|resolver|root|\w+_(?:pass|size|timeout|processes|connections))$/;
/** In `set`, only the name of the variable says what it holds. */
const ADDRESS_NAME = /(?:HOST|PORT|URL|ADDR|ADDRESS|UPSTREAM)$/;

/** Returns the variables of `env` that `texts` use. A value that must stay out of the lab file is a placeholder. */
export function usedVariables(
  texts: readonly string[],
  env: ReadonlyMap<string, string>,
): Map<string, string> {
  const statements = texts.flatMap((text) =>
    text
      .replace(/(?:^|\s)#.*/g, "\n")
      .replace(/\$\{(\w+)\}/g, "$$$1 ")
      .split(/[;{}\n]/),
  );
  const uses = statements.flatMap((statement) =>
    [...statement.matchAll(/\$([A-Z]\w*)/g)].map(([, name]) => ({
      name,
      directive: statement.trim().split(/\s/)[0],
    })),
  );
  const variables = new Map<string, string>();
  for (const [name, own] of Map.groupBy(uses, (use) => use.name)) {
    const value = env.get(name);
    if (value === undefined) continue;
    const isAllowed = own.some(
      ({ directive }) => ALLOWED.test(directive) || (directive === "set" && ADDRESS_NAME.test(name)),
    );
    // A URL can have a password or a query. Templates use a variable with only `$` to escape nginx's own.
    variables.set(name, (isAllowed && !/[@?]/.test(value)) || /^\$?$/.test(value) ? value : PLACEHOLDER);
  }
  return variables;
}
