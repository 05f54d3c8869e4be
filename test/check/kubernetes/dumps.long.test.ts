/** The check of the dumps of a cluster. */

import { expect, test } from "vitest";
import { checkCluster } from "../../../src/check/kubernetes/check.ts";
import { assumptionsOf } from "../../../src/check/verdict/assumptions.ts";
import { listen } from "../../../src/search/exchange/exchange.ts";
import { distinct } from "../../../src/util/group-by.ts";
import { changed, dumpsOf, hostOf, ip, paused, startDumps, withFields } from "../../support/labs.ts";
import { frontend, inspectionOf, matching, remarks, start, stateOf } from "./two-sites.ts";

const { lab: dumped } = paused(startDumps(dumpsOf(start(), "n1", "n2")));
const checked = (lines: string[], family?: 6) =>
  changed(dumped, lines, () => checkCluster(dumped, dumped.orchestrators.nodes(), family));

test.each<[string, string[], string[]]>([
  [
    "no rules of kube-proxy",
    ["n1", "n2"].map((name) => `${name}$ iptables -t nat -F`),
    ["doubt: no node has rules of kube-proxy, so no Service was checked"],
  ],
  [
    "a network policy",
    [
      "n2$ iptables -N KUBE-POD-FW-A; iptables -A KUBE-POD-FW-A -j DROP; iptables -I FORWARD -i flannel.1 -j KUBE-POD-FW-A",
    ],
    ["doubt: network policies drop some probes, so the paths behind them were not checked"],
  ],
  [
    "an FDB entry with another address",
    [
      `n2$ bridge fdb replace $(bridge fdb show dev flannel.1 | cut -d' ' -f1) dev flannel.1 dst 192.168.1.77`,
    ],
    [
      "tables n2: overlay-state on n2",
      "overlay n1 -> n2: overlay-state on n2",
      "overlay n2 -> n1: overlay-state on n2",
      "full-size n1 -> n2: overlay-state on n2",
    ],
  ],
  [
    "an endpoint whose pod is gone",
    [
      `n2$ iptables -t nat -S | grep 'DNAT.*10.244.1.2:80' | while read a chain rest; do iptables -t nat -R $chain 2 -p tcp -j DNAT --to 10.244.1.9:80; done`,
    ],
    [
      "workloads n2: no-backend on n2; restart kube-proxy on n2 (in k3s, the k3s service); pods keep running",
      "tables n2: no-backend on n2; restart kube-proxy on n2 (in k3s, the k3s service); pods keep running",
      "doubt: the nodes disagree about the endpoints of the Service default/web",
    ],
  ],
])("the check after %s", (_, lines, expected) => {
  const { findings, ...rest } = checked(lines);
  const texts = findings.map(
    ({ duty, ends, cause, advice }) =>
      `${duty} ${ends.join(" -> ")}: ${cause.code} on ${cause.machine}${advice ? `; ${advice}` : ""}`,
  );
  expect([...distinct(texts), ...remarks({ ...rest, findings: [] })]).toEqual(expected);
});

test("the router between the nodes is an assumption", () => {
  expect(assumptionsOf(dumped)).toMatchObject([
    { what: expect.stringContaining("(192.168.1.1, 192.168.2.1)") },
  ]);
});

test.each([
  ["10.96.0.10 53 10.244.0.2", [/^tables n2: a UDP flow -> 10.96.0.10:53\/udp /]],
  ["10.96.0.10 53 10.244.0.254", []],
  ["10.96.0.10 54 10.244.0.9", []],
  ["8.8.8.8 53 8.8.8.8", []],
])("the UDP flow %s must lead to an endpoint", (text, expected) => {
  const cluster = stateOf(dumped);
  const [host] = cluster.nodes[1].dump!.namespaces;
  const sections = new Map(host.sections).set("udp-conntrack", { ...host.sections.get("addr")!, text });
  expect(withFields(host, { sections }, () => remarks(inspectionOf(cluster)))).toEqual(matching(expected));
});

test("only IPv4 is checked", () => {
  expect(remarks(checked([], 6))).toEqual(["doubt: pods and Services were checked over IPv4 only"]);
});

test("a node without its rules is not probed", () => {
  const without = <T>(name: string, sections: string[], work: () => T): T => {
    const [host] = stateOf(dumped).node(name)!.dump!.namespaces;
    return withFields(host, { missing: new Map(sections.map((one) => [one, "it failed"])) }, work);
  };
  const result = without("n1", ["xfrm", "ipvs"], () => without("n2", ["iptables"], () => checked([])));
  expect(remarks(result)).toEqual([
    "doubt: n2 was not checked: its dump lacks its iptables rules (it failed)",
  ]);
  expect(result.workload!.publishedPorts.map(({ to }) => to)).toEqual(["n1"]);
  expect(result).toMatchObject({
    cleared: { overlay: "part", tables: "part", subnets: "part" },
    workload: { isComplete: false },
  });
  expect(result.unprobed).toEqual(["n2"]);
});

test.each([
  [10250, ["workloads n2: 10.96.0.1:443/tcp leads to 192.168.1.11:7443 [no-listener on n1]"]],
  [10251, []],
])("only the socket of a daemon shows that the API server should listen: port %i", (port, expected) => {
  const frontends = [frontend("10.96.0.1:443", ["192.168.1.11:7443"], { service: "default/kubernetes" })];
  changed(dumped, [], () => {
    listen(hostOf(dumped, "n2"), "tcp", port);
    expect(remarks(inspectionOf(stateOf(dumped, { n2: { frontends } })))).toEqual(expected);
  });
});

test("a dump without sockets or flows leaves its endpoints open", () => {
  const frontends = [frontend("10.96.0.7:80", ["192.168.2.12:81"], { protocol: 17 })];
  const cluster = stateOf(dumped, { n2: { frontends } });
  const result = withFields(cluster.nodes[1].dump!.namespaces[0], { sections: new Map() }, () =>
    inspectionOf(cluster),
  );
  expect(remarks(result)).toEqual(
    matching([
      /^doubt: the dump does not show whether n2.* listens on 81\/udp$/,
      /^warning: stale UDP flows were not checked/,
    ]),
  );
  expect(result.cleared).toEqual({ services: "part" });
});

test.each([
  ["192.168.2.77", false, [/^overlay n2: it does not receive the packets for 192.168.2.77/], []],
  [
    "203.0.113.12",
    true,
    [/^doubt: other nodes call n2 at 203.0.113.12/, /^doubt: n1 is known only by the private address/],
    ["n2"],
  ],
])("the address %s of a node explains its lost probes", (address, isTranslated, expected, unprobed) => {
  const [n1, n2] = dumped.orchestrators.nodes();
  const result = changed(dumped, "n2$ iptables -I INPUT -p udp -j DROP", () =>
    checkCluster(dumped, [n1, { ...n2, dataPath: ip(address), isTranslated }]),
  );
  expect([remarks(result).filter((one) => !one.startsWith("tables")), result.unprobed]).toEqual([
    matching(expected),
    unprobed,
  ]);
});
