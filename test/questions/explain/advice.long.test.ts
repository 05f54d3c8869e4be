/** A fix serves every client, or says that it does not, and it leaves alone what Docker has written. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import type { Fix } from "../../../src/questions/explain/types.ts";
import { firstFailure, requestsOf, works } from "../../check/faults/requests.ts";
import { drawSpecimen, start } from "../../check/faults/specimen.ts";
import { runInProcess } from "../../cli/in-process.ts";
import { block, dropVxlan, PRIVATE, routedSwarm } from "../../repair/labs.ts";
import { withFurther } from "../../support/sample.ts";

const explain = (source: string, machine: string, command: string) =>
  createLab({ source, run: false }).explain(machine, command);

const linesOf = (fix: Fix | null): string[] =>
  (fix?.commands ?? []).map(({ machine, command }) => `${machine}$ ${command}`);

const host = (subnet: string, lines: string[], profile = "docker-28") => `---
profile: ${profile}
segments: { lan: { subnet: 192.168.1.0/24 }, far: { subnet: ${subnet}.0/24 } }
machines:
  vm: { lan: 192.168.1.10, docker: true }
  gw: { lan: 192.168.1.1, far: ${subnet}.1, forward: true }
  alice: { far: ${subnet}.20 }
  bob: { far: ${subnet}.21 }
---
${block(lines)}`;

const MODES = [[[]], [["vm$ docker swarm init"]]];
const CALL = "curl -sS -m 3 192.168.1.10:8080";

describe("a subnet that overlaps the clients' network", () => {
  test.each([
    ["ingress", "10.0.0", ["vm$ docker swarm init", "vm$ docker service create --name web -p 8080:80 nginx"]],
    [
      "front",
      "172.30.0",
      [
        "vm$ docker network create --subnet 172.30.0.0/16 front",
        "vm$ docker run -d --name web --network front -p 8080:80 nginx",
      ],
    ],
  ])("moves, so that %s serves the next client too", (network, subnet, lines) => {
    const source = host(subnet, lines);
    const { fix } = explain(source, "alice", CALL);
    expect(linesOf(fix).join("\n")).toMatch(new RegExp(`network create .*--subnet 10\\.200\\S+ ${network}`));
    expect([fix!.persistence, start(source + block(linesOf(fix)))!("bob", CALL).status]).toEqual([[], 0]);
  });

  const FRONT = [
    "vm$ docker network create --subnet 172.30.0.0/24 --ipv6 --subnet fd00:30::/64 front",
    "vm$ docker run -d --name web --network front --network-alias www -p 8080:80 nginx",
    "vm$ docker run -d --name idle --network front --network-alias spare nginx",
    "vm$ docker stop idle",
  ];

  test.each(MODES)("keeps aliases, IPv6 and stopped containers after %j", (lines) => {
    const source = host("172.30.0", [...lines, ...FRONT]);
    const commands = linesOf(explain(source, "alice", CALL).fix);
    expect(commands.join()).toContain("--ipv6 --subnet fd00:30::/64");
    const run = start(source + block(commands))!;
    const calls = ["docker start idle", "docker exec idle curl -m 3 www", "docker exec web curl -m 3 spare"];
    expect([run("bob", CALL), ...calls.map((line) => run("vm", line))].map(({ status }) => status)).toEqual([
      0, 0, 0, 0,
    ]);
  });

  test.each(MODES)("names the containers that lose a fixed address after %j", (lines) => {
    const fixed = [
      "vm$ docker run -d --name aa --network front --ip 172.30.0.9 nginx",
      "vm$ docker run -d --name bb --network front --mac-address 02:00:00:00:00:09 nginx",
    ];
    const { fix } = explain(host("172.30.0", [...lines, ...FRONT, ...fixed]), "alice", CALL);
    expect(fix!.disruptions.join()).toMatch(/fixed IP or MAC address of bb, aa$/);
  });

  test("names them for an overlay network too", () => {
    const source = host("10.30.0", [
      "vm$ docker swarm init",
      "vm$ docker network create -d overlay --attachable --subnet 10.30.0.0/24 front",
      "vm$ docker run -d --name web --network front --ip 10.30.0.9 -p 8080:80 nginx",
    ]);
    expect(explain(source, "alice", CALL).fix!.disruptions.join()).toMatch(/fixed IP .* of web$/);
  });

  test("does not move to the subnet of a bridge", () => {
    const source = host("10.0.0", [
      "vm$ docker network create --subnet 10.200.0.0/24 front",
      "vm$ docker swarm init",
      "vm$ docker service create --name web -p 8080:80 nginx",
    ]);
    expect(
      createLab({ source })
        .check()
        .plan!.steps.map(({ title }) => title)
        .join(),
    ).toContain("the subnet 10.201.0.0/24");
  });

  test("gets the same steps from explain and check", () => {
    const source = host("10.0.0", [
      "vm$ docker swarm init",
      "vm$ docker service create --name web -p 8080:80 nginx",
    ]);
    const [explained, planned] = [
      explain(source, "alice", CALL).fix!.steps!,
      createLab({ source }).check().plan!.steps,
    ].map((steps) =>
      steps.flatMap(({ number, title, commands }) =>
        number ? [title, ...commands.flatMap(({ plain }) => plain ?? [])] : [],
      ),
    );
    expect(explained).toEqual(planned);
    expect(planned[0]).toMatch(/^On vm, recreate the network ingress with the subnet 10\.200/);
  });

  test("warns in explain and check if the swarm's pool can assign it again", () => {
    const sourceOf = (...lines: string[]) =>
      host("10.0.0", [...lines, "vm$ docker service create --name web -p 8080:80 nginx"]);
    const notesOf = (steps: Fix["steps"] = []) => steps.flatMap(({ note }) => note ?? []);
    const source = sourceOf("vm$ docker swarm init");
    const { fix } = explain(source, "alice", CALL);
    const warning = expect.stringMatching(/pool 10.0.0.0\/8 can assign 10.0.0.0\/24 again.* --subnet/);
    expect([fix!.steps, createLab({ source }).check().plan!.steps].map(notesOf)).toEqual([
      [warning],
      [warning],
    ]);
    expect(fix!.needsCheck).toBe(true);
    const outside = sourceOf(
      "vm$ docker swarm init --default-addr-pool 10.99.0.0/16",
      "vm$ echo y | docker network rm ingress",
      "lab$ wait 5s",
      "vm$ docker network create -d overlay --ingress --subnet 10.0.0.0/24 ingress",
    );
    expect(notesOf(explain(outside, "alice", CALL).fix!.steps)).toEqual([expect.not.stringMatching(/pool/)]);
  });

  test("gets a route if it is that of docker0 on a node, which says whom it serves", () => {
    const { fix } = explain(
      host("172.17.5", ["alice$ whoami --port 80 &", "vm$ docker swarm init"]),
      "vm",
      "curl -m 3 172.17.5.20",
    );
    expect(linesOf(fix)).toEqual(["vm$ ip route replace 172.17.5.0/24 via 192.168.1.1 dev eth0"]);
    expect(fix!.notes.join()).toContain("This route serves only 172.17.5.0/24");
  });

  test("gets the advice of check if no command can move it", () => {
    const { causes, fix } = explain(
      host("172.17.5", ["vm$ docker swarm init", "vm$ docker run -d -p 8080:80 nginx"]),
      "alice",
      CALL,
    );
    expect([fix, causes[0].advice]).toEqual([null, expect.stringContaining("(bip, ")]);
  });
});

test.each(
  withFurther(
    [
      ["docker-28", "", "vm$ iptables -I DOCKER-USER -j ACCEPT"],
      ["docker-29", "-o com.docker.network.bridge.name=br-back", "vm$ iptables -I DOCKER-USER -j ACCEPT"],
      ["docker-20.10", "", "vm$ iptables -P FORWARD ACCEPT"],
    ],
    [
      ["docker-28", "--internal", "vm$ iptables -P FORWARD ACCEPT"],
      ["docker-29", "", "vm$ iptables -t raw -F"],
    ],
  ),
)("%s keeps the rules that isolate a network with the options `%s`", (profile, options, line) => {
  const lines = [
    "vm$ docker network create front",
    `vm$ docker network create --subnet 10.30.0.0/24 ${options} back`,
    "vm$ docker run -d --name proxy --network front nginx",
    "vm$ docker run -d --name web --network back --ip 10.30.0.9 nginx",
    line,
  ];
  const { fix } = explain(host("10.9.0", lines, profile), "vm", "docker exec proxy curl -m 3 10.30.0.9");
  expect(linesOf(fix)[0]).toBe("vm$ docker network connect back proxy");
});

describe("for one path", () => {
  async function answer(lines: string[], question: string) {
    const directory = mkdtempSync(join(tmpdir(), "meshwire-advice-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, "lab.md"), host("10.9.0", lines, "docker-20.10"));
    return (await runInProcess(directory, question.split(" "))).stdout.replace(/\s+/g, " ");
  }
  const BACK = [
    "vm$ docker network create --subnet 10.30.0.0/24 back",
    "vm$ docker run -d --name web --network back --ip 10.30.0.9 nginx",
  ];

  test("check keeps the jumps to Docker's chains", async () => {
    const lines = [...BACK, "vm$ docker run -d --name proxy nginx"];
    expect(await answer(lines, "check lab.md --from vm/proxy --to 10.30.0.9:80")).toContain(
      "vm$ docker network connect back proxy",
    );
  });

  test("explain connects a container to a further network on a swarm node", () => {
    const lines = [...BACK, "vm$ docker run -d --name proxy nginx", "vm$ docker swarm init"];
    const { fix } = explain(host("10.9.0", lines), "vm", "docker exec proxy curl -m 3 10.30.0.9");
    expect(linesOf(fix)[0]).toBe("vm$ docker network connect back proxy");
  });

  test("check says that a restart undoes a new rule", async () => {
    const lines = [...BACK, "gw$ ip route add 10.30.0.0/24 via 192.168.1.10"];
    expect(await answer(lines, "check lab.md --from alice --to 10.30.0.9:80")).toContain(
      "a restart of vm undoes it",
    );
  });

  test.each(["check", "trace"])("%s starts the cause with the command that has failed", async (name) => {
    const lines = ["vm$ docker service create -p 8080:80 nginx"];
    expect(await answer(lines, `${name} lab.md --from alice --to 192.168.1.10:8080`)).toMatch(
      /`docker service create` failed at .*Nothing listens/,
    );
  });
});

test.each([
  ["udp --dport 4789", "INPUT", true],
  ["tcp --dport 8080", "PREROUTING -t raw", undefined],
])("a rule that drops %s in %s leads to check: %s", (match, chain, needsCheck) => {
  const source = `---
segments: { lan: { subnet: 192.168.1.0/24 } }
machines:
  vm: { lan: 192.168.1.10, docker: true }
  worker: { lan: 192.168.1.11, docker: true }
  alice: { lan: 192.168.1.20 }
---
${block([
  "vm$ docker swarm init",
  "vm$ docker swarm join-token -q worker",
  "<token>",
  "worker$ docker swarm join --token <token> 192.168.1.10:2377",
  "vm$ docker service create --name web -p 8080:80 --constraint node.role==worker nginx",
  `vm$ iptables -I ${chain} -p ${match} -j DROP`,
])}`;
  const { fix } = explain(source, "alice", CALL);
  expect([fix!.verified, fix!.needsCheck]).toEqual([true, needsCheck]);
});

test("explain leaves the commands to check if several causes need a plan", async () => {
  const directory = mkdtempSync(join(tmpdir(), "meshwire-advice-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(
    join(directory, "lab.md"),
    routedSwarm(PRIVATE, [dropVxlan("router", "FORWARD"), dropVxlan("n2", "INPUT")]),
  );
  const question = ["explain", "lab.md", "--from", "client", "--to", "10.1.0.11:8080"];
  const { stdout } = await runInProcess(directory, question);
  expect(stdout).toMatch(/Cause 2: .*Run\s`meshwire check`.*-v prints .*a fix for this/s);
  expect(stdout).not.toContain("$ iptables");
  expect((await runInProcess(directory, [...question, "-v"])).stdout).toContain("router$ iptables");
});

test.each(withFurther(["docker-20.10"], ["docker-28", "docker-29"]))(
  "%s runs the mesh on a docker_gwbridge whose device has another name",
  (profile) => {
    const lines = [
      "vm$ docker network create --subnet 10.210.0.0/16 docker_gwbridge",
      "vm$ docker swarm init",
      "vm$ docker service create --name web -p 8080:80 nginx",
    ];
    const source = host("172.18.0", lines, profile);
    expect(start(source)!("alice", CALL).status).toBe(0);
    expect(createLab({ source }).check().verdict).toBe("true");
  },
);

test.each(["docker-20.10", "docker-28", "docker-29"])(
  "%s gets no advice to publish a port of an internal network",
  (profile) => {
    const lines = [
      "vm$ docker network create --internal --subnet 10.30.0.0/24 back",
      "vm$ docker run -d --network back --ip 10.30.0.9 nginx",
      "gw$ ip route add 10.30.0.0/24 via 192.168.1.10",
    ];
    const [{ message }] = explain(host("10.9.0", lines, profile), "gw", "curl -m 3 10.30.0.9").causes;
    expect(message).toContain("an --internal network");
    expect(message).not.toContain("publish the port");
  },
);

test("a user's own rule for Docker's bridge is still a cause", () => {
  const lines = ["vm$ docker run -d -p 8080:80 nginx", "vm$ iptables -I FORWARD -o docker0 -j DROP"];
  const { causes, fix } = explain(host("10.9.0", lines), "alice", CALL);
  expect([causes[0].code, fix?.verified]).toEqual(["firewall", true]);
});

test("a cause without a fix starts with the command that has failed", () => {
  const lines = [
    "vm$ echo '{version: \"3\", services: {web: {image: nginx}}}' >s.yml",
    "vm$ docker stack deploy -c s.yml app",
  ];
  expect(explain(host("10.9.0", lines), "alice", CALL).causes[0].message).toMatch(
    /^`docker stack deploy` failed at .*not a swarm manager.*Nothing listens/,
  );
});

describe("in a cluster with a random fault", () => {
  const NEXT = "203.0.113.98";
  /** The last digit of these seeds selects one fault. `explain` fixes the first three. */
  const seeds = withFurther(
    [82, 175, 191],
    Array.from({ length: 20 }, (_, i) => 1000 + 10 * i + (i % 6)),
  );

  test.each(seeds)("the fix for seed %i serves a second client, or says that it does not", (seed) => {
    const { cluster, source } = drawSpecimen(seed);
    const first = firstFailure(cluster, start(source)!)!;
    const { fix } = explain(source, first.machine, first.line);
    if (seed >= 1000 && !fix?.verified) return;
    const sh = start(
      source + block([...linesOf(fix), "lab$ wait 120s", `client$ ip addr add ${NEXT}/24 dev eth0`]),
    )!;
    // The second client is another address outside, or any other container that makes the same call.
    const callOf = (line: string) => line.replace(/(docker|kubectl) exec -i \S+ /, "");
    const fromNext = first.line
      .replace("curl ", `curl --interface ${NEXT} `)
      .replace("nc ", `nc -s ${NEXT} `);
    const others =
      first.machine === "client"
        ? [{ ...first, line: fromNext }]
        : requestsOf(cluster, sh).filter(({ line }) => callOf(line) === callOf(first.line));
    const isServed = others.every((one) => works(one, sh));
    expect(isServed || /still (reports|fail)/.test(fix!.notes.join()), source).toBe(true);
  });
});
