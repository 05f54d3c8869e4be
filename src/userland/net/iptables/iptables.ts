/** The commands iptables and ip6tables 1.8.9 (legacy). */

import { IptcError } from "../../../engine/ctl/iptables.ts";
import {
  type IptablesCommand,
  parseCommand,
  usageText,
  WarnedError,
} from "../../../engine/iptables-cli/command.ts";
import { NoTableError, runCommand } from "../../../engine/iptables-cli/run-command.ts";
import { type Family, programOf } from "../../../engine/libxtables/options.ts";
import { SysError, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";

function failure(error: Error, program: string, warnings: string): ToolOutput | null {
  const failed = errorOutput(error, program);
  if (failed === null) return null;
  return { ...failed, stderr: (error instanceof WarnedError ? error.warnings : warnings) + failed.stderr };
}

function errorOutput(error: Error, program: string): ToolOutput | null {
  if (error instanceof UsageError)
    return { stdout: "", stderr: usageText(program, error.message, ""), status: error.status };
  if (error instanceof NoTableError) {
    const reason = `Table does not exist (do you need to insmod?)\nPerhaps ${program} or your kernel needs to be upgraded.`;
    const text = `can't initialize ${program} table \`${error.table}': ${reason}`;
    return { stdout: "", stderr: `${program} v1.8.9 (legacy): ${text}\n`, status: 3 };
  }
  if (error instanceof IptcError) {
    const hint = error.code === "EINVAL" ? " Run `dmesg' for more information." : "";
    return { stdout: "", stderr: `${program}: ${error.text}.${hint}\n`, status: 1 };
  }
  return null;
}

function run(command: IptablesCommand, { ns, machine }: ToolContext): ToolOutput {
  const { warnings, family } = command;
  const printed: string[] = [];
  if (ns === machine.hostNs && /^[AIRN]$/.test(command.letter))
    machine.unitWatcher?.usesChain(command.chain ?? "", command.letter === "N");
  try {
    const variant = ns.kernel.usesNfTables() ? "nf_tables" : "legacy";
    runCommand(ns, command, (text) => printed.push(text), { ...machine.versions.iptables, variant });
  } catch (error) {
    const output = error instanceof SysError ? failure(error, programOf(family), warnings) : null;
    if (output === null) throw error;
    return { ...output, stdout: printed.join("") };
  }
  return { stdout: printed.join(""), stderr: warnings, status: 0 };
}

const toolOf = (family: Family): Tool<IptablesCommand, ToolOutput> => ({
  name: programOf(family),
  parse: (argv, { ns }) => parseCommand(ns, argv, family),
  run,
  failure: (error, args) => failure(error, programOf(family), args?.warnings ?? ""),
  usageFailure: (error, args) => failure(error, programOf(family), args?.warnings ?? ""),
});

export const iptablesTool = toolOf("ip");
export const ip6tablesTool = toolOf("ip6");
