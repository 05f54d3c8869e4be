/**
 * Runs one shell script on the host's kernel and on an emulated machine, and compares what each step prints. Unlike the
 * frames of the other oracles, a script can change the network while real sockets use it.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { createLab } from "../../../src/index.ts";
import { SYSTEM_PATH } from "../../support/requires.ts";

/** Command lines, which build everything in namespaces of their own. */
export type Script = readonly string[];

export const SCRIPT_NEEDS = [
  "netns",
  "ip",
  "iptables-legacy",
  "nft",
  "conntrack",
  "socat",
  "ping",
  "ss",
  "sysctl",
] as const;

const MARK = "@@ step";
const LIMIT_MS = 200_000;

/**
 * `ns NAME...` creates namespaces, and `on NAME COMMAND...` runs a command in one. A namespace inherits these sysctls
 * from the host, where a distribution may have changed them.
 */
const PRELUDE = `on() { on_ns=$1; shift; ip netns exec $on_ns "$@"; }
ns() {
  for name in "$@"; do
    ip netns add $name
    for conf in all default lo; do
      echo net.ipv4.conf.$conf.rp_filter=0 net.ipv4.conf.$conf.promote_secondaries=0 net.ipv6.conf.$conf.accept_dad=0
    done | xargs ip netns exec $name sysctl -qw net.ipv4.ip_forward=0 net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0
    ip -n $name link set lo up
  done
}`;

const textOf = (script: Script): string =>
  [PRELUDE, ...script.map((step) => `echo ${MARK}\n{ ${step}\n} 2>&1`)].join("\n");

/** Linux 7 words these errors differently. */
const WORDINGS = [
  ["RTNETLINK answers: Invalid cross-device link", "RTNETLINK answers: Invalid argument"],
  ["RTNETLINK answers: Cannot assign requested address", "Error: ipv4: Address not found."],
] as const;

const outputsOf = (text: string): string[] =>
  WORDINGS.reduce((all, [older, newer]) => all.replaceAll(older, newer), text)
    .split(`${MARK}\n`)
    .slice(1)
    .map((output) => output.replace(/[ \t]+$/gm, ""));

/** Returns the output of each step. The namespaces and programs end with the script's own PID and mount namespaces. */
async function runReal(script: Script): Promise<string[]> {
  const input = `mount -t tmpfs none /run || exit\n${textOf(script)}\nexit 0`;
  const args = ["--net", "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-c", input];
  const env = { ...process.env, PATH: SYSTEM_PATH, LC_ALL: "C" };
  const running = promisify(execFile)("unshare", args, { env, timeout: LIMIT_MS, killSignal: "SIGKILL" });
  running.child.stdin!.end();
  return outputsOf((await running).stdout);
}

/** Returns the output of each step on Linux 6.12, the modelled kernel that is closest to a current host's. */
export function runEmulated(script: Script): string[] {
  const lab = createLab({
    topology: {
      profile: "docker-29",
      segments: { lan: { subnet: "172.31.0.0/24", subnet6: "fdff::/64" } },
      machines: { m: { lan: "172.31.0.1" } },
    },
  });
  return outputsOf(lab.shell("m", textOf(script)).stdout);
}

export interface Difference {
  readonly step: number;
  readonly real: string;
  readonly emulated: string;
}

/** A busy host misses the short timeouts of a script, so a step differs only if it does in each of these runs. */
const ATTEMPTS = 3;

/** Returns the first step whose output differs, or null. */
export async function firstDifference(
  script: Script,
  emulated = runEmulated(script),
): Promise<Difference | null> {
  let steps = [...script.keys()];
  let real: string[] = [];
  for (let attempt = 0; attempt < ATTEMPTS && steps.length > 0; attempt++) {
    real = await runReal(script);
    steps = steps.filter((step) => real[step] !== emulated[step]);
  }
  const [step] = steps;
  return step === undefined ? null : { step, real: real[step], emulated: emulated[step] };
}

/** Describes a difference, with the steps that lead to it. */
export function differenceText(script: Script, { step, real, emulated }: Difference): string {
  return `${script.slice(0, step + 1).join("\n")}\n--- Linux\n${real}--- meshwire\n${emulated}`;
}
