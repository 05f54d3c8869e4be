/** Builtins that declare variables and functions (bash(1)): declare, local, export, readonly, unset. */
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { type Builtin, builtinOptions, eachOperand, syncBuiltin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";
import type { Io } from "../runtime/streams.ts";
import { functionText } from "./lookup.ts";

const LETTERS = {
  declare: "aAfFgiIlnprtux",
  export: "fnpx",
  local: "aAfFgiIlnprtux",
  readonly: "aAfpr",
};

/** Reports whether an argument removes attributes, like `+x`. */
const isOff = (word: string): boolean => /^\+[a-zA-Z]+$/.test(word);

/** `NAME`, `NAME=VALUE`, `NAME[INDEX]=VALUE`, `NAME+=VALUE`. */
const DECLARED = /^([A-Za-z_]\w*)(?:\[(.*?)\])?(?:(\+?)=(.*))?$/s;

/** `local`, `declare`, `export` and `readonly`. */
const declare = (name: "local" | "declare" | "export" | "readonly"): Builtin =>
  syncBuiltin((shell, argv, io) => {
    const { state } = shell;
    const off = new Set(argv.filter(isOff).join(""));
    const words = argv.filter((word) => !isOff(word));
    const { flags: on, operands: names } = builtinOptions(name, words, LETTERS[name]);
    if (name === "local" && !state.inFunction)
      throw new UsageError("bash: local: can only be used in a function", 1);
    if (on.has("f") || on.has("F")) return functions(shell, name, on, names, io);
    if (names.length === 0 || on.has("p")) return print(shell, name, on, names, io);
    if (on.has("n") && name !== "export") throw new NotModelledError(`${name} -n (a nameref)`);
    return eachOperand(io, names, (word) => {
      const found = DECLARED.exec(word);
      if (found === null) return `${shell.prefix()}${name}: \`${word}': not a valid identifier`;
      const [, variable, index, plus, value] = found;
      const scoped = (name === "local" || name === "declare") && state.inFunction && !on.has("g");
      if (scoped) state.makeLocal(variable);
      if (on.has("A")) state.associative.add(variable);
      if ((on.has("A") || on.has("a")) && state.variables.get(variable) === undefined)
        state.setArray(variable, new Map());
      if (on.has("i")) state.integers.add(variable);
      if (off.has("i")) state.integers.delete(variable);
      if (off.has("x")) state.exported.delete(variable);
      if (value !== undefined) state.set(variable, value, index ?? null, plus === "+");
      if (name === "export" || on.has("x")) {
        if (on.has("n")) state.exported.delete(variable);
        else state.exported.add(variable);
      }
      if (name === "readonly" || on.has("r")) state.readonly.add(variable);
      return null;
    });
  });

type Letters = ReadonlySet<string>;

/** Handles -f and -F: `export -f` exports functions, the other builtins print them. -F prints only names. */
function functions(shell: RunningShell, name: string, on: Letters, names: readonly string[], io: Io): number {
  const { functions: known, exportedFunctions } = shell.state;
  let status = 0;
  for (const one of names.length === 0 ? [...known.keys()].sort() : names) {
    if (!known.has(one)) {
      if (name === "export") io.err.write(`${shell.prefix()}export: ${one}: not a function\n`);
      status = 1;
    } else if (name === "export" && on.has("n")) exportedFunctions.delete(one);
    else if (name === "export") exportedFunctions.add(one);
    else if (on.has("F")) io.out.write(names.length === 0 ? `declare -f ${one}\n` : `${one}\n`);
    else io.out.write(functionText(shell, one));
  }
  return status;
}

/** Prints variables in a form that the shell can read back, filtered by the attributes in `on`. */
function print(shell: RunningShell, name: string, on: Letters, names: readonly string[], io: Io): number {
  const { state } = shell;
  const matches = (one: string): boolean =>
    !((name === "export" || on.has("x")) && !state.exported.has(one)) &&
    !((name === "readonly" || on.has("r")) && !state.readonly.has(one)) &&
    !(on.has("i") && !state.integers.has(one)) &&
    !(on.has("A") && !state.associative.has(one)) &&
    !(on.has("a") && (typeof state.variables.get(one) !== "object" || state.associative.has(one)));
  const wanted = names.length > 0 ? names : [...state.variables.keys()].filter(matches).sort();
  return eachOperand(io, wanted, (one) => {
    const value = state.variables.get(one) ?? shell.computed(one);
    if (value === undefined) return `${shell.prefix()}declare: ${one}: not found`;
    const flags = `${typeof value === "object" ? (state.associative.has(one) ? "A" : "a") : ""}${state.integers.has(one) ? "i" : ""}${state.readonly.has(one) ? "r" : ""}${state.exported.has(one) ? "x" : ""}`;
    const shown =
      typeof value === "string"
        ? doubleQuoted(value)
        : `(${formatElements(state.elements(one), state.associative.has(one))})`;
    io.out.write(`declare -${flags || "-"} ${one}=${shown}\n`);
    return null;
  });
}

const doubleQuoted = (text: string): string => `"${text.replace(/[$`"\\]/g, "\\$&")}"`;

/** Formats array elements. Bash prints a space after each element of an associative array. */
const formatElements = (elements: readonly (readonly [string, string])[], isAssociative: boolean): string =>
  elements
    .map(([key, text]) => `[${/^[\w.:/-]+$/.test(key) ? key : doubleQuoted(key)}]=${doubleQuoted(text)}`)
    .map((text) => (isAssociative ? `${text} ` : text))
    .join(isAssociative ? "" : " ");

const unset = syncBuiltin(({ state }, argv) => {
  const { flags: on, operands: names } = builtinOptions("unset", argv, "fvn");
  for (const word of names) {
    const [, name, index] = /^([^[]*)(?:\[(.*)\])?$/s.exec(word)!;
    if (on.has("f") || (!on.has("v") && !state.variables.has(name) && state.functions.has(name)))
      state.functions.delete(name);
    else state.unset(name, index ?? null);
  }
  return 0;
});

export const DECLARING_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["export", declare("export")],
  ["local", declare("local")],
  ["declare", declare("declare")],
  ["typeset", declare("declare")],
  ["readonly", declare("readonly")],
  ["unset", unset],
];
