/** Creates the prompts behind the page's terminals: one for each machine, and one for the lab console. */
import { Dispatcher } from "../../prompt/dispatcher.ts";
import { Prompt } from "../../prompt/prompt.ts";
import type { PromptGroup } from "../../prompt/prompt-group.ts";
import type { Screen } from "../../prompt/screen.ts";
import { colours } from "../../questions/output.ts";
import { COLUMNS } from "../../util/wrap.ts";
import type { Send, Typeahead } from "../messages.ts";
import { AnsiLineEditor } from "./line-editor.ts";
import type { SessionLog } from "./session-log.ts";

/** The most output that waits for one terminal. A program that prints faster loses its oldest lines. */
const MAX_PENDING_CHARS = 200_000;

export class Terminals {
  readonly prompts = new Map<string, Prompt>();
  private columns = COLUMNS;
  private readonly send: Send;
  /** The output that has not been sent yet, by terminal. */
  private readonly pending = new Map<string, string>();

  constructor(group: PromptGroup, log: SessionLog, send: Send, onError: (error: unknown) => void) {
    this.send = send;
    for (const machine of [...group.live.lab.machines.keys(), "lab"]) {
      const screen = this.screenOf(machine);
      const lines: string[] = [];
      const history = { lines, add: (line: string) => void (/^\S/.test(line) && lines.push(line)) };
      const dispatcher = new Dispatcher(group.live, log, history, {
        out: screen.write,
        err: screen.write,
        ...colours(true),
      });
      const onCommand = (target: string, text: string) => log.enter(machine, target, text);
      const prompt = new Prompt(group, screen, {
        machine,
        dispatcher,
        onCommand,
        onExit: () => false,
        onError,
      });
      this.prompts.set(machine, prompt);
      prompt.watch(machine);
      prompt.showPrompt();
    }
  }

  /** Sets the width of all terminals. Programs see it from their next command on. */
  resize(columns: number): void {
    this.columns = columns;
  }

  typeahead(): Typeahead {
    const all = [...this.prompts].map(([name, { keys }]) => [name, keys.pending]);
    return Object.fromEntries(all.filter(([, keys]) => keys !== ""));
  }

  /** Sends the pending output to the page. */
  flush(): void {
    for (const [terminal, text] of this.pending) this.send({ kind: "output", terminal, text });
    this.pending.clear();
  }

  private screenOf(name: string): Screen {
    const width = () => this.columns;
    const screen: Screen = {
      get columns() {
        return width();
      },
      write: (text) => {
        const all = (this.pending.get(name) ?? "") + text;
        if (this.pending.size === 0) queueMicrotask(() => this.flush());
        this.pending.set(name, all.length > 2 * MAX_PENDING_CHARS ? all.slice(-MAX_PENDING_CHARS) : all);
      },
      createEditor: (events) => new AnsiLineEditor(screen, events),
    };
    return screen;
  }
}
