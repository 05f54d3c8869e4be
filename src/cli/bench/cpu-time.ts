/** Measures CPU time, and warms up code so that V8 has optimised it before it is measured. */

/** Returns the user and system CPU time of this process, in ns. */
export function cpuNs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) * 1000;
}

const IMPROVEMENT_RATIO = 0.95;
const MAX_ROUNDS = 10;

/** Repeats `round`, which returns its time per packet, until it stops getting faster. */
export function warmUp(round: () => number): void {
  let last = round();
  for (let i = 1; i < MAX_ROUNDS; i++) {
    const now = round();
    if (now > IMPROVEMENT_RATIO * last) return;
    last = now;
  }
}
