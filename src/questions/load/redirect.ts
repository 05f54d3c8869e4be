/** A load follows no redirect, so a URL that only redirects tells nothing about the application. */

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
