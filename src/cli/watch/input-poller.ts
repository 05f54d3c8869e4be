/**
 * Notices changes to the inputs of a run. It polls, because `fs.watch` loses a file that an editor replaces, cannot
 * watch one in a missing directory, and gets no events from many network and container mounts.
 */
import { setTimeout } from "node:timers/promises";
import { BroadcastChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { type InputReport, stampOf, WATCH_KEY } from "../io/watched-inputs.ts";

const POLL_MS = 100;
/** An editor saves in several steps, so a change counts once the files have stayed the same for this long. */
const QUIET_MS = 30;

export class InputPoller {
  /** Each input as the run first saw it. */
  private readonly stamps = new Map<string, string>();
  private readonly channel = new BroadcastChannel(WATCH_KEY);

  constructor() {
    this.channel.onmessage = (event) => this.add((event as { data: InputReport }).data);
  }

  close(): void {
    this.channel.unref();
  }

  get isEmpty(): boolean {
    this.receive();
    return this.stamps.size === 0;
  }

  /** Forgets the inputs of a run that has ended. */
  clear(): void {
    this.receive();
    this.stamps.clear();
  }

  /** Resolves to the path of an input that has changed. After {@link close}, waiting does not keep the process alive. */
  async nextChange(): Promise<string> {
    let before: string[][] = [];
    for (;;) {
      await setTimeout(before.length > 0 ? QUIET_MS : POLL_MS, undefined, { ref: false });
      const changes = this.changes();
      if (changes.length > 0 && `${changes}` === `${before}`) return changes[0][0];
      before = changes;
    }
  }

  private changes(): [path: string, stamp: string][] {
    this.receive();
    return [...this.stamps.keys()]
      .map((path): [string, string] => [path, stampOf(path)])
      .filter(([path, stamp]) => stamp !== this.stamps.get(path));
  }

  private add({ path, stamp, isOwnWrite }: InputReport): void {
    if (isOwnWrite || !this.stamps.has(path)) this.stamps.set(path, stamp);
  }

  /** The end of a run arrives on another port, and can overtake its reports. */
  private receive(): void {
    // The types of Node.js lack this use of a BroadcastChannel.
    const port = this.channel as unknown as MessagePort;
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port))
      this.add(next.message);
  }
}
