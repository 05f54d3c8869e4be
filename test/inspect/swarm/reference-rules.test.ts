/** The rules that a host is compared with must be those that its dockerd wrote, also if only a dump shows them. */
import { expect, test } from "vitest";
import type { NetNs } from "../../../src/engine/core/net-ns.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { hostPortsOf } from "../../../src/inspect/swarm/intent/host-ports.ts";
import { meshRuleTest } from "../../../src/inspect/swarm/mesh-rules.ts";
import { dockerReferences } from "../../../src/inspect/swarm/reference-rules.ts";
import { rulesOf, specText } from "../../../src/lab/rules/view.ts";
import { changed, dumpsOf, hostOf, paused, startDumps, startLab } from "../../check/labs.ts";

const OPTION = "-o com.docker.network.bridge";
const textsOf = (ns: NetNs): string[] =>
  ([4, 6] as const)
    .flatMap((family) =>
      (["nat", "filter"] as const).flatMap((table) =>
        rulesOf(ns, table, family).map((rule) => `${family} ${table} ${specText(rule)}`),
      ),
    )
    .filter((text) => !text.endsWith("rules-of-the-user"))
    .sort();

const NETWORKS = [
  "--ipv6 -o com.docker.network.host_ipv4=192.168.1.11",
  `--ipv6 ${OPTION}.gateway_mode_ipv4=nat-unprotected ${OPTION}.enable_icc=false`,
  "--internal",
];
const live = startLab(
  "profile: docker-28\nipv6: true\nsegments: { lan: { subnet: 192.168.1.0/24 } }\nmachines: { n1: { lan: 192.168.1.11, docker: true } }",
  "n1$ docker swarm init; docker service create -d -p 81:80 -p 82:80/udp whoami",
  ...NETWORKS.map(
    (options, i) =>
      `n1$ docker network create ${options} net${i}; docker run -d --network net${i} ${i === 0 ? "-p 91:80 -p 127.0.0.1:92:53/udp" : ""} whoami`,
  ),
  "n1$ sleep 3",
);
const written = textsOf(hostOf(live.lab, "n1"));
const [dump] = dumpsOf(live, "n1");
const { lab: bare } = paused(
  startDumps([{ ...dump, text: dump.text.replace(/^@docker\n.*?(?=^@end|(?!.))/ms, "") }]),
);
const referenceAfter = (line: string) =>
  changed(bare, `n1$ ${line}`, () => dockerReferences(bare, "n1").map(({ ns }) => textsOf(ns)));

test.each([
  ["the daemon", live.lab, 1],
  ["a dump without Docker's answers", bare, 3],
])("%s yields the written rules and ports", (_, lab, count) => {
  const references = dockerReferences(lab, "n1");
  expect(references.map(({ program }) => program)).toEqual(Array(count).fill("Docker"));
  expect(textsOf(references[0].ns)).toEqual(written);
  const ports = hostPortsOf(lab, lab.machine("n1")).map(
    ({ address, port, protocol, target }) => `${formatIp(address)}:${port}/${protocol} ${target}`,
  );
  expect(new Set(ports)).toEqual(
    new Set(["0.0.0.0:81/tcp 81", "0.0.0.0:82/udp 82", "0.0.0.0:91/tcp 80", "127.0.0.1:92/udp 53"]),
  );
});

test("a dump yields the rules that a flush has removed", () => {
  expect(referenceAfter("iptables -t nat -F PREROUTING; ip6tables -t nat -F")[2]).toEqual(written);
});

test("each hidden option is a guess of its own", () => {
  const guesses = referenceAfter("iptables -F; iptables -t nat -F").map((rules) =>
    [/FORWARD -i docker0 (-o docker0 )?-j ACCEPT/, /! -o docker0 -j MASQUERADE/].map((rule) =>
      rules.some((one) => rule.test(one)),
    ),
  );
  expect(guesses).toEqual([
    [false, false],
    [true, false],
    [false, true],
  ]);
});

test("a rule of the mesh keeps a port that the ingress sandbox marks", () => {
  const host = hostOf(bare, "n1");
  const rules = [
    "tcp --dport 81 -j DNAT --to 10.9.9.9",
    "udp --dport 81 -j DNAT --to 10.9.9.9",
    "tcp --dport 81 -j DNAT --to 172.18.0.2:80",
    "tcp --dport 7 -j DNAT --to 172.18.0.2",
    "tcp -j DNAT --to 172.18.0.2",
  ];
  const found = changed(
    bare,
    ["n1$ iptables -t nat -F", ...rules.map((rule) => `n1$ iptables -t nat -A OUTPUT -p ${rule}`)],
    () => rulesOf(host, "nat").map(meshRuleTest(host)),
  );
  expect(found).toEqual([true, false, false, true, false]);
});
