/**
 * The shell functions with which a machine records the commands of a plan. The directory `$journal` has these files:
 *
 *     machine      the machine's name in the lab
 *     owner        the run of a script that may go on
 *     begun        the IDs of the changes that have begun, on any machine
 *     ID           the output of a command that has succeeded, which later commands may need again
 *     run/ID       exists if it has succeeded in this run
 *     run/passed   the number of this machine's typed commands that have succeeded in a row
 *
 * `$effects/ID` has the lines that a setting added to a listing of the kernel, and those that it removed. It outlasts
 * the plan, so that no rule is added twice.
 */

import { FAIL, RETRY, type ShellFunction, shellFunction } from "../../inspect/fix/shell-function.ts";

/** The progress of a plan that has no records. Any other is a list of IDs that starts with 0. */
export const NEW = "new";

const LOCK = shellFunction(
  "lock waits for the command of an earlier run, which outlives a broken connection.",
  [
    'trap "" HUP PIPE',
    "exec 9>$journal/lock",
    'flock -n 9 || { echo "Waiting for a command of an earlier run." >&2; flock 9; }',
  ],
);

const FINISHED = shellFunction("finished passes if this command has succeeded before.", [
  "[ -e $journal/$id ]",
]);

const SKIP = shellFunction(
  "skip ends a command that need not run, with its earlier output.",
  ['echo "  Skipped a command that is done." >&2', "! finished || cat $journal/$id", "exit 0"],
  FINISHED,
);

const ENDED = shellFunction("ended STATUS prints the output of a command, and records its success.", [
  "cat $journal/errors >&4; cat $journal/output >&3",
  '[ $1 = 0 ] || { echo "A command has failed; its ID is $id." >&4; exit 1; }',
  "$afterwards",
  "mv $journal/output $journal/$id && : >$journal/run/$id || exit",
  'echo "$turn" >$journal/run/passed',
  "$flush",
]);

const CHECK = shellFunction(
  "check ID [until LATER] starts a test. Each run repeats it, until the command LATER has begun.",
  [
    "id=$1 afterwards= flush=",
    "lock",
    "read -r owner <$journal/owner",
    '[ "$owner" = "$run" ] || fail "Another run of this plan has taken over."',
    "exec 3>&1 4>&2 >$journal/output 2>$journal/errors",
    'trap "ended \\$?" EXIT; trap "exit 1" INT TERM',
    'if finished && [ $# = 3 ] && grep -qxF "$3" $journal/begun; then skip; fi',
  ],
  FAIL,
  LOCK,
  SKIP,
  ENDED,
);

const ENSURE = shellFunction(
  "ensure ID [until LATER] starts a change that each run makes again if it is gone.",
  [
    'check "$@"',
    "[ ! -e $journal/run/$id ] || skip",
    'flush="sync -f $journal"',
    "echo $id >>$journal/begun && $flush || exit",
  ],
  CHECK,
);

const ONCE = shellFunction(
  "once ID starts a change that no run repeats.",
  ["ensure $1", "! finished || skip"],
  ENSURE,
);

/** The functions that every recorded command may call. */
export const RECORDING: readonly ShellFunction[] = [FAIL, RETRY, ONCE];

/** A script stops at a failure, but a terminal goes on with the next pasted line. */
export const IN_TURN: ShellFunction = shellFunction(
  "in_turn NUMBER fails unless the earlier commands on this machine have succeeded in this run.",
  [
    "turn=$1 run=",
    "read -r passed <$journal/run/passed",
    `[ "\${passed:-0}" -ge $((turn - 1)) ] || fail "Not run: an earlier command on this machine has not succeeded."`,
    "echo $((turn - 1)) >$journal/run/passed",
  ],
  FAIL,
);

export const FORGET: ShellFunction = shellFunction("forget ID... makes later commands run again.", [
  'for later in "$@"; do rm -f $journal/$later; done',
]);

const LIST = shellFunction("list prints the listing of `track`, and numbers its equal lines.", [
  `eval "$listing" 2>/dev/null | sed 's/ expires [0-9a-z]*//' | awk '{ print ++seen[$0], $0 }'`,
]);

const NOTE_EFFECT = shellFunction(
  "note_effect stores what a command has added to that listing, and removed from it.",
  [
    "list >$journal/after",
    "grep -vxFf $journal/before $journal/after | sed 's/^/+/' >$effects/$id",
    "grep -vxFf $journal/after $journal/before | sed 's/^/-/' >>$effects/$id",
  ],
  LIST,
);

const HAD_EFFECT = shellFunction("had_effect passes if this command has changed that listing before.", [
  "[ -s $effects/$id ]",
]);

export const TRACK: ShellFunction = shellFunction(
  "track LISTING... skips a setting whose effect is still in the kernel. A reboot or a reload removes it.",
  [
    `listing=$(printf '%s;' "$@"); list >$journal/before`,
    "had_effect &&",
    "  ! sed -n 's/^+//p' $effects/$id | grep -qvxFf $journal/before &&",
    "  ! sed -n 's/^-//p' $effects/$id | grep -qxFf $journal/before && skip",
    "afterwards=note_effect",
  ],
  NOTE_EFFECT,
  HAD_EFFECT,
);

export const RESUME: ShellFunction = shellFunction(
  "resume MACHINE PROGRESS takes a stopped plan over: it adds what has begun here, prints that, and exits.",
  [
    `[ "$2" != ${NEW} ] || return 0`,
    '[ "$2" != first ] || { [ -e $journal/machine ] || return 0; set -- "$1" 0; }',
    'grep -qsxF "$1" $journal/machine || fail "This is not the machine $1 on which the plan has begun."',
    'lock; echo "$run" >$journal/owner',
    `echo "$2" | tr , '\\n' | sort -u - $journal/begun | sort -n | paste -s -d , -`,
    "exit",
  ],
  FAIL,
  LOCK,
);

/** This file outlasts the records of a disruptive plan. A restart leaves no other trace that a comparison could find. */
export const STARTED = "$effects/started";

export const REFUSE_REPEAT: ShellFunction = shellFunction(
  "refuse_repeat MACHINE stops a plan that is complete, and would disrupt the cluster again.",
  [
    `[ -e ${STARTED} ] || return 0`,
    'echo "This plan has already been applied, and would disrupt the cluster again." >&2',
    `fail "If the fault has returned, first run this on $1: rm ${STARTED}"`,
  ],
  FAIL,
);

export const RESUMED: ShellFunction = shellFunction("resumed passes if this run continues an earlier one.", [
  "grep -qx 0 $journal/begun",
]);

export const OPEN_JOURNAL: ShellFunction = shellFunction(
  "open_journal MACHINE PROGRESS starts a run. Only root can read the records, which hold join tokens.",
  [
    `[ "$2" != ${NEW} ] || rm -rf $journal`,
    "umask 077",
    "rm -rf $journal/run && mkdir -p $journal/run $effects && cd $journal || exit",
    `echo "$2" | tr , '\\n' | grep -vx ${NEW} >>begun`,
    'echo 0 >run/passed; echo "$run" >owner',
    '[ -e machine ] || echo "$1" >machine',
    "sync -f .",
  ],
);
