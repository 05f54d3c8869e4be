/** Plans, requests and results of loads as plain data, for the tests that need no traffic. */
import type { Cause } from "../../../src/inspect/types.ts";
import type { Conditions } from "../../../src/questions/conditions/types.ts";
import { Request } from "../../../src/questions/load/client.ts";
import type { LoadRun } from "../../../src/questions/load/comparison.ts";
import { LOAD_OPTIONS, type LoadPlan, planLoad } from "../../../src/questions/load/plan.ts";
import type { Exhaustion, LoadEvent, Outage } from "../../../src/questions/load/types.ts";
import { checkOptions, type Given } from "../../../src/questions/options.ts";
import { load } from "../../support/labs.ts";

export const HOME = `
segments: { lan: { subnet: 10.5.0.0/24 }, home: { subnet: 192.168.1.0/24 } }
machines:
  web: { lan: 10.5.0.11 }
  gw: { home: 192.168.1.1, lan: 10.5.0.2, nat: linux }
  pc: { home: 192.168.1.9 }`;
export const HOME_SPEC = load(HOME).spec;

export const planOf = (given: Given = {}, spec = HOME_SPEC): LoadPlan =>
  planLoad(
    spec,
    checkOptions(LOAD_OPTIONS, {
      from: "pc",
      ...("to" in given ? {} : { url: "http://10.5.0.11/" }),
      ...given,
    }),
  );

export const cause = (code: Cause["code"], message = "It fails", machine = "web"): Cause => ({
  code,
  machine,
  message,
  evidence: [],
  certainty: "suspected",
});

/** A successful request, one of one per second. */
export const request = (index: number, fields: Partial<Request> = {}): Request =>
  Object.assign(new Request(index, index * 1e9), { endNs: index * 1e9 + 1e6, failure: null }, fields);

/** All requests between two seconds of the load of {@link runOf} are refused. */
export function outage(startSec: number, endSec: number, fields: Partial<Outage> = {}): Outage {
  const failed = Math.round(10 * (endSec - startSec));
  return {
    startMs: 1000 * startSec,
    endMs: 1000 * endSec,
    sent: failed,
    failed,
    recovered: endSec <= 55,
    kinds: { refused: failed },
    causes: [],
    ...fields,
  };
}

export const event = (kind: LoadEvent["kind"], fields: Partial<LoadEvent> = {}): LoadEvent => ({
  kind,
  atMs: 0,
  source: "Swarm",
  subject: "x",
  machines: [],
  ...fields,
});

export const EXHAUSTION: Exhaustion = {
  kind: "conntrack",
  at: "gw",
  place: "gw",
  setting: "max",
  limit: 200,
  atMs: 100_000,
};

export const CONDITIONS: Conditions = {
  profile: "docker-29",
  linux: "6.12",
  links: [],
  services: [],
  tasks: null,
  assumed: [],
  encryptionNs: null,
  assumedFree: [],
};

/** A load of 10 requests per second for 60 s. */
export function runOf(outages: readonly Outage[], fields: Partial<LoadRun> = {}): LoadRun {
  const counts = {
    sent: 600,
    failed: outages.reduce((sum, { failed }) => sum + failed, 0),
    requestMs: { p50: 1, p95: 2, p99: 3 },
    backends: [],
  };
  return {
    ...counts,
    outages,
    timeline: [{ startMs: 0, endMs: 60_000, ...counts }],
    ok: true,
    verdict: "true",
    violations: [],
    doubts: [],
    rate: 10,
    connections: 600,
    obstacles: [],
    exhaustions: [],
    seed: 1,
    conditions: CONDITIONS,
    events: [],
    wan: [],
    parameters: {},
    setUp: "",
    from: "pc/host",
    to: "http://10.5.0.11/",
    tcpRevision: 3,
    failure: null,
    ...fields,
  };
}
