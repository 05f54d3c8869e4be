/** Turns the routes and policy rules that `ip` lists into its arguments. */

import { isCongestionControl } from "../../engine/tcp/tcp-cong-names.ts";
import { PROTOCOLS, ROUTE_TYPES } from "../../userland/net/ip/args.ts";
import { ROUTE_METRICS } from "../../userland/net/ip/route-metrics.ts";
import type { DumpSection } from "./dump.ts";
import { isJson, jsonList, type Values, values } from "./link-json.ts";
import type { Problems } from "./problems.ts";

/** The options of a route or rule, each as its words, such as `["via", "10.0.0.1"]`. */
export type Options = readonly (readonly string[])[];

const keywords = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/** These report state, tune TCP or count packets. A route with `nhid` also lists the next hops of that object. */
const WITHOUT_EFFECT =
  keywords(`linkdown dead offload rt_offload rt_offload_failed trap rt_trap notify pervasive nhid
  nh_info error expires flow realm realms flow_from flow_to rtt rttvar ssthresh reordering window cwnd
  hoplimit features quickack fastopen_no_cookie iif_detached oif_detached [detached] unresolved [unresolved]`);
/** The JSON keys that complete another key. */
const SECOND_HALVES = keywords("srclen dstlen fwmask uid_end sport_end dport_end");
const WITHOUT_VALUE = keywords(
  "onlink linkdown dead offload pervasive nexthop not nop blackhole unreachable prohibit [detached] [unresolved]",
);

const KEYWORDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    gateway: "via",
    congestion: "congctl",
    prefsrc: "src",
    protocol: "proto",
    src: "from",
    dst: "to",
    suppress_prefixlen: "suppress_prefixlength",
    uid_start: "uidrange",
    sport_start: "sport",
    dport_start: "dport",
  }),
);

const objectsOf = (value: unknown): Values[] => [value].flat().map((one) => values.safeParse(one).data ?? {});

function jsonOptions(entry: Values): Options {
  return Object.entries(entry).flatMap(([key, value]): Options => {
    if (SECOND_HALVES.has(key) || (key.endsWith("port_mask") && Number(value) === 0xffff)) return [];
    if (key === "type" || key === "action" || key === "flags")
      return [value].flat().map((word) => [String(word)]);
    if (key === "metrics")
      return objectsOf(value)
        .flatMap(jsonOptions)
        .filter(([name]) => ROUTE_METRICS.has(name));
    if (key === "nexthops")
      return [
        [
          "nexthop",
          ...objectsOf(value)
            .flatMap((hop) => ["nexthop", ...effective(jsonOptions(hop)).flat()])
            .slice(1),
        ],
      ];
    if (value === null) return [[key]];
    if (typeof value === "object") return [[key, ...Object.values(value).map(String)]];
    const length = entry[key === "fwmark" ? "fwmask" : `${key}len`];
    const suffix = key.endsWith("_start")
      ? `-${entry[key.replace("start", "end")]}`
      : length === undefined
        ? ""
        : `/${length}`;
    return [[KEYWORDS.get(key) ?? key, `${value}${suffix}`.replace(/^ipproto-/, "")]];
  });
}

/** Before version 4.17, `ip -j` printed routes and rules as text. */
function textOptions(row: string): Options {
  const [own, ...hops] = row
    .replace(/ lock /g, " ")
    .trim()
    .split(/\s+(?=nexthop )/);
  const words = own.replace(/^(\d+):/, "priority $1").split(/\s+/);
  const options = ROUTE_TYPES.has(words[0]) ? [words.splice(0, 1)] : [];
  if (words[0] !== "priority") words.unshift("to");
  while (words.length > 0) options.push(words.splice(0, WITHOUT_VALUE.has(words[0]) ? 1 : 2));
  return hops.length === 0
    ? options
    : [
        ...options,
        hops
          .join(" ")
          .split(/\s+/)
          .filter((word) => !WITHOUT_EFFECT.has(word)),
      ];
}

/** A routing daemon can define its own name for `proto`. A route with another TCP algorithm still routes. */
const effective = (options: Options): Options =>
  options.filter(
    ([key, value]) =>
      !WITHOUT_EFFECT.has(key) &&
      (key !== "congctl" || isCongestionControl(value)) &&
      (key !== "proto" || PROTOCOLS.has(value) || /^\d+$/.test(value)),
  );

/** Returns the options of each route or rule of a section. */
export function listedOptions(section: DumpSection, problems: Problems): Options[] {
  const rows = isJson(section) ? [] : section.text.trim().split(/\n(?=\S)/);
  const isText = rows.length > 0 && rows.every((row) => /^(?:\w+ )?(?:default|\d+\.|[\da-f]*:)/.test(row));
  // Some releases print the fields of a tunnel among those of its route, so that `dst` appears twice.
  const text = section.text.replace(/("encap":"\w+")[^{}]*?(?=,"(?:gateway|via|dev)":)/g, "$1");
  return (
    isText ? rows.map(textOptions) : jsonList({ ...section, text }, values, problems).map(jsonOptions)
  ).map(effective);
}
