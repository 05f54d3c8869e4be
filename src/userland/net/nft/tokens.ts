/** The nft(8) lexer (src/scanner.l) and its error messages with source locations (src/erec.c). */
import { UsageError } from "../../../util/errors.ts";
import { utf8Encode } from "../../../util/utf8.ts";

const MAX_COMMENT_BYTES = 128;

/** A range of columns within one line. `to` is exclusive. */
export interface SourceLocation {
  readonly line: number;
  readonly from: number;
  readonly to: number;
  /** Errors point to an `include`. This is the text that it has read, and the line there. */
  readonly included?: { readonly text: string; readonly line: number } | undefined;
}

export interface Token extends SourceLocation {
  readonly kind: "word" | "quoted" | "number" | "sign" | "newline" | "end";
  readonly text: string;
  /** Set on a placeholder token. The parser throws it on reaching the token. */
  readonly error?: NftTextError;
}

/** A syntax, evaluation or kernel error, with its location and optionally a conflicting location. */
export class NftTextError extends UsageError {
  readonly location: SourceLocation;
  readonly conflict: SourceLocation | null;
  constructor(message: string, location: SourceLocation, conflict: SourceLocation | null = null) {
    super(message);
    this.location = location;
    this.conflict = conflict;
  }
}

/** A name that another host may know: that of a device, a user or group, or a machine. */
export class UnknownNameError extends NftTextError {
  readonly kind: "device" | "account" | "host";
  readonly text: string;
  constructor(kind: UnknownNameError["kind"], message: string, token: Token) {
    super(message, token);
    this.kind = kind;
    this.text = token.text;
  }
}

const PATTERN =
  /(?<=\n)[ \t]*#[^\n]*\n|[ \t]+|#[^\n]*|\\\n|(?<newline>\n)|"(?<quoted>[^"\n]*)"|(?<address>[0-9]+\.[0-9]+\.[0-9]+\.[0-9]+|(?:[0-9a-fA-F]{0,4}:){2,}[0-9a-fA-F.]*)|(?<number>0x[0-9a-fA-F]+|[0-9]+)(?![A-Za-z0-9_])|(?<word>(?:[0-9]+(?:ms|[dhms]))+(?=-[0-9])|[A-Za-z0-9_\\][A-Za-z0-9_/\-.\\]*\*?|\*)|(?<sign>==|!=|<=|>=|<<|>>|[^ \t\n])/y;

export function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  let line = 0;
  let lineStart = 0;
  let at = 0;
  const push = (kind: Token["kind"], word: string, from: number, to: number) =>
    tokens.push({ kind, text: word, line, from: from - lineStart, to: to - lineStart });
  while (at < text.length) {
    PATTERN.lastIndex = at;
    const found = PATTERN.exec(text)!;
    const { newline, quoted, address, number, word, sign } = found.groups!;
    const to = at + found[0].length;
    if (newline !== undefined) push("newline", "newline", at, to);
    else if (quoted !== undefined) push("quoted", quoted, at, to);
    else if (address !== undefined) push("word", address, at, to);
    else if (number !== undefined) push("number", number, at, to);
    else if (word !== undefined) push("word", word, at, to);
    else if (sign !== undefined) push("sign", sign, at, to);
    if (found[0].endsWith("\n")) {
      line++;
      lineStart = to;
    }
    at = to;
  }
  push("end", "newline", text.length, text.length + 1);
  return tokens;
}

/** Reserved keywords. A syntax error prints an unexpected keyword by name rather than as "string". */
export const KEYWORDS: ReadonlySet<string> = new Set(
  `eq ne le lt ge gt lshift rshift xor and or not vmap include define redefine undefine describe hook device
  devices table chain rule set element map flowtable handle ruleset socket tproxy accept drop continue jump goto
  return inet netdev add replace update create insert delete get list reset flush rename import export monitor
  position index comment constant interval dynamic auto-merge timeout gc-interval elements expires policy size
  flow offload meter counter log queue limit quota hour day reject snat dnat masquerade redirect random th bridge
  ether type typeof vlan arp ip ecn time icmp icmpv6 igmp ip6 priority ah esp comp flags udp udplite tcp dccp sctp
  rt srh hbh frag dst mh meta mark iif iifname iiftype oif oifname oiftype skuid skgid nftrace rtclassid pkttype
  cpu iifgroup oifgroup cgroup ct numgen jhash symhash dup fwd fib osf synproxy notrack all exists missing exthdr
  ipsec secmark xt`.split(/\s+/),
);

/** Returns the range from the start of `a` to the end of `b`, limited to one line. */
export function span(a: SourceLocation, b: SourceLocation): SourceLocation {
  return { line: a.line, from: a.from, to: b.line === a.line ? b.to : a.to, included: a.included };
}

/** Formats an error as nft does. `source` is the file name, or "" for the command line. */
export function errorText(
  lines: readonly string[],
  source: string,
  { message, location, conflict }: NftTextError,
): string {
  const line = lines[location.line] ?? "";
  const marks: string[] = Array.from(line, (c) => (c === "\t" ? "\t" : " "));
  const underline = (one: SourceLocation, mark: string) => {
    for (let i = one.from; i < one.to; i++) marks[i] = mark;
  };
  if (conflict !== null) underline(conflict, "~");
  underline(location, "^");
  const drawn = Array.from(marks, (mark) => mark ?? " ")
    .join("")
    .trimEnd();
  const where = source === "" ? "" : `${source}:${location.line + 1}:${location.from + 1}-${location.to}: `;
  return `${where}Error: ${message}\n${line}\n${drawn}\n`;
}

/** A position in a token stream. */
export class Cursor {
  private readonly tokens: readonly Token[];
  private at = 0;
  /** Errors of the real nft in input whose meaning is clear. Lab files may rely on such input, so it loads. */
  readonly tolerated: NftTextError[] = [];

  constructor(tokens: readonly Token[]) {
    this.tokens = tokens;
  }

  get token(): Token {
    return this.tokens[this.at];
  }

  get last(): Token {
    return this.tokens[Math.max(0, this.at - 1)];
  }

  next(): Token {
    const { token } = this;
    if (token.kind !== "end") this.at++;
    return token;
  }

  /** The token after the current one. */
  get peek(): Token {
    return this.ahead(1);
  }

  ahead(count: number): Token {
    return this.tokens[Math.min(this.at + count, this.tokens.length - 1)];
  }

  /** Reports whether the current token is the given keyword or punctuation. */
  is(text: string): boolean {
    return this.token.kind !== "quoted" && this.token.kind !== "newline" && this.token.text === text;
  }

  /** Reports whether the current token is `==` or `!=` followed by the given punctuation. */
  isAhead(text: string): boolean {
    if (!this.is("!=") && !this.is("==")) return false;
    const next = this.tokens[this.at + 1];
    return next.kind === "sign" && next.text === text;
  }

  /** Consumes the current token if it matches, and reports whether it did. */
  take(text: string): boolean {
    if (!this.is(text)) return false;
    this.next();
    return true;
  }

  expect(text: string): Token {
    if (!this.is(text)) this.unexpected();
    return this.next();
  }

  /** Consumes the name of a table, chain, counter or device. */
  name(): Token {
    const { kind } = this.token;
    if (kind !== "word" && kind !== "quoted") this.unexpected("string");
    return this.next();
  }

  /** Consumes a word, a quoted string or a number. */
  value(): Token {
    const { kind } = this.token;
    if (kind !== "word" && kind !== "quoted" && kind !== "number") this.unexpected();
    return this.next();
  }

  /** Consumes a name that the user chose, which must not be a keyword. */
  identifier(): Token {
    const { kind, text } = this.token;
    if (kind === "word" && KEYWORDS.has(text)) this.tolerate(`syntax error, unexpected ${text}`);
    return this.name();
  }

  /** Adds an error to {@link tolerated}, unless `message` is null. */
  tolerate(message: string | null, location: SourceLocation = this.token): void {
    if (message !== null) this.tolerated.push(new NftTextError(message, location));
  }

  /** Call it after an item of a block, which needs a separator even before the closing brace. */
  endItem(): void {
    if (!this.atEnd) this.tolerate("syntax error, expecting newline or semicolon");
  }

  /** Consumes the text after `comment`. */
  comment(): string {
    if (utf8Encode(this.token.text).length > MAX_COMMENT_BYTES)
      this.tolerate(`comment too long, ${MAX_COMMENT_BYTES} characters maximum allowed`);
    if (this.token.kind === "word" || this.token.kind === "quoted") return this.identifier().text;
    this.tolerate("syntax error, expecting string");
    return this.next().text;
  }

  /** Returns the tokens between two positions as one line. */
  textBetween(from: number, to: number): string {
    const tokens = this.tokens.slice(from, to).filter(({ kind }) => kind !== "newline");
    const words = tokens.map((token, i) => {
      const isJoined = i === 0 || (tokens[i - 1].line === token.line && tokens[i - 1].to === token.from);
      const word = token.kind === "quoted" ? `"${token.text}"` : token.text.replace("\0", "$");
      return isJoined ? word : ` ${word}`;
    });
    return words.join("");
  }

  number(): number {
    if (this.token.kind !== "number") this.unexpected();
    return Number(this.next().text);
  }

  get atEnd(): boolean {
    return this.token.kind === "newline" || this.token.kind === "end" || this.is(";");
  }

  skipLines(): void {
    while (this.token.kind === "newline" || this.is(";")) this.next();
  }

  /** The current index, for {@link recover}. */
  get position(): number {
    return this.at;
  }

  set position(at: number) {
    this.at = at;
  }

  /**
   * Skips to the end of the line at the brace depth of position `from`, after an error (parser_bison.y
   * common_block).
   */
  recover(from: number): void {
    const braceOf = ({ kind, text }: Token): number =>
      kind !== "sign" ? 0 : text === "{" ? 1 : text === "}" ? -1 : 0;
    // A stray closing brace would otherwise be met again.
    if (this.at === from) this.next();
    let depth = this.tokens.slice(from, this.at).reduce((sum, token) => sum + braceOf(token), 0);
    while (this.token.kind !== "end") {
      if (depth <= 0 && (this.atEnd || braceOf(this.token) < 0)) return;
      depth += braceOf(this.next());
    }
  }

  unexpected(wanted = ""): never {
    const { kind, text, error } = this.token;
    if (error !== undefined) throw error;
    const end = kind === "newline" || kind === "end";
    const shown =
      kind === "quoted"
        ? "quoted string"
        : end
          ? "newline"
          : kind === "word"
            ? KEYWORDS.has(text)
              ? text
              : "string"
            : kind === "number"
              ? "number"
              : /\s/.test(text)
                ? "junk"
                : `'${text}'`;
    throw new NftTextError(
      `syntax error, unexpected ${shown}${wanted === "" ? "" : `, expecting ${wanted}`}`,
      this.token,
    );
  }
}
