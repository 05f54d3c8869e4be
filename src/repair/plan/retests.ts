/** Writes the last step of a script, which repeats what `check` saw fail, and calls the published ports. A test counts only if it passes in the repaired lab. */

import type { PublishedPort } from "../../check/calls/calls.ts";
import type { Change, Flow } from "../../check/deployment/deployment.ts";
import { admissionTest, CONNECTS, countedTest, SEND } from "../../check/deployment/port-probes.ts";
import { DUTIES, type Duty } from "../../check/duties/duty-list.ts";
import type { Finding } from "../../check/duties/finding.ts";
import { checksOf } from "../../check/registry.ts";
import type { LabCheck } from "../../check/verdict/check-lab.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { type Step, tested, wait, waitUntil } from "../../inspect/fix/remedy.ts";
import { shellFunction } from "../../inspect/fix/shell-function.ts";
import { command } from "../../inspect/fix/shell-line.ts";
import { portLabel } from "../design/flows.ts";
import { presentLayout } from "../design/layouts.ts";
import type { Trial } from "../trial/trial.ts";

/** The most tests of one duty. A note names a duty that has more. */
const MAX_TESTS = 24;
const MAX_PORT_TESTS = 200;
/** The most connections to one port of one node. */
const MAX_CONNECTIONS = 24;
const LIMIT_S = 60;
/** The pings of overlay-test.ts repeat these. */
const PINGED: readonly Duty[] = ["overlay", "full-size", "encryption"];
/** `check` omits the failures of these that follow from another finding, so a note names them in any case. */
const REQUESTS: readonly Duty[] = ["api", "services", "calls", "egress"];
/** It omits those of this duty too, but the nodes can test it, so every script ends with it. */
const PUBLISHED: Duty = "published-ports";
const FROM_NODES = "Only nodes have called the published ports, and no client outside the cluster.";

const SERVES = shellFunction(
  "serves ADDRESS PORT COUNT opens so many connections, because a load balancer takes its servers in turn.",
  ['for i in $(seq "$3"); do connects "$1" "$2" || return; done'],
  CONNECTS,
);

/** The ways to test one thing, the best first. */
type Alternatives = readonly (readonly Step[])[];

interface Failed {
  readonly trial: Trial;
  /** Those of one duty. */
  readonly findings: readonly Finding[];
  readonly nodes: readonly string[];
}

function connections(from: string, address: string, port: number, count: number): Step[] {
  const failure = `${from} still does not reach ${port}/tcp at ${address}.`;
  return waitUntil(
    from,
    "a port",
    { line: command(SERVES.name, address, port, count), failure, uses: [SERVES] },
    LIMIT_S,
  );
}

function flowTest(flow: Flow): Step[] {
  const { from, to, protocol, address, port } = flow;
  if (protocol === "tcp") return connections(from, formatIp(address), port, 1);
  const sending = tested(from, "a port", SEND, protocol, formatIp(address), port);
  const failure = `${from} still does not reach ${portLabel(flow)} of ${to}.`;
  return admissionTest(sending, to, ["-p", protocol, "--dport", port], failure, []);
}

function controlTests({ trial, findings }: Failed): Alternatives[] {
  const deployment = trial.deployment();
  if (deployment === null) return [];
  const flows = deployment
    .flows(presentLayout(deployment))
    .filter(({ use }) => use === "management" || use === "gossip")
    .filter(({ from, to }) => findings.some(({ link }) => link?.from === from && link.to === to));
  return [[deployment.awaitMembers()], ...flows.map((flow) => [flowTest(flow)])];
}

/** dockerd itself listens on a published port, so the node must also pass the packets on. */
function requestTests(from: string, { to, address, port, servers }: PublishedPort): Alternatives {
  const count = Math.min(Math.max(1, servers.length), MAX_CONNECTIONS);
  const sending = connections(from, formatIp(address), port, count);
  const rule =
    from === to
      ? ["POSTROUTING", "-p", "tcp", "-m", "conntrack", "--ctstate", "DNAT", "--ctorigdstport", port]
      : ["FORWARD", "-p", "tcp", "--dport", port];
  return [
    countedTest(sending, to, ["mangle", ...rule], `${to} still does not forward ${port}/tcp.`),
    sending,
  ];
}

/** Another node stands in for the client. If none reaches the port, as behind NAT, the node calls itself. */
function publishedPortTests({ trial, findings, nodes }: Failed): Alternatives[] {
  const { lab } = trial;
  // The script retries for longer than this, while tasks start.
  trial.apply(wait(LIMIT_S / 2));
  const isBlamed = (name: string): boolean => findings.some(({ cause }) => cause.machine === name);
  const ports = lab.orchestrators
    .clusters()
    .flatMap(
      ([orchestrator, members]) =>
        checksOf(orchestrator).check(lab, members, 4).workload?.publishedPorts ?? [],
    )
    .sort((a, b) => Number(isBlamed(b.to)) - Number(isBlamed(a.to)));
  const isDumped = lab.spec.machines.some(({ imported }) => imported);
  return ports.map((published, i) => {
    const { to, protocol, address, port } = published;
    if (protocol !== "tcp" || i >= MAX_PORT_TESTS) return [];
    // A firewall that dumps do not show may keep the other nodes from a port that works.
    const others = isDumped && !isBlamed(to) ? [] : nodes.filter((name) => name !== to).slice(0, 2);
    const from = [...others, to].find(
      (name) => trial.apply(tested(name, "a port", CONNECTS, formatIp(address), port)) === null,
    );
    return from === undefined ? [] : requestTests(from, published);
  });
}

function workloadTests({ trial }: Failed): Alternatives[] {
  const steps = trial.deployment()?.awaitServices?.() ?? [];
  return steps.length === 0 ? [] : [[steps]];
}

const TESTS: Partial<Record<Duty, (failed: Failed) => Alternatives[]>> = {
  control: controlTests,
  "published-ports": publishedPortTests,
  workloads: workloadTests,
};

/** `trial` has run the plan. The notes name what the nodes cannot repeat. */
export function retests(
  trial: Trial,
  { findings: all, duties: states }: Pick<LabCheck, "findings" | "duties">,
  nodes: readonly string[],
): { changes: Change[]; notes: string[] } {
  const failed = states.filter(({ state }) => state === "fails").map(({ id }) => id);
  const duties = [
    ...failed.filter((duty) => !PINGED.includes(duty) && duty !== PUBLISHED),
    ...(states.some(({ id }) => id === PUBLISHED) ? [PUBLISHED] : []),
  ];
  const results = duties.map((duty) => {
    const tests = TESTS[duty]?.({ trial, findings: all.filter((one) => one.duty === duty), nodes }) ?? [];
    const passed = tests
      .slice(0, duty === PUBLISHED ? MAX_PORT_TESTS : MAX_TESTS)
      .map((ways) => ways.find((steps) => trial.apply(steps) === null))
      .filter((steps) => steps !== undefined);
    return { duty, steps: passed.flat(), isWhole: tests.length > 0 && passed.length === tests.length };
  });
  const gaps = results
    .filter(({ isWhole }) => !isWhole)
    .map(
      ({ duty, steps }) =>
        `This script has ${steps.length === 0 ? "not tested" : "tested only in part"} that ${DUTIES[duty]}.${failed.includes(duty) ? " That failed before the plan." : ""}`,
    );
  if (results.some(({ duty, steps }) => duty === PUBLISHED && steps.length > 0)) gaps.push(FROM_NODES);
  const others = states
    .filter(({ id, state }) => state !== "fails" && REQUESTS.includes(id))
    .map(({ id }) => DUTIES[id]);
  if (others.length > 0) gaps.push(`This script has not tested that ${others.join("; or that ")}.`);
  return {
    changes: results.flatMap(({ duty, steps }) =>
      steps.length === 0 ? [] : { title: `Test that ${DUTIES[duty]}`, steps },
    ),
    notes: gaps.length === 0 ? [] : [...gaps, "Test that yourself, or run meshwire check on new dumps."],
  };
}
