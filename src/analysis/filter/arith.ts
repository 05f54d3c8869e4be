/**
 * Parses the arithmetic of filter expressions: `tcp[tcpflags] & tcp-syn`, `len - 14`, `ip[2:2]`
 * (pcap-filter(7)).
 */
import { ETH_P_IP, ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import {
  etherType,
  type FilterFrame,
  hasTransport,
  headerLen,
  IP6_HLEN,
  isFirstFragment,
  load,
  loadPacket,
  type Test,
} from "./fields.ts";
import { ETHER_TYPES, LINK_WORDS, TRANSPORTS } from "./keywords.ts";
import { FilterError, type FilterToken } from "./lexer.ts";

/** An unsigned 32-bit expression over a frame. */
interface Arith {
  readonly value: (frame: FilterFrame) => number;
  /**
   * Reports whether the frame has the protocols that the value reads. As in libpcap, only the left operand
   * counts.
   */
  readonly has: Test;
  /**
   * The leading constant, or NaN if there is none. libpcap checks only this when it rejects a division by
   * zero.
   */
  readonly first: number;
}

const always: Test = () => true;
const constant = (value: number): Arith => ({ value: () => value, has: always, first: value });

/** Relational operators. Each is false if either operand is NaN. */
const RELATIONS: ReadonlyMap<string, (a: number, b: number) => boolean> = new Map([
  ["=", (a, b) => a === b],
  ["==", (a, b) => a === b],
  ["!=", (a, b) => a < b || a > b],
  ["<", (a, b) => a < b],
  [">", (a, b) => a > b],
  ["<=", (a, b) => a <= b],
  [">=", (a, b) => a >= b],
]);

type Binary = (a: number, b: number) => number;

/** Binary operators by precedence, lowest first. */
const LEVELS: readonly ReadonlyMap<string, Binary>[] = [
  new Map<string, Binary>([["|", (a, b) => (a | b) >>> 0]]),
  new Map<string, Binary>([["&", (a, b) => (a & b) >>> 0]]),
  new Map<string, Binary>([
    ["<<", (a, b) => (b > 31 ? 0 : (a << b) >>> 0)],
    [">>", (a, b) => (b > 31 ? 0 : a >>> b)],
  ]),
  new Map<string, Binary>([
    ["+", (a, b) => (a + b) >>> 0],
    ["-", (a, b) => (a - b) >>> 0],
  ]),
  new Map<string, Binary>([
    ["*", (a, b) => Math.imul(a, b) >>> 0],
    ["/", (a, b) => Math.floor(a / b)],
  ]),
];

/** Operators without a precedence in libpcap's grammar. Their right operand is the rest of the expression. */
const GREEDY: ReadonlyMap<string, Binary> = new Map<string, Binary>([
  ["^", (a, b) => (a ^ b) >>> 0],
  ["%", (a, b) => a % b],
]);

/** Returns libpcap's error for an invalid constant right operand, or null. */
function operandError(operator: string, right: number): string | null {
  if (right === 0 && operator === "/") return "division by zero";
  if (right === 0 && operator === "%") return "modulus by zero";
  return right > 31 && (operator === "<<" || operator === ">>") ? "shift by more than 31 bits" : null;
}

function apply(operator: Binary, left: Arith, right: Arith): Arith {
  const value = (f: FilterFrame) => {
    const result = operator(left.value(f), right.value(f));
    // BPF rejects the frame on division by zero.
    if (!Number.isFinite(result)) f.aborted = true;
    return result;
  };
  return { value, has: left.has, first: left.first };
}

/** Parses arithmetic expressions. The parser of complete filters extends it. */
export class ArithmeticParser {
  protected at = 0;
  private readonly tokens: readonly FilterToken[];

  constructor(tokens: readonly FilterToken[]) {
    this.tokens = tokens;
  }

  protected peek(ahead = 0): FilterToken {
    return this.tokens[Math.min(this.at + ahead, this.tokens.length - 1)];
  }

  protected next(): FilterToken {
    const token = this.peek();
    this.at++;
    return token;
  }

  protected accept(text: string): boolean {
    const token = this.peek();
    if ((token.kind !== "keyword" && token.kind !== "symbol") || token.text !== text) return false;
    this.at++;
    return true;
  }

  protected syntaxError(): never {
    throw new FilterError("can't parse filter expression: syntax error");
  }

  protected number(): number {
    const token = this.next();
    if (token.kind !== "number") this.syntaxError();
    return token.value;
  }

  /** Parses `arith relop arith`. Returns null if the tokens are not a relation. */
  protected relation(): Test | null {
    const left = this.sum();
    if (left === null) return null;
    const operator = RELATIONS.get(this.peek().text);
    if (operator === undefined) return null;
    this.at++;
    const right = this.sum();
    if (right === null) this.syntaxError();
    return (f) => left.has(f) && right.has(f) && operator(left.value(f), right.value(f));
  }

  /** Parses an arithmetic expression. Returns null if there is none or it is malformed. */
  private sum(level = 0): Arith | null {
    const isOperand = level === LEVELS.length;
    const operators = isOperand ? GREEDY : LEVELS[level];
    let left = isOperand ? this.factor() : this.sum(level + 1);
    while (left !== null) {
      const { text } = this.peek();
      const operator = operators.get(text);
      if (operator === undefined) return left;
      this.at++;
      const right = this.sum(isOperand ? 0 : level + 1);
      if (right === null) return null;
      const error = operandError(text, right.first);
      if (error !== null) throw new FilterError(error);
      left = apply(operator, left, right);
    }
    return null;
  }

  private factor(): Arith | null {
    const token = this.next();
    if (token.kind === "number") return constant(token.value);
    if (token.kind === "symbol" && token.text === "-") {
      const inner = this.sum(LEVELS.length);
      return inner === null ? null : { ...inner, value: (f) => -inner.value(f) >>> 0 };
    }
    if (token.kind === "symbol" && token.text === "(") {
      const inner = this.sum();
      return inner !== null && this.accept(")") ? inner : null;
    }
    if (token.kind !== "keyword") return null;
    if (token.text === "len" || token.text === "length")
      return { value: (f) => f.length, has: always, first: Number.NaN };
    return this.accept("[") ? this.access(token) : null;
  }

  /** Parses a packet data access such as `tcp[13]` or `ip[2:2]`, after the opening bracket. */
  private access(proto: FilterToken): Arith {
    const index = this.sum();
    if (index === null) this.syntaxError();
    let size = 1;
    if (this.accept(":")) {
      size = this.number();
      if (size !== 1 && size !== 2 && size !== 4) {
        throw new FilterError("data size must be 1, 2, or 4");
      }
    }
    if (!this.accept("]")) this.syntaxError();
    return { ...index, ...loadOf(proto, index, size) };
  }
}

/** Compiles a load of `size` bytes at `index` in a protocol's header. */
function loadOf({ text }: FilterToken, index: Arith, size: number): Pick<Arith, "value" | "has"> {
  if (LINK_WORDS.has(text)) return { value: (f) => load(f, index.value(f), size), has: index.has };
  const network = ETHER_TYPES.get(text);
  if (network !== undefined) {
    const has: Test = (f) => index.has(f) && etherType(f) === network;
    return { value: (f) => loadPacket(f, index.value(f), size), has };
  }
  const transport = TRANSPORTS.get(text);
  if (transport === undefined) throw new FilterError("can't parse filter expression: syntax error");
  if (text === "esp" || text === "ah") throw new FilterError("unsupported index operation");
  const [protocol, type] = transport;
  if (type === ETH_P_IPV6)
    return {
      value: (f) => loadPacket(f, IP6_HLEN + index.value(f), size),
      has: (f) => index.has(f) && hasTransport(f, protocol, type),
    };
  return {
    value: (f) => loadPacket(f, headerLen(f) + index.value(f), size),
    has: (f) => index.has(f) && hasTransport(f, protocol, ETH_P_IP) && isFirstFragment(f),
  };
}
