/** The answer of `check` for a cluster, as plain JSON. */

import type { Discard } from "../../check/deployment/deployment.ts";
import type { DutyResult } from "../../check/duties/duty-list.ts";
import type { PathCoverage } from "../../check/observed/types.ts";
import type { ReachChange } from "../../inspect/reach/types.ts";
import type { Cause, FixCommand, Rejection } from "../../inspect/types.ts";
import type { Assumption, Judgement } from "../../lab/verdict.ts";

/** `fragments` means that full-size packets arrive only in fragments. */
export type LinkState = "ok" | "fragments" | "fails" | "unchecked";

/** A published port at an address that clients outside the cluster would call. */
export interface Entrance {
  /** The port, such as `8080/tcp`, with the address and its node. */
  readonly port: string;
  readonly address: string;
  readonly node: string;
  readonly isOpen: boolean;
}

export interface Mesh {
  /** The intended nodes. `site` is the name of a node's segment. */
  readonly nodes: readonly { readonly name: string; readonly site: string }[];
  /** A row for each sender, with a column for each receiver, in the order of `nodes`. The diagonal is `ok`. */
  readonly links: readonly (readonly LinkState[])[];
  /** Present if the links fail only for these overlay networks, which carry no published port. */
  readonly failingNetworks?: readonly string[];
  readonly entrances: readonly Entrance[];
}

/** One mistake, however many nodes it affects. */
export interface Reason extends Cause {
  /** Its part of a verified plan, a fix that removed it while other faults remained, or else a fix that was not tried. */
  readonly fix: { readonly commands: readonly FixCommand[]; readonly verified: boolean } | null;
  /** How a fix that was not tried disturbs running services, as in "it restarts ...". */
  readonly disruption?: string | undefined;
  /** Where to get the values of the placeholders in a fix that was not tried, and what it leaves, in sentences. */
  readonly notes?: readonly string[];
}

export interface PlanCommand extends FixCommand {
  /** The placeholder by which later commands use its output, such as `<token>`. */
  readonly output?: string;
  /** The command as the answer prints it, without its guards. Absent if only a script needs it. */
  readonly plain?: string;
}

export interface PlanItem {
  /** Its number in the answer and in the script's messages. Tests and progress records have none. */
  readonly number?: number;
  /** It moves a manager or protects data, so the plain commands of its plan are only for reading. */
  readonly needsScript?: true;
  /** It only makes earlier steps outlast a reboot. */
  readonly isForBoot?: true;
  /** It only avoids fragments. In a trial of their own, the other numbered steps have restored every request. */
  readonly isOptional?: true;
  /** An instruction without a final full stop. */
  readonly title: string;
  /** The machines that it changes. */
  readonly machines: readonly string[];
  /** They have placeholders such as `<token>` for the output of earlier commands. */
  readonly commands: readonly PlanCommand[];
  /** What to install first, or how to tell that it worked, in sentences. */
  readonly note?: string;
  /** What it does that has never run on the real program. */
  readonly unproven?: string;
}

export interface Plan {
  readonly status: "not-needed" | "verified" | "impossible" | "not-found";
  /** The commands to append to the lab file, with the tokens and public keys of the trial. Empty unless verified. */
  readonly commands: readonly FixCommand[];
  /** The same commands as steps. */
  readonly steps: readonly PlanItem[];
  /** How the commands disrupt running services, as in "it restarts ...". */
  readonly disruptions: readonly string[];
  /** Only the optional steps disrupt anything. */
  readonly isOutageOptional?: true;
  /** What the commands delete, such as `the config nginx`. */
  readonly losses: readonly string[];
  /** The services whose volumes the commands delete. They stop unless `MESHWIRE_DISCARD` names each. Absent if there are none. */
  readonly discards?: readonly Discard[];
  /** The checked commands of the lab file that no longer give their expected result after the plan. */
  readonly breaks: readonly FixCommand[];
  /** The connections from machines outside the cluster that work only after the plan. */
  readonly opens: readonly ReachChange[];
  /** What the trial has not proven or measured, and what a reboot undoes, in sentences. */
  readonly notes: readonly string[];
  /** @internal Those of `notes` that even a short answer prints. The JSON lacks it. */
  readonly keyNotes?: readonly string[];
  /** What to obtain, or why no plan was found, in sentences. Null if the plan is verified or not needed. */
  readonly advice: string | null;
  /** As for `explain`. Absent if there are none. */
  readonly rejected?: readonly Rejection[];
  /** If the plan moves a lab of `new --site` into a tunnel: the command that writes a lab which starts there. */
  readonly freshStart: string | null;
  /** If the dumps of a broken cluster have no plan: the `meshwire new` command to which `advice` leads. */
  readonly nextCommand?: string;
}

export interface Assessment {
  readonly mesh: Mesh;
  readonly reasons: readonly Reason[];
  readonly plan: Plan;
}

export interface ClusterOptions {
  /** Probes published ports in one IP family. Default: both. */
  readonly family?: "ipv4" | "ipv6";
}

/** The result of the library's `check` for a cluster. It has the keys of `meshwire check --json`. */
export interface ClusterCheck extends Judgement, Pick<Assessment, "mesh" | "plan"> {
  readonly version: 1;
  readonly ok: boolean;
  /** The names of the checked nodes. */
  readonly nodes: readonly string[];
  readonly causes: readonly Reason[];
  /** What the cluster must do. The verdict is true only if each of them works. */
  readonly duties: readonly DutyResult[];
  /** For dumps of several nodes, what `collect --probe` has tested between them. */
  readonly observed?: PathCoverage;
  readonly assumed: readonly Assumption[];
  readonly warnings: readonly string[];
  readonly notes: readonly string[];
}
