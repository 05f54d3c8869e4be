/**
 * dockerd as a systemd service (cmd/dockerd, docker.service, docker.socket). A graceful stop leaves the
 * gossip cluster and stops the containers; a kill leaves them running. Socket activation restarts the daemon,
 * as does systemd unless the user stopped it.
 */

import type { Machine } from "../../host/machine.ts";
import { type Coroutine, Process, sleep } from "../../host/process.ts";
import { SIGNALS } from "../../host/signals.ts";
import { NotModelledError } from "../../util/errors.ts";
import { swarmConflict } from "../process/daemon-config.ts";
import { Dockerd, dockerdOf, isTaskContainer } from "./dockerd.ts";
import type { SwarmFabric } from "./fabric.ts";
import { restoreContainers } from "./restore.ts";

/** How long dockerd waits for containers before it sends SIGKILL. */
const GRACE_NS = 10_000_000_000;
/** Timeout of the whole shutdown. */
const SHUTDOWN_NS = 15_000_000_000;
/** How long dockerd lives after its last container. The agent removes exited containers meanwhile. */
const REMOVAL_NS = 200_000_000;
const POLL_NS = 50_000_000;
/**
 * The time from the start of the unit until dockerd writes its rules. It is assumed: slow virtual machines have needed
 * 17 to 24 s. A UDP flow that sends meanwhile gets a conntrack entry without DNAT.
 */
export const START_NS = 2_000_000_000;
/** RestartSec of docker.service. */
const RESTART_DELAY_NS = 2_000_000_000;
/**
 * SIGQUIT, SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGKILL and SIGSEGV. Go programs ignore the other
 * signals.
 */
const FATAL_SIGNALS: ReadonlySet<number> = new Set([3, 4, 5, 6, 7, 8, 9, 11]);

/**
 * Starts dockerd on a machine with the state that its predecessor left on disk. For `instance`, see
 * `Dockerd`.
 */
export function startDocker(machine: Machine, fabric: SwarmFabric, instance = ""): Dockerd {
  const before = dockerdOf(machine);
  const dockerd = new Dockerd(machine, fabric, instance);
  machine.dockerd = dockerd;
  dockerd.daemon.process.signalHandler = (signal) => handleSignal(dockerd, signal);
  dockerd.daemon.onPanic = () => panic(dockerd);
  dockerd.start(before);
  try {
    if (before !== null) dockerd.restore(before);
    if (dockerd.controller.findNetwork("bridge") === null)
      throw new NotModelledError("dockerd exiting because its address pools have no free subnet for docker0");
    if (!dockerd.swarm.isFree) meetLiveRestore(dockerd);
    const conflict = dockerd.swarm.isFree ? null : swarmConflict(dockerd.daemon.config);
    if (conflict !== null) throw new NotModelledError(`dockerd exiting because ${conflict}`);
  } catch (error) {
    // The daemon stays down, with its state intact, until the user fixes the cause.
    die(dockerd);
    dockerd.shouldRun = false;
    throw error;
  }
  if (before !== null) restoreContainers(dockerd);
  return dockerd;
}

/** With `live-restore`, a real daemon leaves its containers running, and refuses swarm mode. */
const meetLiveRestore = ({ daemon }: Dockerd): void =>
  daemon.ignored.get("live-restore")?.meetings.meetAlways();

/** Starts dockerd at boot if its unit is enabled. Otherwise it waits for socket activation. */
export function bootDocker(machine: Machine, fabric: SwarmFabric, instance: string): void {
  const before = dockerdOf(machine)!;
  const { unit } = before;
  unit.reset();
  unit.restartedNs = Number.NEGATIVE_INFINITY;
  if (unit.isEnabled && unit.mayStart(machine)) startDocker(machine, fabric, instance);
  else {
    before.shouldRun = false;
    before.leftovers = "nothing";
    before.socketActive = true;
  }
}

/** Stops dockerd on a power failure, without notifying other nodes. */
export function powerOffDocker(machine: Machine): void {
  const dockerd = dockerdOf(machine);
  if (dockerd === null) return;
  for (const container of dockerd.containers) container.markLost();
  if (dockerd.halted) return;
  dockerd.halted = true;
  dockerd.swarm.halt();
  dockerd.daemon.halt();
}

/** Stops dockerd gracefully. Local networks stay in the kernel; container and swarm networking is removed. */
export function* stopDocker(dockerd: Dockerd): Coroutine<void> {
  // A daemon that was waiting for its automatic restart becomes inactive, not failed.
  if (dockerd.halted && dockerd.shouldRun) dockerd.unit.result = null;
  dockerd.shouldRun = false;
  yield* shutDown(dockerd);
}

/**
 * Starts a stopped dockerd from its state on disk. Returns null if it exits or is stopped before it serves
 * requests, or if it hit the start limit, which also closes its socket.
 */
export function* restartDocker(machine: Machine): Coroutine<Dockerd | null> {
  const before = dockerdOf(machine)!;
  if (!before.isDown) return before;
  if (before.leftovers === "containers") yield* cleanUp(before);
  while (before.leftovers !== "nothing") yield* sleep(POLL_NS);
  const now = dockerdOf(machine)!;
  if (now !== before) return now;
  if (!isStarting(before) && !beginStart(before)) return null;
  const dockerd = yield* finishStart(before);
  if (dockerd === before) return null;
  yield* dockerd.swarm.waitUntilServing();
  return dockerd.halted && dockerd.unit.result !== null ? null : dockerd;
}

/** Reports whether systemd has started the successor of a daemon, which has not written its rules yet. */
export const isStarting = ({ halted, shouldRun, unit, sim }: Dockerd): boolean =>
  halted && shouldRun && sim.now <= unit.restartedNs + START_NS;

/** Returns false at the start limit. */
function beginStart(before: Dockerd): boolean {
  const { machine, unit } = before;
  before.shouldRun = unit.mayStart(machine);
  if (!before.shouldRun) {
    before.socketActive = false;
    return false;
  }
  unit.restartedNs = before.sim.now;
  // The start goes on if its command is killed. Otherwise that command comes first, and gets any error.
  new Process(machine, 1, machine.hostNs, "systemd").start(function* () {
    yield* sleep(POLL_NS);
    yield* finishStart(before);
    return 0;
  });
  return true;
}

/** Returns the new daemon, or the old one if the unit or the machine has stopped meanwhile. */
function* finishStart(before: Dockerd): Coroutine<Dockerd> {
  const { machine, unit, sim } = before;
  const isWanted = (): boolean => machine.isOn && dockerdOf(machine) === before && before.shouldRun;
  while (isWanted() && sim.now < unit.restartedNs + START_NS)
    yield* sleep(unit.restartedNs + START_NS - sim.now);
  if (!isWanted()) return dockerdOf(machine)!;
  // A start that throws must not be tried again by the others that wait for it.
  before.shouldRun = false;
  return startDocker(machine, before.fabric, `start/${sim.now}`);
}

function* shutDown(dockerd: Dockerd): Coroutine<void> {
  if (dockerd.isDown) return;
  dockerd.leftovers = "cleaning";
  dockerd.swarm.shutDown();
  yield* stopContainers(dockerd);
  dockerd.halted = true;
  yield* cleanUp(dockerd);
}

/**
 * Signals all containers at once (daemon.go Shutdown). The exit status of a task that outlasts the shutdown is lost.
 * dockerd does not wait for the agent, which removes a task of an overlay only after 2 s. If all containers exit
 * sooner, that one remains. The next agent reports its exit status, and 0 completes the task.
 */
function* stopContainers(dockerd: Dockerd): Coroutine<void> {
  const { containers, sim } = dockerd;
  const running = () => containers.filter(({ state }) => state === "running");
  if (running().length > 0) meetLiveRestore(dockerd);
  const standalone = running().filter((one) => !isTaskContainer(one));
  for (const container of running()) {
    container.onExit = null;
    container.sendStopSignal();
  }
  const startNs = sim.now;
  while (running().length > 0 && sim.now < startNs + SHUTDOWN_NS) {
    yield* sleep(POLL_NS);
    if (sim.now >= startNs + GRACE_NS) for (const container of standalone) container.kill(9);
  }
  yield* sleep(REMOVAL_NS);
  const late = running();
  for (const container of late) {
    container.onExit = null;
    container.kill(9);
  }
  yield* sleep(0);
  for (const container of late) container.resetExitStatus();
}

/**
 * Removes the remains of a daemon. A new dockerd stops the containers that its predecessor left running
 * (daemon.go restore).
 */
function* cleanUp(dockerd: Dockerd): Coroutine<void> {
  dockerd.leftovers = "cleaning";
  const running = () => dockerd.containers.filter(({ state }) => state === "running");
  if (running().length > 0) meetLiveRestore(dockerd);
  for (const container of running()) {
    container.onExit = null;
    container.sendStopSignal();
  }
  const deadline = dockerd.sim.now + GRACE_NS;
  while (running().length > 0 && dockerd.sim.now < deadline) yield* sleep(POLL_NS);
  for (const container of running()) container.kill(9);
  yield* sleep(0);
  for (const container of dockerd.containers) dockerd.releaseSandbox(container);
  yield* dockerd.controller.leaveSwarm();
  dockerd.daemon.halt();
  dockerd.leftovers = "nothing";
}

/** Handles a signal to dockerd. Always returns true, because no default action applies. */
function handleSignal(dockerd: Dockerd, signal: number): true {
  if (signal === SIGNALS.STOP)
    throw new NotModelledError(
      "kill -STOP of dockerd; use `freeze NAME` on the lab console to pause the whole machine",
    );
  if (signal === SIGNALS.HUP) dockerd.reload();
  if (FATAL_SIGNALS.has(signal)) {
    dockerd.unit.result = "signal";
    die(dockerd);
  } else if (signal !== SIGNALS.INT && signal !== SIGNALS.TERM) return true;
  scheduleRestart(dockerd);
  return true;
}

function panic(dockerd: Dockerd): void {
  if (dockerd.isDown) return;
  dockerd.unit.panicked(dockerd.machine);
  die(dockerd);
  scheduleRestart(dockerd);
}

/** Restarts a daemon that exited without being stopped by the user, as systemd does. */
function scheduleRestart(dockerd: Dockerd): void {
  const { machine } = dockerd;
  const init = new Process(machine, 1, machine.hostNs, "systemd");
  init.start(function* () {
    yield* shutDown(dockerd);
    yield* sleep(RESTART_DELAY_NS);
    if (machine.isOn && dockerdOf(machine) === dockerd && dockerd.shouldRun) yield* restartDocker(machine);
    return 0;
  });
}

/**
 * Kills dockerd without cleanup. Other nodes notice only by timeout. Containers and their networks keep
 * working, but without docker-proxy and the embedded DNS server.
 */
function die(dockerd: Dockerd): void {
  const { machine, containers, daemon } = dockerd;
  dockerd.halted = true;
  dockerd.leftovers = "containers";
  for (const container of containers) container.onExit = null;
  dockerd.swarm.halt();
  daemon.halt();
  for (const process of machine.processes)
    if (process.comm === daemon.process.comm || process.comm === "docker-proxy") process.kill(9);
}
