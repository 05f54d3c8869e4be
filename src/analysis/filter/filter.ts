/** Compiles tcpdump filter expressions (pcap-filter(7)) to predicates. */

import { rawEtherType, SLL_HLEN, SLL2_HLEN } from "../../engine/pcap/cooked-frame.ts";
import {
  LINKTYPE_ETHERNET,
  LINKTYPE_IPV4,
  LINKTYPE_IPV6,
  LINKTYPE_LINUX_SLL,
  LINKTYPE_LINUX_SLL2,
  LINKTYPE_RAW,
} from "../../engine/pcap/link-type.ts";
import type { FramePredicate } from "../../engine/pcap/recorder.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import { NotModelledError } from "../../util/errors.ts";
import { ArithmeticParser } from "./arith.ts";
import {
  type Direction,
  etherType,
  type FilterFrame,
  hasTransport,
  llcSaps,
  load,
  loadPacket,
  matchMac,
  type Test,
} from "./fields.ts";
import { type FilterEnv, idTest, maskTest, netTest, type Qualifiers } from "./ids.ts";
import { ETHER_TYPES, LINK_WORDS, TRANSPORTS, TYPE_WORDS, UNMODELLED } from "./keywords.ts";
import { FilterError, type FilterToken, lexFilter } from "./lexer.ts";

export { type FilterEnv, UnknownHostError } from "./ids.ts";
export { FilterError } from "./lexer.ts";

const VLAN_TYPES: readonly number[] = [0x8100, 0x88a8, 0x9100];
const VLAN_HLEN = 4;
const MAX_VLAN = 4095;
/** DSAP of the spanning tree protocol. */
const LLCSAP_8021D = 0x42;
/** The first two payload bytes of a Novell raw 802.3 frame, which has no LLC header. */
const NOVELL = 0xffff;

class FilterParser extends ArithmeticParser {
  private readonly env: FilterEnv;
  /** Qualifiers of the previous id, or null if the previous primitive had none. */
  private last: Qualifiers | null = null;
  /** Bytes of the VLAN tags matched so far. Later primitives apply to the encapsulated packet. */
  private tags = 0;

  constructor(tokens: readonly FilterToken[], env: FilterEnv) {
    super(tokens);
    this.env = env;
  }

  parse(): Test {
    const test = this.expression();
    if (this.peek().kind !== "end") this.syntaxError();
    return test;
  }

  /** Parses `and` and `or`, which have equal precedence and associate to the left, as in libpcap. */
  private joined(start: Test, operand: () => Test): Test {
    for (let test = start; ;) {
      const isAnd = this.accept("and") || this.accept("&&");
      if (!isAnd && !this.accept("or") && !this.accept("||")) return test;
      const [left, right] = [test, operand()];
      test = isAnd ? (f) => left(f) && right(f) : (f) => left(f) || right(f);
    }
  }

  private expression(): Test {
    return this.joined(this.term(), () => (this.startsId() ? this.bareId() : this.term()));
  }

  private term(): Test {
    if (this.acceptNot()) {
      const inner = this.term();
      return (f) => !inner(f);
    }
    const start = this.at;
    const relation = this.relation();
    if (relation !== null) {
      this.last = null;
      return this.skipTags(relation);
    }
    this.at = start;
    if (!this.accept("(")) return this.primitive();
    const { last } = this;
    const inner = this.expression();
    if (!this.accept(")")) this.syntaxError();
    this.last = last;
    return inner;
  }

  private acceptNot = (): boolean => this.accept("not") || this.accept("!");

  /** Wraps `test` so that it skips the VLAN tags matched before this point of the expression. */
  private skipTags(test: Test): Test {
    const { tags } = this;
    if (tags === 0) return test;
    return (f) => {
      const before = f.tags;
      f.tags = tags;
      const matches = test(f);
      f.tags = before;
      return matches;
    };
  }

  private primitive(): Test {
    const token = this.peek();
    if (token.kind !== "keyword") this.syntaxError();
    const other = this.unqualified(token.text);
    if (other !== null) {
      this.last = null;
      return other;
    }
    const proto = this.protoWord();
    const cast = this.accept("broadcast") ? "broadcast" : this.accept("multicast") ? "multicast" : "";
    if (cast !== "") return this.skipTags(this.cast(cast, proto));
    const direction = this.direction();
    const type = TYPE_WORDS.has(this.peek().text) ? this.next().text : "";
    if (direction !== null || type !== "") {
      this.last = { proto, direction: direction ?? "either", type };
      return this.id(this.last);
    }
    this.last = null;
    return this.skipTags(this.protocol(proto));
  }

  /** Parses a primitive that has no qualifiers, such as `less` or `vlan`. Returns null for other keywords. */
  private unqualified(word: string): Test | null {
    if (word === "less" || word === "greater") {
      this.at++;
      const limit = this.number();
      return word === "less" ? (f) => f.length <= limit : (f) => f.length >= limit;
    }
    if (word === "gateway") throw new FilterError("'gateway' not supported in this configuration");
    if (word === "vlan") return this.vlan();
    if (word === "stp") {
      this.at++;
      return this.skipTags((f) => llcSaps(f) >>> 8 === LLCSAP_8021D);
    }
    if (word !== "llc") return null;
    this.at++;
    return this.skipTags((f) => llcSaps(f) >= 0 && llcSaps(f) !== NOVELL);
  }

  /** Parses `vlan [id]`, which shifts the offsets of the rest of the expression. */
  private vlan(): Test {
    this.next();
    const id = this.peek().kind === "number" ? this.number() : -1;
    if (id > MAX_VLAN) throw new FilterError(`VLAN tag ${id} greater than maximum ${MAX_VLAN}`);
    const test = this.skipTags(
      (f) => VLAN_TYPES.includes(etherType(f)) && (id < 0 || (loadPacket(f, 0, 2) & MAX_VLAN) === id),
    );
    this.tags += VLAN_HLEN;
    return test;
  }

  private cast(kind: string, proto: string): Test {
    const isLink = proto === "" || LINK_WORDS.has(proto);
    if (kind === "broadcast") {
      if (isLink) return (f) => matchMac(f, 0xffff, -1, "dst");
      if (proto !== "ip") throw new FilterError("only link-layer/IP broadcast filters supported");
      const hostBits = ~this.env.netmask;
      const isAll = (bits: number) => bits === 0 || bits === hostBits;
      return (f) => etherType(f) === ETH_P_IP && isAll(loadPacket(f, 16, 4) & hostBits);
    }
    if (isLink) return (f) => (load(f, 0, 1) & 1) === 1;
    if (proto === "ip") return (f) => etherType(f) === ETH_P_IP && loadPacket(f, 16, 1) >= 224;
    if (proto === "ip6") return (f) => etherType(f) === ETH_P_IPV6 && loadPacket(f, 24, 1) === 255;
    const links = "ethernet/FDDI/token ring/ARCNET/802.11/ATM LANE/Fibre Channel";
    throw new FilterError(`link-layer multicast filters supported only on ${links}`);
  }

  /** Parses an id that inherits the previous qualifiers, as in `port 80 or 443`. */
  private bareId(): Test {
    if (this.last === null) throw new FilterError("syntax error in filter expression");
    return this.id(this.last);
  }

  /** Reports whether an id or a list of ids comes next, as in `host a and (b or c)`. */
  private startsId(): boolean {
    let ahead = 0;
    let open = 0;
    for (; ["(", "!", "not"].includes(this.peek(ahead).text); ahead++)
      if (this.peek(ahead).text === "(") open++;
    const { kind } = this.peek(ahead++);
    if (kind !== "number") return ["name", "address", "address6", "mac"].includes(kind);
    // A number can also start an arithmetic expression.
    for (; open > 0 && this.peek(ahead).text === ")"; open--) ahead++;
    return ["and", "or", "&&", "||", ")", ""].includes(this.peek(ahead).text);
  }

  /** Parses an id or a parenthesised list of ids. */
  private id(q: Qualifiers): Test {
    if (this.acceptNot()) {
      const inner = this.id(q);
      return (f) => !inner(f);
    }
    if (!this.accept("(")) return this.skipTags(this.single(q));
    const list = this.joined(this.id(q), () => this.id(q));
    if (!this.accept(")")) this.syntaxError();
    return list;
  }

  private single(q: Qualifiers): Test {
    const token = this.next();
    if (token.kind === "keyword" || token.kind === "symbol" || token.kind === "end") this.syntaxError();
    if (token.kind === "address" || token.kind === "address6") {
      if (this.accept("/")) return netTest(q, token, this.number());
      if (token.kind === "address" && this.accept("mask")) {
        if (this.peek().kind !== "address") this.syntaxError();
        return maskTest(q, token, this.next());
      }
    }
    return idTest(q, token, this.env);
  }

  private protoWord(): string {
    const word = this.peek().text;
    return LINK_WORDS.has(word) || TRANSPORTS.has(word) || ETHER_TYPES.has(word) ? this.next().text : "";
  }

  private direction(): Direction | null {
    const word = this.peek().text;
    if (word !== "src" && word !== "dst") return null;
    this.at++;
    const other = word === "src" ? "dst" : "src";
    const operator = this.peek().text;
    if ((operator === "or" || operator === "and") && this.peek(1).text === other) {
      this.at += 2;
      return operator === "or" ? "either" : "both";
    }
    return word;
  }

  private protocol(proto: string): Test {
    const type = ETHER_TYPES.get(proto);
    if (type !== undefined) return (f) => etherType(f) === type;
    const transport = TRANSPORTS.get(proto);
    if (transport === undefined) this.syntaxError();
    const [number, family] = transport;
    return (f) => hasTransport(f, number, family);
  }
}

/** Points `frame` at the bytes at `off`, adjusting offsets so that the network header is at ETH_HLEN. */
function loadFrame(
  frame: FilterFrame,
  view: DataView,
  off: number,
  lenBytes: number,
  linkType: number,
): void {
  // A frame from a file ends at the snapshot length.
  const capturedBytes = Math.min(lenBytes, view.byteLength - off);
  let headerLen = ETH_HLEN;
  frame.type = 0;
  if (linkType === LINKTYPE_RAW || linkType === LINKTYPE_IPV4 || linkType === LINKTYPE_IPV6) {
    headerLen = 0;
    if (capturedBytes > 0) frame.type = rawEtherType(view.getUint8(off));
  } else if (linkType === LINKTYPE_LINUX_SLL || linkType === LINKTYPE_LINUX_SLL2) {
    headerLen = linkType === LINKTYPE_LINUX_SLL ? SLL_HLEN : SLL2_HLEN;
    if (capturedBytes >= headerLen)
      frame.type = view.getUint16(linkType === LINKTYPE_LINUX_SLL ? off + 14 : off);
  }
  frame.view = view;
  frame.off = off + headerLen - ETH_HLEN;
  frame.lenBytes = capturedBytes - headerLen + ETH_HLEN;
  frame.length = lenBytes;
  frame.first = headerLen === ETH_HLEN ? 0 : ETH_HLEN;
  frame.tags = 0;
  frame.aborted = false;
}

/** An environment without host names or a netmask. */
const EMPTY_ENV: FilterEnv = { hosts: () => null, netmask: 0 };

/** Compiles an expression. An empty one matches every frame. Throws FilterError with tcpdump's message. */
export function compileFilter(text: string, env: FilterEnv = EMPTY_ENV): FramePredicate {
  if (text.trim() === "") return () => true;
  const tokens = lexFilter(text);
  const unmodelled = tokens.find((token) => token.kind === "keyword" && UNMODELLED.has(token.text));
  if (unmodelled !== undefined) throw new NotModelledError(`tcpdump: ${unmodelled.text} in a filter`);
  const test = new FilterParser(tokens, env).parse();
  const frame: FilterFrame = {
    view: new DataView(new ArrayBuffer(0)),
    off: 0,
    lenBytes: 0,
    length: 0,
    first: 0,
    type: 0,
    tags: 0,
    aborted: false,
  };
  return (_bytes, view, off, lenBytes, linkType = LINKTYPE_ETHERNET) => {
    loadFrame(frame, view, off, lenBytes, linkType);
    return test(frame) && !frame.aborted;
  };
}
