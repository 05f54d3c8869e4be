/** Commands that describe the machine: nproc, printenv and uname (coreutils 9.1), and timedatectl. */

import { DAYS, formatDateTime, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { getopt } from "../../text/utility.ts";
import { type Builtin, syncBuiltin } from "../runtime/builtin.ts";
import { hostnameOf, type RunningShell } from "../runtime/context.ts";
import { date } from "./date.ts";
import { hostname, hostnamectl } from "./hostname.ts";
import { ps } from "./ps.ts";
import { uptime } from "./uptime.ts";

/** Every machine has one CPU. */
const nproc = syncBuiltin((_shell, argv, io) => {
  getopt("nproc", argv, "", "", { "--all": "all", "--ignore": "ignore:" });
  io.out.write("1\n");
  return 0;
});

const printenv = syncBuiltin((shell, argv, io) => {
  const env = shell.state.environment();
  const { operands } = getopt("printenv", argv, "", "");
  if (operands.length === 0) for (const [name, value] of env) io.out.write(`${name}=${value}\n`);
  for (const name of operands) if (env.has(name)) io.out.write(`${env.get(name)}\n`);
  return Number(operands.some((name) => !env.has(name)));
});

const timedatectl = syncBuiltin((shell, argv, io) => {
  if (argv.some((word) => word !== "status")) throw new NotModelledError(`timedatectl ${argv.join(" ")}`);
  const now = wallTimeAt(shell.context.machine.kernel.sim.now);
  const time = `${DAYS[now.weekday]} ${formatDateTime(now)}`;
  const lines: readonly (readonly [string, string])[] = [
    ["Local time", `${time} UTC`],
    ["Universal time", `${time} UTC`],
    ["RTC time", time],
    ["Time zone", "Etc/UTC (UTC, +0000)"],
    ["System clock synchronized", "yes"],
    ["NTP service", "active"],
    ["RTC in local TZ", "no"],
  ];
  for (const [name, value] of lines) io.out.write(`${name.padStart(25)}: ${value}\n`);
  return 0;
});

const UNAME: readonly (readonly [letter: string, text: (shell: RunningShell) => string])[] = [
  ["s", () => "Linux"],
  ["n", (shell) => hostnameOf(shell.context)],
  ["r", (shell) => shell.context.machine.versions.kernel],
  ["v", () => "#1 SMP"],
  ["m", () => "x86_64"],
  ["o", () => "GNU/Linux"],
];

const uname = syncBuiltin((shell, argv, io) => {
  const { flags } = getopt("uname", argv, "asnrvmpio", "", {
    "--all": "a",
    "--kernel-name": "s",
    "--nodename": "n",
    "--kernel-release": "r",
    "--kernel-version": "v",
    "--machine": "m",
    "--operating-system": "o",
  });
  const chosen = UNAME.filter(([letter]) => flags.has("a") || flags.has(letter));
  const shown = chosen.length === 0 ? UNAME.slice(0, 1) : chosen;
  io.out.write(`${shown.map(([, text]) => text(shell)).join(" ")}\n`);
  return 0;
});

export const MACHINE_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["timedatectl", timedatectl],
  ["date", date],
  ["hostname", hostname],
  ["hostnamectl", hostnamectl],
  ["uptime", uptime],
  ["nproc", nproc],
  ["printenv", printenv],
  ["uname", uname],
  ["arch", (shell, argv, io, run) => uname(shell, ["-m", ...getopt("arch", argv, "", "").operands], io, run)],
  ["ps", ps],
];
