/** Finds the configuration files of the nginx and HAProxy servers in a namespace, and builds the commands that edit them. */

import { plainName } from "../../host/fs/paths.ts";
import type { Lab } from "../../lab/lab.ts";
import { escapeRegex } from "../../util/escape-regex.ts";
import { distinct } from "../../util/group-by.ts";
import { type Remedy, remedy, run, wait } from "./remedy.ts";
import { command, type Word } from "./shell-line.ts";

export interface ConfigFile {
  readonly text: string;
  /** Returns the remedy that applies a sed script and reloads the server; none for a file that is immutable. */
  edit(script: string): Remedy[];
}

/** Returns the files of a machine at or below a path. `reload` makes the server read them. */
export function filesAt(lab: Lab, machine: string, path: string, reload: Remedy): ConfigFile[] {
  const { files } = lab.machine(machine);
  const name = plainName(path).replace(/\/$/, "");
  return [...files.keys()]
    .filter((key) => key === name || key.startsWith(`${name}/`))
    .map((key) => ({
      text: files.get(key) ?? "",
      edit: (script) => {
        const path = key.startsWith("/") ? key : `/root/${key}`;
        const sed = run("file", machine, key, "sed", "-i", "-E", script, path);
        return [{ ...reload, ...remedy(sed, reload.steps) }];
      },
    }));
}

interface HostServer {
  readonly name: string;
  /** Its configuration. */
  readonly path: string;
  readonly start: Remedy;
  readonly reload: Remedy;
}

/** Returns the servers of a host namespace. */
export function hostServers(lab: Lab, machine: string): HostServer[] {
  const running = lab
    .machine(machine)
    .processes.filter(({ ns, exitStatus }) => ns.name === "host" && exitStatus === null);
  const all = running.flatMap(({ comm: name, argv }): HostServer | [] => {
    const given = (option: string): string[] =>
      (argv ?? []).flatMap((word, i, words) => (words[i - 1] === option ? [option, word] : []));
    const call = (...args: Word[]): Remedy => remedy(run("daemon", machine, name, name, ...args), wait(1));
    const [config, files] = [given("-c"), given("-f")];
    if (name === "nginx")
      return {
        name,
        path: config[1] ?? "/etc/nginx",
        start: call(...config),
        reload: call(...config, "-s", "reload"),
      };
    if (name !== "haproxy" || files.length === 0) return [];
    const args = ["-D", ...files, ...given("-p")];
    // The real process has another PID. Unquoted, the list also names those that still finish their connections.
    const pids = { shell: `$(${command("pgrep", "-f", `^[^ ]*haproxy .*-f ${escapeRegex(files[1])}`)})` };
    return { name, path: files[1], start: call(...args), reload: call(...args, "-sf", pids) };
  });
  // A server can have several processes.
  return distinct(all, ({ path }) => path);
}

export const hostConfigs = (lab: Lab, machine: string): ConfigFile[] =>
  hostServers(lab, machine).flatMap(({ path, reload }) => filesAt(lab, machine, path, reload));
