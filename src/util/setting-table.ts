/** Tables that classify every setting that a program accepts. The manual's reference is generated from them. */
import { fnmatch } from "./fnmatch.ts";

export type Support = "modelled" | "without effect on packets" | "not modelled";

/** Settings that are supported in the same way. */
export interface SettingGroup {
  readonly support: Support;
  /** The names of the settings. A `*` matches any text. */
  readonly keys: readonly string[];
  /** For settings that are not modelled, what happens instead. Otherwise a remark for the manual, or "". */
  readonly remark: string;
  /** They are not modelled, and they decide when a proxy gives up on a server or uses it again. */
  readonly effect?: "failover";
}

const groupOf =
  (support: Support) =>
  /** `keys` are separated by commas. In `net.core.: a, b`, the text before the colon prefixes each key. */
  (keys: string, remark = ""): SettingGroup => {
    const [, prefix = "", names] = /^\s*(?:(\S+):\s)?(.*)$/s.exec(keys)!;
    return { support, keys: names.split(",").map((name) => prefix + name.trim()), remark };
  };

export const modelled = groupOf("modelled");
export const noEffect = groupOf("without effect on packets");
export const notModelled = groupOf("not modelled");
export const failoverNotModelled = (keys: string, remark = ""): SettingGroup => ({
  ...notModelled(keys, remark),
  effect: "failover",
});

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

  /** Returns what happens instead if `key` is not modelled, or null if it needs no note. An unlisted key is ignored. */
  shortfall(key: string): string | null {
    const group = this.find(key);
    if (group === undefined) return IGNORED;
    return group.support === "not modelled" ? group.remark || IGNORED : null;
  }
}

const IGNORED = "it is ignored";
