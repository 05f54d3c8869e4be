/** Collects the errors of an import, to report them together, and notes about harmless omissions. */
import type { Opaque } from "../../engine/core/opaque.ts";
import { NotModelledError, ScenarioError, SysError, UsageError } from "../../util/errors.ts";

const MAX_LISTED = 20;
const MAX_NAME = 30;
const MAX_TEXT = 160;

const shortened = (text: string, max: number): string =>
  (text.length > max ? `${text.slice(0, max)}...` : text).replace(/\s+/g, " ");

/** Returns the error with which the kernel or a parser rejects `work`, or null. Input past a limit still throws. */
export function failureOf(work: () => unknown): Error | null {
  try {
    work();
    return null;
  } catch (error) {
    if (error instanceof NotModelledError || error instanceof SysError) return error;
    if (error instanceof UsageError && !error.message.startsWith("meshwire: ")) return error;
    throw error;
  }
}

/** Reports whether `work` has no failure, and does not return false. */
export function succeeds(work: () => unknown): boolean {
  let result: unknown;
  const failure = failureOf(() => {
    result = work();
  });
  return failure === null && result !== false;
}

/** Reports whether a word is a name for the host's DNS server, or an address that was redacted before it was pasted. */
export const mayBeAddress = (word: string): boolean =>
  /^[\w.-]*[a-z][\w-]*\.[a-z]{2,}$|[.:][x*]+(?:[.:]|$)|^x+[.:]|^[a-z](?:\.[a-z]){3}$|^<.+>$/i.test(word);

export class Problems {
  readonly notes: string[] = [];
  /** The lines that the real loader would probably refuse too. They matter only if no kernel has listed the rules. */
  readonly mistakes = new Map<number, string>();
  private readonly file: string;
  private readonly errors: { readonly line: number; readonly text: string }[] = [];

  constructor(file: string) {
    this.file = file;
  }

  /** Records malformed input, at a line of the dump. */
  error(line: number, text: string): void {
    this.errors.push({ line, text });
  }

  /** Describes something at a line of the dump that is not modelled. `what` is a noun phrase. */
  opaque(line: number, name: string, what: string): Opaque {
    return {
      name: shortened(name, MAX_NAME),
      what: `${shortened(what, MAX_TEXT)} (${this.file.replace(/^.*\//, "")}:${line})`,
    };
  }

  /** Records the first mistake of a line. */
  mistake(line: number, reason: string): void {
    if (!this.mistakes.has(line)) this.mistakes.set(line, shortened(reason.trim(), MAX_TEXT));
  }

  /** Notes a line that only iptables-nft loads. */
  needsNft(line: number, reason: string): void {
    if (this.notes.length >= MAX_LISTED) return;
    this.note(
      `${this.file}:${line} needs iptables-nft, the default backend; iptables-legacy rejects the table (${reason.trim()})`,
    );
  }

  note(text: string): void {
    if (!this.notes.includes(text)) this.notes.push(text);
  }

  /** Runs `work` and records a kernel or parser error as an error about `what` at `line`. */
  attempt(line: number, what: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (error instanceof NotModelledError) this.error(line, error.message.replace(/^meshwire: /, ""));
      else if (error instanceof SysError || error instanceof UsageError)
        this.error(line, `${what}: ${error.message.split("\n")[0].replace(/^Error: /, "")}`);
      else throw error;
    }
  }

  /** Runs `work`, and returns the errors that it recorded instead of keeping them. */
  errorsOf(work: () => void): { readonly line: number; readonly text: string }[] {
    const known = this.errors.length;
    work();
    return this.errors.splice(known);
  }

  /** Throws a ScenarioError if any errors were recorded. */
  check(): void {
    if (this.errors.length === 0) return;
    const [first, ...rest] = [...this.errors].sort((a, b) => a.line - b.line);
    const more = rest.slice(0, MAX_LISTED).map(({ line, text }) => `${this.file}:${line}:1: ${text}`);
    if (rest.length > MAX_LISTED) more.push(`and ${rest.length - MAX_LISTED} more`);
    throw new ScenarioError(this.file, first.line, 1, [first.text, ...more].join("\n"));
  }
}
