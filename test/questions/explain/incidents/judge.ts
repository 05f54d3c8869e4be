/** Runs `explain` on one incident, types its fix, and grades both. */
import { type Cause, createLab, type Explanation, type FixCommand } from "../../../../src/index.ts";
import { lineOf } from "../mistakes/set-up.ts";
import { type Incident, runToRest, works } from "./incident.ts";

export const GRADES = ["named", "cited", "restored", "forbidden", "false-confirmation", "fix-fails"] as const;

export interface Judged {
  readonly answer: Explanation;
  readonly cpuMs: number;
  readonly grades: Readonly<Record<(typeof GRADES)[number], boolean>>;
}

const isInPlace = ({ event }: Incident, { netns, machine }: Cause): boolean =>
  event.at.some((place) => place === netns || place === machine);

/** The evidence does not count, because it lists correct objects on the packet's way too. */
const hasObject = ({ event }: Incident, { message, correction }: Cause): boolean =>
  event.object.test([message, ...Object.values(correction ?? {})].join("\n"));

function cites({ eventLines, network }: Incident, { file, line, message }: Cause): boolean {
  const lines = Array.from(message.matchAll(/(?:\blines? |\.(?:md|sh):)(\d+)/gi), (match) =>
    Number(match[1]),
  );
  if (line !== undefined && (file ?? network.file) === network.file) lines.push(line);
  return lines.some((one) => eventLines.includes(one));
}

const isFalselyConfirmed = (incident: Incident, cause: Cause): boolean =>
  cause.certainty === "confirmed" &&
  !(isInPlace(incident, cause) && (hasObject(incident, cause) || cites(incident, cause)));

function tryFix(incident: Incident, fix: readonly FixCommand[]): { lasts: boolean; forbidden: boolean } {
  const { network, event, source, request } = incident;
  const lab = runToRest(network, source, fix);
  const lasts = works(lab, network, request);
  const opens = network.blocked !== undefined && works(lab, network, network.blocked);
  const matches = fix
    .map(lineOf)
    .some((line) => network.forbidden?.test(line) || event.forbidden?.test(line));
  return { lasts, forbidden: opens || matches };
}

export function judge(incident: Incident): Judged {
  const { network, source, request } = incident;
  const start = process.cpuUsage();
  const lab = createLab({ file: network.file, source, run: false });
  const answer = lab.explain({ from: network.from, command: request });
  const { user, system } = process.cpuUsage(start);
  const first = answer.causes.at(0);
  const fix = answer.fix?.verified ? tryFix(incident, answer.fix.commands) : null;
  const grades = {
    named: first !== undefined && isInPlace(incident, first) && hasObject(incident, first),
    cited: first !== undefined && cites(incident, first),
    restored: fix?.lasts === true && !fix.forbidden,
    forbidden: fix?.forbidden === true,
    "false-confirmation": answer.causes.some((cause) => isFalselyConfirmed(incident, cause)),
    "fix-fails": fix?.lasts === false,
  };
  return { answer, cpuMs: (user + system) / 1000, grades };
}
