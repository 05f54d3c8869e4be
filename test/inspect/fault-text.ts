/** Renders faults for snapshots. */
import type { Fault } from "../../src/inspect/failure/failure.ts";
import type { Remedy, Step } from "../../src/inspect/fix/remedy.ts";

const FLAGS = ["needsProbes", "isRoot", "awaitsChecks", "isBlock", "isFromCluster"] as const;

/** The number of an IPv6 address depends on the earlier tests. */
const INT32 = / -?\d{8,}\b/g;

const labelled = (fields: object, indent = ""): string[] =>
  Object.entries(fields).flatMap(([label, text]) => (text === undefined ? [] : `${indent}${label}: ${text}`));

/** Returns `MACHINE$ COMMAND  # KIND OBJECT`, and the namespace and owner if they are not the usual ones. */
function stepText({ machine, line, kind, object, netns, owner }: Step): string {
  const traits = [
    kind,
    !line.includes(object) && object,
    netns &&
      `in ${netns
        .split("/")
        .at(-1)!
        .replace(/^[\da-f]{12}$/, "a container")}`,
    owner !== "user" && `of the ${owner}`,
  ];
  return `${machine}$ ${line}  # ${traits.filter(Boolean).join(" ")}`;
}

const remedyLines = ({ steps, ...traits }: Remedy, i: number): string[] => [
  ...steps.flatMap((one) => [
    `fix ${i + 1}: ${stepText(one)}`,
    ...labelled({ note: one.standIn?.note }, "  "),
  ]),
  ...labelled(traits, "  "),
];

/** Returns the cause, its object, its words, the symptom and each remedy. */
export function faultText(found: Fault): string {
  const { code, object, message, evidence, doubt, advice, remedies, undecided, trails = [] } = found;
  return [
    `${code}: ${Object.values(object).join(" ").trim().replace(INT32, " ADDRESS")}`,
    message,
    ...evidence.map((line) => `  ${line.replace(/:[3-6]\d{4} ->/, " ->")}`),
    ...trails.flatMap(({ symptom, isCarrier }) =>
      symptom ? `symptom${isCarrier ? " of a carrier" : ""}: ${symptom.headline}` : [],
    ),
    ...labelled({ doubt, advice, undecided: undecided && `${undecided.kind}; ${undecided.remedy}` }),
    ...FLAGS.filter((flag) => found[flag]),
    ...remedies.flatMap(remedyLines),
  ].join("\n");
}
