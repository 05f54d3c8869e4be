/**
 * HAProxy's connection and request log lines (HAProxy 2.6 configuration manual, section 8.2), for logging to
 * stdout or stderr.
 */

import { formatRfc3339, formatSyslog, MONTHS, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { formatSocketIp } from "../../../host/host-text.ts";
import type { Listener, ServedConnection } from "./proxies.ts";
import type { ProxySettings } from "./proxy-settings.ts";

const OUTPUT = /^(?:stdout|stderr|fd@[12])$/;
const INFO = 6;
/** Syslog facility numbers (RFC 3164). */
const FACILITIES: Readonly<Record<string, number>> = { kern: 0, user: 1, daemon: 3, syslog: 5 };

/** Formats a time as `21/Nov/2026:04:00:00.123`. */
function formatTime(atNs: number): string {
  const [date, time] = formatRfc3339(wallTimeAt(atNs)).split("T");
  const [year, month, day] = date.split("-");
  return `${day}/${MONTHS[Number(month) - 1]}/${year}:${time.slice(0, 8)}.${time.slice(9, 12).padEnd(3, "0")}`;
}

const millis = (fromNs: number, toNs: number): number => Math.max(0, Math.round((toNs - fromNs) / 1e6));

function text(one: ServedConnection, frontend: string, format: string): string {
  const {
    client,
    startNs,
    connectedNs,
    respondedNs,
    endNs,
    pool,
    server,
    isConnected,
    head,
    status,
    bytes,
    termination,
  } = one;
  const from = `${formatSocketIp(client, client.daddr)}:${client.dport}`;
  const to = `${pool}/${server ?? "<NOSRV>"}`;
  const connect = isConnected ? millis(startNs, connectedNs) : -1;
  if (format === "httplog") {
    const wait = respondedNs === null ? -1 : millis(connectedNs, respondedNs);
    const times = `0/${server === null ? -1 : 0}/${connect}/${wait}/${millis(startNs, endNs)}`;
    return `${from} [${formatTime(startNs)}] ${frontend} ${to} ${times} ${status} ${bytes} - - ${termination}-- 1/1/0/0/0 0/0 "${head.split("\r\n")[0]}"`;
  }
  if (format === "tcplog")
    return `${from} [${formatTime(startNs)}] ${frontend} ${to} 0/${connect}/${millis(startNs, endNs)} ${bytes} ${termination} 1/1/0/0/0 0/0`;
  const local = `${formatSocketIp(client, client.saddr)}:${client.sport}`;
  return `Connect from ${from} to ${local} (${frontend}/${head === "" ? "TCP" : "HTTP"})`;
}

/** Returns the logger of a frontend, or undefined unless it logs to stdout or stderr. */
export function loggerOf(settings: ProxySettings, print: (text: string) => void): Listener["onServed"] {
  const own = settings.lines("log").at(-1);
  const global = settings.globals.flatMap(({ lines }) => lines).find(({ tokens }) => tokens[0] === "log");
  const words = own?.[0] === "global" ? global?.tokens.slice(1) : own;
  if (words === undefined || !OUTPUT.test(words[0] ?? "")) return undefined;
  const isRaw = words[words.indexOf("format") + 1] === "raw";
  const facility = words.find((token) => token in FACILITIES || /^local[0-7]$/.test(token)) ?? "local0";
  const number = FACILITIES[facility] ?? 16 + Number(facility.at(-1));
  const format = settings.lines("option").findLast(([name]) => /^(?:http|tcp)log$/.test(name))?.[0] ?? "";
  return (one) => {
    const before = isRaw ? "" : `<${number * 8 + INFO}>${formatSyslog(wallTimeAt(one.endNs))} haproxy[8]: `;
    print(`${before}${text(one, settings.section.name, format)}\n`);
  };
}
