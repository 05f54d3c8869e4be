/** Checks the context and argument count of each directive (core/ngx_conf_file.c ngx_conf_handler). */
import { DIRECTIVES } from "./directive-names.ts";
import { type Directive, emerg } from "./syntax.ts";

interface Rule {
  readonly contexts: string;
  readonly arity: string;
}

const RULES: ReadonlyMap<string, Rule> = new Map(
  DIRECTIVES.trim()
    .split("\n")
    .flatMap((line) => {
      const [signature, ...names] = line.split(" ");
      const [contexts, arity] = signature.split("/");
      return names.map((name) => [name, { contexts, arity }] as const);
    }),
);

/** Maps a block directive and its context to the context inside the block. */
const INNER_CONTEXT: Readonly<Record<string, string>> = {
  "events m": "e",
  "http m": "h",
  "stream m": "t",
  "server h": "s",
  "server t": "v",
  "upstream h": "u",
  "upstream t": "p",
  "location s": "l",
  "location l": "l",
  "if s": "S",
  "if l": "L",
  "limit_except l": "x",
};

const PROTOCOL = /^(?:SSLv[23]|TLSv1(?:\.[123])?)$/i;

function checkArguments({ name, args, block, at }: Directive, { arity: words }: Rule): void {
  if (block !== null && !words.includes("b")) throw emerg(`directive "${name}" is not terminated by ";"`, at);
  if (block === null && words.includes("b") && name !== "server")
    throw emerg(`directive "${name}" has no opening "{"`, at);
  const more = /(\d)\+/.exec(words)?.[1];
  const fits =
    more !== undefined
      ? args.length >= Number(more) || words.replace(`${more}+`, "").includes(String(args.length))
      : words.includes(String(args.length)) || (words.includes("f") && args.length === 1);
  if (!fits) throw emerg(`invalid number of arguments in "${name}" directive`, at);
  if (words === "f" && !/^(?:on|off)$/i.test(args[0]))
    throw emerg(`invalid value "${args[0]}" in "${name}" directive, it must be "on" or "off"`, at);
  const protocol = name.endsWith("ssl_protocols") ? args.find((one) => !PROTOCOL.test(one)) : undefined;
  if (protocol !== undefined) throw emerg(`invalid value "${protocol}"`, at);
}

/**
 * Validates directives and returns them all, including the nested ones. Throws UsageError with nginx's message for
 * the first error. An unknown directive is none, because the real nginx may have a module for it.
 * `context` is a letter from directive-names.ts.
 */
export function checkDirectives(directives: readonly Directive[], context = "m"): Directive[] {
  return directives.flatMap((directive) => {
    const { name, block, at } = directive;
    const rule = RULES.get(name);
    if (rule === undefined) return [directive];
    if (!rule.contexts.includes(context) && rule.contexts !== "*")
      throw emerg(`"${name}" directive is not allowed here`, at);
    checkArguments(directive, rule);
    const within = INNER_CONTEXT[`${name} ${context === "L" ? "l" : context}`];
    return [directive, ...(block === null || within === undefined ? [] : checkDirectives(block, within))];
  });
}
