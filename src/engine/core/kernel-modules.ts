/** Tracks which modules a kernel has loaded, and which it cannot load (kernel/module/kmod.c). */

/** Why a module cannot be loaded. */
export interface ModuleObstacle {
  /** The module itself, or one that it depends on. */
  readonly module: string;
  /** The files of modprobe.d that block it; none if the kernel does not have it. */
  readonly files: readonly string[];
  /** The `install` command that runs in its place. */
  readonly command?: string | undefined;
}

/** Only these modules can be unavailable. All others count as built in. */
const OPTIONAL = /^(?:vxlan|xt_ipvs|ip_vs(?:_\w+)?)$/;
/** The kernel requests these by an alias, such as `rtnl-link-vxlan`. Only such requests obey a blacklist. */
const ALIASED: readonly string[] = ["vxlan", "xt_ipvs"];

const withDependencies = (name: string): string[] =>
  /^(?:ip_vs_|xt_ipvs)/.test(name) ? ["ip_vs", name] : [name];

export class KernelModules {
  /** The modules that are neither built in nor installed. */
  readonly missing = new Set<string>();
  /** Reads the configuration of modprobe, which belongs to a higher layer. */
  blockOf: (name: string, obeysBlacklist: boolean) => ModuleObstacle | null = () => null;
  private readonly loaded = new Set<string>();

  isLoaded(name: string): boolean {
    return this.loaded.has(name) || !OPTIONAL.test(name);
  }

  /** Reports whether anything has asked for a module, even one that counts as built in. */
  wasRequested(name: string): boolean {
    return this.loaded.has(name);
  }

  /** Returns why a module cannot be loaded now, or null. `isByName` is true for `modprobe NAME`. */
  obstacle(name: string, isByName = false): ModuleObstacle | null {
    for (const module of withDependencies(name)) {
      if (this.isLoaded(module)) continue;
      if (this.missing.has(module)) return { module, files: [] };
      const block = this.blockOf(module, !isByName && ALIASED.includes(module));
      if (block !== null) return block;
    }
    return null;
  }

  /** Loads a module with its dependencies (request_module). Returns false if it is unavailable. */
  request(name: string, isByName = false): boolean {
    if (this.obstacle(name, isByName) !== null) return false;
    for (const module of withDependencies(name)) this.loaded.add(module);
    return true;
  }
}
