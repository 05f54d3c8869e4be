/** Tests that outputs are replaced atomically and never replace an input. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { readOwnOutput, writeFile, writeLabFile } from "../../src/cli/io/files.ts";
import { requires } from "../support/requires.ts";
import { meshwire } from "./in-process.ts";
import { BIN, meshwire as runProgram, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const at = (name: string) => join(directory, name);
const read = (name: string) => readFileSync(at(name), "utf8");
const lab = (session: string) =>
  `---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 } }\n---\n\`\`\`console\na$ ${session}\n\`\`\`\n`;

const LAB = lab("cat notes.txt");
writeFileSync(at("p.md"), LAB);
writeFileSync(at("notes.txt"), "notes\n");
symlinkSync("p.md", at("soft.md"));
linkSync(at("p.md"), at("hard.md"));

test.each([
  ["run p.md --json p.md", "p.md: this file is an input"],
  ["run p.md --report soft.md", "soft.md: this file is p.md, which is an input"],
  ["trace p.md --from a --json hard.md -- true", "hard.md: this file is p.md, which is an input"],
  ["run p.md --json out --report ./out", "./out: this file is out, which is already another output"],
  ["run p.md --json out --captures out/x", "out: this file is already another output"],
  ["run p.md --quiet --json notes.txt", "notes.txt: this file is an input"],
])("`%s` is refused", async (line, message) => {
  const { status, stdout, stderr } = await meshwire(directory, line.split(" "));
  expect(stderr).toContain(message);
  expect([status, stdout, read("p.md"), read("notes.txt")]).toEqual([2, "", LAB, "notes\n"]);
});

test("a replaced file keeps its mode and its symbolic links, even dangling ones", () => {
  symlinkSync("target", at("link"));
  writeFile(at("link"), "old");
  chmodSync(at("target"), 0o662);
  writeFile(at("link"), `${readOwnOutput(at("link"))} and new`);
  expect(read("target")).toBe("old and new");
  expect(statSync(at("target")).mode & 0o777).toBe(0o662);
  expect(lstatSync(at("link")).isSymbolicLink()).toBe(true);
});

test("a FIFO and standard output are written as streams", requires("coreutils"), async () => {
  execFileSync("mkfifo", [at("fifo")]);
  const reader = spawn("cat", [at("fifo")]);
  await once(reader, "spawn");
  writeFile(at("fifo"), "through");
  expect(await text(reader.stdout)).toBe("through");
  const { stdout } = runProgram(directory, ["run", "p.md", "--json", "/dev/stdout"]);
  expect(JSON.parse(stdout).commands).toHaveLength(1);
  expect(runProgram(directory, ["run", "p.md", "--report", "-"]).stdout).toMatch(
    /^<!doctype.*<\/html>\s*$/is,
  );
});

test("a lab file can be a pipe", requires("coreutils"), () => {
  const args = ["-c", 'cat | "$@"', "sh", process.execPath, BIN, "run", "/dev/stdin"];
  const { stdout } = spawnSync("sh", args, { input: lab("echo piped"), encoding: "utf8" });
  expect(stdout).toContain("\npiped\n");
});

test.each(["--stream", "--report", "--json"])(
  "a full disk for %s costs neither the verdict nor another output",
  requires("coreutils"),
  async (failing) => {
    const pathOf = (option: string) => (option === failing ? "/dev/full" : `without${failing}${option}`);
    const options = ["--stream", "--report", "--json", "--captures"];
    const { status, stdout, stderr } = await meshwire(directory, [
      "run",
      "p.md",
      ...options.flatMap((one) => [one, pathOf(one)]),
    ]);
    expect([status, stderr]).toEqual([2, expect.stringMatching(/No space left on device\n$/)]);
    expect(stdout).toMatch(/The run passes.*\n$/);
    expect(options.filter((one) => one !== failing && !existsSync(at(pathOf(one))))).toEqual([]);
  },
);

test("the transcript has the file's prompt inside a nested shell", async () => {
  writeFileSync(
    at("nested.md"),
    lab("ip netns add red; ip netns exec red bash\nroot@a:/# true\n/ # exit\nroot@a:~# true"),
  );
  const { stdout } = await meshwire(directory, ["run", "nested.md"]);
  expect(stdout).toContain("bash\nroot@a:/# true\n/ # exit\n");
  expect(stdout).toContain("\na$ true\n");
});

test("a write that fails leaves the old contents and no temporary file", () => {
  mkdirSync(at("full"));
  const old = lab("seq 2000\nold");
  writeFileSync(at("full/p.md"), old);
  const args = ["-c", 'ulimit -f 4; exec "$@"', "sh", process.execPath, BIN, "run", "p.md", "--update"];
  const { status, stderr } = spawnSync("sh", args, { cwd: at("full"), encoding: "utf8" });
  expect([status, stderr]).toEqual([2, "meshwire: p.md: File too large\n"]);
  expect([read("full/p.md"), readdirSync(at("full"))]).toEqual([old, ["p.md"]]);
});

test("a lab file that was edited since it was read is not updated", () => {
  writeFileSync(at("edited.md"), "read\nadded\n");
  expect(() => writeLabFile(at("edited.md"), "read\n", "updated\n")).toThrow("has changed since it was read");
  expect(read("edited.md")).toBe("read\nadded\n");
});

test("an update that would lose a wildcard of a later command is refused", async () => {
  const before = lab("echo new 7\nold <n>\na$ echo <n>");
  writeFileSync(at("wild.md"), before);
  expect((await meshwire(directory, ["run", "wild.md", "--update"])).status).toBe(2);
  expect(read("wild.md")).toBe(before);
});

test("an update that cannot be written costs no other output, and its mismatch stands", async () => {
  writeFileSync(at("latin.md"), `${lab("echo new\nold")}\u00e9\n`, "latin1");
  const args = "run latin.md --update --json latin.json --report latin.html".split(" ");
  const { status, stdout, stderr } = await meshwire(directory, args);
  expect([status, stderr]).toEqual([2, expect.stringContaining("latin.md was not updated")]);
  expect(stdout).toContain("1 not as expected");
  const json = JSON.parse(read("latin.json"));
  expect([json.verdict, json.updated, existsSync(at("latin.html"))]).toEqual(["false", undefined, true]);
});
