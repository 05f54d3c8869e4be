/** `load`: sends HTTP requests at a fixed rate while commands run, and judges the outages. */

import { formatIpPort } from "../../engine/wire/ip-address.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { senderOf } from "../../lab/sender.ts";
import { withClient, withSurroundings } from "../dump-request.ts";
import { type Destination, lookUp, resolve } from "../ends.ts";
import type { Question } from "../question.ts";
import { runLoad } from "./load.ts";
import { curlOf, LOAD_OPTIONS, type LoadPlan, planLoad } from "./plan.ts";
import type { LoadResult } from "./types.ts";

/** Each request looks the name up. If only meshwire knows it as that of a machine, the requests use its address. */
function withServer(live: LiveLab, plan: LoadPlan, to: Destination): LoadPlan {
  const from = senderOf(live.lab, `${plan.machine}/${plan.netns}`);
  const [target] = resolve(live, from, to).targets;
  if (
    target === undefined ||
    !live.lab.machines.has(to.host) ||
    Array.isArray(lookUp(live.lab, from, to.host))
  )
    return plan;
  return { ...plan, url: { ...plan.url, host: formatIpPort(target.addr, 0).replace(/:0$/, "") } };
}

export const LOAD: Question<typeof LOAD_OPTIONS, LoadResult> = {
  name: "load",
  help: {
    group: "measure",
    summary: "count the requests that a failure or an update loses",
    description:
      "Run a lab file, then send HTTP requests at a fixed rate while commands run. Report each outage with its cause. The exit status is 1 if an assertion fails or the URL fails from the start, and 2 if that is undecided or a command fails.",
    example: "my-lab.md --to 192.168.200.10:8080 --each-failure",
  },
  options: LOAD_OPTIONS,
  operand: "url",
  claim: null,

  prepare(plain, options) {
    const loaded = withClient(plain, options.from);
    const plan = planLoad(loaded.spec, options);
    return withSurroundings(loaded, plan.machine, curlOf(plan), options);
  },

  ask({ live }, options, { progress, nameOf }) {
    const planned = planLoad(live.lab.spec, options, nameOf);
    const plan = options.to === undefined ? planned : withServer(live, planned, options.to);
    const result = runLoad(live, plan, (sent) => progress(`request ${sent + 1} of ${plan.requests}`));
    return {
      result: { ...result, notes: [...live.lab.notes.lines] },
      isRefuted: result.verdict === "false",
      // Without an assertion, the run only lists its doubts.
      doubts: result.ok ? [] : result.doubts,
    };
  },
};
