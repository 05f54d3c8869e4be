/** HAProxy ACLs: conditions on a connection or request (configuration manual, section 7). */

import { parseIp } from "../../../engine/wire/ip-address.ts";
import { inNetwork } from "../../../host/host-text.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { compilePattern } from "../pattern.ts";
import { counterLimitsIn } from "./counters.ts";
import { sampleOf, type Traffic } from "./samples.ts";

export type Acl = (traffic: Traffic) => boolean;

const METHODS: Readonly<Record<string, (text: string, value: string) => boolean>> = {
  str: (text, value) => text === value,
  beg: (text, value) => text.startsWith(value),
  end: (text, value) => text.endsWith(value),
  sub: (text, value) => text.includes(value),
  dom: (text, value) => `.${text.replace(/[:/?]/g, ".")}.`.includes(`.${value.replace(/[:/?]/g, ".")}.`),
  ip(text, value) {
    const addr = parseIp(text);
    return addr !== null && inNetwork(value, addr);
  },
};
const METHOD_SUFFIX = /_(beg|end|sub|dom|reg|str)(?=\(|$)/;

/** Parses an ACL such as `hdr(host) -i a.example b.example` or `path_beg /api`. Throws NotModelledError. */
function aclOf([criterion = "", ...values]: readonly string[]): Acl {
  if (counterLimitsIn([criterion, ...values]).length > 0) return () => false;
  const sample = sampleOf(criterion.replace(METHOD_SUFFIX, ""));
  let ignoreCase = false;
  let method = METHOD_SUFFIX.exec(criterion)?.[1] ?? (/^(?:src|dst)$/.test(criterion) ? "ip" : "str");
  while (values[0]?.startsWith("-") === true) {
    const flag = values.shift()!;
    if (flag === "-i") ignoreCase = true;
    else if (flag === "-m") method = values.shift() ?? "";
    else if (flag === "--") break;
    else throw new NotModelledError(`acl ${flag} of haproxy`);
  }
  if (method === "found") return (traffic) => sample(traffic) !== undefined;
  if (values.length === 0) return (traffic) => sample(traffic) === "1";
  const isComparison =
    /_(?:port|type)$/.test(criterion) && values.some((value) => !/^(?:eq|\d+)$/.test(value));
  if (isComparison || (method !== "reg" && !Object.hasOwn(METHODS, method)))
    throw new NotModelledError(
      `acl ${criterion} ${isComparison ? values.join(" ") : `-m ${method}`} of haproxy`,
    );
  const plain = (token: string): string => (ignoreCase ? token.toLowerCase() : token);
  const tests = values.map((value): ((text: string) => boolean) => {
    if (method !== "reg") return (text) => METHODS[method](plain(text), plain(value));
    const pattern = compilePattern("haproxy", value, ignoreCase ? "i" : "");
    return (text) => pattern.test(text);
  });
  return (traffic) => {
    const text = sample(traffic);
    return text !== undefined && tests.some((matches) => matches(text));
  };
}

/**
 * Compiles a condition such as `if A !{ ssl_fc } or C` or `unless A`. Adjacent ACLs are ANDed, and an empty condition is
 * true. `definitions` are the arguments of the `acl` lines. Throws NotModelledError.
 */
export function conditionOf(
  [verb = "if", ...words]: readonly string[],
  definitions: readonly (readonly string[])[],
): Acl {
  const tokens = words.flatMap((word) => (/^!./.test(word) ? ["!", word.slice(1)] : word));
  const groups: Acl[][] = [[]];
  while (tokens.length > 0) {
    const isNegated = tokens[0] === "!";
    const token = tokens.splice(0, isNegated ? 2 : 1).at(-1);
    if (token === "or" || token === "||") {
      groups.push([]);
      continue;
    }
    const acls =
      token === "{"
        ? [aclOf(tokens.splice(0, tokens.indexOf("}") + 1).slice(0, -1))]
        : definitions.filter(([name]) => name === token).map(([, ...test]) => aclOf(test));
    if (acls.length === 0) throw new NotModelledError(`the ACL ${token} of haproxy`);
    groups.at(-1)!.push((traffic) => acls.some((acl) => acl(traffic)) !== isNegated);
  }
  return (traffic) => groups.some((group) => group.every((acl) => acl(traffic))) === (verb === "if");
}
