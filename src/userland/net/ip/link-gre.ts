/**
 * Parses and formats the GRE options of `ip`: keys, sequence numbers and checksums (iproute2 6.1
 * ip/link_gre.c, ip/tunnel.c).
 */

import type { IpTunnel, IpTunnelParms } from "../../../engine/drivers/ip-tunnel.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { GRE_CSUM, GRE_KEY, GRE_SEQ } from "../../../engine/wire/gre.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { type ArgReader, parseIp4Arg } from "./args.ts";
import { type Field, field, wordField } from "./link-detail.ts";
import { type IpTunnelChanges, outerHeaderFields, parseIpTunnelOption } from "./link-iptnl.ts";
import { GRE_USAGE } from "./usage.ts";

const UNMODELLED: ReadonlySet<string> = new Set(
  "fwmark external encap encap-sport encap-dport encap-csum encap-csum6 encap-remcsum erspan erspan_ver".split(
    " ",
  ),
);

/**
 * Parses the arguments after `type gre` or `type gretap`. Settings that are not given keep their value from
 * `old`.
 */
export function parseGre(
  kind: string,
  reader: ArgReader,
  old: IpTunnelParms | null,
  context: ToolContext,
): IpTunnelChanges {
  const parms: IpTunnelChanges = { pmtudisc: true, ...old };
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "ignore-df" || arg === "noignore-df") parms.ignoreDf = arg === "ignore-df";
    else if (UNMODELLED.has(arg)) throw new NotModelledError(`type ${kind} ${arg}`);
    else if (
      !parseGreField(arg, reader, parms) &&
      !parseIpTunnelOption(arg, reader, parms, context) &&
      arg !== "noencap"
    )
      throw new UsageError(GRE_USAGE, 1);
  }
  return parms;
}

const FIELD_OPTION = /^(no)?([io]?)(key|seq|csum)$/;
const BITS: Readonly<Record<string, number>> = { key: GRE_KEY, seq: GRE_SEQ, csum: GRE_CSUM };

/** Parses a key, seq or csum option for input, output or both. Returns false for any other option. */
export function parseGreField(arg: string, reader: ArgReader, parms: IpTunnelChanges): boolean {
  const [, no, direction, name] = FIELD_OPTION.exec(arg) ?? [];
  if (name === undefined) return false;
  const bit = BITS[name];
  const key = name === "key" && no === undefined ? parseKey(arg, reader.next()) : 0;
  const flagged = (flags = 0): number => (no === undefined ? flags | bit : flags & ~bit);
  if (direction !== "o") {
    parms.iFlags = flagged(parms.iFlags);
    if (name === "key") parms.iKey = key;
  }
  if (direction !== "i") {
    parms.oFlags = flagged(parms.oFlags);
    if (name === "key") parms.oKey = key;
  }
  return true;
}

/** Parses a key given as a number or in dotted-quad notation (tnl_parse_key). */
function parseKey(arg: string, text: string): number {
  if (text.includes(".")) return parseIp4Arg(text);
  const key = text === "" ? Number.NaN : Number(text);
  if (!Number.isInteger(key) || key < 0 || key > 0xffff_ffff)
    throw new UsageError(`invalid value for "${arg}": "${text}"; it should be an unsigned integer`, 255);
  return key | 0;
}

/** Returns the fields for `ip -d link`. */
export function greFields(tunnel: IpTunnel): Field[] {
  const { parms } = tunnel;
  const { iFlags, oFlags, pmtudisc, ignoreDf } = parms;
  const fields = outerHeaderFields(tunnel);
  fields.push({ text: pmtudisc ? null : "nopmtudisc", json: "pmtudisc", value: pmtudisc, show: "" });
  if (ignoreDf) fields.push(flag("ignore-df", "ignore_df"));
  if (tunnel.dev.ops.kind === "erspan") return [...fields, ...ERSPAN_FIELDS];
  if ((iFlags & GRE_KEY) !== 0) fields.push(keyField("ikey", parms.iKey));
  if ((oFlags & GRE_KEY) !== 0) fields.push(keyField("okey", parms.oKey));
  if ((iFlags & GRE_SEQ) !== 0) fields.push(flag("iseq"));
  if ((oFlags & GRE_SEQ) !== 0) fields.push(flag("oseq"));
  if ((iFlags & GRE_CSUM) !== 0) fields.push(flag("icsum"));
  if ((oFlags & GRE_CSUM) !== 0) fields.push(flag("ocsum"));
  return fields;
}

const keyField = (name: string, key: number): Field => field(name, formatIp4(key));
const flag = (text: string, json = text): Field => wordField(text, json, true);

/** Fields of the fallback device erspan0. Other ERSPAN devices are not modelled. */
const ERSPAN_FIELDS: readonly Field[] = [
  keyField("okey", 0),
  field("erspan_index", 0),
  field("erspan_ver", 1),
];

/** The text and JSON descriptions of GRE flags in `ip tunnel` (ip/iptunnel.c print_tunnel). */
const FLAG_DESCRIPTIONS: readonly (readonly ["iFlags" | "oFlags", number, string, string])[] = [
  ["iFlags", GRE_SEQ, "Drop packets out of sequence.", "rx_drop_ooseq"],
  ["iFlags", GRE_CSUM, "Checksum in received packet is required.", "rx_csum"],
  ["oFlags", GRE_SEQ, "Sequence packets on output.", "tx_seq"],
  ["oFlags", GRE_CSUM, "Checksum output packets.", "tx_csum"],
];

/**
 * Returns the keys for `ip tunnel`: one `key` if both directions use the same, otherwise `ikey` and `okey`.
 */
export function greKeys({ iFlags, oFlags, iKey, oKey }: IpTunnelParms): [string, number][] {
  const both = iFlags & oFlags & GRE_KEY;
  if (both !== 0 && iKey === oKey) return [["key", iKey >>> 0]];
  const keys: [string, number][] = [];
  if ((iFlags & GRE_KEY) !== 0) keys.push(["ikey", iKey >>> 0]);
  if ((oFlags & GRE_KEY) !== 0) keys.push(["okey", oKey >>> 0]);
  return keys;
}

/** Returns the text or JSON descriptions of the flags that are set. */
export function greFlagDescriptions(parms: IpTunnelParms, what: "text" | "json"): string[] {
  return FLAG_DESCRIPTIONS.flatMap(([flags, bit, text, json]) =>
    (parms[flags] & bit) === 0 ? [] : [what === "text" ? text : json],
  );
}
