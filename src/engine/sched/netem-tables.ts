/** netem's distributions of delay, as tables of equally likely deviations in units of the jitter, like iproute2's. */

export type TabledDistribution = "normal" | "pareto" | "paretonormal";

const SIZE = 4096;
const MAX_DEVIATION = 4;
const INTEGRATION_STEP = 1e-4;

/** Returns the quantiles of the standard normal distribution, by integrating its density from the median. */
function normalTable(): Float64Array {
  const table = new Float64Array(SIZE).fill(-MAX_DEVIATION);
  let [x, share] = [0, 0];
  for (let i = 0; i < SIZE / 2; i++) {
    for (; share < i / SIZE; x += INTEGRATION_STEP)
      share += (Math.exp(-((x + INTEGRATION_STEP / 2) ** 2) / 2) / Math.sqrt(2 * Math.PI)) * INTEGRATION_STEP;
    table[SIZE / 2 - i] = -x;
    table[SIZE / 2 + i] = x;
  }
  return table;
}

/** Returns a quantile of the Pareto distribution of shape 3, less its mean of 1.5. */
const pareto = (i: number): number => Math.min(((1 - i / SIZE) ** (-1 / 3) - 1.5) * (4 / 3), MAX_DEVIATION);

export function deviationTable(distribution: TabledDistribution): Float64Array {
  if (distribution === "pareto") return Float64Array.from({ length: SIZE }, (_, i) => pareto(i));
  const normal = normalTable();
  return distribution === "normal" ? normal : normal.map((value, i) => (value + 3 * pareto(i)) / 4);
}
