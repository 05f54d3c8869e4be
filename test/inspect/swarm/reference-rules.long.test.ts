/** The rules that a host is compared with must be those that its dockerd wrote, also if only a dump shows them. */

import { describe, expect, test } from "vitest";
import type { NetNs } from "../../../src/engine/core/net-ns.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { hostPortsOf } from "../../../src/inspect/swarm/intent/host-ports.ts";
import { meshRuleTest } from "../../../src/inspect/swarm/mesh-rules.ts";
import { dockerReferences } from "../../../src/inspect/swarm/reference-rules.ts";
import { rulesOf, specText } from "../../../src/lab/rules/view.ts";
import { changed, dumpsOf, hostOf, paused, startDumps, startLab } from "../../support/labs.ts";
import { PAIR } from "../cause-table.ts";
import { set, variantsOf } from "../rules/variants.ts";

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
    ({ hostIp = 0, publishedPort, protocol, targetPort }) =>
      `${formatIp(hostIp)}:${publishedPort}/${protocol} ${targetPort}`,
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

describe("a dump of Docker 29.8", () => {
  const recent = startLab(
    "profile: docker-29\nipv6: true\nsegments: { lan: { subnet: 192.168.1.0/24 } }\nmachines: { n1: { lan: 192.168.1.11, docker: 29.8.0 } }",
    "n1$ docker swarm init; docker service create -d -p 81:80 -p 81:80/udp -p 82:80 whoami",
    `n1$ docker network create --ipv6 ${OPTION}.gateway_mode_ipv6=routed routed; docker run -d --network routed whoami; sleep 3`,
  );
  const { given, dumped, testValue } = variantsOf(recent);
  const own = textsOf(hostOf(recent.lab, "n1"));
  const NO_DAEMON = set(recent.lab.machine("n1"), { dockerd: null });
  const references = () => given([NO_DAEMON], () => dockerReferences(recent.lab, "n1"));
  const mesh = own.filter((text) => /^4 nat .*DNAT/.test(text));
  const NO_DNAT = mesh.map((text) => text.replace("4 nat -A", () => "n1$ iptables -t nat -D"));
  const oldChain = (table: string) => `n1$ iptables -t ${table} -N DOCKER-INGRESS`;
  const proxy = (port: number) =>
    dumped("n1", { sockets: `tcp LISTEN 0 0 *:${port} *:* users:(("docker-proxy",pid=1,fd=3))` });

  testValue(
    "its rules",
    () =>
      references()
        .slice(0, 1)
        .flatMap(({ ns }) => textsOf(ns)),
    [
      ["include a lost port of the mesh", own, NO_DNAT[0], oldChain("nat"), dumped("n1")],
      ["are unknown without the dump", []],
    ],
  );

  testValue("its mesh has ordinary ports", () => textsOf(references()[0].ns).includes(mesh[0]), [
    ["if the old chains are absent", true, ...NO_DNAT, dumped("n1")],
    ["if docker-proxy serves one", true, ...NO_DNAT, oldChain("nat"), proxy(82)],
    ["not with the old nat chain", false, ...NO_DNAT, oldChain("nat"), proxy(83)],
    ["not with the old filter chain", false, ...NO_DNAT, oldChain("filter"), dumped("n1")],
  ]);

  test("does not guess a rule that turns icc off", () => {
    const [{ applies }] = given([dumped("n1")], references);
    const rules = ["docker0 -j DROP", "docker0 -j ACCEPT", "eth0 -j DROP"].map(
      (rule) => `n1$ iptables -t mangle -A FORWARD -i docker0 -o ${rule}`,
    );
    expect(
      given(rules, () =>
        rulesOf(hostOf(recent.lab, "n1"), "mangle")
          .filter(({ chain }) => chain === "FORWARD")
          .map((rule) => applies!(rule)),
      ),
    ).toEqual([false, true, true]);
  });
});

describe("a dump with docker0 and few chains", () => {
  const plain = startLab(
    `ipv6: true\n${PAIR}`,
    "a$ ip link add docker0 up type bridge; ip addr add 172.17.0.1/16 dev docker0",
  );
  const { given, dumped, testValue } = variantsOf(plain);
  const CHAIN = "a$ iptables -t nat -N DOCKER";
  const rules = () => textsOf(given([dumped("a")], () => dockerReferences(plain.lab, "a"))[0].ns);

  testValue(
    "its rules for local clients",
    () =>
      rules()
        .filter((text) => text.includes("-A OUTPUT"))
        .map((text) => text.split(" -m")[0]),
    [
      ["are none without a chain", []],
      ["leave localhost to docker-proxy", ["4 nat -A OUTPUT ! -d 127.0.0.0/8"], CHAIN],
      [
        "include localhost with hairpin NAT",
        ["4 nat -A OUTPUT"],
        CHAIN,
        "a$ iptables -t nat -A POSTROUTING -o docker0 -m addrtype --src-type LOCAL -j MASQUERADE",
      ],
      [
        "include IPv6 if its nat chain exists",
        ["4 nat -A OUTPUT ! -d 127.0.0.0/8", "6 nat -A OUTPUT ! -d ::1/128"],
        "a$ iptables -N DOCKER-FORWARD",
        "a$ ip6tables -t nat -N DOCKER",
      ],
    ],
  );

  const IP6 = [
    "a$ iptables -N DOCKER-FORWARD",
    "a$ iptables -N DOCKER-ISOLATION-STAGE-1",
    "a$ ip addr add fd01::1/64 dev docker0 nodad",
    "a$ ip6tables -t nat -N DOCKER",
    "a$ ip6tables -t nat -A DOCKER -i docker0 -j RETURN",
  ];

  testValue(
    "its IPv6 subnet is routed",
    () => rules().some((text) => /^6 filter -A DOCKER .*icmp/.test(text)),
    [
      ["if it only skips DNAT", true, ...IP6],
      [
        "not if the filter shows another mode",
        false,
        ...IP6,
        "a$ ip6tables -N DOCKER",
        "a$ ip6tables -A DOCKER -o docker0 -j DROP",
      ],
    ],
  );

  test("has no mesh", () => {
    expect(rulesOf(hostOf(live.lab, "n1"), "nat").filter(meshRuleTest(hostOf(plain.lab, "a")))).toEqual([]);
  });
});
