/** `tail -f`: prints data appended to files until a signal terminates it. */

import { SEC } from "../../../engine/sim/sim.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { unlessSysError } from "../../../util/errors.ts";
import type { RunningShell } from "../runtime/context.ts";
import type { Io } from "../runtime/streams.ts";

const FOLLOWS = /^(?:-[fF]|--follow(?:=.*)?)$/;

/** Returns the arguments without the follow options, or null if there are none. */
export function withoutFollowOptions(argv: readonly string[]): readonly string[] | null {
  const words = argv.flatMap((word) => {
    const cluster = /^-(\d*)[fF](n?)(\d*)$/.exec(word);
    if (cluster === null || word.length === 2) return [word];
    const [, before, n, after] = cluster;
    return ["-f", ...(before === "" ? [] : [`-n${before}`]), ...(n === "" ? [] : [`-n${after}`])];
  });
  return words.some((word) => FOLLOWS.test(word))
    ? words.filter((word) => !FOLLOWS.test(word) && word !== "--retry")
    : null;
}

/** Runs tail with `words` and then follows the files. A pipe is read to its end, as without -f. */
export function* follow(shell: RunningShell, words: readonly string[], io: Io): Coroutine<number> {
  const status = yield* shell.program(["tail", ...words], io);
  const names = words.filter((word, i) => !word.startsWith("-") && !/^-[nc]$/.test(words[i - 1] ?? ""));
  const read = (name: string): string => unlessSysError(() => shell.fileView.read(name)) ?? "";
  const files = names.map((name) => ({ name, length: read(name).length }));
  if (files.length === 0 || status !== 0) return status;
  let last = files.at(-1);
  for (;;) {
    yield* sleep(SEC);
    for (const file of files) {
      const text = read(file.name);
      const more = text.slice(text.length < file.length ? 0 : file.length);
      file.length = text.length;
      if (more === "") continue;
      if (files.length > 1 && last !== file) io.out.write(`\n==> ${file.name} <==\n`);
      last = file;
      io.out.write(more);
    }
  }
}
