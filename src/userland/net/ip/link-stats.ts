/** Formats device counters for `ip -s link` (iproute2 6.1 ip/ipaddress.c print_stats64). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import { ipTunnelOf } from "../../../engine/drivers/ip-tunnel.ts";
import { wgOf } from "../../../engine/drivers/wireguard/device.ts";
import { xfrmiOf } from "../../../engine/drivers/xfrm-interface.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import type { IpOptions } from "./ip-options.ts";

/** Counters by their JSON keys, in the order of the columns. */
type Row = Record<string, number>;

const WIDTHS: readonly number[] = ["*X errors:", "packets", "errors", "dropped", "heartbt", "overrun"].map(
  (heading) => heading.length,
);
const PREFIXES = "kMGTPE";
const COMPRESSED_WIDTH = "compressed".length;
const RX_HEAD = ["bytes", "packets", "errors", "dropped", "missed", "mcast"];
const TX_HEAD = ["bytes", "packets", "errors", "dropped", "carrier", "collsns"];

function rows(dev: NetDevice): { rx: Row; tx: Row } {
  const ipTunnel = ipTunnelOf(dev);
  const tunnel = vxlanOf(dev) ?? wgOf(dev) ?? xfrmiOf(dev) ?? ipTunnel;
  const { rxErrors, txErrors, txCarrierErrors } = tunnel ?? { rxErrors: 0, txErrors: 0, txCarrierErrors: 0 };
  return {
    rx: {
      bytes: dev.rxBytes,
      packets: dev.rxPackets,
      errors: rxErrors,
      dropped: dev.rxDropped,
      over_errors: 0,
      multicast: dev.rxMulticast,
    },
    tx: {
      bytes: dev.txBytes,
      packets: dev.txPackets,
      errors: txErrors,
      dropped: dev.txDropped,
      carrier_errors: txCarrierErrors,
      collisions: ipTunnel?.collisions ?? 0,
    },
  };
}

/** Detailed error counters with their text column and JSON key. */
type Errors = readonly (readonly [column: string, key: string, count: number])[];

function errors(dev: NetDevice): { rx: Errors; tx: Errors } {
  const rx: Errors = [
    ["length", "length_errors", 0],
    ["crc", "crc_errors", ipTunnelOf(dev)?.rxCrcErrors ?? 0],
    ["frame", "frame_errors", (vxlanOf(dev) ?? ipTunnelOf(dev))?.rxFrameErrors ?? 0],
    ["fifo", "fifo_errors", ipTunnelOf(dev)?.rxFifoErrors ?? 0],
    ["overrun", "missed_errors", 0],
  ];
  const tx: Errors = [
    ["aborted", "aborted_errors", 0],
    ["fifo", "fifo_errors", ipTunnelOf(dev)?.txFifoErrors ?? 0],
    ["window", "window_errors", 0],
    ["heartbt", "heartbeat_errors", 0],
    ["transns", "carrier_changes", dev.carrierChanges],
  ];
  const { rxOtherhost } = dev;
  return { rx: rxOtherhost === 0 ? rx : [...rx, ["otherhost", "otherhost", rxOtherhost]], tx };
}

/** Formats four lines, or eight with -s -s, joined by `nl`. Columns widen to fit their numbers. */
export function statsText(dev: NetDevice, nl: string, { moreStats: more, human, iec }: IpOptions): string {
  const base = iec ? 1024 : 1000;
  const [rx, tx] = Object.values(rows(dev)).map((row) => Object.values(row));
  const byKind = errors(dev);
  const counts = more ? [byKind.rx, byKind.tx].map((all) => ["", ...all.map(([, , count]) => count)]) : [];
  const widths = WIDTHS.map((width, i) =>
    Math.max(width, ...[rx, tx, ...counts].map((row) => String(row[i] ?? "").length)),
  );
  const section = (
    direction: string,
    headings: readonly string[],
    row: readonly number[],
    kinds: Errors,
  ): string[] => {
    const lines = [
      `    ${direction}: ${head(headings, widths)}`,
      `    ${numbers(row, widths, human ? base : 0)}`,
    ];
    return more ? [...lines, ...errorLines(direction, kinds, widths, human ? base : 0)] : lines;
  };
  return [...section("RX", RX_HEAD, rx, byKind.rx), ...section("TX", TX_HEAD, tx, byKind.tx)].join(nl);
}

function errorLines(direction: string, kinds: Errors, widths: readonly number[], base: number): string[] {
  const width = (i: number): number => widths[i + 1] ?? kinds[i][0].length;
  const headings = kinds.map(([column], i) => ` ${column.padStart(width(i))}`).join("");
  const counts = kinds.map(([, , count], i) => `${countText(count, base).padStart(width(i))} `).join("");
  return [
    `    ${`${direction} errors:`.padEnd(widths[0])}${headings}`,
    `    ${"".padStart(widths[0])} ${counts}`,
  ];
}

function head(headings: readonly string[], widths: readonly number[]): string {
  const cells = headings.map((heading, i) => heading.padStart(i === 0 ? widths[0] - 4 : widths[i]));
  return `${cells.join(" ")} ${"".padStart(COMPRESSED_WIDTH)}`;
}

function numbers(row: readonly number[], widths: readonly number[], base: number): string {
  return row.map((value, i) => `${countText(value, base).padStart(widths[i])} `).join("");
}

/** Formats a count as `12.3k` (base 1000) or `12.0Ki` (base 1024). Base 0 prints it unscaled (print_num). */
function countText(count: number, base: number): string {
  if (base === 0 || count < base) return String(count);
  let unit = base;
  let power = 0;
  for (; count / base >= unit && power < PREFIXES.length - 1; power++) unit *= base;
  const digits = count / unit < 10 ? 2 : count / unit < 100 ? 1 : 0;
  return `${(count / unit).toFixed(digits)}${PREFIXES[power]}${base === 1024 ? "i" : ""}`;
}

export function statsJson(dev: NetDevice, more = false): Record<string, Record<string, number>> {
  const { rx, tx } = rows(dev);
  const byKind = errors(dev);
  const kinds = (all: Errors): Record<string, number> =>
    more ? Object.fromEntries(all.map(([, key, count]) => [key, count])) : {};
  return { rx: { ...rx, ...kinds(byKind.rx) }, tx: { ...tx, ...kinds(byKind.tx) } };
}
