/** The check of the dumps of a cluster. */

import { expect, test } from "vitest";
import { checkCluster } from "../../../src/check/kubernetes/check.ts";
import { assumptionsOf } from "../../../src/check/verdict/assumptions.ts";
import { distinct } from "../../../src/util/group-by.ts";
import { changed, dumpsOf, paused, startDumps, withSection } from "../labs.ts";
import { check, inspected, matching, remarks, start } from "./two-sites.ts";

const [first, second] = dumpsOf(start(), "n1", "n2");

test("a UDP flow must lead to an endpoint, and a node needs the rules and the default route of the other", () => {
  const flows = [
    "10.96.0.10 53 10.244.0.254",
    "10.96.0.10 53 10.244.0.2",
    "10.96.0.10 54 10.244.0.9",
    "8.8.8.8 53 8.8.8.8",
  ];
  const { lab } = startDumps([first, withSection(second, "udp-conntrack", flows.join("\n"))]);
  expect(changed(lab, "n2$ iptables -t nat -F", () => inspected(lab))).toEqual(
    matching([/^services n2: no Service works/]),
  );
  expect(assumptionsOf(lab)).toMatchObject([{ what: expect.stringContaining("(192.168.1.1, 192.168.2.1)") }]);
  expect(changed(lab, "n2$ ip route del default", () => inspected(lab))).toEqual(
    matching([
      /^tables n2: a UDP flow -> .*10.96.0.10/,
      /^services n2: no route leads to 10.96.*\[no-route on n2]/,
    ]),
  );
});

const { lab: dumped } = paused(startDumps([first, second]));
const checked = (lines: string[], family?: 6) =>
  changed(dumped, lines, () => checkCluster(dumped, dumped.orchestrators.nodes(), family));

test.each<[string, string[], string[]]>([
  ["no change", [], []],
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

test("only IPv4 is checked", () => {
  expect(remarks(checked([], 6))).toEqual(["doubt: pods and Services were checked over IPv4 only"]);
});

test("a node without its rules is not probed", () => {
  const result = check(
    startDumps([withSection(first, "xfrm", null), withSection(second, "iptables", null)]).lab,
  );
  expect(remarks(result)[0]).toMatch(/^doubt: n2 was not checked/);
  expect(result).toMatchObject({
    cleared: { overlay: "part", tables: "part", subnets: "part" },
    workload: { isComplete: false },
  });
  expect(result.unprobed).toContain("n2");
});
