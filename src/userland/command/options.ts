/**
 * Parses short and long options like getopt_long(3): options may follow operands, short options may be
 * clustered, and values may be attached or separate.
 */
import { UsageError } from "../../util/errors.ts";

export interface ParsedOption {
  /** The short letter, or the long name. */
  readonly option: string;
  readonly value: string;
}

export class OptionReader {
  /** Operands, in order. */
  readonly rest: string[] = [];
  private readonly name: string;
  private readonly argv: readonly string[];
  private readonly spec: string;
  private readonly status: number;
  private readonly longs: Readonly<Record<string, string>>;
  private at = 0;

  /**
   * @param spec getopt option string: `:` follows each letter that has a value
   * @param status exit status of a usage error
   * @param longs maps a long name to a letter of `spec`, or to `NAME` or `NAME:` if it has no short form
   */
  constructor(
    name: string,
    argv: readonly string[],
    spec: string,
    status: number,
    longs: Record<string, string> = {},
  ) {
    this.name = name;
    this.argv = argv;
    this.spec = spec;
    this.status = status;
    this.longs = longs;
  }

  /** Parses and returns all options, and collects the operands in {@link rest}. */
  options(): ParsedOption[] {
    const found: ParsedOption[] = [];
    while (this.at < this.argv.length) {
      const arg = this.argv[this.at++];
      if (arg === "--") {
        for (const word of this.argv.slice(this.at)) this.rest.push(word);
        break;
      }
      if (arg.startsWith("--")) found.push(this.long(arg.slice(2)));
      else if (arg.startsWith("-") && arg.length > 1) this.cluster(arg.slice(1), found);
      else this.rest.push(arg);
    }
    return found;
  }

  private cluster(letters: string, found: ParsedOption[]): void {
    for (let i = 0; i < letters.length; i++) {
      const letter = letters[i];
      const at = letter === ":" ? -1 : this.spec.indexOf(letter);
      if (at < 0) throw this.usage(`invalid option -- '${letter}'`);
      if (this.spec[at + 1] !== ":") {
        found.push({ option: letter, value: "" });
        continue;
      }
      const attached = letters.slice(i + 1);
      found.push({
        option: letter,
        value: attached !== "" ? attached : this.next(`option requires an argument -- '${letter}'`),
      });
      return;
    }
  }

  private long(arg: string): ParsedOption {
    const equals = arg.indexOf("=");
    const name = equals < 0 ? arg : arg.slice(0, equals);
    const target = Object.hasOwn(this.longs, name) ? this.longs[name] : undefined;
    if (target === undefined) throw this.usage(`unrecognized option '--${name}'`);
    const option = target.endsWith(":") ? target.slice(0, -1) : target;
    const hasValue =
      target.endsWith(":") || (target.length === 1 && this.spec[this.spec.indexOf(target) + 1] === ":");
    if (!hasValue) return { option, value: "" };
    return {
      option,
      value: equals >= 0 ? arg.slice(equals + 1) : this.next(`option '--${name}' requires an argument`),
    };
  }

  private next(message: string): string {
    if (this.at >= this.argv.length) throw this.usage(message);
    return this.argv[this.at++];
  }

  private usage(message: string): UsageError {
    return new UsageError(`${this.name}: ${message}`, this.status);
  }
}
