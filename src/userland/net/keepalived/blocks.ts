/** The structure of keepalived.conf(5). The keywords decide it, so an unknown one opens no block. */

import type { Line } from "./lines.ts";
import { hasKeywords, isKeyword, KEYWORD_VALUES } from "./support.ts";

/** A file with those that it includes. */
export interface ConfigFile {
  readonly statements: Statement[];
  /** The mistakes that keepalived logs and reads past, each with its position. */
  readonly mistakes: Set<string>;
}

export interface Statement extends Line {
  readonly keyword: string;
  readonly args: string[];
  readonly block: Statement[];
  readonly file: ConfigFile;
  /** It grows from the start of the file, because a name must be defined before its use. */
  readonly order: number;
}

/** These read a list up to the next `}`, even without a `{`. */
const LISTS =
  /^(?:notification_email|static_\w+|group|unicast_peer|virtual_(?:ipaddress\w*|routes|rules)|track_\w+(?<!_ip))$/;

export function complain({ file, where }: Statement, text: string): void {
  file.mistakes.add(`(${where}) ${text}`);
}

/** Returns the start of a word for a message. The rest of a mistyped line may be a password. */
export const shownWord = (word: string): string => /^[\w.:/-]*/.exec(word)![0] || word[0];

class Parser {
  readonly file: ConfigFile = { statements: [], mistakes: new Set() };
  /** The lines, with each brace as a line of its own. */
  private readonly parts: readonly Line[];
  private at = 0;

  constructor(lines: readonly Line[]) {
    this.parts = lines
      .flatMap(({ text, where }) =>
        (text.match(/[{}]|(?:"[^"]*"?|[^"{}])+/g) ?? []).map((part) => ({ text: part.trim(), where })),
      )
      .filter(({ text }) => text !== "");
  }

  /** Reads the keywords of a block, or those of the file if `owner` is null. */
  readKeywords(owner: Statement | null): void {
    for (let statement = this.next(); statement !== null; statement = this.next()) {
      const { keyword, args } = statement;
      if (keyword === "}" && owner !== null) return;
      if (keyword === "}" || keyword === "{") complain(statement, `Unexpected '${keyword}' - ignoring`);
      else if (!isKeyword(owner?.keyword ?? null, keyword)) this.skip(statement, owner);
      else {
        this.readBlock(statement);
        const value = keyword === "protocol" ? args[0]?.toUpperCase() : args[0];
        if (KEYWORD_VALUES.get(keyword)?.includes(value) === false)
          complain(statement, `Invalid ${keyword} '${shownWord(value ?? " ")}' - ignoring`);
        else (owner?.block ?? this.file.statements).push(statement);
      }
    }
    if (owner !== null) complain(owner, `${owner.keyword} has no closing '}'`);
  }

  private skip(unknown: Statement, owner: Statement | null): void {
    const consequence = this.take("{") && owner !== null ? `, whose '}' ends the ${owner.keyword}` : "";
    complain(unknown, `Unknown keyword '${shownWord(unknown.keyword)}'${consequence}`);
  }

  private readBlock(statement: Statement): void {
    const { keyword } = statement;
    if (!this.take("{")) {
      if (!hasKeywords(keyword) && !LISTS.test(keyword)) return;
      complain(statement, `${keyword} has no '{', so it takes the lines up to the next '}'`);
    }
    if (hasKeywords(keyword)) this.readKeywords(statement);
    else this.readList(statement);
  }

  private readList(owner: Statement): void {
    for (let item = this.next(); item !== null && item.keyword !== "}"; item = this.next()) {
      if (this.take("{")) this.readList(item);
      if (item.keyword !== "{") owner.block.push(item);
    }
  }

  private take(text: string): boolean {
    const isNext = this.parts[this.at]?.text === text;
    if (isNext) this.at++;
    return isNext;
  }

  private next(): Statement | null {
    const line = this.parts[this.at];
    if (line === undefined) return null;
    const [keyword = '"', ...args] = [...line.text.matchAll(/"([^"]*)"|[^\s"]+/g)].map(
      ([word, quoted]) => quoted ?? word,
    );
    return { ...line, keyword, args, block: [], file: this.file, order: this.at++ };
  }
}

/** Parses the lines of a file, and leaves out what keepalived ignores. */
export function parseConfig(lines: readonly Line[]): ConfigFile {
  const parser = new Parser(lines);
  parser.readKeywords(null);
  return parser.file;
}
