/** Runs the interactive prompt on a real terminal. */
import { StringDecoder } from "node:string_decoder";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import type { WallClock } from "../../lab/live/paced-clock.ts";
import type { Dispatcher } from "../../prompt/dispatcher.ts";
import { Prompt } from "../../prompt/prompt.ts";
import { PromptGroup } from "../../prompt/prompt-group.ts";
import type { Screen } from "../../prompt/screen.ts";
import { COLUMNS } from "../../util/wrap.ts";
import { OK } from "../failure.ts";
import { ReadlineEditor } from "./readline-editor.ts";

/** The terminal, or a test's substitute for it. */
export interface TerminalStreams {
  readonly input: NodeJS.ReadableStream & { setRawMode?(raw: boolean): unknown };
  readonly output: NodeJS.WritableStream & { readonly columns?: number };
  readonly wall: WallClock;
}

export interface TerminalOptions {
  readonly frozen: boolean;
  readonly dispatcher: Dispatcher;
  /** Ends the prompt, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Resolves to the exit status when the user exits. */
export async function runTerminalPrompt(
  live: LiveLab,
  { input, output, wall }: TerminalStreams,
  { frozen, dispatcher, signal }: TerminalOptions,
): Promise<number> {
  const group = new PromptGroup(live, wall);
  group.clock.frozen = frozen;
  const machines = [...live.lab.machines.keys()];
  const cleanups: (() => unknown)[] = [() => group.clock.stop()];
  const screen: Screen = {
    get columns() {
      return output.columns ?? COLUMNS;
    },
    write: (text) => void output.write(text),
    createEditor(events) {
      const editor = new ReadlineEditor(output, events);
      cleanups.push(() => editor.close());
      return editor;
    },
  };
  const listen = (stream: NodeJS.EventEmitter, event: string, listener: (data: Buffer) => void) => {
    stream.on(event, listener);
    cleanups.push(() => stream.off(event, listener));
  };
  try {
    return await new Promise<number>((resolve, onError) => {
      const onExit = (status: number) => {
        group.clock.stop();
        resolve(status);
        return true;
      };
      const prompt = new Prompt(group, screen, {
        machine: machines[0] ?? "lab",
        dispatcher,
        onExit,
        onError,
      });
      const watchMachines = () => {
        for (const name of machines) prompt.watch(name);
      };
      const decoder = new StringDecoder();
      input.setRawMode?.(true);
      listen(input, "data", (data) => prompt.keys.press(decoder.write(data)));
      listen(input, "end", () => onExit(OK));
      listen(output, "resize", watchMachines);
      signal?.addEventListener("abort", () => onError(signal.reason));
      watchMachines();
      prompt.showPrompt();
      group.start(onError);
    });
  } finally {
    for (const cleanup of cleanups) cleanup();
    input.setRawMode?.(false);
    input.pause();
  }
}
