/** Requests that show the symptoms of the known problems. */
import { readFileSync } from "node:fs";
import { createLab } from "../../../src/index.ts";

/**
 * For a lab in `captures/problems/`: a request that shows its symptom before the section Fix, and the result that
 * `explain` must give, as `CODE on MACHINE`, followed by `, fixed` if the fix is verified. `end` is the text
 * before which to end the lab file instead, if the symptom does not last, and `last` is a line to add there.
 * The result is null if the search would repeat that of another lab. Only `inspect/detectors/` then sends the request.
 */
type Problem = readonly [
  machine: string,
  command: string,
  result: string | null,
  end?: string,
  last?: string,
];

const curl = (target: string) => `curl -sS -m 3 ${target}`;
const loop = (count: number, command: string) => `for i in $(seq ${count}); do ${command} -o /dev/null; done`;
const inPod = (pod: string, command: string) => `kubectl exec ${pod} -- ${command}`;
const inSecret = (command: string) => `docker run --rm --network secret alpine ${command}`;

export const PROBLEMS: Readonly<Record<string, Problem>> = {
  "address-overlap": ["near", curl("10.0.0.11:8080"), null],
  "addresses-run-out": ["n1", "docker service ls | grep 14/14", "no-backend on n1, fixed"],
  "asymmetric-route": ["client", curl("10.1.0.11:8080"), "rp-filter on n1, fixed"],
  "backup-uplink-unused": ["laptop", curl("203.0.113.10"), "link-down on edge, fixed"],
  "carrier-nat": ["client", curl("203.0.113.10:8080"), null],
  "client-address-lost": ["client", curl("192.168.1.11:8080"), "works"],
  "conntrack-full": ["client", curl("192.168.1.11:8080"), null],
  "cut-link-in-a-triangle": ["client", loop(3, curl("10.2.0.10:8080")), "link-down on rb, fixed"],
  "data-port-of-the-hypervisor": ["client", curl("192.168.1.11:8080"), "firewall on fabric, fixed"],
  "docker-before-vpn": ["n1", "docker exec app wget -qO- -T 3 web", null],
  "encrypted-overlay-esp-closed": ["n1", inSecret("wget -qO- -T 3 http://vault/"), null],
  "encrypted-overlay-mixed-engines": ["n3", "docker exec shell ping -c 2 web", "overlay-state on n3"],
  "encrypted-overlay-other-port": ["n2", inSecret("ping -c 2 web"), "firewall on n2"],
  "encrypted-overlay-over-ipv6": ["n1", "docker exec cli wget -T 3 -qO /dev/null web/data?size=6000", null],
  "encrypted-overlay-through-nat": [
    "n1",
    inSecret("wget -qO- -T 3 http://vault/"),
    "bad-checksum on rw, fixed",
  ],
  "firewall-script-after-upgrade": ["client", curl("192.168.1.11:8081"), "works"],
  "floating-address-moves": ["client", curl("192.168.1.200:8080"), "overlay-state on n2, fixed"],
  "forward-policy-drop": ["client", curl("192.168.1.11:8080"), "firewall on n1, fixed"],
  "gateway-bridge-overlap": ["n1", "ping -c 1 -W 1 172.18.7.50", "subnet-overlap on n1, fixed"],
  "gossip-port-closed": ["client", curl("192.168.1.12:8080"), null],
  "hairpin-nat": ["laptop", curl("203.0.113.1"), "hairpin on router, fixed"],
  "half-closed-connection": [
    "n1",
    `docker run --rm --network app nicolaka/netshoot sh -c 'printf "GET /wait?s=130 HTTP/1.0\\n\\n" | nc -CN -w 200 report 80' | grep Hostname`,
    "nat-expired on n1",
  ],
  "idle-cloud-gateway": [
    "n1",
    "(echo one; sleep 400; echo two; sleep 5) | nc -w 500 203.0.113.50 5432 | wc -c",
    "nat-expired on gw",
  ],
  "idle-connection-reset": [
    "n1",
    "docker run --rm --network app alpine sh -c '(echo one; sleep 950; echo two; sleep 5) | nc -w 1000 db 5432' | wc -c",
    "nat-expired on n1, fixed",
  ],
  "ingress-mtu": ["client", curl("-o /dev/null 10.1.0.10:8080/data?size=9000"), null],
  "ipv6-client-hidden": ["client", curl("n1:8080"), "works"],
  "kube-bridge-netfilter": ["n2", inPod("near", "dig kubernetes"), "bridge-netfilter on n1, fixed"],
  "kube-local-traffic-policy": ["client", curl("192.168.1.11:30080"), "no-backend on n1"],
  "kube-nodes-behind-nat": ["n1", inPod("client", curl("web")), "node-address on n2, fixed"],
  "kube-segment-out-of-window": [
    "n1",
    inPod("client", "curl -sS -o /dev/null web/data?size=2000000"),
    null,
    "n2$ ip netns exec",
    "n2$ while sleep 0.5; do ip netns exec $(ls /var/run/netns) sh stray.sh; done &",
  ],
  "kube-stale-udp-flow": [
    "client",
    "echo two | nc -u -w 1 -p 4000 192.168.1.11 30125 | grep two",
    "nat-no-mapping on n1, fixed",
  ],
  "kube-vxlan-dropped": ["n1", inPod("client", curl("web")), "firewall on fabric, fixed"],
  "localhost-hangs": ["n1", curl("localhost:8080"), "no-listener on n1"],
  "mtu-black-hole": [
    "n1",
    "docker exec $(docker ps -qf name=shell) wget -qO- -T 5 http://web/data?size=5000 | wc -c",
    "mtu on rw, fixed",
  ],
  "neighbour-discovery-blocked": ["client", "nc -z -w 5 2001:db8:1::11 80", "firewall on server, fixed"],
  "nat-between-sites": ["client", curl("203.0.113.10:8080"), null],
  "open-over-ipv6": ["client", "nc -z -w 2 2001:db8:1::10 5432", "works"],
  "ports-lost-by-an-update": ["client", curl("192.168.1.11:8080"), "no-backend on n1, fixed"],
  "proxy-protocol": ["client", curl("-f 192.168.1.5"), "no-listener on n1, fixed", "lb$ timeout"],
  "removed-replica": [
    "client",
    "for i in 1 2 3 4; do curl -s -m 3 --local-port 5000$i 192.168.1.11:8080; done",
    "no-backend on n1, fixed",
  ],
  "requests-cut-by-an-update": [
    "n1",
    "docker service update -d --force report; curl -sS 192.168.1.11:8080/wait?s=30",
    "no-backend on n1",
  ],
  "reused-port": ["client", curl("--local-port 50000 192.168.1.11:8080"), "works"],
  "segment-out-of-window": [
    "n1",
    "docker exec get curl -sS -o /dev/null web/data?size=2000000",
    "nat-no-mapping on n1, fixed",
    "lab$ wait 6s",
    "n2$ while sleep 1; do nsenter -t $(docker inspect -f '{{.State.Pid}}' $(docker ps -q)) -n sh stray.sh; done &",
  ],
  "stateful-firewall": ["client", curl("10.1.0.10:8080"), "firewall on fw, fixed"],
  // The mark on n1 is right, so no fix may delete it.
  "tunnel-masqueraded-twice": ["n1", curl("10.96.0.10"), "firewall on n2, fixed"],
  "two-clouds": ["client", curl("203.0.113.10:8080"), null],
  "two-clouds-encrypted": ["n1", "docker run --rm --network app alpine wget -qO- -T 3 http://web/", null],
  "two-nodes-one-address": ["client", loop(3, curl("n2")), "overlay-state on n2, fixed"],
  "udp-sender-invisible": ["phone", "sleep 3; test -s /tmp/answers", "nat-no-mapping on n1, fixed"],
  "udp-session-of-a-dead-task": [
    "client",
    "kill %1; sleep 1; (echo one; sleep 1; echo two) | nc -u -w 2 -p 5000 192.168.1.11 514 | grep from=",
    "no-backend on n1, fixed",
  ],
  "vip-ping": ["n1", "docker run --rm --network app alpine wget -qO- -T 3 http://web/", "no-listener on n1"],
  "vmware-checksum-offload": ["client", curl("192.168.1.11:8080"), null],
  "vxlan-port-closed": ["client", loop(2, curl("192.168.1.11:8080")), null],
  "vxlan-through-snat": ["client", curl("10.1.0.10:8080"), "node-address on r, fixed"],
  "wrong-advertise-address": ["client", curl("203.0.113.13:8080"), null],
};

export const EXPLAINED = Object.keys(PROBLEMS).filter((name) => PROBLEMS[name][2] !== null);

/** Returns the part of a problem's lab file after which its request shows the symptom. */
export function problemSource(name: string): string {
  const [, , , end, last = ""] = PROBLEMS[name];
  const text = readFileSync(`captures/problems/${name}.md`, "utf8");
  return end === undefined ? text.split(/^## Fix/m)[0] : `${text.split(end)[0]}${last}\n\`\`\`\n`;
}

/** Explains the request of a known problem, and returns the result in the form of {@link PROBLEMS}. */
export function explainProblem(name: string): string {
  const [machine, command] = PROBLEMS[name];
  const source = problemSource(name);
  const { succeeded, causes, fix } = createLab({ source, run: false }).explain(machine, command);
  return succeeded ? "works" : `${causes[0].code} on ${causes[0].machine}${fix?.verified ? ", fixed" : ""}`;
}
