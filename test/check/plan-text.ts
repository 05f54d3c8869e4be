/** Renders the changes of a plan for snapshots. */
import type { Change } from "../../src/check/deployment/deployment.ts";
import type { Step } from "../../src/inspect/fix/remedy.ts";

function stepLines({
  machine,
  kind,
  line,
  code,
  plain,
  needsScript,
  atBoot,
  needs = [],
  guard,
  done,
}: Step): string[] {
  const marks = [
    kind,
    plain === null && "not typed",
    needsScript && "needs the script",
    atBoot?.length === 0 && "not at boot",
  ];
  return [
    `  ${machine}$ ${plain ?? code?.statements[0] ?? line}  # ${marks.filter(Boolean).join(", ")}`,
    ...[...needs, guard, done].flatMap((one) => (one ? `    ${one.line}  # ${one.failure}` : [])),
  ];
}

/** Lists each command as a person would type it, with its tests. */
export const planText = (changes: readonly Change[]): string =>
  changes
    .flatMap(({ title, steps, ...rest }) => [
      title,
      ...Object.entries(rest).flatMap(([key, value]) =>
        value === undefined ? [] : `  ${key}: ${JSON.stringify(value)}`,
      ),
      ...steps.flatMap(stepLines),
    ])
    .join("\n");
