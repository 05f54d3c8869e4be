/** Parses and runs a command. Kernel and usage errors become the real command's message and exit status. */

import type { Coroutine } from "../../host/process.ts";
import { PathError, SysError, strerror, UsageError } from "../../util/errors.ts";
import { rejectIp6Arguments } from "./ipv6-arguments.ts";
import type { Tool, ToolContext, ToolOutput } from "./tool.ts";

/**
 * Runs `tool`. `argv` excludes the command name. NotModelledError, KilledError and internal errors propagate.
 */
export function* runTool(tool: Tool, argv: readonly string[], context: ToolContext): Coroutine<ToolOutput> {
  const output = yield* runPhases(tool, argv, context);
  if (output.status !== 0) rejectIp6Arguments(tool.name, argv, context.ns.kernel.hasIpv6);
  return output;
}

function* runPhases(tool: Tool, argv: readonly string[], context: ToolContext): Coroutine<ToolOutput> {
  let args: unknown = null;
  try {
    args = tool.parse(argv, context);
    const started = tool.run(args, context);
    const result = typeof started === "object" && "next" in started ? yield* started : started;
    return typeof result === "string" ? { stdout: result, stderr: "", status: 0 } : result;
  } catch (error) {
    if (error instanceof SysError) return tool.failure?.(error, args) ?? defaultFailure(tool.name, error);
    if (!(error instanceof UsageError)) throw error;
    return { ...(tool.usageFailure?.(error, args) ?? usageOutput(error)), usageError: error.message };
  }
}

function defaultFailure(name: string, error: SysError): ToolOutput {
  const what = error instanceof PathError ? `${error.detail}: ` : "";
  return { stdout: "", stderr: `${name}: ${what}${strerror(error.code)}\n`, status: 1 };
}

/** Returns the output for a usage error. */
export function usageOutput({ message, status }: UsageError): ToolOutput {
  return { stdout: "", stderr: message === "" || message.endsWith("\n") ? message : `${message}\n`, status };
}
