/** Points from a lab of `meshwire new --site` to the command that builds the same sites with a tunnel from the start. */

import type { LoadedLabFile } from "../../lab/file/load.ts";
import { COLUMNS } from "../../util/wrap.ts";

const ORIGIN = "# Written by meshwire new with:";
const OPTION = /--(?:site|cluster|rtt) [\w:=.-]+/g;

/** The limits of `new --site`, whose gateways and nodes share one /24. */
export const MAX_SITES = 9;
export const MAX_SITE_NODES = 200;

/** Returns the start of the names of a site's nodes. */
export const siteLetter = (index: number): string => String.fromCharCode("a".charCodeAt(0) + index);

export const siteOptions = (sites: readonly string[], cluster: string): string[] => [
  ...sites.map((site) => `--site ${site}`),
  ...(cluster === "swarm" ? [] : [`--cluster ${cluster}`]),
];

/** Returns the comment of the front matter that records the values of `--site`, `--cluster` and `--rtt`. */
export function originLines(
  sites: readonly string[],
  cluster: string,
  rtt: readonly string[] = [],
): string[] {
  const lines = [ORIGIN];
  for (const option of [...siteOptions(sites, cluster), ...rtt.map((pair) => `--rtt ${pair}`)])
    lines.push(lines.at(-1)!.length + option.length < COLUMNS ? `${lines.pop()} ${option}` : `#   ${option}`);
  return lines;
}

/** Returns the command that writes a lab of the same sites with WireGuard; null if the lab has no such comment. */
export function freshStartCommand({ labFile: { source, frontMatter } }: LoadedLabFile): string | null {
  const [, after = ""] = source.text.slice(...frontMatter).split(ORIGIN);
  const options = /^.*(?:\r?\n# {3}.*)*/.exec(after)![0].match(OPTION);
  return options && `npx meshwire new wireguard.md ${options.join(" ")} --connect wireguard`;
}
