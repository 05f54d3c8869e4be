/** The fields of a listing of iproute2, which its text and JSON formats share. */

import { bridgeOf } from "../../../engine/bridge/br-private.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";

/** A number that is printed with two decimals, even in JSON. */
export class Fixed2 {
  readonly value: number;
  constructor(value: number) {
    this.value = value;
  }
}

export type FieldValue =
  string | number | boolean | null | Fixed2 | readonly string[] | { readonly [key: string]: number };

export interface Field {
  /**
   * The key in text output, or null for a JSON-only field. If `show` is "", the key appears without a value.
   */
  readonly text: string | null;
  /** The key in JSON output, or null for a text-only field. */
  readonly json: string | null;
  readonly value: FieldValue;
  /** Overrides `value` in text output. */
  readonly show?: string;
}

/** Formats each text field as `KEY VALUE `. */
export function fieldsText(fields: readonly Field[]): string {
  let out = "";
  for (const { text, value, show } of fields) {
    if (text === null) continue;
    const shown = show ?? (value instanceof Fixed2 ? value.value.toFixed(2).padStart(7) : String(value));
    out += shown === "" ? `${text} ` : `${text} ${shown} `;
  }
  return out;
}

export function fieldsJson(fields: readonly Field[]): Record<string, unknown> {
  const out: Record<string, unknown> = {};
  for (const { json, value } of fields) if (json !== null) out[json] = value;
  return out;
}

/** Returns a field that has the same key in text and JSON. */
export function field(key: string, value: FieldValue): Field {
  return { text: key, json: key, value };
}

export function aliasedField(text: string | null, json: string | null, value: FieldValue): Field {
  return { text, json, value };
}

/** Returns a field whose text is a word without a value. */
export function wordField(text: string, json: string | null = text, value: FieldValue = null): Field {
  return { text, json, value, show: "" };
}

/** Returns a field that is a list in JSON, and only the words of that list in text. */
export function listField(json: string, words: readonly string[]): Field {
  return { text: words.join(" ") || null, json, value: words, show: "" };
}

/** Formats a number like printf's `%#x`. */
export function hex(value: number): string {
  return value === 0 ? "0" : `0x${(value >>> 0).toString(16)}`;
}

const GSO_LEGACY_MAX_SIZE = 65536;
const TSO_MAX_SIZE = 524280;

/** Returns the device's TSO size limit. A bridge has the lowest limit of its ports. */
export function tsoMaxSize(dev: NetDevice): number {
  const br = bridgeOf(dev);
  if (br !== null && br.ports.length > 0)
    return br.ports.reduce((least, port) => Math.min(least, tsoMaxSize(port.dev)), TSO_MAX_SIZE);
  if (dev.ops.kind === "vlan") return tsoMaxSize(dev.link!);
  return dev.ops.kind === "veth" || dev.ops.kind === "loopback" ? TSO_MAX_SIZE : GSO_LEGACY_MAX_SIZE;
}
