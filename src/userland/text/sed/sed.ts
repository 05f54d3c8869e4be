/** GNU sed 4.9, on files, in place (-i) or on piped input. */
import { SysError, strerror, sysErrorText, UsageError, unlessSysError } from "../../../util/errors.ts";
import { ByLine, getopt, output, type StreamUtility, type Utility, type UtilityContext } from "../utility.ts";
import { Editor, type FileAccess, type Line } from "./editor.ts";
import { type Command, ScriptParser } from "./script.ts";

interface SedArgs {
  readonly commands: readonly Command[];
  readonly silent: boolean;
  /** The line terminator. */
  readonly end: string;
  readonly files: readonly string[];
  /** Treat each file as a separate input. */
  readonly separate: boolean;
  /** The backup suffix of -i ("" for no backup), or null without -i. */
  readonly suffix: string | null;
}

const LONG = {
  "--quiet": "n",
  "--silent": "n",
  "--expression": "e",
  "--file": "f",
  "--regexp-extended": "E",
  "--unbuffered": "u",
  "--separate": "s",
  "--null-data": "z",
  "--zero-terminated": "z",
  "--posix": "posix",
};

function parse(given: readonly string[], context: UtilityContext): SedArgs {
  let suffix: string | null = null;
  // The suffix of -i is optional and must be attached.
  const argv = given.flatMap((word) => {
    const [, letters, rest] = /^(?:-([nErusz]*)i|--in-place=?)(.*)$/s.exec(word) ?? [];
    if (rest === undefined) return [word];
    suffix = rest;
    return letters ? [`-${letters}`] : [];
  });
  const options = getopt("sed", argv, "nErusz", "ef", LONG);
  const operands = [...options.operands];
  const files = (options.values.get("f") ?? []).map((name) => context.read(name).replace(/\n$/, ""));
  const scripts = [...(options.values.get("e") ?? []), ...files];
  if (scripts.length === 0) scripts.push(...operands.splice(0, 1));
  if (scripts.length === 0)
    throw new UsageError("Usage: sed [OPTION]... {script-only-if-no-other-script} [input-file]...", 1);
  const text = scripts.join("\n");
  const commands = new ScriptParser(text, options.flags.has("E") || options.flags.has("r")).commands();
  return {
    commands,
    end: options.flags.has("z") ? "\0" : "\n",
    silent: options.flags.has("n") || /^#n(?:\n|$)/.test(text),
    files: operands,
    separate: suffix !== null || options.flags.has("s"),
    suffix,
  };
}

function fileAccess({ read, write }: UtilityContext): FileAccess & { finish(): void } {
  const written = new Map<string, string>();
  return {
    read: (file) => written.get(file) ?? unlessSysError(() => read(file)) ?? null,
    write: (file, text) => void written.set(file, (written.get(file) ?? "") + text),
    finish: () => {
      for (const [file, text] of written) {
        const failed = sysErrorText(() => write(file, text));
        if (failed !== null) throw new UsageError(`sed: couldn't open file ${file}: ${failed}`, 4);
      }
    },
  };
}

/** Returns the lines of the files as one sequence. */
function linesOf(texts: readonly { readonly file: string; readonly text: string }[], end: string): Line[] {
  const full = texts.filter(({ text }) => text !== "");
  return full.flatMap(({ file, text }, i) => {
    const lines = text.split(end);
    const isOpen = lines.at(-1) !== "";
    if (!isOpen) lines.pop();
    return lines.map((line, j): Line => {
      const ends = j === lines.length - 1;
      return { text: line, file, isLast: ends && i === full.length - 1, isOpen: ends && isOpen };
    });
  });
}

export const sed: Utility = (argv, context) => {
  const args = parse(argv, context);
  let stderr = "";
  let status = 0;
  const texts = (args.files.length === 0 ? ["-"] : args.files).flatMap((file) => {
    try {
      return [{ file, text: context.read(file) }];
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const what = error.code === "EISDIR" ? `couldn't edit ${file}: not a regular file` : null;
      stderr += `sed: ${what ?? `can't read ${file}: ${strerror(error.code)}`}\n`;
      status = 2;
      return [];
    }
  });
  const access = fileAccess(context);
  let stdout = "";
  let missingNewline = false;
  for (const group of args.separate ? texts.map((one) => [one]) : [texts]) {
    // Reversed, because taking the first element of a long array moves all the others.
    const lines = linesOf(group, args.end).reverse();
    const editor = new Editor(args, access, () => lines.pop() ?? null);
    for (let line = lines.pop(); line !== undefined && !editor.hasQuit; line = lines.pop()) editor.edit(line);
    if (args.suffix === null) {
      stdout += (missingNewline && editor.out !== "" ? args.end : "") + editor.out;
      missingNewline = editor.out === "" ? missingNewline : editor.missingNewline;
    } else {
      const [{ file, text }] = group;
      if (args.suffix !== "") context.write(`${file}${args.suffix}`, text);
      context.write(
        file,
        editor.out +
          (editor.hasQuit
            ? lines
                .reverse()
                .map((line) => line.text + args.end)
                .join("")
            : ""),
      );
    }
    status ||= editor.status;
    if (editor.hasQuit && !args.separate) break;
  }
  access.finish();
  return output(stdout, status, stderr);
};

/** Reports whether a command needs lookahead or file access, which prevents streaming. */
const looksAhead = ({ verb, from, to, substitution }: Command): boolean =>
  "nNrRwWF".includes(verb) ||
  from?.kind === "last" ||
  to?.kind === "last" ||
  (substitution !== null && substitution.file !== "");

export const sedStream: StreamUtility = (argv, context) => {
  const args = parse(argv, context);
  const { commands, files, suffix, end } = args;
  if (files.length > 0 || suffix !== null || end !== "\n" || commands.some(looksAhead)) return null;
  const editor = new Editor(args, fileAccess(context), () => null);
  const printed = (): string => {
    const { out } = editor;
    editor.out = "";
    return out;
  };
  return new ByLine(
    (text, stream, lineEnd) => {
      editor.edit({ text, isLast: false, isOpen: lineEnd === "", file: "-" });
      stream.done = editor.hasQuit;
      return printed();
    },
    () => output("", editor.status),
  );
};
