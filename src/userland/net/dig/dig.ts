/** `dig` of BIND 9.18: sends one query and prints the response (bin/dig/dig.c). */

import { MS, type Sim } from "../../../engine/sim/sim.ts";
import { formatCtime, wallTime } from "../../../engine/sim/wall-clock.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { type DigArgs, parseDig } from "./dig-args.ts";
import { digBanner, digMessage } from "./dig-text.ts";
import { type Answer, lookup } from "./query.ts";

const STATUS_NO_REPLY = 9;

function statistics(answer: Answer, args: DigArgs, sim: Sim): string {
  const server = formatIp(answer.server);
  const when = formatCtime(wallTime(sim)).replace(/ (\d+)$/, " UTC $1");
  return (
    `;; Query time: ${Math.floor(answer.tookNs / MS)} msec\n` +
    `;; SERVER: ${server}#${args.port}(${args.server || server}) (${answer.tcp ? "TCP" : "UDP"})\n` +
    `;; WHEN: ${when}\n;; MSG SIZE  rcvd: ${answer.length}\n\n`
  );
}

function* runDig(args: DigArgs, context: ToolContext): Coroutine<ToolOutput> {
  const { answer, errors } = yield* lookup(args, context);
  if (answer === null) {
    const stdout = `${errors}${digBanner(args)};; no servers could be reached\n`;
    return { stdout, stderr: "", status: STATUS_NO_REPLY };
  }
  const stats = args.shown.stats ? statistics(answer, args, context.machine.kernel.sim) : "";
  const stdout = errors + digBanner(args) + digMessage(answer.message, args) + stats;
  return { stdout, stderr: "", status: 0 };
}

export const dig: Tool<DigArgs, ToolOutput> = {
  name: "dig",
  parse: (argv) => parseDig(argv),
  run: runDig,
};
