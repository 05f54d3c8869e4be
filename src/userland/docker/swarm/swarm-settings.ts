/**
 * docker swarm update, unlock and unlock-key, and the settings shared with init (cli/command/swarm opts.go,
 * update.go, unlock.go).
 */
import type { Coroutine } from "../../../host/process.ts";
import type { ClusterSettings, ExternalAuthority } from "../../../swarm/api/cluster-settings.ts";
import type { Dockerd } from "../../../swarm/dockerd/dockerd.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, daemonError, failed, ok } from "../command.ts";
import { parseDuration } from "../opts/flag-values.ts";
import type { Flags } from "../opts/flags.ts";
import { Prompter } from "../prompt.ts";
import { HelpRequested } from "../usage-errors.ts";
import { externalAuthorities } from "./external-ca.ts";

export const SETTING_FLAGS = [
  "autolock",
  "cert-expiry=",
  "dispatcher-heartbeat=",
  "external-ca=",
  "max-snapshots=",
  "snapshot-interval=",
  "task-history-limit=",
] as const;

/** Returns the settings that the flags specify. */
export function settingsOf(
  flags: Flags,
  authorities: readonly ExternalAuthority[],
): Partial<ClusterSettings> {
  const given = <K extends keyof ClusterSettings>(
    key: K,
    name: string,
    read: (text: string) => ClusterSettings[K],
  ): Partial<ClusterSettings> => (flags.has(name) ? { [key]: read(flags.get(name)) } : {});
  return {
    ...given("autolock", "autolock", () => flags.on("autolock")),
    ...given("certExpiryNs", "cert-expiry", (text) => parseDuration(text, "cert-expiry")),
    ...given("heartbeatNs", "dispatcher-heartbeat", (text) => parseDuration(text, "dispatcher-heartbeat")),
    ...given("maxSnapshots", "max-snapshots", Number),
    ...given("snapshotInterval", "snapshot-interval", Number),
    ...(authorities.length === 0 ? {} : { externalAuthorities: authorities }),
    ...given("taskHistoryLimit", "task-history-limit", Number),
  };
}

const NEVER_ZERO_AT_INIT: ReadonlySet<string> = new Set(["certExpiryNs", "heartbeatNs", "snapshotInterval"]);

/**
 * Drops the zero values that `swarm init` ignores (daemon/cluster/convert MergeSwarmSpecToGRPC). `swarm
 * update` stores them.
 */
export const withoutZeros = (settings: Partial<ClusterSettings>): Partial<ClusterSettings> =>
  Object.fromEntries(
    Object.entries(settings).filter(([key, value]) => value !== 0 || !NEVER_ZERO_AT_INIT.has(key)),
  );

/** Returns the instructions for unlocking a manager, or "" if there is no unlock key. */
export function unlockText(key: string, { fabric }: Dockerd): string {
  if (key === "") return "";
  return (
    "To unlock a swarm manager after it restarts, run the `docker swarm unlock`\n" +
    `command and provide the following key:\n\n    ${key}\n\n` +
    `${fabric.profile.texts.swarm.remember} to store this key in a password manager, since without it you\n` +
    "will not be able to restart the manager.\n"
  );
}

export const swarmUpdate: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Change the settings of the swarm",
  flags: [...SETTING_FLAGS],
  *run(flags, context): Coroutine<ToolOutput> {
    const { dockerd } = context;
    const settings = settingsOf(flags, externalAuthorities(flags, context));
    if (!SETTING_FLAGS.some((flag) => flags.has(flag.replace(/=.*/, "")))) throw new HelpRequested();
    const control = dockerd.control();
    const { autolock } = (yield* control.info()).settings;
    yield* control.updateCluster(settings);
    const isNew = settings.autolock === true && !autolock;
    return ok(`Swarm updated.\n${isNew ? unlockText(yield* control.unlockKey(), context.dockerd) : ""}`);
  },
};

export const swarmUnlockKey: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Print or replace the key that unlocks managers",
  flags: ["quiet,q", "rotate"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    let done = "";
    if (flags.on("rotate")) {
      const control = dockerd.control();
      if (!(yield* control.info()).settings.autolock)
        return failed("cannot rotate because autolock is not turned on");
      yield* control.rotateUnlockKey();
      done = "Successfully rotated manager unlock key.\n\n";
    }
    let key = "";
    try {
      key = yield* dockerd.control().unlockKey();
    } catch (error) {
      return failed(`could not fetch unlock key: ${daemonError(error)}`);
    }
    if (key === "") return failed("no unlock key is set");
    return ok(flags.on("quiet") ? `${key}\n` : done + unlockText(key, dockerd));
  },
};

export const swarmUnlock: DockerCommand = {
  usage: "",
  short: "Unlock this manager with a key from standard input",
  flags: [],
  *run(_flags, { dockerd, tool }): Coroutine<ToolOutput> {
    if (dockerd.swarm.locked === null)
      return failed(
        dockerd.swarm.isFree ? "Error: This node is not part of a swarm" : "Error: swarm is not locked",
      );
    const isTyped = tool.input?.isTerminal === true && tool.input.readable !== null;
    const { keyPrompt } = dockerd.fabric.profile.texts.swarm;
    yield* dockerd.swarm.unlock(yield* new Prompter(tool).next(isTyped ? keyPrompt : ""));
    return ok("");
  },
};
