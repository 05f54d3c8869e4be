/**
 * The option parser of iptables. It behaves like glibc's getopt_long(3) with a leading `-` in the option
 * string: non-option arguments are returned in order, and long options may be abbreviated to a unique prefix.
 */

export interface LongOption {
  readonly name: string;
  readonly arg: "none" | "required" | "optional";
  /** The equivalent short option, or any key that the caller chooses. */
  readonly key: string;
}

export type Opt =
  /** `long` is the matching entry, or null for a short option. */
  | {
      readonly kind: "option";
      readonly key: string;
      readonly long: LongOption | null;
      readonly value: string | null;
    }
  | { readonly kind: "word"; readonly word: string }
  | { readonly kind: "missing" | "unknown"; readonly text: string }
  | { readonly kind: "end" };

/** Parsed short options by option string. Only a few distinct strings exist. */
const shortOptionCache = new Map<string, ReadonlyMap<string, LongOption["arg"]>>();

function shortOptions(short: string): ReadonlyMap<string, LongOption["arg"]> {
  return new Map(
    [...short.matchAll(/([^:])(:{0,2})/g)].map(([, letter, colons]) => [
      letter,
      colons === "" ? "none" : colons === ":" ? "required" : "optional",
    ]),
  );
}

export class Getopt {
  readonly args: readonly string[];
  /** Index of the next argument. */
  index = 0;
  /** The position before the last result, so that it can be read again. */
  private lastIndex = 0;
  private cluster = "";
  private lastCluster = "";
  private readonly short: ReadonlyMap<string, LongOption["arg"]>;

  private readonly before: string;

  /**
   * `short` is a getopt option string without leading flags, such as `A:L::n`. `before` is the argument that
   * precedes `args`; error messages may quote it.
   */
  constructor(args: readonly string[], short: string, before = "") {
    this.args = args;
    this.before = before;
    this.short = shortOptionCache.getOrInsertComputed(short, shortOptions);
  }

  next(long: readonly LongOption[]): Opt {
    this.lastIndex = this.index;
    this.lastCluster = this.cluster;
    if (this.cluster !== "") return this.shortOption();
    if (this.index >= this.args.length) return { kind: "end" };
    const word = this.args[this.index++];
    if (word === "--") return { kind: "end" };
    if (word.startsWith("--")) return this.longOption(word.slice(2), long);
    if (!word.startsWith("-") || word === "-") return { kind: "word", word };
    this.cluster = word.slice(1);
    return this.shortOption();
  }

  /** Pushes the last option back, so that the next call returns it again. */
  pushBack(): void {
    this.index = this.lastIndex;
    this.cluster = this.lastCluster;
  }

  /** The most recently consumed argument. */
  get lastArg(): string {
    return this.args[this.index - 1] ?? this.before;
  }

  /** Consumes and returns the next argument, or returns null if it looks like an option. */
  argument(): string | null {
    const word = this.args[this.index];
    if (this.cluster !== "" || word === undefined || word.startsWith("-") || word.startsWith("!"))
      return null;
    this.index++;
    return word;
  }

  private shortOption(): Opt {
    const letter = this.cluster[0];
    const arg = this.short.get(letter);
    this.cluster = this.cluster.slice(1);
    // Inside a cluster, getopt has not advanced yet, so the message quotes the previous argument.
    if (arg === undefined)
      return { kind: "unknown", text: this.args[this.index - (this.cluster === "" ? 1 : 2)] ?? this.before };
    if (arg === "none") return { kind: "option", key: letter, long: null, value: null };
    const attached = this.cluster;
    this.cluster = "";
    if (attached !== "") return { kind: "option", key: letter, long: null, value: attached };
    if (arg === "optional") return { kind: "option", key: letter, long: null, value: null };
    if (this.index >= this.args.length) return { kind: "missing", text: this.lastArg };
    return { kind: "option", key: letter, long: null, value: this.args[this.index++] };
  }

  private longOption(body: string, long: readonly LongOption[]): Opt {
    const equals = body.indexOf("=");
    const name = equals < 0 ? body : body.slice(0, equals);
    const found = findLong(name, long);
    if (found === null) return { kind: "unknown", text: `--${body}` };
    if (equals >= 0)
      return found.arg === "none"
        ? { kind: "unknown", text: `--${body}` }
        : { kind: "option", key: found.key, long: found, value: body.slice(equals + 1) };
    if (found.arg !== "required") return { kind: "option", key: found.key, long: found, value: null };
    if (this.index >= this.args.length) return { kind: "missing", text: `--${body}` };
    return { kind: "option", key: found.key, long: found, value: this.args[this.index++] };
  }
}

/** Finds an option by exact name or unique prefix. Aliases of one option do not make a prefix ambiguous. */
function findLong(name: string, long: readonly LongOption[]): LongOption | null {
  const exact = long.find((entry) => entry.name === name);
  if (exact !== undefined) return exact;
  const candidates = long.filter((entry) => entry.name.startsWith(name));
  if (candidates.length === 0) return null;
  return candidates.every((entry) => entry.key === candidates[0].key && entry.arg === candidates[0].arg)
    ? candidates[0]
    : null;
}
