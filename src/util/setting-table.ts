/** Tables that classify every setting that a program accepts. The manual's reference is generated from them. */
import { fnmatch } from "./fnmatch.ts";

export type Support = "modelled" | "without effect on packets" | "not modelled";

/**
 * What a setting that is not modelled could change in reality.
 * - `none`: neither whether nor where a packet or a request arrives.
 * - `listens`: it could only open sockets on a host.
 * - `filters`: it could only drop packets or reject requests.
 * - `blocks`: it would drop all the traffic that meets it, so that no request can return.
 * - `failover`: it could only change how long an outage lasts.
 * - `any`: anything.
 */
export type Effect = "none" | "listens" | "filters" | "blocks" | "failover" | "any";

/** How the model differs from a setting. */
export interface Shortfall {
  /** What happens in its place. */
  readonly instead: string;
  readonly effect: Effect;
}

/** Settings that are supported in the same way. */
export interface SettingGroup {
  readonly support: Support;
  /** The names of the settings. A `*` matches any text. */
  readonly keys: readonly string[];
  /** For settings that are not modelled, what happens instead. Otherwise a remark for the manual, or "". */
  readonly remark: string;
  readonly effect: Effect;
}

const groupOf =
  (support: Support, effect: Effect) =>
  /** `keys` are separated by commas. In `net.core.: a, b`, the text before the colon prefixes each key. */
  (keys: string, remark = ""): SettingGroup => {
    const [, prefix = "", names] = /^\s*(?:(\S+):\s)?(.*)$/s.exec(keys)!;
    return { support, effect, keys: names.split(",").map((name) => prefix + name.trim()), remark };
  };

export const modelled = groupOf("modelled", "none");
export const noEffect = groupOf("without effect on packets", "none");
export const notModelled = (effect: Effect, keys: string, remark = ""): SettingGroup =>
  groupOf("not modelled", effect)(keys, remark);

export class SettingTable {
  readonly groups: readonly SettingGroup[];
  private readonly exact = new Map<string, SettingGroup>();
  private readonly patterns: (readonly [pattern: string, SettingGroup, suffix: string])[] = [];

  constructor(groups: readonly SettingGroup[]) {
    this.groups = groups;
    for (const group of groups)
      for (const key of group.keys)
        if (key.includes("*")) this.patterns.push([key, group, /[\w.-]*$/.exec(key)![0]]);
        else this.exact.set(key, group);
    this.patterns.sort(([a], [b]) => b.length - a.length);
  }

  /** Returns the group that lists `key`, or else the one with the longest pattern that matches it. */
  find(key: string): SettingGroup | undefined {
    return (
      this.exact.get(key) ??
      this.patterns.find(([pattern, , suffix]) => key.endsWith(suffix) && fnmatch(pattern, key))?.[1]
    );
  }

  /** Returns null if `key` needs no note. An unlisted key is ignored, and could have any effect. */
  shortfall(key: string): Shortfall | null {
    const group = this.find(key);
    if (group === undefined) return { instead: IGNORED, effect: "any" };
    return group.support === "not modelled"
      ? { instead: group.remark || IGNORED, effect: group.effect }
      : null;
  }
}

export const IGNORED = "it is ignored";
