/** A filter table that accepts translated connections shows that its listing lacks the nat table. */
import { expect, test } from "vitest";
import { loadRuleFiles } from "../../../src/lab/file/rule-host.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";

test.each([
  ["DNAT", ["rules.v4 accepts forwarded connections, but lacks the nat table"]],
  ["ESTABLISHED", []],
])("the doubts about a rule for the state %s", (state, expected) => {
  const text = `*filter\n:INPUT ACCEPT [0:0]\n:FORWARD DROP [0:0]\n:OUTPUT ACCEPT [0:0]\n-A FORWARD -m state ! --state INVALID -m conntrack --ctstate ${state} -j ACCEPT\nCOMMIT\n`;
  const { lab } = new LabFileRun(loadRuleFiles([{ name: "rules.v4", text }], null)[0], UNRECORDED).live;
  expect(lab.doubts("delivered").map(({ what }) => what)).toEqual(expected);
});
