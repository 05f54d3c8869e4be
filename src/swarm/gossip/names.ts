/** What the lab knows of the random names under which its daemons gossip. */
export class GossipNames {
  private readonly machines = new Map<string, string>();
  private readonly stopped = new Set<string>();

  add(name: string, machine: string): void {
    this.machines.set(name, machine);
  }

  machineOf(name: string): string {
    return this.machines.get(name) ?? name;
  }

  stop(name: string): void {
    this.stopped.add(name);
  }

  hasStopped(name: string): boolean {
    return this.stopped.has(name);
  }
}
