/** Lets the platform run a real proxy in place of its model. Nothing in a lab can request that. */
import type { Sim } from "../../engine/sim/sim.ts";
import type { Coroutine } from "../../host/process.ts";
import { NotModelledError, type SysError } from "../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";

/** Returns a routine that gives the exit status, or null if the model must run. */
export type Replacement = (
  name: string,
  argv: readonly string[],
  context: ToolContext,
) => Coroutine<number> | null;

const replacements = new WeakMap<Sim, Replacement>();

export function replaceModels(sim: Sim, replacement: Replacement): void {
  replacements.set(sim, replacement);
}

export const hasRealPrograms = (sim: Sim): boolean => replacements.has(sim);

/** The remedy for a setting that only the real program knows. */
export const realRemedy = (name: string): string =>
  `use \`meshwire run\` or \`meshwire load\` with \`--real ${name}\``;

interface Model<Args> extends Pick<Tool<Args>, "name" | "parse"> {
  run(args: Args, context: ToolContext): Coroutine<ToolOutput>;
  failure?(error: SysError): ToolOutput;
}

export function replaceable<Args>(model: Model<Args>): Tool<readonly string[], ToolOutput> {
  const { name } = model;
  return {
    ...model,
    parse: (argv) => argv,
    *run(argv, context) {
      const { sim, notes } = context.machine.kernel;
      const real = replacements.get(sim)?.(name, argv, context);
      if (real) return { stdout: "", stderr: "", status: yield* real };
      try {
        return yield* model.run(model.parse(argv, context), context);
      } catch (error) {
        if (error instanceof NotModelledError) notes.add(`to run the installed ${name}, ${realRemedy(name)}`);
        throw error;
      }
    },
  };
}
