/** Finds the configuration files of the nginx and HAProxy servers in a namespace, and builds the commands that edit them. */

import { plainName } from "../../host/fs/paths.ts";
import type { Lab } from "../../lab/lab.ts";
import { distinct } from "../../util/group-by.ts";
import { type Remedy, remedy, run, wait } from "./remedy.ts";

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
        const sed = run(
          "file",
          machine,
          key,
          "sed",
          "-i",
          "-E",
          script,
          key.startsWith("/") ? key : `/root/${key}`,
        );
        return [{ ...reload, ...remedy(sed, reload.steps) }];
      },
    }));
}

/** Returns the servers of a host namespace, each with the path of its configuration. */
export function hostServers(lab: Lab, machine: string): { name: string; path: string; reload: Remedy }[] {
  const running = lab
    .machine(machine)
    .processes.filter(({ ns, exitStatus }) => ns.name === "host" && exitStatus === null);
  // A server can have several processes.
  return distinct(running, ({ comm, argv }) => `${comm} ${argv}`).flatMap(({ comm, argv, pid }) => {
    const after = (option: string) => argv?.find((_, i) => argv[i - 1] === option);
    const reload = (...args: string[]) => remedy(run("daemon", machine, comm, comm, ...args), wait(1));
    if (comm === "nginx")
      return { name: comm, path: after("-c") ?? "/etc/nginx", reload: reload("-s", "reload") };
    const path = comm === "haproxy" ? after("-f") : undefined;
    return path === undefined ? [] : { name: comm, path, reload: reload("-D", "-f", path, "-sf", `${pid}`) };
  });
}

export const hostConfigs = (lab: Lab, machine: string): ConfigFile[] =>
  hostServers(lab, machine).flatMap(({ path, reload }) => filesAt(lab, machine, path, reload));
