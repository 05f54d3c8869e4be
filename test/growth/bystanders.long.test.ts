/** Adds objects that a request never meets. `explain` must give the same answer, with no more runs or trials. */
import { expect, test } from "vitest";
import { createLab } from "../../src/library/create-lab.ts";
import { countCalls, WORK } from "./work.ts";

const SIZES = [12, 48];

const BYSTANDERS: Record<string, (i: number) => string> = {
  namespaces: (i) =>
    `ip netns add c${i}; ip link add v${i} up master br0 type veth peer name eth0 netns c${i}; ip -n c${i} addr add 10.9.0.${i}/16 dev eth0; ip -n c${i} link set eth0 up mtu 1400`,
  "IPVS services": (i) =>
    `ip addr add 10.96.0.${i}/32 dev lo; ipvsadm -A -t 10.96.0.${i}:80 -s rr; ipvsadm -a -t 10.96.0.${i}:80 -r 10.97.0.${i} -m`,
  "FDB entries": (i) => `bridge fdb add 02:00:00:00:01:${10 + i} dev vx0 dst 10.2.0.${100 + i}`,
  routes: (i) => `ip route add 172.16.${i}.0/24 via 10.2.0.${100 + i}`,
};

const DROP = ["iptables -A FORWARD -p tcp --dport 80 -j DROP"];
const service = (address: string): string[] => [
  "ip addr add 10.1.0.100/32 dev eth0",
  `ipvsadm -A -t ${address}:80 -s rr`,
  `ipvsadm -a -t ${address}:80 -r 10.2.0.9 -m`,
];

function explained(lines: readonly string[], address: string) {
  const lab = createLab({
    source: `---
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24 } }
machines:
  client: { west: 10.1.0.2 }
  r: { west: 10.1.0.1, east: 10.2.0.1, forward: true }
  server: { east: 10.2.0.9 }
---
~~~console
server$ whoami --port 80 &
r$ ip link add br0 up type bridge; ip link add vx0 up type vxlan id 7 dstport 4789
${lines.map((line) => `r$ ${line}`).join("\n")}
~~~
`,
  });
  let answer!: ReturnType<typeof lab.explain>;
  const { starts, trials } = countCalls(WORK, () => {
    answer = lab.explain("client", `curl -sS -m 1 ${address}`);
  });
  return { starts, trials, tries: answer.tries, cause: answer.causes[0].message, fix: answer.fix?.commands };
}

const many = (kind: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => BYSTANDERS[kind](i + 1));

test.each(Object.keys(BYSTANDERS))("other %s add no work to the search for a DROP rule", (kind) => {
  const [small, large] = SIZES.map((size) => explained([...many(kind, size), ...DROP], "10.2.0.9"));
  expect(small.fix).toHaveLength(1);
  expect(large).toEqual(small);
});

test.each(["10.1.0.10", "10.1.5.55"])("the mistyped service %s is found among many others", (address) => {
  const { cause } = explained([...many("IPVS services", SIZES[1]), ...service(address)], "10.1.0.100");
  expect(cause).toContain(`wants the destination ${address}, but the request had 10.1.0.100`);
});
