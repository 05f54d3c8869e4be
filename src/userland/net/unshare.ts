/**
 * unshare(1) from util-linux 2.38: runs a command in a new network namespace that is deleted when the command
 * exits.
 */
import type { Coroutine } from "../../host/process.ts";
import { NotModelledError } from "../../util/errors.ts";
import { readOptions, type Syntax, tryHelp } from "../command/options.ts";
import type { Tool, ToolOutput } from "../command/tool.ts";

/** Options for other namespace types. A machine has only one of each, so they have no effect. */
const OTHERS =
  "mount:: uts:: ipc:: pid:: user:: cgroup:: time:: mount-proc:: fork map-root-user map-current-user";
const SYNTAX: Syntax = {
  letters: "+nmuipUCTfrc",
  longs: { net: "n::", ...Object.fromEntries(OTHERS.split(" ").map((one) => [one.replace("::", ""), one])) },
  usage: tryHelp("unshare"),
};

export const unshare: Tool<{ readonly isNet: boolean; readonly command: readonly string[] }, ToolOutput> = {
  name: "unshare",
  parse(argv) {
    const { options, operands } = readOptions("unshare", argv, SYNTAX);
    const net = options.findLast(({ option }) => option === "n");
    if (net?.value) throw new NotModelledError("unshare --net=FILE");
    return { isNet: net !== undefined, command: operands.length === 0 ? ["bash"] : operands };
  },
  *run({ isNet, command }, { machine, ns, exec }): Coroutine<ToolOutput> {
    if (!isNet) return yield* exec(command, ns);
    const own = machine.kernel.createNs("", "");
    try {
      return yield* exec(command, own);
    } finally {
      machine.kernel.deleteNs(own);
    }
  },
};
