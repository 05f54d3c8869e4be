/** Made-up faults, moves and trials, for the decisions that run nothing. */
import { type Fault, fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { ipRoute, iptables, type Remedy, remedy } from "../../../src/inspect/fix/remedy.ts";
import type { Move, Outcome } from "../../../src/repair/trial/goal.ts";

/** The name of a fault is also its message. */
export const rule = (name: string, fields: Partial<Fault> = {}): Fault => ({
  ...fault("firewall", objectAt("a", "rule", name), name, [remedy(iptables("a", "filter", name))]),
  ...fields,
});

export const route = (name: string, machine = "b"): Fault =>
  fault("no-route", objectAt(machine, "route", name), name, [remedy(ipRoute(machine, "add", name))]);

export const move = (one: Fault, basis: Move["basis"] = "detector", fields: Partial<Remedy> = {}): Move => ({
  fault: one,
  remedy: { ...one.remedies[0], ...fields },
  basis,
});

export const trial = (...moves: Move[]): Outcome => ({
  moves,
  verified: true,
  faults: [],
  breaks: [],
  opens: [],
  notes: [],
});
