/** The console's side of NAT gateways: the arguments of `set GATEWAY`, and the output of `nat GATEWAY`. */

import { parse, YAMLParseError } from "yaml";
import { endpointText } from "../../engine/nat-gateway/decision.ts";
import type { NatGateway } from "../../engine/nat-gateway/gateway.ts";
import { protocolName } from "../../engine/nat-gateway/hosts.ts";
import { RULES_HALF_CLOSED, usesRules } from "../../engine/nat-gateway/linux-rules.ts";
import type { NatOptions, OpenTarget } from "../../engine/nat-gateway/options.ts";
import { behaviourOf, PRESETS, sourceOf } from "../../engine/nat-gateway/presets.ts";
import {
  BEHAVIOUR_KEYS,
  changedSettings,
  GatewayKeyError,
  type GatewaySettings,
} from "../../engine/nat-gateway/settings.ts";
import { type Sources, sourceText } from "../../engine/nat-gateway/sources.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { formatIp, parseIpPrefix } from "../../engine/wire/ip-address.ts";
import { aligned } from "../../util/aligned.ts";

function scalar(text: string): string | number | boolean {
  if (text === "true" || text === "false") return text === "true";
  return /^\d+$/.test(text) ? Number(text) : text;
}

/** Splits a list at its commas, except those between the sources of one entry. */
function splitEntries(text: string): string[] {
  const all: string[] = [];
  for (const item of text.split(",")) {
    const isSource = all.at(-1)?.includes("@") && (!item.includes(":") || parseIpPrefix(item) !== null);
    all.push(isSource ? `${all.pop()},${item}` : item);
  }
  return all;
}

/** Parses `80/tcp:web,esp:n1@203.0.113.9`. Several hosts for one key make a list. */
function entries(key: string, text: string): Record<string, string | string[]> {
  const found = new Map<string, string | string[]>();
  for (const entry of splitEntries(text)) {
    const [name, value] = entry.split(/:(.*)/s);
    const example = key === "open" ? "open=80/tcp:web" : "public=web:203.0.113.20";
    if (value === undefined)
      throw new GatewayKeyError(key, `expected a setting such as \`${example}\`, found \`${entry}\``);
    found.set(name, found.has(name) ? [found.get(name)!, value].flat() : value);
  }
  return Object.fromEntries(found);
}

/** Parses the value of a key, in the short form of the console or as in the front matter. Throws GatewayKeyError. */
export function gatewayValue(key: string, text: string): unknown {
  if (/^[[{]/.test(text))
    try {
      return parse(text, { logLevel: "error", prettyErrors: false });
    } catch (error) {
      throw error instanceof YAMLParseError
        ? new GatewayKeyError(key, `invalid value \`${text}\`: ${error.message}`)
        : error;
    }
  if ((key === "open" || key === "public") && text !== "none") return entries(key, text);
  return text.includes(",") ? text.split(",").map(scalar) : scalar(text);
}

const singleHosts = (target: OpenTarget): OpenTarget[] =>
  typeof target === "object" && Array.isArray(target?.to)
    ? target.to.map((to) => ({ ...target, to }))
    : [target];

/**
 * Validates the keys of a `set` before the lab runs. The hosts of a port are checked one by one, because an earlier
 * command may give them public addresses. Throws GatewayKeyError.
 */
export function checkChanges(initial: GatewaySettings, changes: NatOptions): void {
  const { open } = changes;
  const lists = typeof open === "object" && !Array.isArray(open) ? Object.entries(open) : [];
  const singles = lists.flatMap(([service, hosts]) =>
    [hosts]
      .flat()
      .flatMap(singleHosts)
      .map((host) => ({ [service]: host })),
  );
  if (singles.length === 0) changedSettings(initial, changes);
  for (const single of singles) changedSettings(initial, { ...changes, open: single });
}

const fromText = (sources: Sources): string =>
  sources === null ? "" : ` from ${sources.map(sourceText).join(", ")}`;

function settingRows({ settings }: NatGateway): string[][] {
  const { preset, options } = settings;
  const values = { ...behaviourOf(preset), ...options };
  return [
    ...BEHAVIOUR_KEYS.map((key) =>
      key === "half-closed" && usesRules(settings)
        ? [key, RULES_HALF_CLOSED.value, RULES_HALF_CLOSED.source]
        : [key, String(values[key]), key in options ? "set" : (sourceOf(preset, key) ?? "assumed")],
    ),
    ...(options.members === undefined ? [] : [["members", options.members, "set"]]),
    ...settings.public.map(({ insideAddr, publicAddr }) => [
      "public",
      formatIp4(publicAddr),
      `to ${formatIp4(insideAddr)}`,
    ]),
    ...settings.open.map(({ proto, port, insideAddr, insidePort, sources }) => [
      "open",
      serviceText(proto, port),
      `to ${endpointText(insideAddr, insidePort)}${fromText(sources)}`,
    ]),
    ...settings.open6.map(({ proto, insideAddr, insidePort, sources }) => [
      "open",
      serviceText(proto, insidePort),
      `at ${formatIp(insideAddr)}${fromText(sources)}`,
    ]),
  ];
}

/** Returns the settings of a gateway with their sources, and its mappings. */
export function gatewayListing(gateway: NatGateway): string {
  const { settings, outside } = gateway;
  const { name, sim } = outside.ns.kernel;
  const sessions = gateway
    .sessions()
    .map(({ ends, expiresNs }) => [
      protocolName(ends.proto),
      endpointText(ends.insideAddr, ends.insidePort),
      endpointText(ends.publicAddr, ends.publicPort),
      endpointText(ends.remoteAddr, ends.remotePort),
      `${Math.ceil((expiresNs - sim.now) / SEC)}s`,
    ]);
  return [
    `${name}: ${settings.preset} (${PRESETS[settings.preset].summary}), outside ${outside.name}`,
    ...aligned([["KEY", "VALUE", "SOURCE"], ...settingRows(gateway)]),
    "",
    ...(sessions.length === 0
      ? ["no mappings"]
      : aligned([["PROTO", "INSIDE", "PUBLIC", "REMOTE", "EXPIRES"], ...sessions])),
    "",
  ].join("\n");
}

function serviceText(proto: number, port: number): string {
  return `${port === 0 ? "" : `${port}/`}${protocolName(proto)}`;
}
