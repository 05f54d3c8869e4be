/** `collect --probe` on emulated clusters, whose routers are not dumped. */
import { expect, test } from "vitest";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { answer } from "../../../src/questions/question.ts";
import { subjectOf } from "../../../src/questions/start.ts";
import { natSource, start } from "../../lab/import/behind-nat.ts";
import { type ClusterOptions, startCluster } from "../../support/cluster.ts";
import { withFurther } from "../../support/sample.ts";
import { checkDumps, PROBE_SCRIPT, probeNodes } from "./probed.ts";

const cluster = (command: string, options: ClusterOptions = {}) =>
  startCluster({ sites: 2, commands: command.split("\n"), ...options });

const AFTER_16_KB = "-m connbytes --connbytes 16000 --connbytes-dir both --connbytes-mode bytes";

test.each(
  withFurther(
    [
      [
        /^node-address: n2 .*192.168.2.50/,
        () =>
          cluster(
            "n2$ ip addr add 192.168.2.50/24 dev eth0; ip route replace default via 192.168.2.1 src 192.168.2.50",
          ),
      ],
      [
        /^node-address: .* from n2 to n1 the source 192.168.1.1/,
        () => cluster("router$ iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE"),
      ],
      [
        /^node-address: b1 advertises 10.2.0.11/,
        () => start(loadLabFile("lab.md", natSource({ isSwarm: true, isPrivate: true }))),
      ],
      [
        /^firewall: .* 51820\/udp/,
        () =>
          cluster("router$ iptables -A FORWARD -p udp -j DROP", {
            orchestrator: "kubernetes",
            settings: { kubernetes: { flannel: "wireguard" } },
          }),
      ],
      [
        /^loss: .* a part of 4789\/udp/,
        () => cluster(`router$ iptables -A FORWARD -p udp --dport 4789 ${AFTER_16_KB} -j DROP`),
      ],
    ],
    [
      [
        /^no-neighbour: n2 .* 192.168.2.77/,
        () => cluster("n2$ ip route replace default via 192.168.2.77\nlab$ wait 4s"),
      ],
      [
        /^loss: .* a part of (a burst of )?4789\/udp/,
        () =>
          cluster(
            "router$ iptables -A FORWARD -p udp -m limit --limit 50/s --limit-burst 50 -j ACCEPT\nrouter$ iptables -A FORWARD -p udp -j DROP",
          ),
      ],
    ],
  ),
)("the one cause is %s", (cause, build) => {
  expect(checkDumps(probeNodes(build())).causes).toEqual([expect.stringMatching(cause)]);
});

test.each([
  "n2$ iptables -N slow; iptables -A slow -m limit --limit 50/s -j RETURN; iptables -A slow -j DROP; iptables -A INPUT -p udp --dport 4789 -j slow",
  "n1$ iptables -A INPUT -p tcp --dport 2377 -j DROP\nlab$ wait 60s",
])("failed probes do not spoil the plan for %j", (command) => {
  const loaded = loadDumps(probeNodes(cluster(command)), null);
  expect(answer(CHECK, subjectOf(loaded, { err() {}, progress() {} }), {})).toMatchObject({
    reasons: [{ code: "firewall" }],
    plan: { status: "verified" },
  });
});

test("a node that cuts its own flows is not reported as a fault outside the dumps", () => {
  const live = cluster(`n2$ iptables -A INPUT -p udp --dport 4789 ${AFTER_16_KB} -j DROP`);
  const { verdict, causes } = checkDumps(probeNodes(live));
  expect(verdict).toBe("false");
  expect(causes).toEqual([expect.stringMatching(/^firewall: .*n2.*connbytes/)]);
});

test("a router that changes only the source ports of gossip is no fault", () => {
  const rule = "udp dport 7946 udp sport set 40000";
  const live = cluster(
    `router$ nft 'add table ip t; add chain ip t c { type filter hook forward priority 0; }; add rule ip t c ${rule}'`,
  );
  expect(probeNodes(live).flatMap(({ text }) => text.match(/(?<=^probe gossip .* )udp.*/gm))).toEqual([
    "udp 7946 1 1",
    "udp 7946 1 1",
  ]);
});

test.each([
  "iptables -A INPUT -p icmp -m limit --limit 20/s -j ACCEPT; iptables -A INPUT -p icmp -j DROP",
  "nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c icmp type echo-request limit rate over 20/second drop'",
])("a node's own limit on pings is no loss of the network: %s", (rules) => {
  expect(checkDumps(probeNodes(cluster(`n2$ ${rules}`, { orchestrator: "kubernetes" }))).causes).toEqual([]);
});

test("missing tools leave their probes untested", () => {
  const script = PROBE_SCRIPT.replace(/ (ping -n|tcpdump -p)/g, " no-$1");
  expect(checkDumps(probeNodes(cluster("n1$ true"), script))).toMatchObject({
    verdict: "true",
    observed: {
      untested: [
        { traffic: "full-size packets", tool: "ping" },
        { traffic: "UDP gossip", tool: "tcpdump" },
      ],
    },
  });
});

test("a path MTU that a node has learned is no black hole", () => {
  const live = cluster("n1$ ip route add 192.168.2.12 via 192.168.1.1 mtu 1400");
  for (const _run of ["learns it", "finds it in the cache"])
    expect(probeNodes(live)[0].text.match(/(?<=full-size \S+ingress_sbox \S+ ).*/g)).toEqual([
      "icmp 1350 21 21",
    ]);
});
