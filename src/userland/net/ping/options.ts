/** Builds the IP options for `ping -R` and `ping -T`, and formats the options of a reply. */
import { formatIp4 } from "../../../engine/wire/address.ts";
import {
  IP_OPTIONS_MAX,
  IPOPT_END,
  IPOPT_LSRR,
  IPOPT_NOOP,
  IPOPT_RR,
  IPOPT_SSRR,
  IPOPT_TIMESTAMP,
  IPOPT_TS_PRESPEC,
  IPOPT_TS_TSANDADDR,
  IPOPT_TS_TSONLY,
} from "../../../engine/wire/ip-options.ts";

/** The initial pointer value of a record route or source route option. */
const IPOPT_MINOFF = 4;
const RR_BYTES = IP_OPTIONS_MAX - 1;
const TS_FIRST = 5;
/** Size of a timestamp option with four address and time pairs. */
const TS_ADDR_BYTES = 36;
const TOP_BIT = 0x8000_0000;

/** Values of -T. */
export const TIMESTAMP_KINDS: ReadonlyMap<string, number> = new Map([
  ["tsonly", IPOPT_TS_TSONLY],
  ["tsandaddr", IPOPT_TS_TSANDADDR],
  ["tsprespec", IPOPT_TS_PRESPEC],
]);

/** Builds the IP options of a request, or returns null if it needs none. `timestamp` is the value of -T. */
export function requestOptions(
  recordRoute: boolean,
  timestamp: number | null,
  hops: readonly number[],
): Uint8Array | null {
  const bytes = new Uint8Array(IP_OPTIONS_MAX);
  const view = new DataView(bytes.buffer);
  if (recordRoute) {
    bytes.set([IPOPT_NOOP, IPOPT_RR, RR_BYTES, IPOPT_MINOFF]);
    return bytes;
  }
  if (timestamp === null) return null;
  const whole = timestamp === IPOPT_TS_TSONLY ? IP_OPTIONS_MAX : TS_ADDR_BYTES;
  const length = timestamp === IPOPT_TS_PRESPEC ? 4 + hops.length * 8 : whole;
  bytes.set([IPOPT_TIMESTAMP, length, TS_FIRST, timestamp]);
  for (const [i, hop] of hops.entries()) view.setInt32(4 + i * 8, hop);
  return bytes.subarray(0, length);
}

/**
 * Formats the IP options of replies (pr_options). A route equal to the previous one is printed as "(same
 * route)".
 */
export class OptionsText {
  private lastRoute = "";

  text(options: Uint8Array): string {
    let text = "";
    for (let at = 0; at < options.length && options[at] !== IPOPT_END;) {
      if (options[at] === IPOPT_NOOP) {
        text += "\nNOP";
        at++;
        continue;
      }
      const length = options[at + 1] ?? 0;
      if (length < 2 || at + length > options.length) break;
      text += this.option(options.subarray(at, at + length));
      at += length;
    }
    return text;
  }

  private option(option: Uint8Array): string {
    const kind = option[0];
    if (kind === IPOPT_RR) return this.route(option);
    if (kind === IPOPT_TIMESTAMP) return timesText(option);
    if (kind === IPOPT_SSRR || kind === IPOPT_LSRR) return sourceRouteText(option);
    return `\nunknown option ${kind.toString(16)}`;
  }

  private route(option: Uint8Array): string {
    const used = Math.min(option[2], option[1]) - IPOPT_MINOFF;
    if (used <= 0) return "";
    const route = addressList(option, 3, used);
    if (route === this.lastRoute) return "\t(same route)";
    this.lastRoute = route;
    return `\nRR: ${route}`;
  }
}

/**
 * Formats a source route. iputils starts reading at the pointer byte, so its addresses are shifted by one
 * byte.
 */
function sourceRouteText(option: Uint8Array): string {
  const name = option[0] === IPOPT_SSRR ? "SSRR" : "LSRR";
  return `\n${name}: ${addressList(option, 2, option[1] - IPOPT_MINOFF)}`;
}

/** Formats the addresses that start within `lenBytes` of offset `from`. */
function addressList(option: Uint8Array, from: number, lenBytes: number): string {
  const view = new DataView(option.buffer, option.byteOffset, option.length);
  let text = "";
  for (let i = 0; i < lenBytes && from + i + 4 <= option.length; i += 4)
    text += `\t${formatIp4(view.getInt32(from + i))}\n`;
  return text;
}

/**
 * Formats a timestamp option. The first time is absolute, and each later one is relative to its predecessor.
 */
function timesText(option: Uint8Array): string {
  let left = Math.min(option[2], option[1]) - TS_FIRST;
  if (left <= 0) return "";
  const view = new DataView(option.buffer, option.byteOffset, option.length);
  const flags = option[3];
  const withAddress = (flags & 0xf) !== IPOPT_TS_TSONLY;
  const last = { standard: 0, other: 0 };
  let text = "\nTS: ";
  for (let at = 4; left > 0; left -= 4, at += 4) {
    if (withAddress) {
      text += `\t${formatIp4(view.getInt32(at))}`;
      at += 4;
      left -= 4;
      if (left <= 0) break;
    }
    text += `\t${timeText(view.getUint32(at), last)}\n`;
  }
  return flags >> 4 === 0 ? text : `${text}Unrecorded hops: ${flags >> 4}\n`;
}

function timeText(time: number, last: { standard: number; other: number }): string {
  const other = time >= TOP_BIT;
  const value = other ? time - TOP_BIT : time;
  const before = other ? last.other : last.standard;
  if (other) last.other = value;
  else last.standard = value;
  const suffix = other ? " not-standard" : "";
  return before === 0 ? `${value} absolute${suffix}` : `${value - before}${suffix}`;
}
