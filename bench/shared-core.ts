/** Programs that run at once on one core are slowed equally by other load, so their CPU times are comparable. */
import { readFileSync } from "node:fs";

/** Returns the last core that this process may use, for `taskset -c`. It needs Linux. */
export function sharedCore(): string {
  return /^Cpus_allowed_list:.*?(\d+)$/m.exec(readFileSync("/proc/self/status", "utf8"))![1];
}
