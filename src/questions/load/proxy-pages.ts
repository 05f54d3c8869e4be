/** The responses that tell a load nothing about the application: a redirect, and a proxy's page in place of an error. */

import { type Doubt, skipped } from "../../lab/verdict.ts";

const MAX_LOCATION = 200;

/** The user, the query and the fragment of a URL may be credentials. */
const withoutSecrets = (location: string): string =>
  location
    .replace(/(?<=\/\/)[^/]*@/, "")
    .replace(/([?#;]).+/s, "$1...")
    .replace(/[^!-~]/g, "?")
    .slice(0, MAX_LOCATION);

export function redirectDoubt(status: number, location = ""): Doubt {
  const target = location === "" ? ", without a Location" : ` to ${withoutSecrets(location)}`;
  return skipped(
    `the URL only redirects (status ${status}${target}), and a load follows no redirect`,
    "load a URL that answers with a status of 2xx",
  );
}

export const hiddenErrorDoubt = (machine: string, status: number): Doubt =>
  skipped(
    `a proxy on ${machine} sends its own page with a status of 2xx in place of the error ${status}, so failed requests count as successes`,
    "let that error_page return an error status",
  );
