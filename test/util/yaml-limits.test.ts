/** The count of nodes that precedes parsing, against the library's parser. */
import { expect, test } from "vitest";
import { parseAllDocuments, stringify, visit } from "yaml";
import { Prng } from "../../src/util/prng.ts";
import { countNodes } from "../../src/util/yaml-limits.ts";

function parsedNodes(text: string): number {
  let count = 0;
  for (const document of parseAllDocuments(text)) visit(document, { Node: () => void count++ });
  return count;
}

test.each([
  "-\n-\n- - a",
  "a:\nb: &x [c, d: e, [], ]\nf: *x",
  "{ a, b: , ? c : d, # e, f: g\n }",
  "? a\n? [b]\n: c",
  "a: |\n  - b: [c, d]\n---\n'- e: f'",
])("counts the nodes of %j", (body) => {
  const text = `---\n${body}\n`;
  expect(countNodes(text, Infinity)).toBe(parsedNodes(text));
});

test("counts the nodes of random documents in both styles", () => {
  const prng = new Prng(1, "yaml");
  const scalars = [null, 1, "", "-", "a: b", "[,]", "x\n- y\n", "a,b", "?"];
  const value = (depth: number): unknown => {
    if (depth === 0 || prng.below(4) === 0) return scalars[prng.below(scalars.length)];
    const items = Array.from({ length: prng.below(4) }, () => value(depth - 1));
    return prng.below(2) === 0 ? items : { ...items };
  };
  for (let i = 0; i < 100; i++) {
    const text = `---\n${stringify(value(4), { collectionStyle: i % 2 === 0 ? "any" : "flow" })}`;
    expect(countNodes(text, Infinity), text).toBe(parsedNodes(text));
  }
});

test("stops at the limit", () => expect(countNodes("- a\n".repeat(100), 10)).toBe(11));
