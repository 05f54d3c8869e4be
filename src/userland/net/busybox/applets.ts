/** The applets that replace the machine's commands of the same name in a busybox container. */

import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { runTool } from "../../command/run-tool.ts";
import type { Tool, ToolOutput } from "../../command/tool.ts";
import { nc } from "../nc/nc.ts";
import { busyboxIp } from "./ip.ts";
import { busyboxArp, busyboxIfconfig, busyboxNetstat, busyboxRoute } from "./net-tools.ts";
import { busyboxNslookup } from "./nslookup.ts";
import { busyboxPing, busyboxPing6 } from "./ping.ts";
import { busyboxTraceroute } from "./traceroute.ts";
import { busyboxWget } from "./wget.ts";

/** Behaves like the machine's nc. `-e`, which runs a program on the connection, is not modelled. */
const busyboxNc: typeof nc = {
  ...nc,
  parse(argv, context) {
    if (argv.some((word) => /^-[klnuvz]*e/.test(word))) throw new NotModelledError("nc -e");
    return nc.parse(argv, context);
  },
};

export const APPLETS: ReadonlyMap<string, Tool> = new Map(
  (
    [
      busyboxArp,
      busyboxIfconfig,
      busyboxIp,
      busyboxNc,
      busyboxNetstat,
      busyboxNslookup,
      busyboxPing,
      busyboxPing6,
      busyboxRoute,
      busyboxTraceroute,
      busyboxWget,
    ] as unknown as readonly Tool[]
  ).map((tool) => [tool.name, tool] as const),
);

/** The multi-call binary, `busybox APPLET ARGUMENT…`, which also works outside containers. */
export const busybox: Tool<readonly string[], ToolOutput> = {
  name: "busybox",
  parse: (argv) => argv,
  *run(argv, context): Coroutine<ToolOutput> {
    const [name, ...rest] = argv;
    const applet = name === undefined ? undefined : APPLETS.get(name);
    if (applet !== undefined) return yield* runTool(applet, rest, context);
    if (name !== undefined) return yield* context.exec(argv, context.ns);
    return { stdout: "BusyBox v1.35.0 multi-call binary.\n", stderr: "", status: 0 };
  },
};
