/** Runs installed proxies in place of a lab's models, and keeps the lab on the wall clock while one of them runs. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { type EventSink, MS, NO_OWNER, SEC, type Sim } from "../../engine/sim/sim.ts";
import type { Coroutine } from "../../host/process.ts";
import type { Lab } from "../../lab/lab.ts";
import { hostnameIn, type ToolContext } from "../../userland/command/tool.ts";
import { replaceModels } from "../../userland/servers/replaceable.ts";
import { NotModelledError } from "../../util/errors.ts";
import { blockFor } from "../wall-clock.ts";
import { findInstallation, type Installation } from "./installation.ts";
import { Instance } from "./instance.ts";
import { type Launch, PROXIES } from "./launch.ts";
import { canLimitProcesses } from "./limits.ts";
import { Link } from "./link.ts";
import { TunNamespace } from "./namespace.ts";
import { Sandbox } from "./sandbox.ts";
import { blockUntil } from "./shell.ts";
import { ANY_KEY } from "./signature.ts";

const TICK_NS = 2 * MS;
/** The interval at which changes of files, addresses and routes reach the programs. */
const UPDATE_NS = 200 * MS;
/** How long the real kernel can finish the connections of a program that has exited. */
const LINGER_NS = SEC;
const START_LIMIT_MS = 20_000;
const MAX_INSTANCES = 32;

type Program = Installation["programs"][number];

class RealPrograms implements EventSink {
  /** The longest time by which the lab was behind the wall clock. */
  lagMs = 0;
  /** Describes the first program that exited with an error. */
  failure: string | undefined;
  private readonly lab: Lab;
  private readonly sim: Sim;
  private readonly installation: Installation;
  private readonly links = new Map<NetNs, { readonly link: Link; usedNs: number }>();
  private readonly started = new Set<string>();
  private instances: Instance[] = [];
  /** The wall time that corresponds to the virtual time 0, or null while time is virtual. */
  private originMs: number | null = null;
  private nextUpdateNs = 0;

  /** `texts` are the values of `--real`. Throws UsageError. */
  constructor(lab: Lab, texts: readonly string[]) {
    this.lab = lab;
    this.sim = lab.sim;
    this.installation = findInstallation(texts);
    replaceModels(lab.sim, (name, argv, context) => this.replace(name, argv, context));
  }

  /** Forgets the lag so far, before a measurement. */
  resetLag(): void {
    this.lagMs = 0;
    if (this.originMs !== null) this.synchronize();
  }

  /** Kills the programs, and notes those that never ran. */
  close(): void {
    for (const instance of this.instances.splice(0)) instance.close();
    for (const ns of this.links.keys()) this.closeLink(ns);
    for (const { name } of this.installation.programs)
      if (!this.started.has(name))
        this.lab.notes.add(`--real ${name} had no effect: the real program never started`);
  }

  /** Waits for the wall clock, and then takes the programs' packets. */
  onEvent(): void {
    const { now } = this.sim;
    const aheadMs = this.originMs! + now / MS - performance.now();
    // Even a lab that is catching up must leave the programs time to answer.
    blockFor(Math.max(aheadMs, TICK_NS / MS / 8));
    this.lagMs = Math.max(this.lagMs, -aheadMs);
    for (const instance of this.instances) instance.follow();
    this.instances = this.instances.filter(({ sandbox }) => sandbox.isAlive);
    if (now >= this.nextUpdateNs) this.update();
    for (const { link } of this.links.values()) link.receive();
    if (this.links.size > 0) this.scheduleTick();
    else this.originMs = null;
  }

  private scheduleTick(): void {
    // The tick belongs to no machine, so that it continues while one is paused.
    const { sim } = this;
    const { owner } = sim;
    sim.enter(NO_OWNER);
    sim.schedule(sim.now + TICK_NS, this);
    sim.enter(owner);
  }

  private synchronize(): void {
    this.originMs = performance.now() - this.sim.now / MS;
  }

  private update(): void {
    const { now } = this.sim;
    this.nextUpdateNs = now + UPDATE_NS;
    for (const instance of this.instances) instance.update();
    for (const [ns, entry] of this.links)
      if (this.instances.some(({ context }) => context.ns === ns)) {
        entry.usedNs = now;
        entry.link.update();
      } else if (now > entry.usedNs + LINGER_NS) this.closeLink(ns);
  }

  private linkOf(ns: NetNs): Link {
    const link = this.links.get(ns)?.link ?? new Link(ns, new TunNamespace(this.installation.support));
    this.links.set(ns, { link, usedNs: this.sim.now });
    link.update();
    return link;
  }

  private closeLink(ns: NetNs): void {
    this.links.get(ns)!.link.close();
    this.links.delete(ns);
  }

  private replace(name: string, argv: readonly string[], context: ToolContext): Coroutine<number> | null {
    const program = this.installation.programs.find((one) => one.name === name);
    const launch = program && PROXIES.get(name)!.launch(argv, context);
    if (!program || !launch) return null;
    if (!launch.isControl) return this.run(program, launch, context);
    const running = this.instances.findLast(
      (one) => one.name === name && one.context.files.fileSystem === context.files.fileSystem,
    );
    return running?.control(launch.args, context) ?? null;
  }

  private *run(program: Program, launch: Launch, context: ToolContext): Coroutine<number> {
    const { name, version } = program;
    if (this.instances.length >= MAX_INSTANCES)
      throw new NotModelledError(`more than ${MAX_INSTANCES} real programs at a time`);
    this.started.add(name);
    this.lab.notes.add(`the real ${name} ${version} runs on the wall clock, so this run is not repeatable`);
    if (!canLimitProcesses())
      this.lab.notes.add("the sandbox cannot limit the number of processes before Linux 5.14");
    context.machine.pki.realServers = ANY_KEY;
    const startMs = performance.now();
    const hasOthers = this.instances.some(({ sandbox }) => sandbox.isAlive);
    const { namespace } = this.linkOf(context.ns);
    const sandbox = new Sandbox(namespace, this.installation.bwrap, program, hostnameIn(context));
    const instance = new Instance(name, launch, context, sandbox);
    this.instances.push(instance);
    const sockets = namespace.socketCount();
    const status = instance.start(launch.args, context);
    // Labs allow no time for loading a program, so virtual time waits for its first socket.
    blockUntil(() => {
      sandbox.poll();
      return status() !== null || namespace.socketCount() > sockets;
    }, START_LIMIT_MS);
    if (hasOthers) this.lagMs = Math.max(this.lagMs, performance.now() - startMs);
    if (this.originMs === null) this.scheduleTick();
    this.synchronize();
    const result = yield* instance.serve(status);
    if (result !== 0 && instance.fatalError !== "")
      this.failure ??= `the real ${name} ${version} on ${context.machine.name} exited: ${instance.fatalError}`;
    return result;
  }
}

/** Returns null without `--real`. Throws UsageError. */
export const useRealPrograms = (lab: Lab, texts: readonly string[] = []): RealPrograms | null =>
  texts.length === 0 ? null : new RealPrograms(lab, texts);
