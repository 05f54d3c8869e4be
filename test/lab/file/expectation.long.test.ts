import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { align, diffLines, MAX_DIFF_LINES, updatedLines } from "../../../src/lab/file/alignment.ts";
import { matchLine, matchLines, NO_BINDINGS } from "../../../src/lab/file/expectation.ts";

const bound = (entries: Record<string, string>) => new Map(Object.entries(entries));

describe("matching one line", () => {
  test("a wildcard matches one word, and a repeated name matches the same text", () => {
    expect(matchLine("node (<id>) is", "node (nr19) is", NO_BINDINGS)).toEqual(bound({ id: "nr19" }));
    expect(matchLine("<a> <b>", "x y z", NO_BINDINGS)).toBeNull();
    expect(matchLine("<a> <a>", "x x", NO_BINDINGS)).toEqual(bound({ a: "x" }));
    expect(matchLine("<a> <a>", "x y", NO_BINDINGS)).toBeNull();
    expect(matchLine("<a>", "y", bound({ a: "x" }))).toBeNull();
    expect(matchLine("10.0.0.2:<port>", "10.0.0.2:36768", NO_BINDINGS)).toEqual(bound({ port: "36768" }));
  });

  test("regular expression metacharacters and interface flags are literal", () => {
    expect(matchLine("a.b (*) [x] <A,B>", "a.b (*) [x] <A,B>", NO_BINDINGS)).toBe(NO_BINDINGS);
    expect(matchLine("a.b", "axb", NO_BINDINGS)).toBeNull();
    expect(matchLine("<LOOPBACK,UP> mtu <n>", "<LOOPBACK,UP> mtu 65536", NO_BINDINGS)).toEqual(
      bound({ n: "65536" }),
    );
  });

  test("only trailing whitespace is ignored", () => {
    expect(matchLine("a b", "a b   ", NO_BINDINGS)).toBe(NO_BINDINGS);
    expect(matchLine("a b", "a  b", NO_BINDINGS)).toBeNull();
  });
});

test("tabs are expanded if the expected line has none", () => {
  expect(matchLine("ID:             <id>", "ID:\t\tx7", NO_BINDINGS)).toEqual(bound({ id: "x7" }));
  expect(matchLine("Service Mode:   Replicated", "Service Mode:\tReplicated", NO_BINDINGS)).toBe(NO_BINDINGS);
  expect(matchLine("ID: x7", "ID:\t\tx7", NO_BINDINGS)).toBeNull();
  expect(matchLine("ID:\tx7", "ID:\t\tx7", NO_BINDINGS)).toBeNull();
});

test("typographic characters match their ASCII equivalents", () => {
  const line = 'Error: Use "docker swarm leave --force" as <who> said';
  const dressed = "Error:\u00a0Use \u201cdocker\u3000swarm leave \u2014force\u201d as <who> said";
  const printed = line.replace("<who>", "it's");
  expect(matchLine(dressed, printed, NO_BINDINGS)).toEqual(bound({ who: "it's" }));
  expect(matchLine(dressed, printed.replace("swarm", "swarms"), NO_BINDINGS)).toBeNull();
});

describe("matching several lines", () => {
  test("... matches zero or more lines", () => {
    for (const actual of [
      ["a", "z"],
      ["a", "b", "z"],
      ["a", "b", "c", "z"],
    ])
      expect(matchLines(["a", "...", "z"], actual, NO_BINDINGS)).toBe(NO_BINDINGS);
    expect(matchLines(["a", "...", "z"], ["a", "b"], NO_BINDINGS)).toBeNull();
    expect(matchLines(["...", "x", "..."], ["1", "x", "2", "3"], NO_BINDINGS)).toBe(NO_BINDINGS);
    expect(matchLines(["a"], ["a", "b"], NO_BINDINGS)).toBeNull();
  });

  test("... backtracks until the wildcards are consistent", () => {
    const found = matchLines(["...", "k <v>", "v <v>"], ["k 1", "k 2", "v 2"], NO_BINDINGS);
    expect(found).toEqual(bound({ v: "2" }));
  });

  test("a diff shows the minimal edit from expected to actual lines", () => {
    expect(diffLines(["a", "b", "c"], ["a", "x", "c"], NO_BINDINGS)).toEqual(["  a", "- b", "+ x", "  c"]);
    expect(diffLines(["a", "...", "z"], ["a", "m", "y"], NO_BINDINGS)).toEqual([
      "  a",
      "  ...",
      "- z",
      "+ y",
    ]);
  });

  test("an update keeps wildcards and ... that still match", () => {
    expect(updatedLines(["ID <id>", "x 1", "..."], ["ID q9", "x 2", "y"], NO_BINDINGS)).toEqual([
      "ID <id>",
      "x 2",
      "...",
    ]);
  });

  test("updated lines always match the actual output", async () => {
    const line = fc.constantFrom("a", "b", "c d", "<w> d", "...", "");
    const real = fc.constantFrom("a", "b", "c d", "x d", "");
    await fc.assert(
      fc.property(fc.array(line, { maxLength: 8 }), fc.array(real, { maxLength: 8 }), (expected, actual) => {
        const steps = align(expected, actual, NO_BINDINGS);
        expect(
          steps.flatMap((s) => (s.kind === "missing" ? [] : s.kind === "any" ? s.actual : [s.actual])),
        ).toEqual(actual);
        const updated = updatedLines(expected, actual, NO_BINDINGS);
        expect(matchLines(updated, actual, NO_BINDINGS)).not.toBeNull();
      }),
    );
  });
});

describe("the work of a comparison is bounded", () => {
  const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i));

  test("wildcards find the same words as a regular expression", async () => {
    const pieces = fc.array(fc.constantFrom("<a>", "<b>", "<c>", "x", ".", " "), { maxLength: 6 });
    const text = fc.string({ unit: fc.constantFrom("x", "y", ".", " "), maxLength: 8 });
    const property = fc.property(pieces, text, (parts, line) => {
      const sources = parts.map((part, i) =>
        part.length === 1 ? `[${part}]` : parts.indexOf(part) < i ? `\\k${part}` : `(?${part}\\S+)`,
      );
      const found = new RegExp(`^${sources.join("")};$`).exec(`${line};`);
      expect(matchLine(`${parts.join("")};`, `${line};`, NO_BINDINGS)).toEqual(
        found && bound({ ...found.groups }),
      );
    });
    await fc.assert(property, { seed: 1, numRuns: 2000 });
  });

  test("many ... or wildcards do not multiply", () => {
    const gaps = numbers(30).flatMap((i) => ["...", `<w${i}>`]);
    expect(matchLines([...gaps, "...", "no such line"], numbers(300), NO_BINDINGS)).toBeNull();
    const words = numbers(30).map((i) => `<w${i}>`);
    expect(matchLine(words.join("."), `${"1.".repeat(60)} 1`, NO_BINDINGS)).toBeNull();
  });

  test("repeated wildcards that need too many attempts are refused at the command", () => {
    const gaps = numbers(5).flatMap((i) => ["...", `<w${i}>`]);
    const session = ["a$ seq 500", ...gaps, "...", "<w0> <w1> <w2> <w3> <w4>"].join("\n");
    const source = `---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n~~~\n${session}\n~~~\n`;
    expect(() => createLab({ source })).toThrow(/^lab.md:6:4: matching .* more than \d+ attempts/);
  });

  test("long outputs give a diff of limited length", () => {
    const lines = numbers(50_000);
    const diff = diffLines(
      lines,
      lines.map((line) => (line === "30000" ? "x" : line)),
      NO_BINDINGS,
    );
    expect(diff.slice(2, 6)).toEqual(["  29999", "- 30000", "+ x", "  30001"]);
    expect(diff).toHaveLength(MAX_DIFF_LINES + 1);
    expect(updatedLines(lines, [...lines].reverse(), NO_BINDINGS)).toEqual([...lines].reverse());
  });
});

test("curl's progress meter is ignored, whether or not it is in the expected output", () => {
  const table =
    "  % Total    % Received % Xferd  Average Speed   Time    Time     Time  Current\n" +
    "                                 Dload  Upload   Total   Spent    Left  Speed\n" +
    "100   321  100   321    0     0  45857      0 --:--:-- --:--:-- --:--:-- 45857\n";
  const source = `---
segments:
  lan: { subnet: 10.0.0.0/24 }
machines:
  m: { lan: 10.0.0.1 }
---
\`\`\`console
m$ whoami --port 80 > /dev/null & sleep 1
m$ curl 10.0.0.1 | grep Hostname
Hostname: m
m$ curl 10.0.0.1 | grep Hostname
${table}Hostname: m
m$ curl 10.0.0.1 2>&1 > /dev/null | grep -c Dload
\`\`\`
`;
  const { results } = createLab({ source });
  expect(results.map(({ ok, lines }) => [ok, lines.join()])).toEqual([
    [null, ""],
    [true, "Hostname: m"],
    [true, "Hostname: m"],
    [null, "1"],
  ]);
});
