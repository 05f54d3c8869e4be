/** The fixed functions of a plan's script that run on the operator's computer. */

import { DISCARD_VARIABLE } from "../../check/deployment/deployment.ts";
import { NEW } from "./journal-functions.ts";

/** The time limits of a command, and of one that waits for tasks or copies data, in seconds. */
export const LIMIT_S = { usual: 600, slow: 3600 } as const;
/** The longest wait for a change on a gateway, in seconds. */
export const GATEWAY_WAIT_S = 600;

const $ = "$";

/** They call `host_of`, `outage` and `library`, which differ between plans. */
export const RUNNER: string = String.raw`say() { printf '%s\n' "$@"; }

# step NUMBER LINE... announces a step. $reached is the furthest one of any run.
step() {
  current=$1
  [ "$reached" -ge "$1" ] || reached=$1
  shift
  say "" "$@"
}

# continue_at PROGRESS reads the list of the commands that earlier runs have begun.
continue_at() {
  [ "$1" != ${NEW} ] || return 0
  say "  Skipped the comparison on $machine, because this run continues an earlier one."
  reached=$(say "${$}{1##*,}" | cut -d . -f 1)
}

stop() {
  say "" "$@" "The plan has stopped." >&2
  outage >&2
  say "To go on with it, run: ${$}{discard:+${DISCARD_VARIABLE}=$discard }sh $0" >&2
  exit 1
}

# Waits for the operator, if there is one.
confirm() {
  [ -t 0 ] || return 0
  printf '%s' "$1"
  read -r _ || stop "There was no answer."
}

# Any other program may be a wrapper, which expects the machine as its first argument.
is_openssh() {
  case "${$}{MESHWIRE_SSH:-ssh} " in
  "ssh "* | "/bin/ssh "* | "/usr/bin/ssh "*) ;;
  *) return 1 ;;
  esac
}

# Calls ssh, which logs in once for each machine, and notices within a minute that a connection is dead.
connect() {
  if is_openssh; then
    set -- -o ControlMaster=auto -o ControlPath="$sockets/%C" -o ControlPersist=1h \
      -o ConnectTimeout=30 -o ServerAliveInterval=15 -o ServerAliveCountMax=3 "$@"
  fi
  ${$}{MESHWIRE_SSH:-ssh} "$@"
}

disconnect() {
  for socket in "$sockets"/*; do
    [ ! -S "$socket" ] || ssh -S "$socket" -O exit machine </dev/null 2>/dev/null
  done
  rm -rf "$sockets"
}

# call MACHINE LINE... runs the lines there as root, and sets $output. The line - stands for standard input.
# No command line of ssh or sudo has a token, but sudo's log_input and log_output record them.
call() {
  machine=$1 seconds=${$}{MESHWIRE_LIMIT:-$limit} limit=${LIMIT_S.usual}
  shift
  shell="timeout -k 10 $seconds sh"
  commands=$(for line in "$@"; do if [ "$line" = - ]; then cat; else say "$line"; fi; done)
  output=$(
    say "$functions" "run=$run ${DISCARD_VARIABLE}=$discard" "(" "$commands" ") </dev/null || exit 1" |
      connect "$(host_of "$machine")" "if [ \"\$(id -u)\" = 0 ]; then $shell; else sudo -n $shell; fi"
  )
}

# The same, but it returns only if the commands have come to an end.
try() {
  call "$@" && return
  case $? in
  255) stop "The connection to $machine has failed or was lost. A command may still run there." ;;
  124 | 137 | 143) stop "A command on $machine was ended after $seconds s. MESHWIRE_LIMIT sets that limit." ;;
  esac
  return 1
}

# Runs commands that must succeed. Their output matters only if they do not.
on() {
  try "$@" && return
  [ -z "$output" ] || say "$output"
  stop "A command has failed on $machine."
}

slowly() { limit=${LIMIT_S.slow}; "$@"; }

# ask VARIABLE MACHINE LINE... keeps one word of output for later commands. It may be secret.
ask() {
  variable=$1
  shift
  try "$@" || stop "A command has failed on $machine."
  # A login script may have printed lines before it.
  output=$(say "$output" | tail -n 1)
  case $output in
  "" | *[!A-Za-z0-9+/=.,:_-]*) stop "A command on $machine printed no usable value." ;;
  esac
  eval "$variable=\$output"
}`;

export const AWAIT_PORT: string = `# await FROM TO PACKET RULE sends a packet until a rule without a target has counted it.
await() {
  say "  Waiting until $1 reaches $2 ($3)."
  end=$(($(date +%s) + ${$}{MESHWIRE_WAIT:-${GATEWAY_WAIT_S}}))
  until
    on "$2" "count $4"
    on "$1" "send $3"
    try "$2" "counted $4"
  do
    [ "$(date +%s)" -lt $end ] || stop "$1 does not reach $2 ($3). Apply the rules above."
    sleep 5
  done
}`;

/** The path of a socket has at most 104 bytes, which rules out the TMPDIR of macOS. */
export const START: string = `set -u
current=0 reached=0 limit=${LIMIT_S.usual} run=$$.$(date +%s)
is_openssh || say "Note: MESHWIRE_SSH logs in for each command, which ufw limit would block." \\
  "Let it share its connections, as ControlMaster and ControlPersist do for ssh."
discard=$(printf %s "${$}{${DISCARD_VARIABLE}:-}" | tr -cs 'A-Za-z0-9_.-' ,)
functions=$(library)
sockets=$(mktemp -d /tmp/meshwire.XXXXXX) || exit
trap disconnect EXIT
trap 'stop "Interrupted. A command that has started runs to its end on its machine."' INT TERM HUP`;
