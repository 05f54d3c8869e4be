/** uptime of procps 4.0.2. */
import { formatClock, formatDateTime, two, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { uptimeNs } from "../../procfs/kernel-files.ts";
import { syncBuiltin } from "../runtime/builtin.ts";

/** Formats `3 days, 2 hours, 1 minute`, omitting zero parts. */
function prettyTime(seconds: number): string {
  const minutes = Math.floor(seconds / 60);
  const parts: readonly (readonly [number, string])[] = [
    [Math.floor(minutes / 1440), "day"],
    [Math.floor(minutes / 60) % 24, "hour"],
    [minutes % 60, "minute"],
  ];
  const nonZero = parts.filter(([n]) => n > 0).map(([n, unit]) => `${n} ${unit}${n === 1 ? "" : "s"}`);
  return `up ${nonZero.length === 0 ? "0 minutes" : nonZero.join(", ")}`;
}

/** `up 3 days,  2:01`, `up 5 min`. */
function shortTime(seconds: number): string {
  const minutes = Math.floor(seconds / 60);
  const days = Math.floor(minutes / 1440);
  const hours = Math.floor(minutes / 60) % 24;
  const clock = hours > 0 ? `${String(hours).padStart(2)}:${two(minutes % 60)}` : `${minutes % 60} min`;
  return `up ${days === 0 ? "" : `${days} day${days === 1 ? "" : "s"}, `}${clock}`;
}

export const uptime = syncBuiltin((shell, argv, io) => {
  const { kernel } = shell.context.machine;
  const upNs = uptimeNs(kernel);
  const unsupported = argv.find((word) => !/^(?:-[ps]|--pretty|--since)$/.test(word));
  if (unsupported !== undefined) throw new NotModelledError(`uptime ${unsupported}`);
  if (argv.includes("-p") || argv.includes("--pretty")) io.out.write(`${prettyTime(upNs / 1e9)}\n`);
  else if (argv.length > 0) {
    io.out.write(`${formatDateTime(wallTimeAt(kernel.sim.now - upNs))}\n`);
  } else {
    const clock = formatClock(wallTimeAt(kernel.sim.now));
    io.out.write(` ${clock} ${shortTime(upNs / 1e9)},  1 user,  load average: 0.00, 0.00, 0.00\n`);
  }
  return 0;
});
