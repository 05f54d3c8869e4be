/**
 * Keyboard input for the prompt (drivers/tty/n_tty.c). While a command runs, keys are buffered for the next
 * prompt. Ctrl-C interrupts the command and discards the buffer.
 */

const CTRL_C = "\x03";
const CTRL_D = "\x04";
const LINE_FEED = "\n";
const RETURN = "\r";

export interface KeyEvents {
  /** Receives the keys for the line editor. */
  pressed(keys: string): void;
  /** Called for Ctrl-C while a command runs. */
  interrupted(): void;
  /** Called for Ctrl-D. Returns false to pass the key to the line editor, if the line is not empty. */
  ended(): boolean;
}

export class Keys {
  /** True while a command runs. */
  private isBuffering = false;
  private buffered = "";
  private afterReturn = false;
  private readonly events: KeyEvents;

  constructor(events: KeyEvents) {
    this.events = events;
  }

  /** The keys that wait for the next prompt. */
  get pending(): string {
    return this.buffered;
  }

  /** Starts buffering keys. */
  hold(): void {
    this.isBuffering = true;
  }

  /** Stops buffering and delivers the buffered keys. */
  release(): void {
    this.isBuffering = false;
    const keys = this.buffered;
    this.buffered = "";
    this.press(keys);
  }

  /** Handles characters from the terminal. */
  press(keys: string): void {
    let part = "";
    const flush = () => {
      if (part !== "") this.events.pressed(part);
      part = "";
    };
    for (const key of keys) {
      if (this.isBuffering) {
        if (key === CTRL_C) {
          this.buffered = "";
          this.events.interrupted();
        } else this.buffered += key;
        continue;
      }
      const second = key === LINE_FEED && this.afterReturn;
      this.afterReturn = key === RETURN;
      if (second) continue;
      if (key === CTRL_D) {
        flush();
        if (this.events.ended()) continue;
      }
      part += key;
      // Deliver each line at once: it may start a command, and then the following keys must be buffered.
      if (key === RETURN || key === LINE_FEED) flush();
    }
    flush();
  }
}
