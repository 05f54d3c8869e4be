/** The choice among the diagnoses of a failed probe. */
import { expect, test } from "vitest";
import { faultOf } from "../../../src/questions/path/discovery.ts";

const OWN = { code: "firewall", message: "own" };
const VAGUE = { code: "unknown", message: "vague" };
const PROBED = { code: "loss", message: "probed" };

interface Case {
  readonly own?: object;
  readonly faults?: readonly object[];
  readonly sport?: number;
  readonly error?: string;
  readonly id?: number;
}

test.each<[Case, string]>([
  [{ own: OWN, faults: [PROBED] }, "own"],
  [{ own: { ...OWN, needsProbes: true }, faults: [PROBED] }, "probed"],
  [{ own: VAGUE, faults: [VAGUE, PROBED] }, "probed"],
  [{ own: VAGUE }, "vague"],
  [{ faults: [{ ...VAGUE, undecided: {} }] }, "vague"],
  [{ faults: [VAGUE] }, "It fails"],
  [{ sport: 0, error: "ENETUNREACH" }, "no route on app"],
  [{ sport: 0, error: "ENETUNREACH", id: 1 }, "It fails (ENETUNREACH)"],
  [{ error: "ENETUNREACH" }, "It fails (ENETUNREACH)"],
  [{ sport: 0, error: "EPERM" }, "It fails (EPERM)"],
])("%j gives `%s`", ({ own = null, faults = [], sport = 4000, error = null, id = 0 }, message) => {
  const connections = [
    { at: { machine: "srv" }, sport, fault: { message: "another machine" } },
    { at: { machine: "app" }, sport: 1, fault: { message: "another port" } },
    { at: { machine: "app" }, sport, fault: own },
  ];
  const observation = {
    connectionFault: (isOwn: (one: object) => boolean) => connections.find(isOwn)!.fault,
    unroutedFault: (machine: string) => ({ message: `no route on ${machine}` }),
    diagnose: (command: object) =>
      expect(command).toEqual({
        machine: "app",
        netns: "host",
        text: "",
        result: { stdout: "", stderr: "", text: "", status: 1, misuse: null, exited: false },
      }),
    probe: () => ({ faults }),
  };
  const prober = { from: { id, name: "host", kernel: { name: "app" } } };
  const probe = { client: { sport }, errors: { client: error }, target: {} };
  expect(faultOf(prober as never, observation as never, probe as never, "It fails")).toMatchObject({
    message,
    ...(message.startsWith("It fails") && { code: "unknown", machine: "app" }),
  });
});
