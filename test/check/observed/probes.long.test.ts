/** `check` on the dumps of two emulated nodes behind NAT, as collected and with edited probes. */
import { beforeAll, expect, test } from "vitest";
import { coverageText } from "../../../src/check/observed/wording.ts";
import { type DumpFile, loadDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { natSource, start } from "../../lab/import/behind-nat.ts";
import { checkDumps, probeNodes } from "./probed.ts";

let dumps: DumpFile[];
beforeAll(() => {
  dumps = probeNodes(start(loadLabFile("lab.md", natSource({ isSwarm: true }))));
});

const edited = (pattern: RegExp, replacement: string) =>
  dumps.map(({ name, text }) => ({ name, text: text.replace(pattern, replacement) }));

test("the loaded dumps have their gateways, and probes decide the path through them", () => {
  expect(loadDumps(dumps, null).spec.machines.map(({ name }) => name)).toContain("gateway-of-b1");
  const { verdict, observed } = checkDumps(dumps);
  expect([verdict, coverageText(observed!)]).toEqual(["true", null]);
});

test("a run without probes decides nothing", () => {
  const { verdict, observed } = checkDumps(edited(/^probe .*/gm, ""));
  expect(verdict).toBe("undecided");
  expect(coverageText(observed!)).toContain("untested: TCP and full-size packets between a1 and b1");
});

test("a probe that fails only in reality is a fault outside the dumps", () => {
  expect(checkDumps(edited(/tcp 2377 1 1/, "tcp 2377 1 0")).causes).toEqual([
    "firewall: The network outside the dumps blocks 2377/tcp from b1 to a1",
  ]);
});

test("a rule that real probes have passed is undecided", () => {
  const { verdict, doubts } = checkDumps(
    edited(/^.*-A FORWARD /m, "[0:0] -A INPUT -p udp -m udp --dport 4789 -j DROP\n$&"),
  );
  expect(verdict).toBe("undecided");
  expect(doubts.map(({ what }) => what).join()).toMatch(/but the lab loses them \(The firewall of/);
});

test("a loss without a known direction fails in both", () => {
  const { links } = checkDumps([edited(/tcp 9 6 6/, "tcp 9 6 1")[0], dumps[1]]);
  expect(links.map(({ from }) => from).sort()).toEqual(["a1", "b1"]);
});

test("a burst that loses pings is a limit on the rate", () => {
  expect(checkDumps(edited(/icmp 84 200 200/, "icmp 84 200 60")).causes).toEqual([
    expect.stringMatching(/^loss: .* burst of 4789.udp .*140 of 200/),
  ]);
});

test("a user who has probed is not told to probe", () => {
  expect(checkDumps(edited(/^probe .*/gm, "")).doubts.map(({ remedy }) => remedy)).toEqual([
    expect.stringMatching(/^add the dump/),
  ]);
});
