/** Runs the commands of the cross tests in this process, which saves a start of the program for each. */
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { reportFailure } from "../../src/cli/failure.ts";
import type { Terminal } from "../../src/cli/io/terminal.ts";
import { colours } from "../../src/questions/output.ts";

/** `status` is 0 if the request works and 1 if it fails. With 2, the command gives no verdict. */
export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** Collects the output of an action that returns an exit status, and reports its error as the program does. */
export async function answerOf(action: (terminal: Terminal) => number | Promise<number>): Promise<Answer> {
  let text = "";
  const out = (more: string) => void (text += more);
  const outAndDrain = async (more: string) => out(more);
  const terminal = { out, err: out, outAndDrain, progress() {}, ...colours(false) };
  try {
    return { status: await action(terminal), text };
  } catch (error) {
    return { status: reportFailure(error, terminal, []), text };
  }
}

export const meshwire = (...args: string[]): Promise<Answer> =>
  answerOf(async (terminal) => {
    const context = { terminal, status: 0 };
    await buildProgram(context).parseAsync(args, { from: "user" });
    return context.status;
  });

/** Also returns the command's JSON, which it writes below `directory`. The text is on one line. */
export async function withJson<Json>(directory: string, ...args: string[]): Promise<Answer & { json: Json }> {
  const path = join(mkdtempSync(join(directory, "json")), "result.json");
  const { status, text } = await meshwire(...args, "--json", path);
  return { status, text: text.replace(/\s+/g, " "), json: JSON.parse(readFileSync(path, "utf8")) };
}
