/** Combines the rows of several processes, and formats them. */
import type { Row } from "./measure.ts";

export interface Summary extends Row {
  readonly perSecond: number;
  /** Half the width of the 95% confidence interval of `ns`, relative to it. */
  readonly marginPercent: number;
  /** The result of each process. `ns` is their mean. */
  readonly samplesNs: readonly number[];
}

/**
 * The samples of one process share its compiled code, its heap and the moment's load. They agree much better than two
 * runs do, so the margin of error comes from separate processes.
 */
export const PROCESSES = 5;
/** Student's t for 95% confidence and `PROCESSES - 1` degrees of freedom. */
const T_CRITICAL = 2.776;

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value);

/** Takes the same rows from each of {@link PROCESSES} processes. */
export function summarize(processes: readonly (readonly Row[])[]): Summary[] {
  return processes[0].map((row, i) => {
    const samplesNs = processes.map((rows) => rows[i].ns);
    const ns = sum(samplesNs) / PROCESSES;
    const variance = sum(samplesNs.map((sample) => (sample - ns) ** 2)) / (PROCESSES - 1);
    const marginNs = T_CRITICAL * Math.sqrt(variance / PROCESSES);
    return { ...row, ns, perSecond: 1e9 / ns, marginPercent: (100 * marginNs) / Math.abs(ns), samplesNs };
  });
}

const rounded = (value: number): string => value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
const duration = (ns: number): string => (ns < 1e6 ? `${rounded(ns)} ns` : `${rounded(ns / 1e6)} ms`);

const NAME_COLUMNS = 40;
const FIGURE_COLUMNS = [12, 11, 8, 9];

function line(name: string, ...figures: string[]): string {
  return name.padEnd(NAME_COLUMNS) + figures.map((text, i) => text.padStart(FIGURE_COLUMNS[i])).join("");
}

function rowLines({ name, note, ns, perSecond, marginPercent, cacheHitRate }: Summary): string[] {
  const cache = cacheHitRate === undefined ? "no" : `${Math.round(100 * cacheHitRate)}%`;
  // The interval of such a row includes times that are not positive.
  const isNoise = ns <= 0 || marginPercent >= 100;
  const figures = isNoise
    ? ["too noisy", "", ""]
    : [rounded(perSecond), duration(ns), `±${Math.ceil(marginPercent)}%`];
  const title = note === "" ? name : `${name} (${note})`;
  if (title.length <= NAME_COLUMNS) return [line(title, ...figures, cache)];
  return [line(name, ...figures, cache), `  (${note})`];
}

export function tableLines(rows: readonly Summary[], rateTitle: string): string[] {
  return [line("", rateTitle, "CPU time", "margin", "cached"), ...rows.flatMap(rowLines)];
}

export const LEGEND = [
  "Rates are per second of CPU time.",
  `margin: the 95% confidence interval of the mean time of ${PROCESSES} processes.`,
  "cached: the hit rate of the flow cache, which replays a flow's earlier packets.",
];
