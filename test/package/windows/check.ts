/**
 * Tests the built program on Windows, through cmd.exe. `.ci/run windows` starts this file under wine, in a project that has
 * meshwire installed and Linux's captures in `linux`. It uses `node:test`, because vitest would need an installation for Windows.
 */
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  copyFileSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { join, relative, resolve } from "node:path";
import { test } from "node:test";
import { userWord, useWindowsShells } from "../../../src/util/user-shell.ts";
import { hostCommands } from "../../docs/host-commands.ts";
import { AWKWARD_WORDS } from "../../support/awkward-words.ts";

const BIN = "node_modules/meshwire/src/cli/bin.js";
/** libuv's flag for a file that no other program may even read. */
const UV_FS_O_EXLOCK = 0x10000000;

copyFileSync(join(import.meta.dirname, "lab.md"), "lab.md");
mkdirSync("node_modules/.bin");
writeFileSync("node_modules/.bin/meshwire", "");
writeFileSync("node_modules/.bin/meshwire.cmd", `@node ${BIN} %*\r\n`);
writeFileSync("arguments.js", "console.log(JSON.stringify(process.argv.slice(2)));");

interface Output {
  readonly stdout: string;
  /** On one line. */
  readonly stderr: string;
}

function cmd(line: string, expectedStatus = 0): Output {
  const { status, stdout, stderr } = spawnSync(line, { shell: true, encoding: "utf8" });
  equal(status, expectedStatus, `${line}\n${stdout}${stderr}`);
  return { stdout, stderr: stderr.replace(/\s+/g, " ") };
}

const meshwire = (args: string, status = 0): Output => cmd(`node ${BIN} ${args}`, status);
const argumentsOf = (text: string): string[] => JSON.parse(cmd(`node arguments.js ${text}`).stdout);

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(directory, join(parentPath, name)))
    .sort();
}

function assertSameFiles(actual: string, expected: string): void {
  const names = filesIn(expected);
  ok(names.length > 0);
  deepEqual(filesIn(actual), names);
  for (const name of names)
    ok(readFileSync(join(actual, name)).equals(readFileSync(join(expected, name))), name);
}

test("a lab gives the bytes of Linux", () => {
  meshwire("run captures/ingress.md --quiet --captures windows");
  assertSameFiles("windows", "linux");
});

test("README's first trace works as printed", () => {
  const { text } = hostCommands().find(({ page, words }) => page === "README.md" && words[0] === "trace")!;
  match(cmd(`npx --offline meshwire ${text}`).stdout, /IPVS FWM 256/);
});

test("cmd.exe passes the quoted arguments of the manual and of hints", () => {
  const quoted = hostCommands().filter(({ text }) => text.includes('"'));
  deepEqual(
    argumentsOf(quoted.map(({ text }) => text).join(" ")),
    quoted.flatMap(({ words }) => words),
  );
  useWindowsShells(true);
  deepEqual(argumentsOf(AWKWARD_WORDS.map(userWord).join(" ")), AWKWARD_WORDS);
});

test("a hint works as printed", () => {
  const { stdout } = meshwire(`run lab.md --captures "José's R&D"`);
  match(meshwire(/npx meshwire (pcap .*)/.exec(stdout)![1]).stdout, /10\.1\.0\.10\.80/);
});

test("an open capture is a taken name, and the next run tidies up", () => {
  meshwire("run lab.md --captures out --seed 1");
  const locked = openSync("out/run/all.pcapng", UV_FS_O_EXLOCK);
  // A redirection holds a file as Wireshark does.
  const { stdout, stderr } = meshwire("run lab.md --captures out --seed 2 < out\\run\\path.pcapng");
  closeSync(locked);
  for (const name of ["path", "all"]) {
    ok(
      stderr.includes(`${name}.pcapng is open in another program, so the capture is in ${name}.1.pcapng`),
      stderr,
    );
    ok(stdout.includes(`wireshark "out\\run\\${name}.1.pcapng"`), stdout);
  }
  const third = meshwire("run lab.md --captures out --seed 3 < out\\run\\path.1.pcapng");
  match(third.stderr, /path\.1\.pcapng is open in another program, and remains/);
  doesNotMatch(meshwire("run lab.md --captures out --seed 4").stderr, /another/);
  meshwire("run lab.md --captures fresh --seed 4");
  assertSameFiles("out", "fresh");
});

test("the extcap script captures on its first connection, and ends with it", async () => {
  process.env["APPDATA"] = resolve("settings");
  meshwire("extcap install");
  const pipe = `\\\\.\\pipe\\capture_${process.pid}`;
  const server = createServer().listen(pipe).unref();
  const line = `settings\\Wireshark\\extcap\\meshwire.bat --capture --fifo ${pipe} --lab lab.md`;
  const exit = once(spawn(line, { shell: true, stdio: "inherit" }), "exit");
  const [socket] = await once(server, "connection");
  server.close();
  const [data] = await once(socket, "data");
  socket.destroy();
  equal(data.readUInt32BE(0), 0x0a0d0d0a);
  deepEqual(await exit, [0, null]);
});

test("a patch goes to standard output, and NUL is no file", () => {
  const { stdout } = meshwire(
    'explain lab.md --from client "curl -s 10.1.0.10:8080" --patch - --json NUL',
    1,
  );
  ok(!readdirSync(".").includes("NUL"));
  match(stdout, /^--- a\/lab\.md\n.*^\+web\$ .* --to-ports 80$/ms);
});

for (const [args, status, advice] of [
  ["run lab.md --captures Q:\\out", 2, /there is no drive Q:/],
  ['run lab.md --json "my out\\" --quiet', 2, /remove the backslash/],
  ["trace lab.md 'curl -s web'", 2, /Use double quotes/],
  ['live lab.md --from client --forward 0=web:80 "--" npm.cmd', 126, /put `cmd \/c call` before it/],
] as const)
  test(`${args} gets advice`, () => match(meshwire(args, status).stderr, advice));
