/** The steps that a plan repeats at each boot, and those that it marks as never run on a real machine. */
import { expect, test } from "vitest";
import { type Step, type StepKind, step } from "../../../src/inspect/fix/remedy.ts";
import { completedPlan, remedyMove } from "../../../src/repair/plan/items.ts";
import { lastingChanges } from "../../../src/repair/shell/lasting.ts";
import { vpnChange } from "../../../src/repair/shell/wg-quick.ts";
import { start, stubCluster, TUNNEL } from "../design/two-sites.ts";
import { findingOf } from "../plan/answers.ts";

const { lab } = start({
  more: TUNNEL,
  commands: ["b$ echo >/usr/local/sbin/meshwire.sh", "c$ echo >/etc/systemd/system/meshwire2.service"],
});
const stepOf = (kind: StepKind, more: Partial<Step> = {}): Step => ({
  ...step(kind, "gw", "object", "run")[0],
  ...more,
});

test.each<[StepKind, Partial<Step>, string | undefined]>([
  ...(
    ["iptables", "ip6tables", "nft", "sysctl", "module", "route", "interface", "wireguard", "ipvs"] as const
  ).map((kind): [StepKind, object, string] => [kind, {}, "run"]),
  ["ufw", {}, undefined],
  ["route", { owner: "orchestrator" }, undefined],
  ["route", { netns: "/run/netns/a" }, undefined],
  ["route", { standIn: { line: "", note: "" } }, undefined],
  ["route", { atBoot: [] }, undefined],
  ["route", { atBoot: ["first", "second"] }, "first second"],
  ["route", { object: "net.bridge.x" }, "run"],
  ["sysctl", { object: "net.netfilter.x" }, "'modprobe nf_conntrack' run"],
  ["sysctl", { object: "net.ipv4.vs.x" }, "'modprobe ip_vs' run"],
])("at boot, a step of the kind %s with %j runs %s", (kind, more, lines) => {
  expect(lastingChanges(lab, [stepOf(kind, more)]).map(({ steps }) => steps[0].code!.statements[0])).toEqual(
    lines === undefined ? [] : [`at_boot After=network-online.target ${lines}`],
  );
});

test("the unit has a name that is free on all machines, and waits for their tunnels", () => {
  const [{ title, note, steps }] = lastingChanges(
    lab,
    ["c", "b"].map((machine) => stepOf("route", { machine })),
  );
  expect([title, note]).toEqual([
    "On b, c, repeat the plan's settings at each boot",
    "Reloading a firewall or the network can undo them: then run /usr/local/sbin/meshwire3.sh with sh.",
  ]);
  expect(steps.map(({ machine, code }) => `${machine} ${code!.statements}`)).toEqual([
    "c at_boot After=network-online.target run",
    "b at_boot 'After=network-online.target wg-quick@wg0.service' run",
  ]);
});

test("the unit also waits for the tunnel that the plan builds on its machine", () => {
  const peers = [{ name: "b", address: 1, port: 51821, isNode: true }];
  const tunnel = vpnChange({ device: "wg-mesh", peers, calls: [], hub: undefined }, 1420);
  const routes = ["c", "b"].map((machine) => stepOf("route", { machine }));
  const [{ steps }] = lastingChanges(lab, [...tunnel.steps, ...routes]);
  expect(steps.map(({ line }) => line.match(/wg-quick@[\w-]+/g))).toEqual([
    null,
    ["wg-quick@wg0", "wg-quick@wg-mesh"],
  ]);
});

const moveWith = (...kinds: StepKind[]) =>
  remedyMove(findingOf("mtu", "gw").cause, { steps: kinds.map((kind) => stepOf(kind)) });

test("each kind of step that no transcript has is named once", () => {
  const move = moveWith(
    "ip6tables",
    "nft",
    "nft",
    "firewalld",
    "route",
    "interface",
    "entry",
    "wireguard",
    "ipsec",
    "ipvs",
  );
  expect(completedPlan(lab, null, [move])[0].changes![0].unproven).toBe(
    "the rules for ip6tables, the rules for nftables, the rules for firewalld, changing the MTU or another setting of a NIC or bridge, replacing neighbour or conntrack entries, changing a WireGuard peer, changing IPsec, changing IPVS",
  );
});

test("a plan starts with its safeguards, and its closed ports last too", () => {
  const deployment = stubCluster({
    cluster: { unproven: "all", safeguards: ({ length }) => [{ title: `Save for ${length}`, steps: [] }] },
  });
  const closings = [{ title: "Close", steps: [stepOf("iptables")] }];
  const moves = completedPlan(lab, deployment, [moveWith("file"), { ...moveWith("file"), closings }]);
  expect(moves.map(({ changes }) => changes!.map(({ title, unproven }) => `${title} (${unproven})`))).toEqual(
    [
      ["Save for 2 (all)", "On gw, edit object (all)"],
      ["On gw, edit object (all)", "Close (all)", "On gw, repeat the plan's settings at each boot (all)"],
    ],
  );
});
