/** Describes and ranks the samples of a path's experiments, for `--captures`. */

import { type Caption, RANK } from "../../lab/samples.ts";
import { numberText } from "../../util/number-text.ts";
import type { Resolution } from "../ends.ts";

export const lookupCaption = ({ fault }: Resolution): Caption | null =>
  fault && { text: "the failing lookup of the name", rank: RANK.failure };

export const connectionCaption = (hasFailed: boolean): Caption =>
  hasFailed
    ? { text: "a connection that fails", rank: RANK.failure }
    : { text: "the first connection", rank: RANK.main };

export const transferCaption = (hasStalled: boolean): Caption =>
  hasStalled
    ? { text: "a transfer that stalls", rank: RANK.failure }
    : { text: "a transfer that passes", rank: RANK.routine };

/** The shorter the silence that breaks a connection, the closer it is to the limit. */
export const silenceCaption = (seconds: number, isHalfClosed: boolean): Caption => ({
  text: `a connection that is dead after ${numberText(Math.floor(seconds))} s of silence`,
  rank: (isHalfClosed ? RANK.weakness : RANK.limit) + 1 / (2 + seconds),
});

/** Likewise for the smallest datagram that is lost. */
export const datagramCaption = (bytes: number): Caption => ({
  text: `a lost datagram of ${bytes} bytes`,
  rank: RANK.weakness + 1 / bytes,
});

export const stateLossCaption = (machine: string): Caption => ({
  text: `a connection that is dead after ${machine} has lost its state`,
  rank: RANK.weakness,
});

export const stallCaption = (machine: string): Caption => ({
  text: `a connection that stalls after ${machine} has lost its state`,
  rank: RANK.limit,
});
