/** A real shell that is driven through pipes without the event loop, because the commands of a lab are synchronous. */
import { type ChildProcess, spawn } from "node:child_process";
import { StringDecoder } from "node:string_decoder";
import { UsageError } from "../../util/errors.ts";
import type { Linux } from "../io/linux.ts";
import { blockFor } from "../wall-clock.ts";

const READ_BYTES = 65_536;
const REPLY_LIMIT_MS = 30_000;
const EXIT_LIMIT_MS = 500;
/** Scripts write their replies to this descriptor. */
export const REPLY_FD = 3;

export const realError = (problem: string): UsageError => new UsageError(`--real: ${problem}`, 2);

/** Quotes a word for any POSIX shell. */
export const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

/** Blocks until a condition holds, and returns false if it does not within the limit. */
export function blockUntil(condition: () => boolean, limitMs: number): boolean {
  const endMs = performance.now() + limitMs;
  while (!condition()) {
    if (performance.now() > endMs) return false;
    blockFor(2);
  }
  return true;
}

class Output {
  hasEnded = false;
  private readonly linux: Linux;
  private readonly fd: number;
  private readonly buffer = Buffer.alloc(READ_BYTES);
  private readonly decoder = new StringDecoder();

  constructor(linux: Linux, fd: number) {
    this.linux = linux;
    this.fd = fd;
  }

  /** Returns the text that has arrived, without waiting. */
  read(): string {
    const length = this.hasEnded ? 0 : this.linux.read(this.fd, this.buffer, READ_BYTES);
    this.hasEnded = length === 0;
    return length > 0 ? this.decoder.write(this.buffer.subarray(0, length)) : "";
  }

  close(): void {
    this.hasEnded = true;
    this.linux.close(this.fd);
  }
}

export interface ShellOptions {
  /** The user and group ID, if they are not ours. */
  readonly id: number | undefined;
  /** The descriptors that follow {@link REPLY_FD}. */
  readonly descriptors?: readonly number[];
}

export class Shell {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly replies: Output;
  private readonly linux: Linux;
  private readonly child: ChildProcess;
  private readonly input: number;
  private unsent = Buffer.alloc(0);
  private isClosed = false;

  /** The command line must end in a shell. It inherits no variable, directory, descriptor or terminal. Throws UsageError. */
  constructor(linux: Linux, [program, ...args]: readonly string[], { id, descriptors = [] }: ShellOptions) {
    this.linux = linux;
    const [stdin, ...outputs] = Array.from({ length: REPLY_FD + 1 }, () => linux.pipe());
    const theirs = [stdin.reader, ...outputs.map(({ writer }) => writer)];
    for (const fd of [stdin.writer, ...outputs.map(({ reader }) => reader)]) linux.setNonBlocking(fd);
    this.input = stdin.writer;
    [this.stdout, this.stderr, this.replies] = outputs.map(({ reader }) => new Output(linux, reader));
    const stdio = [...theirs, ...descriptors];
    this.child = linux.withoutInheritance(() =>
      spawn(program, args, { stdio, env: {}, cwd: "/", detached: true, uid: id, gid: id }),
    );
    // `call` reports a shell that has not started.
    this.child.on("error", () => {}).unref();
    for (const fd of theirs) linux.close(fd);
  }

  get pid(): number {
    return this.child.pid!;
  }

  /** Queues a script. This never blocks, even if the shell has stopped reading. */
  send(script: string): void {
    this.unsent = Buffer.concat([this.unsent, Buffer.from(`${script}\n`)]);
    this.flush();
  }

  flush(): void {
    if (this.isClosed || this.unsent.length === 0) return;
    const written = this.linux.write(this.input, this.unsent, this.unsent.length);
    if (written > 0) this.unsent = this.unsent.subarray(written);
  }

  /** Runs a script to its end. If the shell exits, it throws UsageError with the message that `explain` returns. */
  call(script: string, explain: (stderr: string) => string): void {
    this.send(`${script}\necho >&${REPLY_FD}`);
    const hasReplied = blockUntil(() => {
      this.flush();
      return this.replies.read() !== "" || this.replies.hasEnded;
    }, REPLY_LIMIT_MS);
    if (hasReplied && !this.replies.hasEnded) return;
    const [reason] = this.stderr.read().split("\n");
    this.close();
    throw realError(explain(reason || "no reply"));
  }

  /** Kills the command, and waits until its processes have closed their files. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.child.kill("SIGKILL");
    this.linux.close(this.input);
    blockUntil(() => this.stderr.read() === "" && this.stderr.hasEnded, EXIT_LIMIT_MS);
    for (const output of [this.stdout, this.stderr, this.replies]) output.close();
  }
}
