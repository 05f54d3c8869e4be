/** What containerd and runc say when they cannot start a program: 1.6 and 1.1 beside Docker 20.10, 2 and 1.3 beside 28. */
export interface RuntimeTexts {
  /** The whole answer for a container, and for a command in one. */
  notStarted(why: string): string;
  notExecuted(why: string): string;
  /** Stands before why a container has no such program. */
  readonly noProgram: string;
  /** Why a folder is no program (findExecutable of Go 1.19 and 1.20). */
  readonly folderRefused: string;
  /** Of `docker exec` when there is no such program. */
  readonly notFoundStatus: number;
  /** The kernel does not take the value of `--sysctl`; only the machine's own namespace has the parameter. */
  badSysctl(name: string, value: string): string;
  machineSysctl(name: string): string;
}

export const NO_PROCESS = "unable to start container process: ";
const AT_INIT = `${NO_PROCESS}error during container init: `;
const NO_SHIM = "failed to create shim task: OCI runtime create failed: runc create failed: ";
const NO_EXEC = "OCI runtime exec failed: exec failed: ";

const pathOf = (name: string): string => `sys/${name.replaceAll(".", "/")}`;

export const RUNC_1_1: RuntimeTexts = {
  notStarted: (why) => `${NO_SHIM}${why}: unknown`,
  notExecuted: (why) => `${NO_EXEC}${why}: unknown`,
  noProgram: NO_PROCESS,
  folderRefused: "permission denied",
  notFoundStatus: 126,
  badSysctl: (name) => `${AT_INIT}write /proc/${pathOf(name)}: invalid argument`,
  machineSysctl: (name) => `${AT_INIT}open /proc/${pathOf(name)}: no such file or directory`,
};

export const RUNC_1_3: RuntimeTexts = {
  notStarted: (why) => `failed to create task for container: ${NO_SHIM}${why}`,
  notExecuted: (why) => NO_EXEC + why,
  noProgram: AT_INIT,
  folderRefused: "is a directory: permission denied",
  notFoundStatus: 127,
  badSysctl: (name, value) =>
    `${AT_INIT}failed to write sysctl ${name} = ${JSON.stringify(value)}: write fsmount:fscontext:proc/./${pathOf(name)}: invalid argument`,
  machineSysctl: (name) => `${AT_INIT}open sysctl ${name} file: reopen fd 8: permission denied`,
};
