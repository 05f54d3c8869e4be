/**
 * Parses the `name = value` settings in sysctl(8) files and arguments, including glob patterns (procps 4
 * ps_sysctl.c).
 */

import { SysError } from "../../../util/errors.ts";
import { fnmatch } from "../../../util/fnmatch.ts";

export interface Setting {
  /** The name in dotted form. It may contain the wildcards `*`, `?` and `[...]`. */
  readonly name: string;
  readonly value: string;
}

/**
 * Converts a name to dotted form. The first separator determines the notation: `net/ipv4/conf/eth0.100/x`
 * equals `net.ipv4.conf.eth0/100.x`.
 */
export function canonicalName(text: string): string {
  const slash = text.indexOf("/");
  const dot = text.indexOf(".");
  const isPath = slash >= 0 && (dot < 0 || slash < dot);
  if (!isPath) return text;
  return text.replace(/[./]/g, (separator) => (separator === "/" ? "." : "/"));
}

/** Parses a line or argument. Returns null if it has no `=`. */
export function readSetting(text: string): Setting | null {
  const equals = text.indexOf("=");
  if (equals < 0) return null;
  // systemd ignores errors for a name that starts with `-`. Here the prefix is only removed.
  const name = canonicalName(stripped(text.slice(text.startsWith("-") ? 1 : 0, equals)));
  return { name, value: stripped(text.slice(equals + 1)) };
}

/** Parses a file. Returns its settings and the numbers of its invalid lines. */
export function readSettings(text: string): { settings: Setting[]; bad: number[] } {
  const settings: Setting[] = [];
  const bad: number[] = [];
  text.split("\n").forEach((raw, i) => {
    const line = stripped(raw);
    if (line === "" || line.startsWith("#") || line.startsWith(";")) return;
    const setting = readSetting(line);
    if (setting === null) bad.push(i + 1);
    else settings.push(setting);
  });
  return { settings, bad };
}

export function isPattern(name: string): boolean {
  return /[*?[]/.test(name);
}

/**
 * Returns the names that match a pattern, except those that another setting names explicitly. A wildcard does
 * not match a dot.
 */
export function expandPattern(
  pattern: string,
  all: readonly string[],
  settings: readonly Setting[],
): string[] {
  const named = new Set(settings.map(({ name }) => name));
  const wanted = pattern.split(".");
  return all.filter((name) => {
    const parts = name.split(".");
    return (
      !named.has(name) && parts.length === wanted.length && parts.every((part, i) => fnmatch(wanted[i], part))
    );
  });
}

/** Writes a value. Like the kernel, it ignores the text after the `count` numbers of the sysctl. */
export function writeValue(set: (value: string) => void, value: string, count: number): void {
  if (/[\u00a0\ufeff]/.test(value)) throw new SysError("EINVAL");
  try {
    set(value);
  } catch (error) {
    const numbers = /^\s*-?\d+(?:\s+-?\d+)*(?=\s|$)/.exec(value)?.[0];
    if (!(error instanceof SysError) || error.code !== "EINVAL" || numbers === undefined) throw error;
    set(numbers.trim().split(/\s+/, count).join(" "));
  }
}

/** Unlike `trim`, C's isspace matches neither a no-break space nor a byte order mark. */
const stripped = (text: string): string => text.replace(/^[ \t-\r]+|[ \t-\r]+$/g, "");
