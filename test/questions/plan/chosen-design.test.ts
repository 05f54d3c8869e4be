/** What the search for a plan concludes from the layout of its design. The designer and the trials are stubs. */
import { afterEach, expect, test, vi } from "vitest";
import type { Layout, Transport } from "../../../src/check/deployment/deployment.ts";
import { Designer } from "../../../src/questions/plan/designs.ts";
import { presentLayout } from "../../../src/questions/plan/layouts.ts";
import { searchPlan } from "../../../src/questions/plan/search.ts";
import type { Examination } from "../../../src/questions/repair/goal.ts";
import { Search } from "../../../src/questions/repair/search.ts";
import { moveOf } from "../repair/moves.ts";
import { findingOf, LINK, outcomeOf, surveyOf } from "./answers.ts";
import { start, stubCluster } from "./two-sites.ts";

const VXLAN: Transport = { protocol: "vxlan", port: 4789 };
const WIREGUARD: Transport = { protocol: "wireguard", port: 51820 };
const problem = { ...start({}), corrections: [moveOf([])] };
const survey = surveyOf({ findings: [findingOf("node-address", "b", {}, LINK)] });

afterEach(() => void vi.restoreAllMocks());

test.each<[string, Transport, Partial<Layout>, boolean, boolean]>([
  ["another port", VXLAN, { transport: { ...VXLAN, port: 7789 } }, true, false],
  ["a switch to WireGuard", VXLAN, { transport: WIREGUARD }, true, true],
  ["the present WireGuard", WIREGUARD, {}, false, false],
  ["a new tunnel", VXLAN, { newTunnel: {} as never }, false, true],
])("the second design works, with %s", (_, transport, keys, replaces, addsTunnel) => {
  const deployment = stubCluster({ cluster: { transports: [transport] } });
  const designs = [{}, keys].map((one) => ({
    layout: { ...presentLayout(deployment), ...one },
    repairs: [{ code: "firewall", machine: "a", message: "Closed", changes: [] }],
    closings: [],
  }));
  const replacements: boolean[] = [];
  vi.spyOn(Designer.prototype, "designs").mockReturnValue(designs as never);
  vi.spyOn(Search.prototype, "repair").mockImplementation(function (this: Search<Examination>, candidates) {
    for (const moves of candidates.designs) {
      replacements.push(candidates.isReplacement!());
      if (replacements.length === 2) this.outcomes.add(outcomeOf({ moves }));
    }
  });
  const found = searchPlan(problem.loaded, problem.lab, survey, { ...problem, deployment }, () => {});
  expect([found, replacements]).toMatchObject([{ status: "verified", addsTunnel }, [false, replaces]]);
});
