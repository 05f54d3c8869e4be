/** The order and the extent of a search, with a prober that sends nothing. */

import { expect, test } from "vitest";
import { explore, type Task, usedPorts } from "../../../src/inspect/reach/explore.ts";
import type { PacketClass } from "../../../src/inspect/reach/packet-class.ts";
import type { Probed, Prober } from "../../../src/inspect/reach/prober.ts";
import type { ReachVerdict } from "../../../src/inspect/reach/types.ts";
import { type Box, PORT, portTexts, type Ranges, SOURCE_PORT } from "../../../src/lab/rules/ranges.ts";
import { startLab } from "../../check/labs.ts";
import { datagram, edge } from "../cause-table.ts";
import { addresses, box, outcome } from "./rows.ts";

const { lab } = startLab(
  edge("nat: { like: home, ports: keep }"),
  "c$ nc -l 1001 & nc -ul 1003 & iptables -t nat -A POSTROUTING -p udp -j MASQUERADE --to-ports 1007",
  "c$ iptables -P INPUT DROP",
  datagram("-p 1005 10.1.0.10 999", "c"),
  "a$ ipvsadm -A -u 10.1.0.10:99; ipvsadm -a -u 10.1.0.10:99 -r 10.1.0.30 -g",
  datagram("-p 1009 10.1.0.10 99"),
  datagram("-p 2001 203.0.113.20 2003"),
);

/** Each pair of ports is a class of its own. */
const proberWith = (...verdicts: ReachVerdict[]): Prober =>
  ({
    lab,
    isServed: true,
    watcher: { rules: null, end() {} },
    probe(_: number, packets: PacketClass): Probed {
      for (const variable of [SOURCE_PORT, PORT]) packets.pin(variable);
      return { outcomes: verdicts.map((one) => outcome(one)), approximate: [], bypassed: null };
    },
  }) as unknown as Prober;
const between = (sourcePorts: string, ports: string): Box => box("10.0.0.2", ports, "10.0.0.1", sourcePorts);
const task = (packets: Box, more: Partial<Task> = {}): Task => ({
  protocol: "tcp",
  box: packets,
  entries: [],
  ...more,
});
const probed = (prober: Prober, tasks: Task[], urgent: Box[] = []): string[] =>
  explore(prober, tasks, undefined, urgent, []).classes.map(
    ({ box }) => `${box[SOURCE_PORT][0]}>${box[PORT][0]}`,
  );

test("probes avoid the ports of sockets, connections and mappings", () => {
  expect(portTexts(usedPorts(lab))).toEqual(["1001", "1003", "1005", "1007", "1009", "2001", "2003"]);
});

test.each<[ReachVerdict[], Ranges | undefined, string]>([
  [["open"], undefined, "1>8 1>9 2>8 2>9 3>8 3>9"],
  [["open"], [2, 3], "1>8 1>9"],
  [["open"], [3, 3], "1>8 1>9 2>8 2>9"],
  [["open"], [1, 3], "1>8 1>9 2>8 2>9 3>8 3>9"],
  [["dropped", "unanswered"], [2, 3], "1>8 1>9"],
  [["closed"], [2, 3], "1>8 1>9 2>8 2>9 3>8 3>9"],
])("ports that are %j, with the fallback source ports %j, get the probes %s", (verdicts, fallbackPorts, expected) => {
  const tasks = [task(between("1-3", "8-9"), { fallbackPorts })];
  expect(
    probed(proberWith(...verdicts), tasks)
      .sort()
      .join(" "),
  ).toBe(expected);
});

test("an open port does not spare its neighbour the fallback source ports", () => {
  const [open, closed] = [proberWith("open"), proberWith("closed")];
  const probe: Prober["probe"] = (...args) => (args[1].point[PORT] === 8 ? open : closed).probe(...args);
  const tasks = [task(between("1-2", "8-9"), { fallbackPorts: [2, 2] })];
  expect(probed(Object.assign(proberWith(), { probe }), tasks).sort()).toEqual(["1>8", "1>9", "2>9"]);
});

test("urgent packets come first, and other tasks keep their order", () => {
  const tasks = ["5", "6", "7-9"].map((ports) => task(between("1", ports)));
  const urgent = ["9", "7-8"].map((ports) => between("1", ports));
  expect(probed(proberWith("closed"), tasks, urgent)).toEqual(["1>9", "1>7", "1>8", "1>5", "1>6"]);
});

test("a search that is stopped at its second report lists the rest under the dialled address", () => {
  const reports: number[] = [];
  const tasks = [task(between("900", "1-200"), { dialled: addresses("192.0.2.8") })];
  const { classes, ...rest } = explore(
    proberWith("closed"),
    tasks,
    (count) => reports.push(count) < 2,
    [],
    [],
  );
  expect([reports, rest]).toEqual([[63, 127], { isComplete: false, shadowed: [] }]);
  expect(classes.slice(127)).toEqual([
    {
      protocol: "tcp",
      box: box("192.0.2.8", "128-200", "10.0.0.1", "900"),
      facts: { outcomes: [], approximate: ["unexplored"], bypassed: null },
      isServed: false,
    },
  ]);
});
