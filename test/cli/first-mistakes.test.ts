/** The errors for a new user's usual mistakes say what to type instead. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { viewFile } from "../../src/cli/wireshark/view-file.ts";
import { runInProcess } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const LAB = "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n";
writeFileSync(join(directory, "lab.md"), LAB);

test.each([
  [["trace", "lab.md", "curl", "-s", "a"], "'curl -s ...'."],
  [["explain", "lab.md", "--from", "a", "ping", "a", "-c1"], "'ping -c1 ...'."],
  [["trace", "lab.md", "curl a", "--tabel"], undefined],
  [["trace", "lab.md", "--tabel", "curl"], undefined],
  [["trace", "missing", "--tabel"], undefined],
  [["check", "lab.md", "curl", "-s"], undefined],
])("%j advises the quotes %s", async (args, expected) => {
  const { status, stderr } = await runInProcess(directory, args);
  expect([status, /Quote the command, as in (.*)/.exec(stderr)?.[1]]).toEqual([2, expected]);
});

test.each(["10ms", "a: b"])(
  "an undeclared parameter with the value %s gets lines that declare it",
  async (value) => {
    const { stderr } = await runInProcess(directory, ["run", "lab.md", "--set", `word=${value}`]);
    const lines = /^ {2}parameters:\n.*\n/m.exec(stderr)![0].replace(/^ {2}/gm, "");
    const commands = `~~~console\na$ echo <word>\n${value}\n~~~\n`;
    writeFileSync(join(directory, "declared.md"), LAB.replace("segments", `${lines}segments`) + commands);
    expect(await runInProcess(directory, ["run", "declared.md"])).toMatchObject({ status: 0 });
  },
);

test("wireshark lists the captures of a directory, the merged ones first", async () => {
  const out = join(directory, "out");
  mkdirSync(join(out, "run"), { recursive: true });
  await expect(viewFile(out, "wireshark", [])).rejects.toThrow("is a directory without captures");
  for (const name of ["esp_sa", "all.pcapng", ...Array.from({ length: 11 }, (_, i) => `a${i}.pcap`)])
    writeFileSync(join(out, "run", name), "");
  await expect(viewFile(out, "wireshark", [])).rejects.toThrow(
    /:\n.*all\.pcapng(\n.*\.pcap){9}\n {2}and 2 more$/,
  );
});
