/**
 * Parses the bodies of named nft(8) objects such as limits, quotas and helpers (src/parser_bison.y,
 * src/rule.c obj_print_data).
 */
import type { NetDevice } from "../../../../engine/core/net-device.ts";
import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { findHelper } from "../../../../engine/netfilter/conntrack/helper/helpers.ts";
import {
  NFT_OBJECTS,
  NftAssignHelper,
  type NftObjectBehaviour,
  type NftObjectKind,
} from "../../../../engine/netfilter/nft/nft-object.ts";
import { NFT_INGRESS } from "../../../../engine/netfilter/nft/nft-table.ts";
import { NftConstant, NftIgnored, type NftQuota } from "../../../../engine/netfilter/nft/nft-test.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { sizeText } from "../quantities.ts";
import { type Cursor, NftTextError } from "../tokens.ts";
import { priorityText, readDevices, readPriority } from "./hook.ts";
import { readLimitBody, readQuotaBody } from "./state.ts";
import { readSynproxyOptions, synproxyLines } from "./synproxy.ts";

const PROTOCOLS: Readonly<Record<string, number>> = { tcp: 6, udp: 17 };

/** Returns the object kind at the cursor, such as `limit` or `ct helper`, or null. */
export function objectKind(cursor: Cursor): NftObjectKind | null {
  const { text } = cursor.token;
  const words = text === "ct" ? `ct ${cursor.peek.text}` : text;
  return NFT_OBJECTS.find((kind) => kind === words) ?? null;
}

/** Consumes the keywords of an object kind. */
export function takeKind(cursor: Cursor, kind: NftObjectKind): void {
  for (const word of kind.split(" ")) cursor.expect(word);
}

/** Parses an object body, with braces or in its one-line form. */
export function readObject(ns: NetNs, cursor: Cursor, kind: NftObjectKind): NftObjectBehaviour {
  const braces = cursor.take("{");
  let comment = "";
  const skip = (): void => {
    if (braces) cursor.skipLines();
    if (braces && cursor.take("comment")) comment = `comment "${cursor.comment()}"`;
    if (braces) cursor.skipLines();
  };
  skip();
  const work = readBody(ns, cursor, kind);
  skip();
  if (braces) cursor.expect("}");
  if (comment === "") return work;
  return { ...work, lines: (stateless) => [comment, ...work.lines(stateless)] };
}

function readBody(ns: NetNs, cursor: Cursor, kind: NftObjectKind): NftObjectBehaviour {
  switch (kind) {
    case "limit": {
      const { text: words, make } = readLimitBody(cursor);
      return plain([words], make());
    }
    case "quota": {
      const { text: words, make } = readQuotaBody(cursor, cursor.token);
      const test = make() as NftQuota;
      const used = (): string => (test.used > 0 ? ` used ${sizeText(test.used)}` : "");
      return { lines: (stateless) => [words + (stateless ? "" : used())], test, offer: null };
    }
    case "ct helper":
      return readHelper(cursor);
    case "synproxy": {
      const offer = readSynproxyOptions(cursor);
      return { ...plain(synproxyLines(offer), new NftConstant(true)), offer };
    }
    case "flowtable":
      return readFlowtable(ns, cursor);
    case "secmark":
      return plain([`"${cursor.next().text}"`], new NftConstant(true));
    default:
      return readFields(kind, cursor);
  }
}

function plain(lines: readonly string[], test: NftObjectBehaviour["test"]): NftObjectBehaviour {
  return { lines: () => lines, test, offer: null };
}

/** `type "ftp" protocol tcp; l3proto ip` */
function readHelper(cursor: Cursor): NftObjectBehaviour {
  let l3proto = "inet";
  let type = "";
  let protocol = "";
  const start = cursor.token;
  for (cursor.skipLines(); !cursor.is("}"); cursor.skipLines()) {
    if (cursor.take("l3proto")) l3proto = cursor.next().text;
    else {
      cursor.expect("type");
      type = cursor.next().text;
      cursor.expect("protocol");
      protocol = cursor.next().text;
    }
  }
  const helper = findHelper(type, PROTOCOLS[protocol] ?? 0);
  if (helper === undefined)
    throw new NftTextError("Could not process rule: No such file or directory", start);
  return plain([`type "${type}" protocol ${protocol}`, `l3proto ${l3proto}`], new NftAssignHelper(helper));
}

/**
 * Parses a `ct timeout` or `ct expectation` body. It is stored for listing but never applied to a connection.
 */
function readFields(kind: string, cursor: Cursor): NftObjectBehaviour {
  const lines: string[] = [];
  for (cursor.skipLines(); !cursor.is("}"); cursor.skipLines()) {
    const words = [cursor.name().text];
    while (!cursor.atEnd && !cursor.is("}")) {
      const token = cursor.next();
      words.push(token.text);
      if (token.text === "{") while (words.at(-1) !== "}") words.push(cursor.next().text);
    }
    lines.push(words.join(" ").replaceAll(" ,", ","));
  }
  return plain(lines, new NftIgnored(`nft ${kind}`));
}

/** `hook ingress priority 0; devices = { eth0, eth1 }; flags offload; counter` */
function readFlowtable(ns: NetNs, cursor: Cursor): NftObjectBehaviour {
  let hook = "hook ingress priority filter";
  let devices: readonly NetDevice[] = [];
  const more: string[] = [];
  for (cursor.skipLines(); !cursor.is("}"); cursor.skipLines()) {
    if (cursor.take("hook")) {
      cursor.expect("ingress");
      const start = cursor.expect("priority");
      hook = `hook ingress priority ${priorityText("netdev", NFT_INGRESS, readPriority(cursor, "netdev", NFT_INGRESS, start))}`;
    } else if (cursor.take("devices")) devices = readDevices(ns, cursor);
    else if (cursor.take("counter")) more.push("counter");
    else {
      cursor.expect("flags");
      cursor.expect("offload");
      throw new NotModelledError("nft: flags offload of a flowtable");
    }
  }
  ns.kernel.noteNotModelled("nft flowtable", "its packets take the normal path", "none");
  return { ...plain([hook, ...more], new NftConstant(true)), devices };
}
