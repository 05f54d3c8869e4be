/** Imported nodes of Kubernetes must answer as the real ones did, with the same frames on every recorded interface. */
import { describe } from "vitest";
import { createLab } from "../../../src/index.ts";
import { testRecording } from "./recorded-tests.ts";
import { dumpsOf, labFileOf, MODES, recordingOf } from "./recording.ts";
import { Replay } from "./replay.ts";

describe.each(MODES)("imported nodes in %s mode", (mode) => {
  const recording = recordingOf(mode);
  const lab = createLab({ source: labFileOf(recording, false), files: dumpsOf(recording) });
  testRecording(recording, new Replay(lab, recording));
});
