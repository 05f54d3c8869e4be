/** Tests how lab files and the files next to them are read and written. */
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readLabFile, writeLabFile } from "../../src/cli/io/files.ts";
import { DEFAULT_SNAPLEN } from "../../src/engine/pcap/frame.ts";
import { LINKTYPE_ETHERNET } from "../../src/engine/pcap/link-type.ts";
import { PcapWriter } from "../../src/engine/pcap/pcap.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { decodeText, encodeText } from "../../src/util/text-encoding.ts";
import { requires } from "../support/requires.ts";

const root = mkdtempSync(join(tmpdir(), "meshwire-files-"));
const directory = join(root, "lab");
mkdirSync(join(directory, "sub"), { recursive: true });
afterAll(() => rmSync(root, { recursive: true }));

const labText = (command: string) =>
  `---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 } }\n---\nÜber\n\`\`\`console\na$ ${command}\n\`\`\`\n`;

function output(file: string): string {
  const run = new LabFileRun(readLabFile(file, null), { traces: false, recordRun: false });
  run.run();
  return run.results.at(-1)!.result.text;
}

test.each([
  "utf8",
  "utf16le",
  "utf16be",
  "latin1",
] as const)("a lab file in %s is read and written back unchanged", (encoding) => {
  const file = join(directory, "p.md");
  for (const mark of encoding === "latin1" ? [""] : ["", "\ufeff"]) {
    const bytes = encodeText(mark + labText("hostname"), encoding);
    writeFileSync(file, bytes);
    expect(decodeText(bytes).encoding).toBe(encoding);
    expect(output(file)).toBe("a\n");
    writeLabFile(file, decodeText(bytes).text, decodeText(bytes).text);
    expect(readFileSync(file).equals(bytes)).toBe(true);
  }
});

test("importing a directory gives an error with its position in the lab file", () => {
  const file = join(directory, "r.md");
  writeFileSync(file, labText("true").replace("a: { lan: 10.1.0.1 }", "a: { import: sub }"));
  expect(() => readLabFile(file, null)).toThrow("r.md:3:26: dump file `sub` not found");
});

test("a Latin-1 lab file becomes UTF-8 if the new text requires it", () => {
  const file = join(directory, "bytes.md");
  writeFileSync(file, encodeText("Über", "latin1"));
  writeLabFile(file, "Über", "Über →");
  expect(readFileSync(file, "utf8")).toBe("Über →");
});

test(
  "commands cannot read outside the lab file's directory, even through symlinks",
  requires("symlinks"),
  () => {
    writeFileSync(join(root, "secret"), "secret");
    writeFileSync(join(directory, "sub", "in.txt"), "inside\n");
    symlinkSync(join(root, "secret"), join(directory, "link"));
    const file = join(directory, "q.md");
    writeFileSync(
      file,
      labText("cat sub/in.txt; cat link ../secret nothing sub; cd sub; cat in.txt; cd nowhere; true"),
    );
    const text = output(file);
    expect(text).toBe(
      "inside\ncat: link: Permission denied\ncat: ../secret: Permission denied\ncat: nothing: No such file or directory\n" +
        "cat: sub: Is a directory\ninside\nbash: cd: nowhere: No such file or directory\n",
    );
  },
);

test("a binary file next to the lab file is read unchanged", () => {
  const frame = Uint8Array.from({ length: 700 }, (_, i) => i * 7);
  frame.set([13, 10, 13, 10, 0xc3, 0xbc], 60);
  const writer = new PcapWriter(true, LINKTYPE_ETHERNET, DEFAULT_SNAPLEN);
  writer.add(1, 2, frame, 0, frame.length, frame.length);
  const bytes = writer.finish();
  writeFileSync(join(directory, "one.pcap"), bytes);
  const file = join(directory, "s.md");
  writeFileSync(file, labText("sha256sum < one.pcap; tcpdump -r one.pcap >/dev/null 2>&1; echo $?"));
  expect(output(file)).toBe(`${createHash("sha256").update(bytes).digest("hex")}  -\n0\n`);
});
