/** Tests how equal texts from different places are told apart. */
import { expect, test } from "vitest";
import {
  citationOf,
  noteFileOpened,
  noteFileWritten,
  noteMade,
  noteOpened,
  noteRead,
  onBehalfOf,
  originOfOutput,
  passageAt,
  WrittenTexts,
} from "../../src/engine/core/provenance.ts";

const at = (line: number, file = "up.sh") => passageAt(file, line, line);

test.each([
  ["the same place", [at(1), at(1)], 1],
  ["two lines", [at(1), at(2)], undefined],
  ["two files", [at(1), at(1, "b")], undefined],
  ["two lines, and the first again", [at(1), at(2), at(1)], undefined],
])("a text from %s", (_, places, line) => {
  const texts = new WrittenTexts();
  for (const place of places) texts.add("a", place);
  for (const reader of [null, at(9)]) expect(texts.originOf("a", reader)?.place.first).toBe(line);
  texts.addTyped("a", at(5));
  expect(texts.originOf("a", null)?.place.first).toBe(5);
});

test("of equal texts, a reader has the one that it has opened last", () => {
  const texts = new WrittenTexts();
  const reader = at(9);
  for (const [i, text] of [..."aab"].entries()) noteOpened(texts.add(text, at(i + 1)), reader);
  noteOpened(undefined, reader);
  expect(texts.originOf("a", reader)?.place.first).toBe(2);
  expect(texts.linesOf("computed", 1, 1, reader)).toEqual({ ...at(9), caller: reader, opened: new Set() });
});

test("an origin follows the copy of a file", () => {
  const texts = new WrittenTexts();
  const [disk, reader] = [{}, at(9)];
  for (const name of ["one", "two"]) texts.addFile(name, "a", at(1, name));
  texts.addFile("empty", "", at(1, "empty"));
  onBehalfOf(texts, at(8), () => {
    noteFileOpened(disk, "one");
    noteFileWritten(disk, "two", "a");
    noteFileWritten(disk, "other", "b");
  });
  noteFileOpened(disk, "two");
  expect([originOfOutput("a"), noteRead("a")]).toEqual([undefined, "a"]);
  onBehalfOf(texts, reader, () => {
    noteFileOpened(disk, "two");
    for (const text of ["a", "", "unknown"]) noteRead(text);
  });
  expect(reader.inputs).toEqual([at(1, "one")]);
});

test("only the first 20,000 texts are kept", () => {
  const [texts, place] = [new WrittenTexts(), at(1)];
  for (let i = 1; i <= 20_001; i++) texts.add(`${i}`, place);
  expect(["20000", "20001"].map((text) => texts.originOf(text, null)?.text)).toEqual(["20000", undefined]);
});

test.each([
  [{}, ""],
  [{ isScript: true }, " (up.sh:3)"],
])("with %j, an object has the citation %j", (fields, citation) => {
  const object = {};
  onBehalfOf(Object.assign(new WrittenTexts(), fields), at(3), () => noteMade(object));
  expect(citationOf(object)).toBe(citation);
});
