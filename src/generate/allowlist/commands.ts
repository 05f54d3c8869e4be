/** The allowed parts of a container's variables, arguments and scripts. */
import { allowedHaproxy, isHaproxyConfig } from "./haproxy.ts";
import { allowedNginx, isNginxConfig } from "./nginx.ts";
import { allowedSearchArgument, SEARCH_PROGRAM } from "./patterns.ts";
import type { Placeholders } from "./placeholders.ts";
import { allowedRequest } from "./requests.ts";
import { allowedToolArguments, isNetworkTool } from "./tools.ts";
import { allowedTraefik, TRAEFIK_OPTION } from "./traefik.ts";
import {
  allowedHeader,
  allowedRoute,
  allowedSetting,
  anyOf,
  FILE_PATH,
  filterStatements,
  QUANTITY,
  requoted,
  SWITCH,
  unquoted,
} from "./values.ts";

/** A command substitution in double quotes can have quotes of its own. */
const SUBSTITUTION = String.raw`\$\([^()]*\)`;
const WORD = String.raw`"(?:\\[\s\S]|${SUBSTITUTION}|(?!${SUBSTITUTION})[^"\\])*"|'[^']*'|\\.|\$\$?\{[^}]*\}|\$\$?\(\([^)]*\)\)|\$\$?\([^()]*\)`;
const HERE_DOCUMENT = String.raw`<<-? ?["']?(?<mark>\w+)["']?.*\n[\s\S]*?\n[ \t]*\k<mark>\b`;
const SCRIPT_TOKENS = new RegExp(
  String.raw`^#!.*|\\\n|(?<comment>#.*)|\d?>&\d|&>|(?<end>[\n;&|()])|(?<word>${HERE_DOCUMENT}|\d?[<>]+|(?:${WORD}|[^\s;&|()<>])+)`,
  "g",
);
/** Docker splits a command into words, and knows no operators. */
const ARGUMENT_TOKENS = new RegExp(String.raw`(?<word>(?:${WORD}|\S)+)`, "g");

/** The words after which a command starts. */
const PREFIX = anyOf(
  String.raw`if then elif else while until do ! \{ exec env export nohup sudo tini dumb-init -- CMD`,
);
/** The programs whose models read all arguments, which are paths, times and processes. */
const FILE_TOOL = anyOf(
  "sleep seq exit wait kill pidof cat cd chmod cp envsubst head ln ls mkdir mv rm tail tee touch",
);
/** The other programs whose models open the files that they are given. */
const READS_FILES = anyOf(
  String.raw`(?:ba|da|a|z)?sh \. source \S+\.sh awk chown cut find jq sed sort stat tar wc traefik`,
);
const REDIRECTION = /^\d?[<>]+$|^<</;
const SHELL = /^(?:ba|da|a|z)?sh$/;
/** The options of curl and wget that a URL, a path or a number follows. */
const CLIENT_OPTION =
  /^(?:-[46fgiIkLnqsSv]*(?:[moOtTwX]-?\d*)?|--(?:fail|silent|show-error|insecure|location|head|spider|quiet|verbose|no-[a-z-]+|url|output[a-z-]*|tries|retry[a-z-]*|[a-z-]*time(?:out)?|request|resolve|connect-to|cacert|write-out))$/;
const SUBCOMMAND = anyOf(
  String.raw`-- \\ \|\| && start serve server run netexec serve-hostname http\.server healthcheck storeconfig infinity`,
);
const OPTION =
  /^(?:--[a-z](?:[\w.[\]-]|\$\{[^}]*\})*=?|-[a-z]|-(?:port|name|listen|bind|addr|host|verbose))$/i;
/** An option whose value is a credential, even if that starts with a dash. */
const CREDENTIAL_OPTION =
  /^--?(?!no-|skip-|disable-)[\w.-]*(?:token|pass(?:word|wd|phrase)?|pwd|secret|key)$/i;
/** An option that is named in words, or that has a single letter. */
const WORDED_OPTION =
  /^(?:-[a-zA-Z]$|--?(?:[a-z]+\d{0,4}|[a-z]\d[a-z]|[a-z]+(?:[A-Z][a-z]+)+[A-Z]{0,4})(?:[-_.=[ ]|\$|$))/;
/** An option that the model of a stand-in reads. */
const SOCKET_OPTION = /^--?(?:p(?:\d{1,5})?$|[a-z.-]*(?:port|listen|bind|addr|host))/;
const ASSIGNMENT = /^([a-z_-](?:[\w.[\]-]|\$\{[^}]*\})*)=(?!=*$)(.*)$/is;

/** Requires a section or a block, because a connection string can look like a directive of nginx. */
export const isProxyConfig = (text: string): boolean =>
  isHaproxyConfig(text) || /^[ \t]*(?:server|http|stream|events) *\{/m.test(text);

/** Filters the value of a variable that allowed text refers to. */
export function allowedVariableValue(value: string, state: Placeholders): string {
  if (isNginxConfig(value) || isHaproxyConfig(value)) return allowedText(value, state);
  return /^(?:https?:\/\/|[\w.-]+:\d+\/)\S+$/.test(value)
    ? allowedRequest(value, state)
    : allowedRoute(value, state);
}

export function allowedVariable(name: string, value: string, state: Placeholders): string {
  if (state.neededVariables.has(name) || name === "WHOAMI_NAME") return allowedVariableValue(value, state);
  if (isProxyConfig(value)) return allowedText(value, state);
  if (name.startsWith("TRAEFIK_")) return allowedTraefik(name.split("_").slice(1).join("."), value, state);
  if (/^-.*(?:port|listen|bind|addr)/.test(value)) return allowedCommandLine(value, "", state);
  return state.assigned(name, value, allowedSetting(name, value, state));
}

/** Filters the text that a script writes, which may be the configuration of a proxy. */
function allowedText(text: string, state: Placeholders): string {
  if (isHaproxyConfig(text)) return allowedHaproxy(text, state);
  if (isNginxConfig(text)) return allowedNginx(text, state);
  if (/^(?:-[en]+|%s(?:\\n)?|ok)$/i.test(text)) return text;
  return text.startsWith("HTTP/1.") ? text : allowedSetting("", text, state);
}

const NESTED_SEARCH = /\b[efp]?grep (?:"[^"]*"|'[^']*'|[^|;&)`])*/g;

/** Filters only the calls of grep in a text, such as those in the command substitutions of an allowed word. */
const allowedSearches = (word: string, state: Placeholders): string =>
  word.replace(NESTED_SEARCH, (search) => allowedScript(search, state));

/** Filters an argument that is not an option. `option` is the option before it, or "". */
function allowedOperand(program: string, option: string, value: string, state: Placeholders): string {
  const path = option.replace(/^-+/, "");
  // A variable can hide the name of the image.
  if ((program === "traefik" && path !== "") || TRAEFIK_OPTION.test(path))
    return allowedTraefik(path, value, state);
  if (program === "curl" || program === "wget") {
    const [, name, gap, text] = /^([\w-]+)(: *)(.*)$/s.exec(value) ?? [];
    if (/^(?:-\w*H|--header)$/.test(option) && name !== undefined)
      return name + gap + allowedHeader(name, text, state);
    const isTarget =
      option === "" ||
      SWITCH.test(value) ||
      QUANTITY.test(value) ||
      CLIENT_OPTION.test(option) ||
      /^https?:/.test(value);
    if (!isTarget) return state.sent(value, state.hideLiteral(value));
    const isFileOrFormat =
      /^(?:-[a-zA-Z]*[oOw]|--(?:output[a-z-]*|cacert|write-out))$/.test(option) && !value.includes("://");
    const filter =
      isFileOrFormat && (program === "curl" || /^[-./]/.test(value)) ? allowedRoute : allowedRequest;
    return filter(allowedSearches(value, state), state);
  }
  if (
    SUBCOMMAND.test(value) ||
    QUANTITY.test(value) ||
    (FILE_PATH.test(value) && (READS_FILES.test(program) || value.endsWith(".sh"))) ||
    /^[\w-]+\.(?:sh|py|js)$/.test(value)
  )
    return value;
  return allowedSetting(option, value, state);
}

function allowedOfTool(program: string, args: readonly string[], index: number, state: Placeholders): string {
  // The rest of BusyBox's `nc -e` is a command.
  const command = program === "nc" ? args.indexOf("-e") + 1 : 0;
  if (command > 0 && index >= command)
    return allowedArguments(args.slice(command), "", state)[index - command];
  if (command > 0 && index === command - 1) return args[index];
  const own = [...args.keys()].filter(
    (i) =>
      (command === 0 || i < command - 1) &&
      !REDIRECTION.test(args[i]) &&
      !/^\d?[<>]+$/.test(args[i - 1] ?? ""),
  );
  const words = own.map((i) => allowedSearches(args[i], state));
  return allowedToolArguments(program, words, state)[own.indexOf(index)] ?? state.hide(args[index]);
}

/** Reports whether a word that starts with a dash may be the value of the option before it. */
function isDashedValue(program: string, previous: string, word: string): boolean {
  if (!/^-[^=]+$/.test(previous) || previous === "--" || !/^--?[a-z\d]/i.test(word)) return false;
  if (program === "traefik" || TRAEFIK_OPTION.test(word.slice(2)) || SOCKET_OPTION.test(word)) return false;
  if (CREDENTIAL_OPTION.test(previous)) return true;
  return !/^(?:curl|wget)$/.test(program) && !WORDED_OPTION.test(word);
}

/** Filters one of `args`, which are the words after the name of the program. */
function allowedArgument(
  program: string,
  args: readonly string[],
  index: number,
  state: Placeholders,
): string {
  const [word, previous = ""] = [args[index], args[index - 1]];
  if (word.startsWith("<<") && word.includes("\n"))
    return word.replace(/(?<=\n).*(?=\n)/s, (body) => allowedText(body, state));
  if (/^\d?[<>]+$/.test(word) || /^\d?(?:<|>+)$/.test(previous)) return word;
  if (SHELL.test(program) && /^-[a-z]+$/.test(word)) return word;
  if (SHELL.test(program) && /^-[a-z]*c[a-z]*$/.test(previous)) return allowedScript(word, state);
  // These name variables without sending their values anywhere.
  if (/^(?:envsubst|test|\[+)$/.test(program) && word.includes("$")) return allowedSearches(word, state);
  if (/^(?:!?=+|<<<)$/.test(previous)) return allowedOperand(program, "", word, state);
  if (SEARCH_PROGRAM.test(program)) return allowedSearchArgument(program, word, args.slice(0, index), state);
  if (program === "trap") return /^[A-Z\d]{1,7}$/.test(word) ? word : allowedScript(word, state);
  if (program === "nginx" && previous === "-g")
    return word.replace(/(?<!^daemon|^worker_processes) [^;]+/g, (rest) => ` ${state.hide(rest)}`);
  if (FILE_TOOL.test(program)) return allowedRoute(allowedSearches(word, state), state);
  if (isNetworkTool(program)) return allowedOfTool(program, args, index, state);
  if (program === "echo" || program === "printf") return allowedText(word, state);
  if (program === "sed" && /^s([/|#,@]).*\1.*\1g?$/.test(word))
    return word
      .split(word[1])
      .map((part, i) => (i === 2 && !/^(?:listen +)?\d{1,5};?$/.test(part) ? allowedText(part, state) : part))
      .join(word[1]);
  if (isDashedValue(program, previous, word)) return state.hide(word);
  if (OPTION.test(word)) return word;
  if (/^(?:curl|wget)$/.test(program) && (CLIENT_OPTION.test(word) || /^-[a-z]{2,5}$/i.test(word)))
    return word;
  const [, name, value] = ASSIGNMENT.exec(word) ?? [];
  if (name !== undefined)
    return `${name}=${requoted(value, allowedOperand(program, name, unquoted(value), state))}`;
  if (/^--[\w.-]+ /.test(word)) return allowedCommandLine(word, program, state);
  if (/^-[a-z]/i.test(word)) return word.slice(0, 2) + allowedSetting(word.slice(0, 2), word.slice(2), state);
  const option = previous === "http.server" ? "port" : /^-[^=]+$/.test(previous) ? previous : "";
  return allowedOperand(program, option, word, state);
}

/** Returns as many words as it gets. `image` receives the arguments if they do not start with a program. */
export function allowedArguments(words: readonly string[], image: string, state: Placeholders): string[] {
  const own =
    /(?:^|\/)(traefik|whoami|nginx|haproxy|agnhost|socat|curl)(?:[:@][^/]*)?$/.exec(image)?.[1] ?? "";
  let program: string | null = null;
  let start = 0;
  return words.map((word, i) => {
    const previous = words[i - 1] ?? "";
    const base = word.slice(word.lastIndexOf("/") + 1);
    if (previous === "CMD-SHELL") return allowedScript(word, state);
    if (program === null) {
      if (PREFIX.test(base) || /^(?:CMD-SHELL|NONE|timeout|[:}]|\d{1,3})$/.test(word)) return word;
      const [, name, value] = /^(\w+)=(?!=*$)(.*)$/s.exec(word) ?? [];
      if (name !== undefined)
        return `${name}=${requoted(value, allowedAssignment(name, unquoted(value), state))}`;
      const isProgram =
        /^(?:[a-z.][a-z_.-]*[\d.]{0,4}|\[+|[\w.-]+\.(?:sh|py|js)|\w+\d-foreground)$/.test(base) &&
        !word.includes(":");
      program = isProgram && !base.includes("entrypoint") && !SUBCOMMAND.test(base) ? base : own;
      const isName = isProgram || FILE_TOOL.test(word) || isNetworkTool(word);
      start = isName ? i + 1 : i;
      if (isName) return word;
    } else if (SHELL.test(base) && /^-\w*c$/.test(words[i + 1] ?? "")) {
      program = base;
      start = i + 1;
      return word;
    }
    if (word !== own) return allowedArgument(program, words.slice(start), i - start, state);
    if (i === start) start++;
    return word;
  });
}

function allowedAssignment(name: string, value: string, state: Placeholders): string {
  if (/^\$\$?\(\(.*\)\)$/.test(value) || QUANTITY.test(value)) return value;
  const [, start, script] = /^(\$\$?\()(.*)\)$/s.exec(value) ?? [];
  return start === undefined
    ? allowedVariable(name, value, state)
    : `${start}${allowedScript(script, state)})`;
}

/** Matches the parts of a word in which a shell expands nothing, and captures those in double quotes. */
const QUOTED = /("(?:\\.|[^"\\])*")|'[^']*'|\\\$+/gs;

export function allowedScript(text: string, state: Placeholders): string {
  for (const { groups } of text.matchAll(SCRIPT_TOKENS))
    state.expand(groups!.word?.replace(QUOTED, "$1") ?? "");
  return filterStatements(text, SCRIPT_TOKENS, state, (words) => allowedArguments(words, "", state));
}

/** Filters arguments that are written as one string, and follow the words of `entrypoint`. */
export const allowedCommandLine = (
  text: string,
  image: string,
  state: Placeholders,
  entrypoint: readonly string[] = [],
): string =>
  filterStatements(text, ARGUMENT_TOKENS, state, (words) =>
    allowedArguments([...entrypoint, ...words], image, state).slice(entrypoint.length),
  );

const ENV_LINE = /^([ \t]*(?:export )?([\w.-]+)[ \t]*=)("(?:\\.|[^"\\])*"$|'[^']*'$|.*)|^.+/gm;

export const allowedEnvFile = (text: string, state: Placeholders): string =>
  text.replace(ENV_LINE, (line: string, start: string | undefined, name: string, value: string) => {
    if (/^\s*[A-Z_]*=?$/.test(line)) return line;
    // The last line of a key in base64 looks like an empty assignment.
    if (start === undefined || /^=*$/.test(value)) return state.hideComment(line);
    const [, setting, comment] = /^(.*?)(\s#.*)?$/s.exec(unquoted(value))!;
    const allowed = allowedVariable(name, setting, state);
    // Docker expands nothing in these files, so a value that starts with `$` is a literal.
    const literal = /^\$\w/.test(allowed) ? state.hide(setting) : allowed;
    return (
      start + requoted(value, literal + (comment?.replace(/#.*/s, (one) => state.hideComment(one)) ?? ""))
    );
  });
