/** Finds a MAC address in a fix that the lab has chosen itself. The real device has another. */

import type { LoadedLabFile } from "../../lab/file/load.ts";
import { type Move, stepsOf } from "../trial/goal.ts";

const MAC = /^(?:[\da-f]{2}:){5}[\da-f]{2}$/;
/** These have a meaning of their own. */
const SPECIAL = ["00:00:00:00:00:00", "ff:ff:ff:ff:ff:ff"];

/** Returns the objection, as a clause. The addresses of dumps are real, and so are those that the lab file has. */
export function emulatedMac({ labFile, spec }: LoadedLabFile, moves: readonly Move[]): string | undefined {
  const isDumped = (machine: string): boolean =>
    spec.machines.some(({ name, imported }) => imported && name === machine);
  const mac = stepsOf(moves)
    .filter(({ owner, machine }) => owner === "user" && !isDumped(machine))
    .flatMap(({ operands = [] }) => operands.filter((word) => MAC.test(word)))
    .find((one) => !SPECIAL.includes(one) && !labFile.source.text.toLowerCase().includes(one));
  return mac && `it needs the MAC address ${mac}, which only the lab has`;
}
