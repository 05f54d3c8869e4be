import { expect, test } from "vitest";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { LOAD } from "../../../src/questions/load/question.ts";
import { answer } from "../../../src/questions/question.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { load } from "../../support/labs.ts";
import { HOME } from "./runs.ts";

test.each([
  ["pc$ curl -sSk https://10.5.0.11/\n[0]", "true"],
  ["pc$ ip route | grep -c 10.99\n1", "true"],
  ["web$ ip route add 10.99.0.0/24 via 10.98.0.1\n[0]", "undecided"],
  ["web$ echo 1 >/proc/sys/net/ipv4/no_such_key\n[0]", "undecided"],
  ["web$ curl -sS 10.5.0.11:81 && iptables -A INPUT -j DROP\n[0]", "undecided"],
])("after the failed line `%s`, a load's verdict is %s", (line, verdict) => {
  const run = new LabFileRun(load(HOME, "web$ whoami --port 80 & sleep 1", line), UNRECORDED);
  run.run();
  const result = answer(LOAD, run, { url: "10.5.0.11", from: "pc", duration: "1s", maxFailed: 0 });
  expect(result.verdict).toBe(verdict);
  expect(result.notes.join().includes("the load does not depend on it")).toBe(verdict === "true");
});
