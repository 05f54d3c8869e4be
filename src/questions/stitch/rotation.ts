/** Joins the files into which `tcpdump -C`, `tcpdump -G` or `dumpcap -b` has divided one capture. */
import { CaptureError } from "../../engine/pcap/capture-error.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Source } from "./frames.ts";
import { RecordReader } from "./read.ts";

/** A time or a counter at the end of a name, as in `n1-20250301-1200` and `n1_00002_20250301120000`. */
const STAMP = /[-_.]?\d\d(?:[-_:T]?\d\d+)+$/;
/** Several CPUs deliver frames slightly out of order. */
const OVERLAP_SEC = 0.01;

interface Period {
  readonly source: Source;
  readonly startSec: number;
  readonly endSec: number;
}

const baseName = ({ path }: Source): string => path.replace(/^.*[/\\]/s, "");

/** Returns null for a file without frames, which tcpdump leaves if it is stopped after a rotation. */
function periodOf(source: Source): Period | null {
  let [startSec, endSec] = [Number.NaN, Number.NaN];
  try {
    for (const { sec, nsec } of new RecordReader(source).records()) {
      endSec = sec + nsec / 1e9;
      if (Number.isNaN(startSec)) startSec = endSec;
    }
  } catch (error) {
    if (!(error instanceof CaptureError && error.what === "the file is empty")) throw error;
  }
  return Number.isNaN(startSec) ? null : { source, startSec, endSec };
}

/** Returns null unless the files follow each other in time. Those of different machines cover the same time. */
function asOne(group: readonly Source[], name: string): Source | null {
  if (group.length === 1 || new Set(group.map(baseName)).size < group.length) return null;
  // `-W` reuses the names in a ring, so only the times give the order.
  const periods = group.flatMap((source) => periodOf(source) ?? []).sort((a, b) => a.startSec - b.startSec);
  if (periods.length === 0) return null;
  if (periods.some(({ startSec }, i) => i > 0 && startSec < periods[i - 1].endSec - OVERLAP_SEC)) return null;
  const [first, ...continuations] = periods.map(({ source }) => source);
  return { ...first, name, continuations };
}

export function joinRotated(sources: readonly Source[]): Source[] {
  const stemOf = ({ name }: Source): string => name.replace(STAMP, "");
  const joined = groupBy(sources, stemOf).flatMap((group) => {
    const isOneName = group.every(({ name }) => name === group[0].name);
    const whole = asOne(group, isOneName ? group[0].name : stemOf(group[0]) || group[0].name);
    if (whole !== null) return [{ source: whole, at: sources.indexOf(group[0]) }];
    return groupBy(group, ({ name }) => name).flatMap((named) => {
      const one = isOneName ? null : asOne(named, named[0].name);
      return (one === null ? named : [one]).map((source, i) => ({ source, at: sources.indexOf(named[i]) }));
    });
  });
  return joined.sort((a, b) => a.at - b.at).map(({ source }) => source);
}
