/** Preloaded with `node --import`: prints the process's peak memory in KiB and its CPU time in µs, as the last lines of stderr. */
import { writeSync } from "node:fs";

process.on("exit", () => {
  const { user, system } = process.cpuUsage();
  writeSync(2, `\n${process.resourceUsage().maxRSS}\n${user + system}`);
});
