/** netfilter-persistent(8) with the plugins of Debian's iptables-persistent: saves and loads the iptables rules. */
import type { Files } from "../../host/fs/file-system.ts";
import type { Coroutine } from "../../host/process.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";

const PLUGINS = "/usr/share/netfilter-persistent/plugins.d";

export const SAVED_RULES = [
  { plugin: "15-ip4tables", program: "iptables", file: "/etc/iptables/rules.v4" },
  { plugin: "25-ip6tables", program: "ip6tables", file: "/etc/iptables/rules.v6" },
] as const;

/** Returns the rules in the saved files. `text` is their line, as `iptables -S` prints it. */
export const savedRules = (files: Files): { table: string; chain: string; text: string }[] =>
  SAVED_RULES.flatMap(({ file }) => (files.get(file) ?? "").split(/^\*/m)).flatMap((section) =>
    [...section.matchAll(/^-A (\S+).*/gm)].map(([text, chain]) => ({
      table: section.split("\n")[0],
      chain,
      text,
    })),
  );

type Action = "start" | "save";

function* run(action: Action, context: ToolContext): Coroutine<ToolOutput> {
  const { exec, files, ns, print, printError = print } = context;
  let status = 0;
  for (const { plugin, program, file } of SAVED_RULES) {
    printError(`run-parts: executing ${PLUGINS}/${plugin} ${action}\n`);
    if (action === "start" && !files.has(file)) continue;
    const script = action === "save" ? `mkdir -p /etc/iptables; ${program}-save >` : `${program}-restore <`;
    if ((yield* exec(["sh", "-c", `${script} ${file}`], ns)).status !== 0) status = 1;
  }
  return { stdout: "", stderr: "", status };
}

export const netfilterPersistent: Tool<Action, ToolOutput> = {
  name: "netfilter-persistent",
  parse([verb = ""]) {
    if (verb === "save") return verb;
    if (/^(?:start|restart|reload|force-reload)$/.test(verb)) return "start";
    if (verb === "flush" || verb === "stop") throw new NotModelledError(`netfilter-persistent ${verb}`);
    throw new UsageError("Usage: /usr/sbin/netfilter-persistent (start|stop|restart|reload|flush|save)");
  },
  run,
};
