/** Work that can run on any thread, and the messages that carry its jobs and their outcomes. */
import type { MessagePort } from "node:worker_threads";
import { EndpointError, InvariantError } from "../../util/errors.ts";
import { inputErrorText, ThreadInputError } from "../failure.ts";
import { forgetFiles, inputNames, protectInputs } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { IS_WATCHED } from "../io/watched-inputs.ts";

export type TaskTerminal = Pick<Terminal, "err" | "progress">;

/** List each task in `commands/thread.ts`. Jobs and results are copied between threads, so they are plain data. */
export interface Task<Job, Result> {
  readonly name: string;
  run(job: Job, terminal: TaskTerminal): Result;
}

export interface Request {
  readonly name: string;
  readonly job: unknown;
  /** Receives the lines of progress. */
  readonly port: MessagePort | undefined;
}

/** An error loses its class between threads, so bad input travels as its text. */
type Outcome<Result> =
  | { readonly result: Result }
  | { readonly badInput: string }
  | { readonly badEndpoint: string }
  | { readonly bug: unknown };

export type Reply<Result> = Outcome<Result> & {
  readonly stderr: string;
  /** The files that the thread has read, which no output may replace. */
  readonly inputs: readonly string[];
};

function outcomeOf(run: () => unknown): Outcome<unknown> {
  try {
    return { result: run() };
  } catch (error) {
    if (error instanceof EndpointError) return { badEndpoint: error.message };
    const badInput = inputErrorText(error);
    return badInput === null ? { bug: error } : { badInput };
  }
}

/** Returns the function with which a thread answers requests. */
export function taskHandler(tasks: readonly Task<unknown, unknown>[]): (request: Request) => Reply<unknown> {
  return ({ name, job, port }) => {
    // The thread has served earlier runs.
    if (IS_WATCHED) forgetFiles();
    const errors: string[] = [];
    const task = tasks.find((one) => one.name === name);
    if (task === undefined) throw new InvariantError(`commands/thread.ts does not list the task ${name}`);
    const outcome = outcomeOf(() =>
      task.run(job, { err: (text) => errors.push(text), progress: (text) => port?.postMessage(text) }),
    );
    return { ...outcome, stderr: errors.join(""), inputs: inputNames() };
  };
}

/** Protects the inputs of a job, and returns its result or throws its error. */
export function resultOf<Result>(reply: Reply<Result>): Result {
  protectInputs(reply.inputs);
  if ("result" in reply) return reply.result;
  if ("badEndpoint" in reply) throw new EndpointError(reply.badEndpoint);
  throw "bug" in reply ? reply.bug : new ThreadInputError(reply.badInput);
}
