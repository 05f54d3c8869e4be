/** The tests of a lab against one recording, in the order in which it was recorded. */
import { expect, test } from "vitest";
import type { RecordedCase, Recording } from "./recording.ts";
import type { Frames, Replay } from "./replay.ts";

const MAX_RUNS = 40;

/** The frames to compare in cases whose other frames depend on a race. */
const STABLE_FRAMES: Readonly<Record<string, (point: string, line: string) => boolean>> = {
  // The previous fault's SYN ACK is retransmitted during this one.
  "stale-vtep": (_, line) => line.includes(" flags=2 "),
  // The server retransmits one segment or two, depending on whether it closes before the first SACK arrives.
  "underlay-mtu": (point) => !/^(back|node2)__/.test(point),
  // br_netfilter passes a frame through the bridge's device only while the pod's neighbour entry is stale.
  "hairpin-off": (point) => point !== "node1__cni0",
  r33: (point) => point !== "node1__cni0",
  // The two FINs crossed in nftables mode.
  r10: (_, line) => !line.includes(" last ack="),
};

function stable(id: string, frames: Frames): Frames {
  const keeps = STABLE_FRAMES[id] ?? (() => true);
  return Object.fromEntries(
    Object.entries(frames).map(([point, lines]) => [point, lines.filter((line) => keeps(point, line))]),
  );
}

const outcomesOf = ({ outcomes = {} }: RecordedCase): string[] => Object.keys(outcomes).sort();

/** Session affinity keeps the endpoint that was chosen at random, so that outcome cannot be repeated. */
const hasAffinity = (recorded: RecordedCase): boolean => outcomesOf(recorded).length === 1;

export function testRecording({ requests, faults }: Recording, replay: Replay): void {
  const sameFrames = (recorded: RecordedCase) => {
    let ours = replay.captured(recorded);
    for (let i = 0; i < MAX_RUNS && outcomesOf(recorded).length > 1 && ours.outcome !== recorded.outcome; i++)
      ours = replay.captured(recorded);
    expect(ours.outcome).toBe(recorded.outcome);
    expect(stable(recorded.id, ours.frames)).toEqual(stable(recorded.id, replay.recordedFrames(recorded)));
  };
  test.each(requests.filter((recorded) => !hasAffinity(recorded)))(
    "$id: same outcome and frames",
    sameFrames,
  );
  test.each(requests.filter(({ outcomes }) => outcomes !== undefined))("$id: same endpoints", (recorded) => {
    const seen = [...new Set(Array.from({ length: MAX_RUNS }, () => replay.outcome(recorded)))].sort();
    const anyPod = (outcome: string) =>
      hasAffinity(recorded) ? outcome.replace(/-\w saw/, " saw") : outcome;
    expect(seen.map(anyPod)).toEqual(outcomesOf(recorded).map(anyPod));
  });
  test.each(faults)("fault $id: same outcome and frames", sameFrames);
}
