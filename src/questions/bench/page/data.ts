/** What the page of `meshwire bench --report` embeds. */
import type { SetUpFigures } from "../figures.ts";

export interface BenchPageData {
  /** The name of the lab file. */
  readonly file: string;
  readonly runs: readonly SetUpFigures[];
  /** Warnings about the results, as sentences. */
  readonly notes: readonly string[];
}
