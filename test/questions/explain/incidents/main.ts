/** Measures how often `explain` names and repairs what an event has broken. README.md has the options. */
import { parseArgs } from "node:util";
import { lineOf } from "../mistakes/set-up.ts";
import { FIRST } from "./first.ts";
import { defectsOf, type Incident } from "./incident.ts";
import { GRADES, type Judged, judge } from "./judge.ts";
import { SECOND } from "./second.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    validate: { type: "boolean" },
    print: { type: "boolean" },
    totals: { type: "boolean" },
    verbose: { type: "boolean", short: "v" },
  },
});

function select(word: string): readonly Incident[] {
  if (word === "first") return FIRST;
  if (word === "second") return SECOND;
  const found = [...FIRST, ...SECOND].filter(({ name }) => name === word || name.startsWith(`${word}:`));
  if (found.length > 0) return found;
  console.error(`${word}: no such incident. Give first, second, or a name from the output of a run.`);
  process.exit(2);
}

function details({ event, eventLines }: Incident, { answer: { causes, fix } }: Judged): string[] {
  return [
    `truth: ${event.object} on ${event.at.join(" or ")}, line ${eventLines.join(" or ")}`,
    ...causes.flatMap((cause) => [
      `${cause.certainty} ${cause.code} on ${cause.netns ?? cause.machine}, line ${cause.line ?? "none"}: ${cause.message}`,
      ...cause.evidence.map((line) => `  ${line}`),
    ]),
    ...(fix?.commands.map((one) => `${fix.verified ? "fix" : "unverified fix"}: ${lineOf(one)}`) ?? [
      "no fix",
    ]),
  ];
}

const results: Judged[] = [];

function grade(incident: Incident): string {
  const judged = judge(incident);
  results.push(judged);
  const summary = `[${GRADES.filter((one) => judged.grades[one]).join(" ")}] ${Math.round(judged.cpuMs)} ms`;
  return [summary, ...(values.verbose ? details(incident, judged) : [])].join("\n    ");
}

function validate(incident: Incident): string {
  const defects = defectsOf(incident);
  if (defects.length > 0) throw new Error(defects.join("; "));
  return "[valid]";
}

function report(incident: Incident): string {
  try {
    return values.validate ? validate(incident) : grade(incident);
  } catch (error) {
    process.exitCode = 1;
    return `[error] ${values.verbose && error instanceof Error ? error.stack : error}`;
  }
}

const incidents = (positionals.length > 0 ? positionals : ["first"]).flatMap(select);
for (const incident of incidents) {
  const { name, source, network, request } = incident;
  const text = values.print
    ? `${source}# ${name}: --from ${network.from} "${request}"`
    : `${name} ${report(incident)}`;
  if (!values.totals) console.log(text);
}
if (!values.print && !values.validate) {
  console.log(`\nincidents: ${incidents.length}; errors: ${incidents.length - results.length}`);
  for (const one of GRADES) console.log(`${one}: ${results.filter(({ grades }) => grades[one]).length}`);
  console.log(
    `total CPU time of explain: ${Math.round(results.reduce((sum, { cpuMs }) => sum + cpuMs, 0))} ms`,
  );
}
