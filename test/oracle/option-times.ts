/** Locates the timestamps that each hop writes into an IP timestamp option (RFC 791 3.1). */
import type { Bytes } from "./packet.ts";

const IPOPT_END = 0;
const IPOPT_NOOP = 1;
const IPOPT_TIMESTAMP = 68;
const TS_ONLY = 0;
const FIRST_SLOT = 4;

/** The position of a 4-byte timestamp. */
export interface OptionTime {
  readonly at: number;
  /** True for the most recently filled slot, which the option's pointer directly follows. */
  readonly latest: boolean;
}

/** Returns the timestamps in the IP header at `off`. */
export function optionTimes(bytes: Bytes, off: number, headerLength: number): OptionTime[] {
  const times: OptionTime[] = [];
  const end = off + headerLength;
  for (let at = off + 20; at + 1 < end;) {
    if (bytes[at] === IPOPT_END) break;
    if (bytes[at] === IPOPT_NOOP) {
      at++;
      continue;
    }
    const length = bytes[at + 1];
    if (length < 2 || at + length > end) break;
    if (bytes[at] === IPOPT_TIMESTAMP && length > FIRST_SLOT) times.push(...slots(bytes, at, length));
    at += length;
  }
  return times;
}

function slots(bytes: Bytes, at: number, length: number): OptionTime[] {
  const withAddress = (bytes[at + 3] & 0xf) !== TS_ONLY;
  const times: OptionTime[] = [];
  const step = withAddress ? 8 : 4;
  const pointer = at + bytes[at + 2] - 1;
  // Slots are aligned to the pointer, so a misaligned pointer shifts them.
  const first = at + FIRST_SLOT + ((bytes[at + 2] - 1 - FIRST_SLOT) % step);
  for (let end = first + step; end <= at + length; end += step)
    times.push({ at: end - 4, latest: end === pointer });
  return times;
}
