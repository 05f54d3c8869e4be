/** modprobe(8). Modules that the emulation does not depend on are treated as built in. */

import { moduleLoad } from "../../../engine/ctl/module.ts";
import type { Machine } from "../../../host/machine.ts";
import { moduleName } from "../../../host/modprobe-config.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { type Builtin, syncBuiltin } from "../runtime/builtin.ts";

interface Attempt {
  /** The line that `--verbose` prints. */
  readonly action?: string;
  readonly error?: string;
}

const directoryOf = (name: string): string =>
  name === "vxlan" ? "drivers/net/vxlan" : `net/netfilter${name.startsWith("ip_vs") ? "/ipvs" : ""}`;

function attempt({ kernel, versions }: Machine, name: string, isDryRun: boolean): Attempt {
  const tree = `/lib/modules/${versions.kernel}`;
  const obstacle = kernel.modules.obstacle(name, true);
  if (obstacle === null) {
    const wasLoaded = kernel.modules.isLoaded(name);
    if (!isDryRun) moduleLoad(kernel, name);
    return wasLoaded ? {} : { action: `insmod ${tree}/kernel/${directoryOf(name)}/${name}.ko \n` };
  }
  const { module, command } = obstacle;
  if (command === undefined)
    return { error: `modprobe: FATAL: Module ${name} not found in directory ${tree}\n` };
  const action = `install ${command} \n`;
  if (isDryRun || command.endsWith("true")) return { action };
  const error =
    `modprobe: ERROR: ../libkmod/libkmod-module.c:1047 command_do() Error running install command '${command}' for module ${module}: retcode 1\n` +
    `modprobe: ERROR: could not insert '${name}': Invalid argument\n`;
  return { action, error };
}

export const modprobe: Builtin = syncBuiltin((shell, argv, io) => {
  const has = (letter: string, long: string): boolean =>
    argv.some((word) => word === `--${long}` || (/^-\w/.test(word) && word.includes(letter)));
  if (has("r", "remove")) throw new NotModelledError("modprobe -r");
  const operands = argv.filter((word) => !word.startsWith("-"));
  let status = 0;
  for (const name of has("a", "all") ? operands : operands.slice(0, 1)) {
    const { action, error } = attempt(shell.context.machine, moduleName(name), has("n", "dry-run"));
    if (action !== undefined && has("v", "verbose")) io.out.write(action);
    if (error === undefined) continue;
    if (!has("q", "quiet")) io.err.write(error);
    status = 1;
  }
  return status;
});
