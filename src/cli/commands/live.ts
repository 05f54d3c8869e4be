/** Defines `meshwire live`. */
import { type Command, Option } from "commander";
import type { LiveOptions } from "../live/live.ts";
import {
  addLabCommand,
  type CommandContext,
  LAB_FILE_HELP,
  realOption,
  seedOption,
  setOption,
  streamOption,
  streamOutput,
  withExample,
} from "./common.ts";
import { listOption, repeatable } from "./repeats.ts";

interface LiveFlags extends Pick<LiveOptions, "seed" | "set" | "real"> {
  readonly stream?: string;
  readonly tap?: readonly string[];
}

export function addLive(program: Command, context: CommandContext): void {
  // Each --forward belongs to the --from before it, and commander does not keep the order of different options.
  const origins: string[] = [];
  const forwards: { text: string; origin: number }[] = [];
  withExample(addLabCommand(program, "live"), "my-lab.md --from client --forward 8080=192.168.200.10:8080")
    .summary("keep a lab running for real programs")
    .description(
      "Run a lab file, then keep the lab running in real time until Ctrl-C. With a command, run it on your computer and exit with its status when it ends.",
    )
    .argument("<lab>", LAB_FILE_HELP)
    .argument("[command...]", "real program and its arguments, after `--`")
    .addOption(
      repeatable(
        new Option(
          "--from <machine[/netns]>",
          "the machine that opens the connections of each later --forward (repeatable)",
        ).argParser((text) => origins.push(text)),
      ),
    )
    .addOption(
      repeatable(
        new Option(
          "--forward <ports>",
          "forward a real port of HOST, or of 127.0.0.1, into the lab: [HOST:]PORT=ADDRESS:PORT[/udp] (repeatable)",
        ).argParser((text) => forwards.push({ text, origin: Math.max(0, origins.length - 1) })),
      ),
    )
    .addOption(
      listOption(
        "--tap <segment=address>",
        "run the command in a new network namespace with an interface on this segment (Linux; repeatable)",
      ),
    )
    .addOption(streamOption())
    .addOption(realOption())
    .addOption(seedOption())
    .addOption(setOption())
    .action(async (file: string, command: string[], flags: LiveFlags) => {
      const { runLive } = await import("../live/live.ts");
      const options = {
        ...flags,
        command,
        forwards: forwards.map(({ text, origin }) => ({ text, from: origins.at(origin) ?? null })),
        taps: flags.tap ?? [],
        stream: await streamOutput(flags.stream, file),
      };
      context.status = await runLive(file, options, context.terminal);
    });
}
