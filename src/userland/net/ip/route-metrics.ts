/** Parses and formats the metrics of a route (iproute2 6.1 ip/iproute.c). */

import type { RouteMetrics } from "../../../engine/core/dst.ts";
import { tcpCaFind } from "../../../engine/tcp/tcp-cong-names.ts";
import { SysError, withSysError } from "../../../util/errors.ts";
import { type InetReader, invarg, parseNumberArg } from "./args.ts";

export const ROUTE_METRICS: ReadonlySet<string> = new Set([
  "mtu",
  "advmss",
  "initcwnd",
  "initrwnd",
  "rto_min",
  "congctl",
]);

/** Returns milliseconds, which are also the default unit. */
function parseRtoMin(text: string): number {
  const [, number, unit = "ms"] = /^(\d+\.?\d*|\.\d+)(m?s(?:ecs?)?)?$/i.exec(text) ?? [];
  if (number === undefined) throw invarg('"rto_min" value is invalid\n', text);
  return Math.ceil(Number(number) * (/^m/i.test(unit) ? 1 : 1000));
}

function parseCongctl(name: string): string {
  const unknown = () => new SysError("EINVAL", "Error: Unknown tcp congestion algorithm.");
  return withSysError(() => tcpCaFind(name), unknown);
}

/** Reads the lock and the value of one of {@link ROUTE_METRICS}. */
export function parseMetric(name: string, reader: InetReader): Partial<RouteMetrics> {
  const next = reader.next();
  if (name === "rto_min") return { rtoMin: parseRtoMin(next), rtoMinLocked: true };
  const isLocked = next === "lock";
  const text = isLocked ? reader.next() : next;
  const value =
    name === "congctl"
      ? parseCongctl(text)
      : parseNumberArg(text, `"${name === "advmss" ? "mss" : name}" value is invalid\n`);
  return { [name]: value, [`${name}Locked`]: isLocked };
}

type Metric = readonly [name: string, value: number | string, isLocked: boolean];

function listMetrics(metrics: RouteMetrics): Metric[] {
  const all: Metric[] = [
    ["mtu", metrics.mtu, metrics.mtuLocked],
    ["advmss", metrics.advmss, metrics.advmssLocked],
    ["hoplimit", metrics.hopLimit ?? 0, false],
    ["initcwnd", metrics.initcwnd, metrics.initcwndLocked],
    ["rto_min", metrics.rtoMin, metrics.rtoMinLocked],
    ["initrwnd", metrics.initrwnd, metrics.initrwndLocked],
    ["congctl", metrics.congctl, metrics.congctlLocked],
  ];
  return all.filter(([, value, isLocked]) => value || isLocked);
}

export function metricsText(metrics: RouteMetrics): string {
  const rtoMin = metrics.rtoMin >= 1000 ? `${metrics.rtoMin / 1000}s` : `${metrics.rtoMin}ms`;
  return listMetrics(metrics)
    .map(
      ([name, value, isLocked]) =>
        `${name} ${isLocked ? "lock " : ""}${name === "rto_min" ? rtoMin : value} `,
    )
    .join("");
}

/** Returns the object of `ip -j`, or null if no metric is set. */
export function metricsJson(metrics: RouteMetrics): Record<string, number | string> | null {
  const entries = listMetrics(metrics).map(([name, value]) => [
    name === "congctl" ? "congestion" : name,
    value,
  ]);
  return entries.length === 0 ? null : Object.fromEntries(entries);
}
