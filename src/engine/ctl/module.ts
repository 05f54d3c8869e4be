/**
 * Loads kernel modules, like `modprobe` (kernel/module). Only modules that set something up are listed.
 */
import type { Kernel } from "../core/kernel.ts";
import { greModuleInit } from "../drivers/ip-gre.ts";
import { ipipModuleInit } from "../drivers/ipip.ts";

const MODULES: ReadonlyMap<string, (kernel: Kernel) => void> = new Map([
  ["ipip", ipipModuleInit],
  ["ip_gre", greModuleInit],
  ["br_netfilter", (kernel) => kernel.loadBridgeNetfilter()],
]);

/** Loads a module. Returns false if it is unavailable. */
export function moduleLoad(kernel: Kernel, name: string): boolean {
  if (!kernel.modules.request(name, true)) return false;
  const init = MODULES.get(name);
  if (init === undefined) return true;
  kernel.enter();
  init(kernel);
  kernel.leave();
  return true;
}
