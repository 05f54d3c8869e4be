/** Every lab in `captures/problems/`: its form, its expected output, and the answers of `check` and `explain`. */
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { CHECK } from "../../src/questions/check.ts";
import { answer, type Subject } from "../../src/questions/question.ts";
import { EXPLAINED, explainProblem, PROBLEMS } from "../questions/explain/problems.ts";
import { subjectOfSource } from "../repair/plan/judge.ts";
import { oneOfEach, withFurther } from "../support/sample.ts";

const DIRECTORY = new URL("../../captures/problems/", import.meta.url);

const WORKS = "works";
const NO_CLUSTER = "no cluster";

/**
 * The answer before the section Fix, and the one at the end of the lab file if that is not `WORKS`. An answer is one of
 * the constants above, or the causes as `CODE on MACHINE`. The rows are model-labelled from the text of each lab.
 */
const ANSWERS: Readonly<Record<string, readonly [before: string, after?: string]>> = {
  "address-overlap": ["subnet-overlap on n1"],
  "addresses-run-out": ["no-backend on n1"],
  "asymmetric-route": ["rp-filter on n1"],
  "backup-uplink-unused": [NO_CLUSTER, NO_CLUSTER],
  "carrier-nat": ["nat-no-mapping on carrier"],
  "conntrack-full": ["conntrack-full on n1"],
  "cut-link-in-a-triangle": ["link-down on rb"],
  "data-port-of-the-hypervisor": ["firewall on fabric"],
  "encrypted-overlay-esp-closed": ["firewall on n2"],
  "docker-before-vpn": ["overlay-state on n2"],
  "forced-new-cluster": ["overlay-state on n1"],
  "learned-fdb-entry": ["overlay-state on n1"],
  // These three do not apply their fixes, or keep the broken network beside the new one.
  "encrypted-overlay-mixed-engines": ["overlay-state on n3", "overlay-state on n3"],
  "encrypted-overlay-over-ipv6": ["mtu on n1, mtu on n2", "mtu on n1, mtu on n2"],
  "encrypted-overlay-through-nat": ["node-address on n1", "node-address on n1"],
  "encrypted-overlay-other-port": ["firewall on n1, firewall on n2"],
  "firewall-script-after-upgrade": [NO_CLUSTER, NO_CLUSTER],
  "forward-policy-drop": ["firewall on n1"],
  "gateway-bridge-overlap": ["subnet-overlap on n1"],
  "gossip-port-closed": ["firewall on n2"],
  "idle-cloud-gateway": [NO_CLUSTER, NO_CLUSTER],
  "ingress-mtu": ["mtu on rw"],
  "ipsec-behind-nat": [NO_CLUSTER, NO_CLUSTER],
  "ipsec-equal-subnets": [NO_CLUSTER, NO_CLUSTER],
  "ipv6-client-hidden": [NO_CLUSTER, NO_CLUSTER],
  "ipvs-behind-ipsec": [NO_CLUSTER, NO_CLUSTER],
  "ipvs-failover": [NO_CLUSTER, NO_CLUSTER],
  "kube-bridge-netfilter": ["bridge-netfilter on n1"],
  // Nodes that share a mistake are one cause, which names one of them.
  "kube-nodes-behind-nat": ["node-address on n2"],
  "kube-stale-udp-flow": ["nat-no-mapping on n1"],
  "kube-vpn-restart": ["overlay-state on n2"],
  "kube-vxlan-dropped": ["firewall on fabric"],
  "masquerade-before-ipsec": [NO_CLUSTER, NO_CLUSTER],
  // The fix leaves the ingress network and the old overlay at their MTU.
  "mtu-black-hole": ["mtu on rw", "mtu on rw"],
  "nat-between-sites": ["node-address on worker"],
  "neighbour-discovery-blocked": [NO_CLUSTER, NO_CLUSTER],
  "open-over-ipv6": [NO_CLUSTER, NO_CLUSTER],
  "ports-lost-by-an-update": ["no-backend on n1"],
  "same-subnet-in-two-sites": [NO_CLUSTER, NO_CLUSTER],
  "snat-ports-exhausted": [NO_CLUSTER, NO_CLUSTER],
  "stateful-firewall": ["firewall on fw"],
  "tunnel-masqueraded-twice": [NO_CLUSTER, NO_CLUSTER],
  "vlan-missing-on-trunk": [NO_CLUSTER, NO_CLUSTER],
  "two-clouds": ["node-address on n2"],
  // The fix leaves the ingress network at its MTU, which the tunnel exceeds.
  "two-clouds-encrypted": ["node-address on n1", "mtu on n1"],
  "two-nodes-one-address": ["overlay-state on n2"],
  "udp-sender-invisible": ["nat-no-mapping on n1"],
  "udp-session-of-a-dead-task": ["no-backend on n1"],
  "vmware-checksum-offload": ["bad-checksum on n1, bad-checksum on n2"],
  "vxlan-port-closed": ["firewall on n2"],
  "vxlan-through-snat": ["node-address on r"],
  "wrong-advertise-address": ["node-address on n1"],

  // Textbook cases on plain Linux hosts.
  "asymmetric-firewalls": [NO_CLUSTER, NO_CLUSTER],
  "docker-stops-forwarding": [NO_CLUSTER, NO_CLUSTER],
  "docker-user-port": [NO_CLUSTER, NO_CLUSTER],
  "double-nat": [NO_CLUSTER, NO_CLUSTER],
  "ftp-through-nat": [NO_CLUSTER, NO_CLUSTER],
  "gap-in-a-boot": [NO_CLUSTER, NO_CLUSTER],
  "lvs-dr-arp": [NO_CLUSTER, NO_CLUSTER],
  "lvs-dr-without-vip": [NO_CLUSTER, NO_CLUSTER],
  "lvs-fwmark": [NO_CLUSTER, NO_CLUSTER],
  "lvs-nat-same-subnet": [NO_CLUSTER, NO_CLUSTER],
  "nat-router-incomplete": [NO_CLUSTER, NO_CLUSTER],
  "nat-table-flushed": [NO_CLUSTER, NO_CLUSTER],
  "policy-table-without-lan": [NO_CLUSTER, NO_CLUSTER],
  "port-forward-catches-outbound": [NO_CLUSTER, NO_CLUSTER],
  "port-forward-filtered": [NO_CLUSTER, NO_CLUSTER],
  "port-forward-from-router": [NO_CLUSTER, NO_CLUSTER],
  "port-forward-other-gateway": [NO_CLUSTER, NO_CLUSTER],
  "reply-on-wrong-uplink": [NO_CLUSTER, NO_CLUSTER],
  "return-route": [NO_CLUSTER, NO_CLUSTER],
  "second-public-address": [NO_CLUSTER, NO_CLUSTER],
  "unit-not-enabled": [NO_CLUSTER, NO_CLUSTER],
  "vxlan-ends-differ": [NO_CLUSTER, NO_CLUSTER],
  "wireguard-allowed-ips": [NO_CLUSTER, NO_CLUSTER],
  "wireguard-keepalive": [NO_CLUSTER, NO_CLUSTER],

  // The cluster does what it was told to. The problem lies with one client, or in an application.
  "client-address-lost": [WORKS],
  "hairpin-nat": [WORKS],
  "kube-local-traffic-policy": [WORKS],
  "localhost-hangs": [WORKS],
  "proxy-protocol": [WORKS],
  "vip-ping": [WORKS],

  // New connections work. The problem needs an idle time, an update, a stray segment or an old source port.
  "floating-address-moves": [WORKS],
  "half-closed-connection": [WORKS],
  "idle-connection-reset": [WORKS],
  "kube-segment-out-of-window": [WORKS],
  "removed-replica": [WORKS],
  "requests-cut-by-an-update": [WORKS],
  "reused-port": [WORKS],
  "segment-out-of-window": [WORKS],
};

/** In these labs, the plan supplies the cause. The others skip its search, which would take most of their time. */
const CAUSE_FROM_PLAN = [
  "encrypted-overlay-over-ipv6",
  "encrypted-overlay-through-nat",
  "kube-nodes-behind-nat",
  "two-clouds-encrypted",
  "vmware-checksum-offload",
  "wrong-advertise-address",
];

/** Its search takes as long as all the others together. */
const SLOW = "encrypted-overlay-through-nat";

const SAMPLE = oneOfEach(
  withFurther(
    EXPLAINED.filter((name) => name !== SLOW),
    [SLOW],
  ),
  (name) => PROBLEMS[name][2]!.split(" ")[0],
);

const BEFORE_FIX = oneOfEach(
  Object.keys(ANSWERS).filter((name) => ANSWERS[name][0] === WORKS || ANSWERS[name][0] !== ANSWERS[name][1]),
  (name) => ANSWERS[name][0].split(" ")[0],
);

const read = (name: string): string => readFileSync(new URL(`${name}.md`, DIRECTORY), "utf8");

function answerOf(name: string, subject: Subject): string {
  const { live, results } = subject;
  try {
    const asked = CAUSE_FROM_PLAN.includes(name) ? subject : { live, results };
    const { verdict, reasons } = answer(CHECK, asked, {});
    if (verdict !== "false") return verdict === "true" ? WORKS : verdict;
    return [...new Set(reasons!.map(({ code, machine }) => `${code} on ${machine}`))].sort().join(", ");
  } catch (error) {
    if (error instanceof Error && error.message.includes("no machine is part of a swarm")) return NO_CLUSTER;
    throw error;
  }
}

test("every lab has a row, and one link in the tables of symptoms", () => {
  const files = readdirSync(DIRECTORY)
    .filter((name) => name !== "README.md")
    .sort();
  const [bySymptom] = read("README").split("## Textbook cases");
  const linked = [...bySymptom.matchAll(/\]\(([\w-]+\.md)\)/g)].map(([, name]) => name);
  expect(
    Object.keys(ANSWERS)
      .map((name) => `${name}.md`)
      .sort(),
  ).toEqual(files);
  expect(linked.sort()).toEqual(files);
  expect(Object.keys(ANSWERS)).toEqual(expect.arrayContaining(Object.keys(PROBLEMS)));
});

describe.each(Object.keys(ANSWERS))("%s", (name) => {
  const [before, after = WORKS] = ANSWERS[name];

  test("prints its expected output, and is checked after the fix", () => {
    const text = read(name);
    expect(text.match(/^## .*/gm)).toEqual(["## Symptom", "## Cause", "## Fix"]);
    const whole = subjectOfSource(text);
    expect(
      whole.run.results.flatMap(({ command, diff }) => (diff.length > 0 ? [command.text, ...diff] : [])),
    ).toEqual([]);
    expect(whole.run.problems).toBe(0);
    whole.run.checkPins();
    expect(answerOf(name, whole)).toBe(after);
  });

  if (BEFORE_FIX.includes(name))
    test("is checked before the fix", () => {
      const [symptom] = read(name).split(/^## Fix/m);
      expect(answerOf(name, subjectOfSource(symptom))).toBe(before);
    });

  if (SAMPLE.includes(name))
    test("is explained", () => {
      expect(explainProblem(name)).toBe(PROBLEMS[name][2]);
    });
});

/** A failing request at the end of a lab's section Symptom, and its model-labelled cause. */
const TEXTBOOK: readonly (readonly [name: string, client: string, target: string, cause: string])[] = [
  ["asymmetric-firewalls", "app", "10.82.0.20:8086", "no-route on db"],
  ["docker-user-port", "admin", "10.30.0.10:9443", "firewall on host"],
  ["double-nat", "phone", "198.51.100.1:5000", "nat-no-mapping on modem"],
  ["lvs-dr-without-vip", "client", "10.16.0.200", "no-route on cache"],
  ["lvs-fwmark", "player", "198.51.100.1:7001", "firewall on director"],
  ["lvs-nat-same-subnet", "batch", "198.51.100.1", "hairpin on director"],
  ["nat-router-incomplete", "pa", "192.0.2.80", "forwarding-off on ra"],
  ["nat-router-incomplete", "pb", "192.0.2.80", "nat-no-mapping on rb"],
  ["nat-router-incomplete", "pc", "192.0.2.80", "firewall on rc"],
  ["policy-table-without-lan", "till", "10.95.2.10", "no-route on edge"],
  ["port-forward-filtered", "visitor", "198.51.100.1", "firewall on edge"],
  ["port-forward-from-router", "host", "198.51.100.1:8000", "nat-no-mapping on host"],
  ["port-forward-other-gateway", "visitor", "198.51.100.2", "no-route on shop"],
  ["reply-on-wrong-uplink", "visitor", "203.0.113.2", "no-route on edge"],
  ["return-route", "laptop", "10.70.0.40", "no-route on files"],
  ["second-public-address", "visitor", "198.51.100.5", "no-neighbour on edge"],
  ["vxlan-ends-differ", "h1", "172.29.2.2", "link-down on h2"],
  ["wireguard-allowed-ips", "sensor", "10.44.0.1", "no-route on cloud"],
  ["wireguard-keepalive", "vps", "10.44.0.2", "nat-expired on router"],
];

test.each(TEXTBOOK)("explain repairs %s for %s", (name, client, target, cause) => {
  const [source] = read(name).split(/^## Cause/m);
  const { causes, fix } = createLab({ source, run: false }).explain(client, `curl -sS -m 3 ${target}`);
  expect(`${causes[0].code} on ${causes[0].machine}`).toBe(cause);
  expect(fix?.verified).toBe(true);
  const movesGateway = fix!.commands.some(({ command }) => command.startsWith("ip route replace default"));
  expect(fix!.warnings.some((text) => text.includes("moves from the gateway"))).toBe(movesGateway);
});
