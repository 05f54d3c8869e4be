/** Selects and excludes archive members by name, and formats them for a verbose listing. */

import { two, wallTimeOf } from "../../../../engine/sim/wall-clock.ts";
import { formatMode } from "../../../../host/fs/file-owners.ts";
import { patternMatches } from "../../../text/pattern.ts";
import type { Entry } from "../../../text/tar-archive.ts";

const bare = (name: string): string => name.replace(/\/+$/, "");

/** Reports whether a member is `dir` or is inside it. */
export const isWithin = (name: string, dir: string): boolean =>
  bare(name) === bare(dir) || name.startsWith(`${bare(dir)}/`);

/**
 * Reports whether a pattern matches the name or a suffix that starts after a slash. Wildcards also match
 * slashes.
 */
export function isExcluded(name: string, patterns: readonly string[]): boolean {
  const parts = bare(name).split("/");
  const ends = parts.map((_, i) => parts.slice(i).join("/"));
  const starts = (text: string): string[] =>
    text.split("/").map((_, i, all) => all.slice(0, i + 1).join("/"));
  return patterns.some((pattern) => ends.flatMap(starts).some((part) => patternMatches(bare(pattern), part)));
}

const TYPES = { file: "-", directory: "d", link: "l" } as const;
/** Combined width of owner, group and size (ugswidth). */
const OWNER_AND_SIZE = 19;

/** `-rw-r--r-- root/root      123 2026-11-21 04:00 etc/motd` */
export function listLine({ name, kind, mode, user, group, data, seconds, target }: Entry): string {
  const { year, month, day, hour, minute } = wallTimeOf(seconds);
  const who = `${user}/${group}`;
  const size = String(data.length).padStart(OWNER_AND_SIZE - who.length - 1);
  const date = `${year}-${two(month)}-${two(day)} ${two(hour)}:${two(minute)}`;
  const link = kind === "link" ? ` -> ${target}` : "";
  return `${TYPES[kind]}${formatMode(mode)} ${who} ${size} ${date} ${name}${link}`;
}
