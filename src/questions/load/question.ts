/** `load`: sends HTTP requests or datagrams at a fixed rate while commands run, and judges the outages. */

import { formatIpPort } from "../../engine/wire/ip-address.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { senderOf } from "../../lab/sender.ts";
import { hasRealPrograms } from "../../userland/servers/replaceable.ts";
import { withClient, withSurroundings } from "../dump-request.ts";
import { type Destination, lookUp, resolve } from "../ends.ts";
import { findFaults } from "../path/check-path.ts";
import type { Question, Subject } from "../question.ts";
import { runLoad } from "./load.ts";
import { LOAD_OPTIONS, type LoadPlan, planLoad, requestCommand, serverOf } from "./plan.ts";
import type { LoadExtras } from "./sending.ts";
import type { LoadResult } from "./types.ts";

/**
 * Each request looks the name up, unless only meshwire knows it as that of a machine. A client can avoid a dead
 * address of a name, so each is probed first.
 */
function examineServer(live: LiveLab, plan: LoadPlan, to: Destination): { plan: LoadPlan; faults: Fault[] } {
  const { lab } = live;
  const from = senderOf(lab, `${plan.machine}/${plan.netns}`);
  const { targets } = resolve(live, from, to);
  // The probes cannot answer in place of a real program.
  const faults = targets.length > 1 && !hasRealPrograms(lab.sim) ? findFaults(lab, from, targets) : [];
  if (targets.length === 0 || !lab.machines.has(to.host) || Array.isArray(lookUp(lab, from, to.host)))
    return { plan, faults };
  const host = formatIpPort(targets[0].addr, 0).replace(/:0$/, "");
  return { plan: { ...plan, url: { ...plan.url, host } }, faults };
}

export const LOAD: Question<typeof LOAD_OPTIONS, LoadResult, Subject & LoadExtras> = {
  name: "load",
  help: {
    group: "measure",
    summary: "count the requests that a failure or an update loses",
    description:
      "Run a lab file, then send HTTP requests or UDP datagrams at a fixed rate while commands run. Half of the datagrams use old flows, and half use new source ports. Report each outage with its cause. The exit status is 1 if an assertion fails, the URL fails from the start, or something does not return after a failure of --for, and 2 if that is undecided or a command fails.",
    example: "my-lab.md --to 192.168.200.10:8080 --each-failure",
  },
  options: LOAD_OPTIONS,
  operand: "url",
  claim: null,

  prepare(plain, options) {
    const loaded = withClient(plain, options.from);
    const plan = planLoad(loaded.spec, options);
    return withSurroundings(loaded, plan.machine, requestCommand(plan), options);
  },

  ask(subject, options, { progress, nameOf }) {
    const { live } = subject;
    const planned = planLoad(live.lab.spec, options, nameOf);
    const named = serverOf(options);
    // As in a URL, a name that does not resolve is a failure of the requests.
    const to = options.to ?? (named && live.lab.machines.has(named.host) ? named : undefined);
    const { plan, faults } =
      to === undefined ? { plan: planned, faults: [] } : examineServer(live, planned, to);
    const result = runLoad(
      live,
      plan,
      (sent) => progress(`request ${sent + 1} of ${plan.requests}`),
      subject,
    );
    const dead = faults.filter(({ undecided }) => !undecided && !result.failsFromStart);
    const violations = [
      ...result.violations,
      ...dead.map(({ message }) => `an address of ${to!.host} fails. ${message}`),
    ];
    return {
      result: { ...result, ok: result.ok && dead.length === 0, violations, notes: [...live.lab.notes.lines] },
      isRefuted: violations.length > 0,
      // Without an assertion, the run only lists its doubts.
      doubts: result.ok ? [] : result.doubts,
    };
  },
};
