/** Builds the rows and outcomes of `reach` from short texts, and prints them in the same form. */
import type { Facts } from "../../../src/inspect/reach/listeners.ts";
import { parseAddresses, parsePorts } from "../../../src/inspect/reach/query.ts";
import type { Row } from "../../../src/inspect/reach/rows.ts";
import type { ReachOutcome, ReachRule, ReachVerdict } from "../../../src/inspect/reach/types.ts";
import { endText } from "../../../src/inspect/reach/wording.ts";
import { addressTexts, type Box, portTexts } from "../../../src/lab/rules/ranges.ts";
import type { Doubt } from "../../../src/util/doubt.ts";

export const addresses = (text: string) => parseAddresses(text, "");
export const box = (to: string, ports = "any", from = "192.0.2.1", sourcePorts = "any"): Box => [
  addresses(from),
  addresses(to),
  parsePorts(sourcePorts, ""),
  parsePorts(ports, ""),
];

export const rule = (more: Partial<ReachRule> = {}): ReachRule => ({
  at: "db",
  table: "filter",
  chain: "INPUT",
  rule: 1,
  spec: "-A INPUT -j DROP",
  ...more,
});

export const outcome = (verdict: ReachVerdict, more: Partial<ReachOutcome> = {}): ReachOutcome => ({
  verdict,
  at: "db",
  port: verdict === "open" || verdict === "unanswered" ? 80 : null,
  reason: null,
  rules: [],
  ...more,
});

export const tcpRow = (packets: Box, ...outcomes: ReachOutcome[]): Row<Facts> => ({
  protocol: "tcp",
  box: packets,
  facts: { outcomes, approximate: [] },
});

export const boxText = ([from, to, sourcePorts, ports]: Box): string =>
  `${addressTexts(from)} ${portTexts(sourcePorts)} > ${addressTexts(to)} ${portTexts(ports)}`;
export const outcomesText = (outcomes: readonly ReachOutcome[]): string =>
  outcomes.map((one) => `${one.verdict} ${endText(one)}`).join(", ");
export const doubtText = ({ kind, what, remedy }: Doubt): string => `${kind}: ${what} => ${remedy}`;
