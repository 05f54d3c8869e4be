/** What sweep.html embeds. */
import type { SweepResult } from "../result.ts";

export interface SweepPageData {
  /** The lab file, as the replay commands name it. */
  readonly file: string;
  readonly results: readonly SweepResult[];
}
