/** Shows each command of a run whose output was not as expected. */
import type { Mismatch } from "../model.ts";

/** Further mismatches start collapsed, so that the map stays near. */
const OPEN_MISMATCHES = 3;

const classOf = (line: string) => (line.startsWith("-") ? "expected" : line.startsWith("+") ? "actual" : "");

function Diff({ diff, problem }: Mismatch) {
  if (problem !== null) return <pre>{problem}</pre>;
  return (
    <pre>
      {diff.map((line, i) => (
        <span key={i} class={classOf(line)}>{`${line}\n`}</span>
      ))}
    </pre>
  );
}

export function Mismatches({ mismatches }: { mismatches: readonly Mismatch[] }) {
  return (
    <>
      {mismatches.some(({ diff }) => diff.length > 0) && (
        <small>Lines with - were expected, and lines with + were printed.</small>
      )}
      {mismatches.map((one, i) => (
        <details key={i} open={i < OPEN_MISMATCHES}>
          <summary>
            Line {one.line}: <code>{one.command}</code>
          </summary>
          <Diff {...one} />
        </details>
      ))}
    </>
  );
}
