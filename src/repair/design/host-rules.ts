/** The iptables rules that keep strangers from a cluster's ports on a node. They name no NIC, whose real name is unknown. */

import { sourceTexts } from "../../engine/nat-gateway/sources.ts";
import { invocation, type Step, step } from "../../inspect/fix/remedy.ts";
import { shellFunction } from "../../inspect/fix/shell-function.ts";
import { allOf, command } from "../../inspect/fix/shell-line.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Port } from "./flows.ts";

/** No rule of a firewall, Docker or k3s gets ahead of a rule here, and ACCEPT leaves the decision to them. */
const TABLE = "mangle";

/** Returns one match for each protocol. */
const matchesOf = (ports: readonly Port[]): string[][] =>
  groupBy(
    ports.filter(({ port }) => port !== 0),
    ({ protocol }) => protocol,
  ).map((group) => {
    const numbers = [...new Set(group.map(({ port }) => port))].sort((a, b) => a - b);
    const option = numbers.length === 1 ? ["--dport"] : ["-m", "multiport", "--dports"];
    return ["-p", group[0].protocol, ...option, numbers.join(",")];
  });

/** A node calls its own TCP ports through the loopback device, and a rule can name only one interface. */
const FROM_OTHERS = ["-m", "addrtype", "!", "--src-type", "LOCAL"];

const inputRule = (...words: string[]): string => command("iptables", "-t", TABLE, "-I", "INPUT", ...words);

const RESTORE_EXCEPTIONS = shellFunction(
  "restore_exceptions RULE EXCEPTION... adds the lost exceptions of a rule, or deletes them if it is gone too.",
  [
    "rule=$1; shift",
    'for exception in "$@"; do',
    `  if iptables -t ${TABLE} -C INPUT $rule 2>/dev/null; then`,
    `    iptables -t ${TABLE} -C INPUT $exception 2>/dev/null || iptables -t ${TABLE} -I INPUT $exception || exit`,
    "  else",
    `    iptables -t ${TABLE} -D INPUT $exception 2>/dev/null || true`,
    "  fi",
    "done",
  ],
);

type Rule = readonly string[];

/**
 * The exceptions go above the rule that drops. All are one line, so that the peers are not cut off in between. `listed`
 * are the exceptions as the kernel has them, with one for each source.
 */
function ruleStep(
  machine: string,
  drop: Rule,
  exceptions: readonly Rule[],
  listed: readonly Rule[] = exceptions,
): Step[] {
  const atBoot = [drop, ...exceptions].map((words) => inputRule(...words));
  const repair = invocation(RESTORE_EXCEPTIONS, ...[drop, ...listed].map((words) => words.join(" ")));
  const [one] = step("iptables", machine, TABLE, allOf(...atBoot));
  return [{ ...one, atBoot, ...(listed.length > 0 && { repair }) }];
}

/** Returns the steps that close ports on all interfaces except some tunnels. */
export const onlyInside = (
  machine: string,
  [first, ...others]: readonly string[],
  ports: readonly Port[],
): Step[] =>
  matchesOf(ports).flatMap((match) =>
    ruleStep(
      machine,
      ["!", "-i", first, ...match, ...(match.includes("tcp") ? FROM_OTHERS : []), "-j", "DROP"],
      others.map((tunnel) => ["-i", tunnel, ...match, "-j", "ACCEPT"]),
    ),
  );

/** Returns the steps that close ports to all senders except some int32 addresses. */
export const onlyFrom = (machine: string, senders: readonly number[], ports: readonly Port[]): Step[] =>
  matchesOf(ports).flatMap((match) => {
    const sources = sourceTexts(senders);
    const admitting = (source: string): Rule => ["-s", source, ...match, "-j", "ACCEPT"];
    const drop = ["!", "-i", "lo", ...match, "-j", "DROP"];
    return ruleStep(machine, drop, [admitting(sources.join(","))], sources.map(admitting));
  });
