/**
 * nft(8) statements that reference a named object (`limit name "slow"`, `ct helper set "ftp"`) or divert the
 * packet (`synproxy`, `tproxy`, `dup`). See src/parser_bison.y and src/statement.c.
 */
import type { NetNs } from "../../../../engine/core/net-ns.ts";
import type { NftObjectKind } from "../../../../engine/netfilter/nft/nft-object.ts";
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import { NftConstant } from "../../../../engine/netfilter/nft/nft-test.ts";
import { parseIp4 } from "../../../../engine/wire/address.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { isDualStack, type RuleContext } from "../evaluate.ts";
import { type Cursor, NftTextError, span, type Token } from "../tokens.ts";
import { readValue } from "../values.ts";
import type { ParsedStatement } from "./rule.ts";
import { readSynproxyOptions, synproxyLines } from "./synproxy.ts";

const CT_OBJECTS: ReadonlySet<string> = new Set(["helper", "timeout", "expectation"]);

/** Parses one of these statements, or returns null if none starts here. */
export function readNamed(ns: NetNs, context: RuleContext, cursor: Cursor): ParsedStatement | null {
  const first = cursor.token;
  const { text: second } = cursor.peek;
  if ((first.text === "limit" || first.text === "quota" || first.text === "synproxy") && second === "name") {
    cursor.next();
    cursor.next();
    return named(cursor, first.text, `${first.text} name`);
  }
  if (first.text === "ct" && CT_OBJECTS.has(second) && cursor.ahead(2).text === "set") {
    for (let i = 0; i < 3; i++) cursor.next();
    return named(cursor, `ct ${second}` as NftObjectKind, `ct ${second} set`);
  }
  if (first.text === "flow" && (second === "add" || second === "offload")) {
    cursor.next();
    cursor.next();
    cursor.expect("@");
    const name = cursor.name();
    return {
      statement: { kind: "named", text: `flow add @${name.text}`, object: "flowtable", name: name.text },
      location: span(first, name),
    };
  }
  if (cursor.take("synproxy")) return { statement: readSynproxy(cursor), location: first };
  if (cursor.take("tproxy")) return { statement: readTproxy(context, cursor, first), location: first };
  return cursor.take("dup") ? { statement: readDup(ns, cursor), location: first } : null;
}

function named(cursor: Cursor, object: NftObjectKind, words: string): ParsedStatement {
  const name = cursor.token;
  if (
    cursor.peek.kind === "word" &&
    cursor.peek.text !== "accept" &&
    /^(ip|tcp|udp|meta|ct)$/.test(name.text)
  )
    throw new NotModelledError(`nft: ${words} by a map`);
  cursor.name();
  const statement: NftStatement = {
    kind: "named",
    text: `${words} "${name.text}"`,
    object,
    name: name.text,
  };
  return { statement, location: name };
}

function readSynproxy(cursor: Cursor): NftStatement {
  const offer = readSynproxyOptions(cursor);
  const words = ["synproxy", ...synproxyLines(offer)].join(" ");
  return { kind: "target", text: words, target: { name: "SYNPROXY", ...offer }, proto: "tcp" };
}

/**
 * Parses `tproxy`. Transparent sockets are not modelled, so rule evaluation stops at it (nft_tproxy_eval_v4).
 */
function readTproxy({ family, transport }: RuleContext, cursor: Cursor, first: Token): NftStatement {
  const proto = cursor.take("ip") ? "ip" : cursor.take("ip6") ? "ip6" : "";
  cursor.expect("to");
  let addr = "";
  if (cursor.take("[")) {
    addr = `[${cursor.next().text}]`;
    cursor.expect("]");
  } else if (!cursor.is(":")) {
    const token = cursor.next();
    if (parseIp4(token.text) === null) throw new NotModelledError(`nft: tproxy to ${token.text}`);
    addr = token.text;
  }
  const port = cursor.take(":") ? `:${cursor.number()}` : "";
  const all = span(first, cursor.last);
  if (transport === null)
    throw new NftTextError("Transparent proxy support requires transport protocol match", all);
  if (addr !== "" && proto === "" && isDualStack(family))
    throw new NftTextError("ip or ip6 must be specified with address for inet tables.", all);
  const shown = isDualStack(family) && proto !== "" ? ` ${proto}` : "";
  return { kind: "test", text: `tproxy${shown} to ${addr}${port}`, test: new NftConstant(false), proto: "" };
}

/** `dup to 10.0.0.1 device "eth1"` */
function readDup(ns: NetNs, cursor: Cursor): NftStatement {
  cursor.expect("to");
  const token = cursor.next();
  const gateway = parseIp4(token.text);
  if (gateway === null) throw new NotModelledError(`nft: dup to ${token.text}`);
  const outIface = cursor.take("device") ? cursor.name().text : "";
  const oif = outIface === "" ? 0 : readValue(ns, "iface_index", cursor.last);
  const words = `dup to ${token.text}${outIface === "" ? "" : ` device "${outIface}"`}`;
  return { kind: "target", text: words, target: { name: "TEE", gateway, outIface, oif }, proto: "" };
}
