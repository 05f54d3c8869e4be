/** What a further run of a plan repeats. */

import { expect, test } from "vitest";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import {
  altering,
  ipRoute,
  iptables,
  lastingUntil,
  run as program,
  type Step,
  step,
  sysctl,
} from "../../../src/inspect/fix/remedy.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { onlyFrom } from "../../../src/repair/design/host-rules.ts";
import { Journal } from "../../../src/repair/shell/journal.ts";
import { followersOf, repetitionOf } from "../../../src/repair/shell/repetition.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";

const of = (kind: Step["kind"], more: Partial<Step> = {}): Step => ({
  ...step(kind, "h", kind, "true")[0],
  ...more,
});
const LATER = [
  of("file"),
  of("daemon"),
  ...altering("a", [of("workload")]),
  ...altering("b", [of("workload")]),
];

test.each([
  ["a test", of("condition"), "check", 1],
  ["a test of a subject", lastingUntil(["b"], [of("condition")])[0], "check", 3],
  ["a test without an end", of("condition", { restsOn: [] }), "check", -1],
  ["a change with a test", of("workload", { present: "true" }), "ensure", 1],
  ["a change of a subject", altering("a", [of("workload")])[0], "ensure", 2],
  ["a restart", of("daemon"), "once", -1],
  ["a parameter", of("sysctl"), "ensure", -1],
  ["a rule", of("iptables"), "ensure", -1],
  ["an orchestrator's rule", of("iptables", { owner: "orchestrator" }), "ensure", 1],
  ["a route in a container", of("route", { netns: "/run/netns/a" }), "ensure", 1],
  ["a setting that no boot repeats", of("interface", { atBoot: [] }), "once", -1],
])("%s", (_, one, mode, until) => {
  const found = repetitionOf(one, LATER);
  expect([found.mode, LATER.indexOf(found.until!)]).toEqual([mode, until]);
});

test("a restart on the same machine follows a new file", () => {
  const later = [
    of("daemon"),
    of("file"),
    of("daemon", { machine: "other" }),
    of("interface"),
    of("workload"),
  ];
  expect(followersOf(of("file"), later)).toEqual(later.slice(0, 2));
});

const LAB = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { h: { lan: 10.1.0.1 } }
---
~~~console
h$ iptables -A INPUT -p udp -j DROP; iptables -A INPUT -p udp -j ACCEPT
~~~
`;

function start(steps: readonly Step[], isDisruptive = false) {
  const trial = new Trial(loadLabFile("lab.md", LAB));
  const sh = (line: string) => trial.run.live.shell("h", line).stdout;
  const journal = new Journal("plan", ["h"], isDisruptive);
  const [recorded] = journal.recorded([{ title: "", steps }]);
  const inquiry = journal.inquiry("h", { statements: [] }, { statements: [] });
  return {
    trial,
    sh,
    all: [inquiry, ...journal.opening().steps, ...recorded.steps],
    ending: journal.ending().steps,
  };
}

const ADMISSION = iptables("h", "filter", "-I INPUT 2 -p tcp -j ACCEPT");

test.each([
  [iptables("h", "filter", "-I INPUT -p udp -j ACCEPT"), "iptables -D INPUT 1", "iptables -S"],
  [iptables("h", "filter", "-D INPUT -p udp -j DROP"), "iptables -I INPUT -p udp -j DROP", "iptables -S"],
  [
    [{ ...ADMISSION[0], atBoot: ["iptables -A INPUT -p tcp -j ACCEPT"] }],
    "iptables -F",
    "iptables -S | grep tcp",
  ],
  [ipRoute("h", "add", "10.9.0.0/24", "via 10.1.0.2"), "ip route del 10.9.0.0/24", "ip route"],
  [
    step("interface", "h", "eth0", "ip addr add 10.8.0.1/24 dev eth0"),
    "ip addr del 10.8.0.1/24 dev eth0",
    "ip -br addr",
  ],
  [step("nft", "h", "t", "nft create table ip t"), "nft delete table ip t", "nft list tables"],
  [sysctl("h", "net.ipv4.ip_forward", 1), "sysctl net.ipv4.ip_forward=0", "sysctl net.ipv4.ip_forward"],
  [
    [...ADMISSION, ...step("daemon", "h", "d", "echo restart >>log")],
    "iptables -D INPUT 2; rm log",
    "cat log",
  ],
])("setting %# is made once, and again when it is gone", (steps, undo, listing) => {
  const { trial, sh, all } = start(steps);
  const run = () => trial.apply(all) ?? sh(listing);
  const before = sh(listing);
  expect(trial.apply(all)).toBeNull();
  const after = sh(listing);
  expect(after).not.toBe(before);
  expect(run()).toBe(after);
  sh(undo);
  expect(run()).toBe(after);
});

const typed = (kind: Step["kind"], line: string): Step[] => program(kind, "h", "filter", ...line.split(" "));

test.each([
  ["route", "ip route del 10.9.0.0/24"],
  ["route", "ip route del 10.9.0.0/24 dev gone"],
  ["route", "ip route del 10.9.0.0/24 table 7"],
  ["route", "ip route add 10.9.0.0/24 via 10.1.0.2 dev eth0"],
  ["route", "ip rule del priority 9"],
  ["route", "ip rule add priority 9 lookup 7"],
  ["iptables", "iptables -D INPUT -p udp -j DROP"],
  ["iptables", "iptables -N MINE"],
  ["ip6tables", "ip6tables -D INPUT -j DROP"],
  ["nft", "nft delete rule ip t c handle "],
  ["interface", "ip addr del 10.8.0.1/24 dev eth0"],
  ["interface", "ip addr add 10.8.0.1/24 dev eth0"],
  ["interface", "tc qdisc del dev eth0 root"],
  ["entry", "ip neigh del 10.1.0.9 dev eth0"],
  ["entry", "conntrack -D -p udp"],
  ["ipsec", "ip xfrm policy delete src 10.1.0.1 dst 10.1.0.2 dir out"],
  ["ipvs", "ipvsadm -D -f 7"],
] as const)("a step of the kind %s passes if its result is already there: %s", (kind, line) => {
  const { trial, sh, all } = start(typed(kind, line));
  expect(sh(`${line}; ${line} || echo refused`)).toBe("refused\n");
  expect([trial.apply(all), trial.apply(all)]).toEqual([null, null]);
});

test.each([
  ["route", "ip route add 10.1.0.0/24 via 10.1.0.2", "File exists"],
  ["route", "ip route replace 10.9.0.0/24 dev gone", "Cannot find device"],
  ["route", "ip route del nonsense", "nonsense"],
  ["iptables", "iptables -A GONE -j DROP", "No chain"],
] as const)("a step of the kind %s fails for any other error: %s", (kind, line, error) => {
  const { trial, all } = start(typed(kind, line));
  expect(trial.apply(all)!.split("failed on h")[1]).toContain(error);
});

test.each([1, 2, 3])(
  "rule %i of a group returns before an earlier test needs it, and none is doubled",
  (number) => {
    const listing = "iptables -t mangle -S INPUT";
    const peers = ["10.1.0.5", "10.1.0.9"].map((one) => parseIp4(one)!);
    const { trial, sh, all } = start([
      ...step(
        "condition",
        "h",
        "peers",
        `! ${listing} | grep -q DROP || [ $(${listing} | grep -c /32) = 2 ]`,
      ),
      ...onlyFrom("h", peers, [{ protocol: "udp", port: 51820 }]),
    ]);
    expect(trial.apply(all)).toBeNull();
    sh(`iptables -t mangle -D INPUT ${number}`);
    expect(trial.apply(all)).toBeNull();
    expect(sh(listing).match(/-j \w+/g)).toEqual(["-j ACCEPT", "-j ACCEPT", "-j DROP"]);
  },
);

test("a complete plan restarts nothing again, until the operator deletes its mark", () => {
  const { trial, sh, all, ending } = start(step("daemon", "h", "d", "echo restart >>log"), true);
  expect(trial.apply([...all, ...all, ...ending])).toBeNull();
  expect(trial.apply(all)).toContain("has already been applied");
  expect(sh("cat log")).toBe("restart\n");
  sh(sh(`${all[0].line} 2>&1`).split("run this on h: ")[1]);
  expect(trial.apply(all)).toBeNull();
  expect(sh("cat log")).toBe("restart\nrestart\n");
});
