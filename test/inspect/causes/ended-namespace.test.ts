/** The namespace that dropped a packet has ended before the diagnosis, as that of `docker run --rm` does. */

import { expect, test } from "vitest";
import { firewallFault } from "../../../src/inspect/causes/firewall.ts";
import { morePorts } from "../../../src/inspect/causes/nat.ts";
import { openPorts } from "../../../src/inspect/causes/no-listener.ts";
import { DETECTORS } from "../../../src/inspect/diagnosis/diagnoser.ts";
import type { Failure } from "../../../src/inspect/failure/failure.ts";
import { startLab, type } from "../../support/labs.ts";
import { curl, failureOf, nodesAt, PAIR } from "../cause-table.ts";
import { bridge, tenant, within } from "./scene.ts";

const live = startLab(
  PAIR,
  bridge("b"),
  tenant("b"),
  within("web", "b$ iptables -t nat -A PREROUTING -p tcp -j REDIRECT --to-ports 81"),
);
const failure = { ...failureOf(live, curl("172.17.0.2", "b")), ns: undefined, dev: undefined };
type(live, "b$ ip netns del web");

const messagesFor = (reason: Failure["reason"]): string[] =>
  DETECTORS.flatMap((detect) => detect({ ...failure, reason })?.message ?? []);

test.each<Failure["reason"]>([
  "",
  "IP_NOROUTE",
  "IP_NOT_FORWARDING",
  "IP_RPFILTER",
  "IP_MARTIAN",
  "IPVS_DEST_GONE",
  "MTU",
  "NEIGH_FAILED",
  "OTHERHOST",
  "TUNNEL_NONE",
  "VXLAN_UNKNOWN_VNI",
  "XFRM_POLICY",
  "XFRM_STATE",
])("no detector explains %j without the namespace", (reason) => {
  expect(messagesFor(reason)).toEqual([]);
});

test.each<[Failure["reason"], string]>([
  ["NO_SOCKET", "Nothing listens on 81/tcp of b/web"],
  ["BAD_CSUM", "Packets that leave web of b reach b with a wrong checksum"],
])("the packet alone explains %s", (reason, message) => {
  expect(messagesFor(reason)).toEqual([message]);
});

test("a firewall whose rule is unknown has no remedy and no doubt", () => {
  const nodes = nodesAt(live, { b: "10.1.0.20" });
  expect(firewallFault({ ...failure, nodes, reason: "NETFILTER_DROP", isProbe: true })).toMatchObject({
    drop: "81/tcp",
    doubt: undefined,
    remedies: [],
  });
});

test("it has no ports to list or to add", () => {
  expect([openPorts(failure), morePorts(failure)]).toEqual([[], []]);
});
