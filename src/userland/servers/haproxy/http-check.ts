/** Reads `option httpchk` and the `http-check` lines of a backend. */
import { formatHead, type Header } from "../../../host/http/http-message.ts";
import { compilePattern } from "../pattern.ts";
import type { ProxySettings } from "./proxy-settings.ts";
import type { Use } from "./support.ts";

type StatusTest = (status: number) => boolean;

export interface HttpCheck {
  /** Empty if the check only waits for a response. */
  readonly request: string;
  readonly accepts: StatusTest;
}

/** The status of the built-in servers, which stand in for the user's application. */
const OK = 200;

/** Compiles the arguments of `http-check expect`. Returns null if they test more than the status. */
function statusTestOf(words: readonly string[]): StatusTest | null {
  const isNegated = words[0] === "!";
  const [match, codes = "", ...more] = words.slice(isNegated ? 1 : 0);
  if (more.length > 0) return null;
  if (match === "rstatus") {
    const pattern = compilePattern("haproxy", codes, "");
    return (status) => pattern.test(String(status)) !== isNegated;
  }
  if (match !== "status") return null;
  const ranges = codes.split(",").map((range) => range.split("-").map(Number));
  return (status) => ranges.some(([low, high = low]) => low <= status && status <= high) !== isNegated;
}

interface Send {
  readonly fields: ReadonlyMap<string, string>;
  readonly headers: readonly Header[];
}

/** Parses the arguments of `http-check send`. Returns null for a body or a format string. */
function sendOf(words: readonly string[]): Send | null {
  const fields = new Map<string, string>();
  const headers: Header[] = [];
  for (const rest = [...words]; rest.length > 0;) {
    const [name, value = ""] = rest.splice(0, 2);
    if (name === "hdr") headers.push([value.toLowerCase(), rest.shift() ?? ""]);
    else if (["meth", "uri", "ver"].includes(name)) fields.set(name, value);
    else return null;
  }
  return headers.some(([, value]) => value.includes("%")) ? null : { fields, headers };
}

/** Returns the key of the table of settings for the arguments of an `http-check` line. */
export function httpCheckKey([verb, ...words]: readonly string[]): string {
  if (verb === "send" && sendOf(words) === null) return "http-check send with a body or a format";
  if (verb === "connect" && words.length > 0) return "http-check connect with parameters";
  if (verb !== "expect") return `http-check ${verb}`;
  const test = statusTestOf(words);
  if (test === null) return "http-check expect of more than the status";
  return test(OK) ? "http-check expect status" : "http-check expect without status 200";
}

function requestOf(option: readonly string[], { fields, headers }: Send): string {
  const [method = "OPTIONS", uri = "/", tail = "HTTP/1.0"] =
    option.length === 1 ? [undefined, ...option] : option;
  // Older files append headers to the version.
  const [ownVersion, ...lines] = tail.split("\r\n");
  const appended = lines.map(
    (line): Header => [line.split(":")[0].toLowerCase(), line.replace(/^[^:]*: */, "")],
  );
  const version = fields.get("ver") ?? ownVersion;
  return formatHead(`${fields.get("meth") ?? method} ${fields.get("uri") ?? uri} ${version}`, [
    ...[...appended, ...headers].filter(([name]) => name !== "connection"),
    ["connection", version === "HTTP/1.1" ? "close" : ""],
  ]);
}

/** Returns null if checks only connect. It adds to `unsupported` what single lines do not show. */
export function httpCheckOf(settings: ProxySettings, unsupported: Use[]): HttpCheck | null {
  const [kind, ...option] = settings.checkOption;
  if (kind !== "httpchk") return null;
  // A section's own option or rules replace all rules of the defaults.
  const lines = settings.sections
    .map((section) => section.lines.map(({ tokens }) => tokens))
    .findLast((all) => all.some(([first, second]) => first === "http-check" || second === "httpchk"))!;
  const rules = (verb: string): string[][] =>
    lines.filter(([first, second]) => first === "http-check" && second === verb).map((line) => line.slice(2));
  if (rules("send").length > 1) {
    unsupported.push(["http-check with several requests"]);
    return null;
  }
  const send = sendOf(rules("send")[0] ?? []);
  if (send === null || rules("connect").flat().length > 0) return null;
  const expected = rules("expect").map(statusTestOf);
  const tests = expected.flatMap((test) => (test?.(OK) ? test : []));
  // The request of an inherited option is one of the replaced rules.
  const sends =
    expected.length === 0 || rules("send").length > 0 || lines.some(([, second]) => second === "httpchk");
  return {
    request: sends ? requestOf(option, send) : "",
    accepts: (status) =>
      expected.length === 0 ? status >= 200 && status < 400 : tests.every((test) => test(status)),
  };
}
