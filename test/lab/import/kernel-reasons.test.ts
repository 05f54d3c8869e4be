import { expect, test } from "vitest";
import { loadRuleFiles } from "../../../src/lab/file/rule-host.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { reach } from "../../../src/lab/reach/reach.ts";

test("a rule that the kernel rejects is reported with the reason from its log", () => {
  const text = "*filter\n:INPUT DROP [0:0]\n-A FORWARD -p tcp -j TCPMSS --set-mss 1300\nCOMMIT\n";
  const [file] = loadRuleFiles([{ name: "rules.v4", text }], null);
  const { lab } = new LabFileRun(file, { traces: false, recordRun: false }).live;
  const result = reach(lab, { from: "outside", onlyOpen: "none" });
  expect(JSON.stringify(result)).toContain("Only works on TCP SYN packets");
});
