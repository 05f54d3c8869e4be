/**
 * Reads a command line like getopt_long(3): options may follow operands, letters may be clustered, long names may be
 * abbreviated, values may be attached or separate, and `--` ends the options.
 */
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { OTHER_OPTIONS } from "./other-options.ts";

export interface ParsedOption {
  /** The short letter, or the long name. */
  readonly option: string;
  readonly value: string;
}

/** The modelled options of a program. `OTHER_OPTIONS` has its remaining real ones. */
export interface Syntax {
  /**
   * A getopt string: `:` follows a letter with a value, and `::` one whose value is optional. After a leading `+`, the
   * first operand ends the options.
   */
  readonly letters: string;
  /** Maps a long name to a letter, or to a name of its own. Colons follow as in `letters`, unless the letter has them. */
  readonly longs?: Readonly<Record<string, string>>;
  /** The program does not know the form `--NAME=VALUE`. */
  readonly isValueSeparate?: true;
  /** The exit status of a usage error. The default is 1. */
  readonly status?: number;
  /** The lines that follow the message of a usage error. */
  readonly usage?: string;
  /** Returns the error of a program that does not print glibc's messages. */
  readonly reject?: (option: string, lacksValue: boolean) => Error;
  /** Returns arguments that are read next, directly after an option. */
  readonly expand?: (found: ParsedOption) => readonly string[];
}

export const tryHelp = (program: string): string => `Try '${program} --help' for more information.`;

/** Returns the error of a GNU program, which ends with the advice to try `--help`. */
export const helpError = (program: string, what: string, status = 1): UsageError =>
  new UsageError(`${program}: ${what}\n${tryHelp(program)}`, status);

/** Returns the colons after a letter of a getopt string, or undefined if it lacks the letter. */
function colonsOf({ letters }: Syntax, letter: string): string | undefined {
  const at = ":+".includes(letter) ? -1 : letters.indexOf(letter);
  return at < 0 ? undefined : /^:*/.exec(letters.slice(at + 1))![0];
}

function usageError(
  program: string,
  syntax: Syntax,
  option: string,
  message: string,
  lacksValue = false,
): Error {
  const text = `${program.replace("busybox ", "")}: ${message}${syntax.usage ? `\n${syntax.usage}` : ""}`;
  return syntax.reject?.(option, lacksValue) ?? new UsageError(text, syntax.status);
}

/** Returns the modelled long name that `typed`, such as `--sil` or `--file=x`, stands for. */
function longName(program: string, syntax: Syntax, typed: string): string {
  const { longs = {} } = syntax;
  const [option] = typed.split("=");
  const prefix = option.slice(2);
  if (Object.hasOwn(longs, prefix)) return prefix;
  const others = OTHER_OPTIONS[program]?.longs;
  const names = Object.keys(longs).filter((name) => name.startsWith(prefix));
  if (others === undefined ? names.length === 0 : others.some((name) => name.startsWith(prefix)))
    throw new NotModelledError(`${program} ${option}`);
  if (names.length === 0) throw usageError(program, syntax, option, `unrecognized option '${typed}'`);
  if (names.every((name) => longs[name] === longs[names[0]])) return names[0];
  const meant = names.map((name) => `'--${name}'`).join(" ");
  throw usageError(program, syntax, option, `option '${typed}' is ambiguous; possibilities: ${meant}`);
}

/**
 * Returns the options and the operands, each in order. Throws NotModelledError for a real option that `syntax` lacks,
 * and UsageError for a missing or needless value, or an option that the real program lacks too.
 */
export function readOptions(
  program: string,
  argv: readonly string[],
  syntax: Syntax,
): { options: ParsedOption[]; operands: string[] } {
  const options: ParsedOption[] = [];
  const operands: string[] = [];
  const unread = argv.toReversed();
  const add = (option: string, typed: string, value: string | undefined): void => {
    const missing = typed.startsWith("--")
      ? `option '${typed}' requires an argument`
      : `option requires an argument -- '${option}'`;
    const found = { option, value: value ?? unread.pop()! };
    if (found.value === undefined) throw usageError(program, syntax, typed, missing, true);
    options.push(found);
    unread.push(...(syntax.expand?.(found).toReversed() ?? []));
  };
  for (let word = unread.pop(); word !== undefined && word !== "--"; word = unread.pop())
    if (word.startsWith("--")) {
      const name = longName(program, syntax, word);
      const [, option, own] = /^(.[^:]*)(:*)$/.exec(syntax.longs![name])!;
      const colons = own || (option.length === 1 && colonsOf(syntax, option)) || "";
      const attached = /=(.*)/s.exec(word)?.[1];
      if (attached !== undefined && (colons === "" || syntax.isValueSeparate))
        throw usageError(program, syntax, word, `option '--${name}' doesn't allow an argument`);
      add(option, `--${name}`, attached ?? (colons === ":" ? undefined : ""));
    } else if (word.startsWith("-") && word !== "-")
      for (let i = 1; i < word.length; i++) {
        const letter = word[i];
        const colons = colonsOf(syntax, letter);
        if (colons === undefined)
          throw OTHER_OPTIONS[program]?.letters.includes(letter) === false
            ? usageError(program, syntax, `-${letter}`, `invalid option -- '${letter}'`)
            : new NotModelledError(`${program} -${letter}`);
        const attached = colons === "" ? "" : word.slice(i + 1);
        add(letter, `-${letter}`, colons === ":" && attached === "" ? undefined : attached);
        i += attached.length;
      }
    else {
      operands.push(word);
      if (syntax.letters.startsWith("+")) break;
    }
  return { options, operands: operands.concat(unread.reverse()) };
}
