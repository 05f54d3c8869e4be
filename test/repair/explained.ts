/** Explains a connection, and types its fix in a fresh lab. */

import { attemptAfter } from "../../src/questions/explain/attempt.ts";
import { explainRequest } from "../../src/questions/explain/explain.ts";
import type { Explanation } from "../../src/questions/explain/types.ts";
import { load } from "../support/labs.ts";

interface Explained extends Explanation {
  /** Reports whether a client can connect after the fix. `to` has the arguments of `nc`, and defaults to those of the request. */
  works(client: string, to?: string): boolean;
}

export function explained(
  topology: string,
  lines: readonly string[],
  from: string,
  target: string,
  prefix = "",
): Explained {
  const requestOf = (machine: string, to: string) => ({ machine, command: `${prefix}nc -z -w 4 ${to}` });
  const answer = explainRequest(load(topology, ...lines), requestOf(from, target));
  const fix = (answer.fix?.commands ?? []).map(({ machine, command }) => `${machine}$ ${command}`);
  return {
    ...answer,
    works: (client, to = target) =>
      attemptAfter(load(topology, ...lines, ...fix), requestOf(client, to)).result.status === 0,
  };
}
