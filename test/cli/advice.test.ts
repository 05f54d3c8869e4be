/** Each option that a message advises exists for every command that can print the message. */
import { readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { withoutOptionAdvice } from "../../src/inspect/reach/advice.ts";

const SOURCES = join(import.meta.dirname, "../../src");
const OPTIONS = new Map(
  buildProgram().commands.map((one) => [one.name(), one.options.flatMap(({ long, short }) => [long, short])]),
);
/** Options of Docker, iptables, k3s, Traefik and whoami. */
const FOREIGN =
  /^--(add-host|(advertise|listen)-addr|data-path-port|driver-opt|update-order|publish|pktinfo|exec-root|sysctl|cluster-cidr|\w+-external-ip|ping|pol)$/;

/**
 * The commands that print the messages of a file. The first row that matches counts. A file that is named after a command,
 * or is in such a directory, needs no row. Any other must name the command in its message.
 */
const PRINTERS: readonly (readonly [RegExp, string])[] = [
  // Other commands pass these through `inspect/reach/advice.ts`.
  [/^inspect\/reach\/(assertions|defaults|reach)/, "reach"],
  [/^inspect\/reach\//, "reach diff"],
  [/^questions\/(plan|path)\//, "check"],
  [/^questions\/command-trace/, "trace"],
  [/^questions\/span-text/, "trace load"],
  [/^web\/worker\/dropped-files/, "stitch"],
  [/^(questions\/(dump-)?request|lab\/import\/surroundings)/, "explain trace load"],
  [/^questions\/ends/, "explain trace check reach diff bench load live"],
  [/^prompt\/example\//, "check bench"],
  [/^cli\/io\/linux/, "live"],
  [/^lab\//, "run shell live explain trace check reach diff bench load sweep wireshark"],
  [/^generate\//, "new"],
  [/^cli\/capture\//, "run shell explain trace check bench load"],
];

/** These imitate other programs, or define the options. */
const SKIPPED = /^(engine|host|analysis|swarm|kube|userland|docs|cli\/(build|commands))\//;
const COMMENT = /^\s*(\/\/|\/?\*)/;
/** An option that follows a word of a sentence, and not of a command line. */
const ADVICE =
  /(?:\b(?:with|without|add|use|give|try|raise|lower|omit|pass|set|change|correct|or|and|needs?|in|to|as|by|that|out|longer|same)|[;.]|(?<!["`\])}]),) (?:\\`|(?<!, )`)?(--[a-z][a-z-]*|-v\b)/gi;

function printersOf(file: string): string[] {
  const row = PRINTERS.find(([pattern]) => pattern.test(file));
  return (
    row?.[1].split(" ") ??
    file
      .split(/[/.]/)
      .filter((part) => OPTIONS.has(part))
      .slice(0, 1)
  );
}

function wrongAdvice(file: string, line: string): string[] {
  const named = [...line.matchAll(/(?<=meshwire |["'`])([a-z]+)(?=[`:\\]| -| with)/g)].map(
    ([, name]) => name,
  );
  const printers = printersOf(file);
  return [...line.matchAll(ADVICE)].flatMap(([, option]) => {
    const has = (name: string): boolean => OPTIONS.get(name)?.includes(option) === true;
    const isRight = named.some(has) || (printers.length > 0 && printers.every(has));
    return isRight || FOREIGN.test(option) ? [] : `${file}: ${option} in ${line.trim()}`;
  });
}

test("no message advises an option that its command lacks", () => {
  const files = readdirSync(SOURCES, { recursive: true, encoding: "utf8" });
  const wrong = files
    .map((file) => file.replaceAll(sep, "/"))
    .filter((file) => /\.tsx?$/.test(file) && !SKIPPED.test(file))
    .flatMap((file) =>
      readFileSync(join(SOURCES, file), "utf8")
        .split("\n")
        .filter((line) => line.includes("-") && !COMMENT.test(line))
        .flatMap((line) => wrongAdvice(file, line)),
    );
  expect(wrong).toEqual([]);
});

test.each([
  ["questions/plan/text.ts", '"add --source any"', 1],
  ["questions/plan/text.ts", '"run `meshwire reach` with --source any"', 0],
  ["lab/lab.ts", '"use --from"', 1],
  ["cli/bench/bench.ts", '"try --seeds 5"', 1],
])("in %s, %s has %i wrong options", (file, line, count) => {
  expect(wrongAdvice(file, line)).toHaveLength(count);
});

test("a note of reach loses its advice in another command", () => {
  const notes = ["It stopped. Narrow it with --to or --ports.", "Use --all.", "It has -p tcp --dport 80."];
  expect(withoutOptionAdvice(notes)).toEqual(["It stopped.", notes[2]]);
});
