/** The steps, premises and safeguards of plans for one swarm in use. n1 is the manager, n2 a worker, and n3 has not joined. */

import { describe, expect, test } from "vitest";
import type {
  Change,
  Deployment,
  Layout,
  Member,
  PastCommand,
} from "../../../../src/check/deployment/deployment.ts";
import type { Assumed } from "../../../../src/check/deployment/facts.ts";
import { contentsOf } from "../../../../src/check/swarm/plan/contents.ts";
import { overlayEnds, swarmDeployment } from "../../../../src/check/swarm/plan/deployment.ts";
import { raftAddressOf } from "../../../../src/check/swarm/plan/members.ts";
import { Move } from "../../../../src/check/swarm/plan/move.ts";
import { creationsOf, newSwarmObstacle } from "../../../../src/check/swarm/plan/new-swarm.ts";
import { NodeSteps, raftBackups } from "../../../../src/check/swarm/plan/node-steps.ts";
import { premisesOf } from "../../../../src/check/swarm/plan/premises.ts";
import { taskData } from "../../../../src/check/swarm/plan/task-data.ts";
import { formatIp } from "../../../../src/engine/wire/ip-address.ts";
import { step, subshell } from "../../../../src/inspect/fix/remedy.ts";
import { containersOn, swarmStateOf } from "../../../../src/inspect/swarm/state.ts";
import { dockerdOf } from "../../../../src/swarm/dockerd/dockerd.ts";
import { distinct } from "../../../../src/util/group-by.ts";
import { nodeAddress, startCluster } from "../../../support/cluster.ts";
import { expectText } from "../../../support/expect-text.ts";
import { changed, ip, type, withFields } from "../../../support/labs.ts";
import { planText } from "../../plan-text.ts";

const create = (rest: string) => `n1$ docker service create -d --name ${rest}`;
const live = startCluster({
  overlay: "--opt encrypted --subnet 10.7.0.0/24 --label com.docker.stack.namespace=shop",
  segments: { new: { subnet: "10.2.0.0/24" } },
  machines: {
    n1: { new: "10.2.0.1" },
    n2: { new: "10.2.0.2" },
    n3: { site1: "192.168.1.13", new: "10.2.0.3", docker: true },
  },
  commands: [
    "n1$ docker swarm update --task-history-limit 2; docker node update --label-add disk=ssd n2; echo a | docker config create site -",
    create(
      "db --constraint node.id==$(docker node inspect -f '{{.ID}}' n2) -e MODE=a --network name=app,alias=sql postgres:17",
    ),
    create(
      "files --constraint 'node.role == manager' --update-order start-first --mount source=data,target=/data --mount 'source={{.Node.ID}},target=/node' --mount type=tmpfs,target=/tmp --mount type=bind,source=/etc,target=/host,readonly whoami",
    ),
    "n2$ docker run -d --name lone --network app alpine sleep 9999",
    "lab$ wait 10s",
  ],
});
const { lab } = live;
const swarm = swarmStateOf(lab)!;
const past = (text: string, keys: Partial<PastCommand> = {}): PastCommand => ({
  machine: "n1",
  text,
  line: 7,
  status: 0,
  failures: [],
  ...keys,
});
const join = (flags: string, error = "Timeout was reached") =>
  past("", { failures: [{ machine: "n3", argv: `docker swarm join ${flags} n1`.split(" "), error }] });
const AS_MANAGER = join(`--token ${swarm.replica.cluster!.joinTokens.manager}`);
const deploymentAfter = (...history: PastCommand[]) => swarmDeployment(lab, history)!;

/** The `moved` members get their addresses on the segment `new`. */
function layoutOf({ members, transports }: Deployment, moved: string[] = [], transport = 0): Layout {
  const addresses = members.map((one) => {
    const address = ip(`10.2.0.${one.name[1]}`);
    return [one.name, moved.includes(one.name) ? { address, dataPath: address } : one] as const;
  });
  return { addresses: new Map(addresses), transport: transports[transport] };
}

function move(
  moved: string[],
  { history = [] as PastCommand[], passes = true, transport = 0 } = {},
): Change[] {
  const deployment = deploymentAfter(...history);
  return deployment.move(layoutOf(deployment, moved, transport), () => passes);
}

/** Shortens each test to its object, and omits the counters of packets and the removal of old networks. */
const summary = ({ steps }: Change): string[] =>
  steps.flatMap(({ kind, machine, line, object, code }) => {
    const text = code?.statements[0] ?? line;
    if (/^(count |docker network ls)/.test(text)) return [];
    return kind === "condition" || kind === "file"
      ? `${machine}: ${object}`
      : `${machine}$ ${text.replace(/.*\|\| /, "")}`;
  });
const titles = (changes: readonly Change[]) => changes.map(({ title }) => title);
const leave = (node: string, via: string) => [
  `${node}$ docker swarm leave`,
  `${via}$ for_node ${node} docker node rm --force`,
];
const demote = (node: string, via: string) => [
  `${via}$ for_node ${node} docker node demote`,
  `${node}: its demotion`,
  `${via}: a leader`,
];
const joining = (node: string, token: string, rest: string) =>
  `${node}$ docker swarm join --token <${token}> --advertise-addr ${rest}:2377`;
const RELABEL = "n1$ for_node n2 docker node update --label-add disk=ssd";

test.each<[PastCommand[], [boolean, string, string][]]>([
  [[join("--token a")], [[false, "192.168.1.13", "192.168.1.13"]]],
  [[AS_MANAGER, past("docker swarm leave")], [[true, "192.168.1.13", "192.168.1.13"]]],
  [
    [join("--advertise-addr=10.9.0.3:2377 --data-path-addr eth1", "connection refused")],
    [[false, "10.9.0.3", "10.2.0.3"]],
  ],
  [[join("--token a", "invalid join token")], []],
  [
    [
      past("", {
        failures: [{ machine: "n3", argv: ["docker", "swarm", "join-token"], error: "unavailable" }],
      }),
    ],
    [],
  ],
  [
    [join("--token a", "DeadlineExceeded"), past("docker info", { machine: "n3" })],
    [[false, "192.168.1.13", "192.168.1.13"]],
  ],
  [[join("--token a"), past("docker  swarm  leave", { machine: "n3" })], []],
])("a machine is a member if only the network has stopped its join: %#", (history, absent) => {
  const { members, stoppedJoins } = deploymentAfter(...history);
  expect(
    members.map((one) => [
      one.state,
      one.misfit,
      one.isManager,
      formatIp(one.address),
      formatIp(one.dataPath),
    ]),
  ).toEqual([
    ...[1, 2].map((i) => ["ready", undefined, i === 1, nodeAddress(i), nodeAddress(i)]),
    ...absent.map((one) => ["absent", undefined, ...one]),
  ]);
  expect(stoppedJoins).toEqual(absent.map(() => 7));
});

test("the flows include ESP, and the management port of a temporary manager", () => {
  const deployment = deploymentAfter();
  const between = (from: string, to: string) => [
    `${to}:7946/tcp gossip`,
    `${to}:7946/udp gossip`,
    `${to}:4789/udp VXLAN from ${from}`,
    `${to}:0/esp encrypted overlays from ${from}`,
  ];
  expect(
    deployment
      .flows(layoutOf(deployment, ["n1", "n2"]))
      .map(
        ({ address, port, protocol, use, source, isTemporary }) =>
          `${formatIp(address)}:${port}/${protocol} ${use}${source ? ` from ${formatIp(source)}` : ""}${isTemporary ? " for now" : ""}`,
      ),
  ).toEqual([
    ...between("10.2.0.1", "10.2.0.2"),
    "10.2.0.1:2377/tcp management",
    ...between("10.2.0.2", "10.2.0.1"),
    "10.2.0.2:2377/tcp management for now",
  ]);
  expect(deployment).toMatchObject({
    packetBytes: 1500,
    plainNetworks: ["ingress"],
    natObstacle: expect.stringContaining("network app"),
  });
  expect(overlayEnds(lab).networks).toBe("ingress_sbox /var/run/docker/netns/lb_*");
});

describe("a move", () => {
  test("of a worker keeps its labels, its constraints and its containers", () => {
    const changes = move(["n2"]);
    expect(titles(changes)).toEqual([
      "Test that the nodes reach the manager",
      "In constraints, replace the nodes' IDs by their hostnames",
      "On n2, disconnect the standalone containers from the overlays",
      "Join n2 again, advertising 10.2.0.2",
      "On n2, connect those containers again",
    ]);
    expect(summary(changes[0])).toEqual(["n2: 192.168.1.11:2377", "n2: 192.168.1.11:7946", "n1: a leader"]);
    expect(changes[1].steps[0].line.replaceAll('"', "")).toBe(
      "docker service update -d --constraint-rm node.id==$(docker node inspect -f '{{.ID}}' n2) --constraint-add node.hostname==n2 db",
    );
    expect(summary(changes[3])).toEqual([
      "n1: the join token",
      ...leave("n2", "n1"),
      joining("n2", "token", "10.2.0.2 192.168.1.11"),
      "n1: n2",
      RELABEL,
    ]);
    expect(changes[3]).toMatchObject({
      disruption: "restarts the tasks on n2",
      outages: [
        "the tasks and published ports on n2",
        "the overlay networks of the standalone containers on n2",
      ],
    });
    expect(
      changes[3].steps
        .flatMap(({ done, needs = [] }) => [...needs, ...(done ? [done] : [])])
        .map(({ line }) => line),
    ).toEqual([
      "reports LocalNodeState inactive",
      `is_elsewhere '"AdvertiseAddr":"10.2.0.2:2377","DataPathAddr":""'`,
      "has_joined 10.2.0.2",
    ]);
    expect(move([])).toEqual([]);
  });

  test("of the only manager needs a stand-in, which calls the old address through NAT", () => {
    const [preparation, , , ...joins] = move(["n1", "n2"], { passes: false });
    const detours = (verb: string) => [
      `n2$ iptables -t nat ${verb} OUTPUT -d 192.168.1.11 -p tcp --dport 2377 -j DNAT --to-destination 10.2.0.1`,
      `n2$ iptables -t nat ${verb} POSTROUTING -d 10.2.0.1 -p tcp --dport 2377 -j MASQUERADE`,
    ];
    expect(preparation.title).toBe(
      "Redirect the old management address for now, test that the nodes reach the manager, and save the Raft state",
    );
    expect([preparation, ...joins.slice(0, -1)].map(summary)).toEqual([
      [
        ...detours("-I"),
        "n2: 10.2.0.1:2377",
        "n2: 10.2.0.1:7946",
        "n2: 192.168.1.11:2377",
        "n1: 10.2.0.2:2377",
        "n2: 10.2.0.2:2377",
        "n1: a leader",
        "n1: the swarm's state",
      ],
      [
        "n1: the join token",
        ...leave("n2", "n1"),
        joining("n2", "manager-token", "10.2.0.2 --availability pause 10.2.0.1"),
        "n2: n2, n1",
        "n2: the Raft log",
      ],
      [
        "n1: 10.2.0.2:2377",
        "n2$ for_node n1 docker node update --availability pause",
        ...demote("n1", "n2"),
        ...leave("n1", "n2"),
        joining("n1", "manager-token", "10.2.0.1 10.2.0.2"),
        "n1: n1, n2",
        "n1: the Raft log",
      ],
      detours("-D"),
      [
        "n2: 10.2.0.1:2377",
        ...demote("n2", "n1"),
        "n1: the join token",
        ...leave("n2", "n1"),
        joining("n2", "token", "10.2.0.2 10.2.0.1"),
        "n1: n2",
        RELABEL,
      ],
    ]);
    expect(joins[0].steps.slice(-2).flatMap(({ code }) => code!.statements)).toEqual([
      "await_nodes 2 '(n2|n1) Ready (Leader|Reachable)'",
      "await_commit",
    ]);
    expect(joins.flatMap(({ steps }) => steps.flatMap(({ binds }) => binds ?? []))).toEqual([
      "manager-token",
      "left-n2",
      "left-n1",
      "token",
      "left-n2-again",
    ]);
  });

  test("lets a manager that has yet to join go first, and takes the workers along", () => {
    const [preparation, , , ...joins] = move(["n1"], { history: [AS_MANAGER] });
    expect(preparation.title).toBe("Test that the nodes reach the manager, and save the Raft state");
    expect(summary(preparation).filter((one) => one.includes("192.168.1.13"))).toEqual([
      "n1: 192.168.1.13:2377",
      "n3: 192.168.1.13:2377",
    ]);
    expect(
      joins.slice(0, -1).map(({ title, disruption, outages }) => [title, disruption, outages!.length]),
    ).toEqual([
      ["Join n3 as a manager, advertising 192.168.1.13", undefined, 1],
      ["Join n1 again as a manager, advertising 10.2.0.1", "restarts the tasks on n1", 2],
      ["Join n2 again, advertising 192.168.1.12", "restarts the tasks on n2", 2],
    ]);
    expect(summary(joins[0])).toEqual([
      "n1: the join token",
      joining("n3", "manager-token", "192.168.1.13 10.2.0.1"),
      "n3: n3, n1",
      "n3: the Raft log",
    ]);
    expect(titles(deploymentAfter(AS_MANAGER).prelude)).toEqual([
      "On n3, cancel the unfinished join",
      expect.stringMatching(/^Keep the service files on its node from now on, with its data in data/),
    ]);
  });

  test("names the data path if only that changes", () => {
    const deployment = deploymentAfter();
    const { addresses, transport } = layoutOf(deployment);
    const n2 = { address: ip("192.168.1.12"), dataPath: ip("10.2.0.2") };
    const changes = deployment.move({ addresses: new Map(addresses).set("n2", n2), transport }, () => true);
    expect(titles(changes)).toContain("Join n2 again, with the data path on 10.2.0.2");
  });

  test("is refused for a manager that is alone", () => {
    const deployment = deploymentAfter();
    const layout = layoutOf(deployment, ["n1"]);
    const { obstacle, design } = new Move(lab, swarm, deployment.members.slice(0, 1), layout);
    expect([design, obstacle]).toEqual([
      "join n1 again, advertising 10.2.0.1",
      "no other node can hold the swarm's state while n1 joins again",
    ]);
    expect(deployment.refusal!(layout)).toBeUndefined();
  });

  test("is refused if two machines have one hostname", () => {
    const deployment = deploymentAfter();
    const refusal = changed(lab, "n3$ hostname n2", () => deployment.refusal!(layoutOf(deployment, ["n2"])));
    expect(refusal).toContain("because several machines have the hostname n2");
  });

  test.each([
    [["n1", "n2", "n3"], "n2"],
    [["n2", "n1", "n3"], "n3"],
  ])("of the first of %j has the stand-in %s, which holds no data", (names, standIn) => {
    const deployment = deploymentAfter(join("--token a"));
    const members = names.map((name, i) => ({
      ...deployment.members.find((one) => one.name === name)!,
      isManager: i === 0,
    }));
    expect(new Move(lab, swarm, members, layoutOf(deployment, [names[0]])).flows.map(({ to }) => to)).toEqual(
      [standIn],
    );
  });

  test.each([
    [{}, ["OUTPUT"]],
    [{ newTunnel: "wg0" }, ["OUTPUT", "POSTROUTING"]],
  ])("on the same link with %j needs the rules %j", (keys, chains) => {
    const deployment = deploymentAfter();
    const { addresses, transport } = layoutOf(deployment);
    const address = ip("192.168.1.99");
    const layout = {
      addresses: new Map(addresses).set("n1", { address, dataPath: address }),
      transport,
      ...keys,
    };
    const [preparation] = deployment.move(layout, () => false);
    expect(summary(preparation).flatMap((one) => /-I (\w+)/.exec(one)?.[1] ?? [])).toEqual(chains);
  });

  test("ties the tasks to their data only after its preparation, if the managers have no leader", () => {
    const deployment = Object.assign(deploymentAfter(AS_MANAGER), { hasLeader: false });
    expect(titles(deployment.move(layoutOf(deployment, ["n2"]), () => true))[1]).toMatch(
      /^Keep the service files/,
    );
    expect(deployment.premises([]).isLate).toBe(true);
  });

  test("behind NAT names the address to listen on", () => {
    const {
      members: [lead],
      transports: [transport],
    } = deploymentAfter();
    const addresses = new Map([["n1", { address: ip("203.0.113.1"), dataPath: ip("10.2.0.1") }]]);
    const flags = (keys: object) =>
      new NodeSteps(lab, swarm, { addresses, transport, ...keys }).initFlags(lead).join(" ");
    expect(flags({ newTunnel: "wg0" })).toBe("--advertise-addr 203.0.113.1 --data-path-addr 10.2.0.1");
    expect(flags({})).toBe(`${flags({ newTunnel: "wg0" })} --listen-addr 192.168.1.11`);
  });
});

describe("a new swarm", () => {
  const CREATE = "docker service create --name a whoami";

  test("keeps the settings and labels, and repeats the lab's commands", () => {
    const [backup, , cluster, objects] = move([], { history: [past(CREATE)], transport: 1 });
    expect([backup, cluster, objects].map(summary)).toEqual([
      ["n2: 192.168.1.11:2377", "n1: the swarm's state"],
      [
        "n1: the backup",
        "n2$ docker swarm leave",
        "n1$ docker swarm leave --force",
        "n1$ docker swarm init --advertise-addr 192.168.1.11 --data-path-port 7789 --task-history-limit 2",
        "n1: the join token",
        joining("n2", "token", "192.168.1.12 192.168.1.11"),
        "n1: n1, n2",
        RELABEL,
      ],
      [`n1$ ${CREATE}`],
    ]);
  });

  test.each([
    [past("docker  stack  deploy \\\n  -c a.yml a >/dev/null 2>&1 "), ["docker  stack  deploy -c a.yml a"]],
    [past(`${CREATE} 'a; b'`), [`${CREATE} 'a; b'`]],
    [past("docker network create -d overlay a"), ["docker network create -d overlay a"]],
    [past("docker  network  create a"), []],
    [past("docker service ls"), []],
    [past(CREATE, { status: 1 }), []],
    [past(CREATE, { machine: "n2" }), undefined],
    [past(`${CREATE} $A`), undefined],
    [past(`sudo ${CREATE}`), undefined],
    [past(`${CREATE} -dte A=1`), undefined],
    [past(`${CREATE} http://a:b@c`), undefined],
    [past("docker service rm a"), undefined],
  ])("repeats $text only if that is safe", (command, expected) => {
    expect(creationsOf(deploymentAfter().members, [command])?.map(({ line }) => line)).toEqual(expected);
  });

  test.each([
    [{}, [], undefined],
    [{}, null, "cannot be repeated"],
    [{ secrets: { size: 1 } }, [], "all secrets"],
    [{ cluster: { unlockKey: "a" } }, [], "unlock key"],
  ])("with %j and the commands %j has the obstacle: %s", (keys, creations, part) => {
    const replica = { secrets: new Map(), services: new Map(), cluster: { unlockKey: "" }, ...keys };
    expect(newSwarmObstacle({ replica } as never, creations)).toEqual(part && expect.stringContaining(part));
  });
});

test("a smaller path MTU replaces the networks, once the nodes are ready", () => {
  const deployment = deploymentAfter();
  const changes = deployment.fit(layoutOf(deployment), 1499);
  expect(titles(changes)).toEqual([
    "Take all services and containers off ingress, app",
    "Create ingress, app again with com.docker.network.driver.mtu=1499",
    "Attach them again",
  ]);
  expect(summary(changes[0]).slice(0, 2)).toEqual(["n2: 192.168.1.11:2377", "n1: n1, n2"]);
  expect(changes[1].note).toMatch(/^In the file of the stack shop, .*"1499".* network app\.$/);
  expect(deployment.fit(layoutOf(deployment), 1500)).toEqual([]);
});

test("restarts wait for their nodes, and the waits pass in a healthy swarm", () => {
  const deployment = deploymentAfter();
  expect(summary(deployment.restart(["n2"]))).toEqual(["n2$ systemctl restart docker", "n1: n2"]);
  expect(
    summary({ title: "", steps: [...deployment.restartManagers(), ...deployment.afterBoot("n1")] }),
  ).toEqual(["n1$ systemctl restart docker", "n1: n1"]);
  expect(
    [...deployment.awaitMembers(), ...deployment.awaitServices!()].map(
      ({ machine, line }) => live.shell(machine, line).status,
    ),
  ).toEqual([0, 0]);
});

describe("the data of tasks", () => {
  const [ANONYMOUS, OF_NODE] = [
    "the data of db.1 in /var/lib/postgresql/data",
    "the data of files.1 in /node",
  ];
  const update = (name: string): Change => ({
    title: "",
    steps: step("workload", "n1", name, "true"),
    disruption: "restarts",
  });

  test("ends with its task, with its node, or never", () => {
    expect(taskData(swarm).map(({ key, endsWith }) => [key, endsWith])).toEqual([
      [ANONYMOUS, "task"],
      ["the mount of data on n1 by the service files", null],
      [OF_NODE, "node"],
    ]);
    expect(deploymentAfter().fleeting!()).toEqual([ANONYMOUS, OF_NODE]);
  });

  test.each<[string, () => Change[], string[]]>([
    ["a restart of n1", () => [deploymentAfter().restart(["n1"]), update("files")], []],
    ["a restart of n2", () => [deploymentAfter().restart(["n2"])], [ANONYMOUS]],
    ["an update", () => [update("db")], [ANONYMOUS]],
    ["an update that keeps the tasks", () => [{ ...update("db"), disruption: undefined }], []],
    ["a move of both nodes", () => move(["n1"]), [ANONYMOUS, OF_NODE]],
  ])("is named as needed before %s", (_, changes, lost) => {
    expect(deploymentAfter().safeguards!(changes()).map(({ loses }) => loses)).toEqual(
      lost.length === 0 ? [] : [lost],
    );
  });

  test("is named before any disruption if a task of its service has failed", () => {
    const task = [...swarm.replica.tasks.values()].find(
      ({ slot, spec }) => slot > 0 && spec.image.startsWith("postgres"),
    )!;
    const lost = (changes: Change[]) =>
      withFields(task, { status: { ...task.status, state: "failed" } }, () =>
        deploymentAfter().safeguards!(changes).map(({ loses }) => loses),
      );
    expect([lost([update("web")]), lost([])]).toEqual([[[ANONYMOUS]], []]);
  });

  test.each<[string, () => Change[], Record<string, string>]>([
    ["no disruption", () => [], {}],
    ["a restart", () => [deploymentAfter().restart(["n1"])], { n1: "keep_volumes" }],
    ["an update", () => [update("web")], { n1: "keep_volumes db", n2: "keep_volumes db" }],
    ["an update that loses it", () => [update("db")], { n1: "keep_volumes", n2: "keep_volumes" }],
  ])("is looked for on the real nodes before %s", (_, changes, expected) => {
    const deployment = deploymentAfter();
    const { guards } = deployment.protection!([...deployment.safeguards!(changes()), ...changes()]);
    expect(Object.fromEntries([...guards].map(([name, { statements }]) => [name, statements[0]]))).toEqual(
      expected,
    );
  });
});

describe("the premises", () => {
  const premises = (changes: Change[]) => premisesOf(swarm, deploymentAfter(AS_MANAGER).members, changes);
  const linesIn = ({ facts }: Assumed) => distinct(facts.flatMap(({ lines }) => lines));

  test("grow with what a plan changes", () => {
    const [least, rejoining] = [premises([]), premises(move(["n2"]))];
    expect(linesIn(least.cluster)).toEqual([
      "the manager n1 (active)",
      "the worker n2 (active)",
      "the global service web",
      "the replicated service db",
      "the replicated service files",
      "the volume mount data:/data of files",
      "the volume mount {{.Node.ID}}:/node of files",
      "the constraint node.id==n2 of db",
      "the constraint node.role==manager of files",
      "the data of files on one node (tasks: 1)",
    ]);
    expect(linesIn(rejoining.cluster)).toContain("the label disk=ssd on n2");
    expect(
      [least, rejoining].map(({ nodes }) => linesIn(nodes[1]).includes("the container lone on app")),
    ).toEqual([false, true]);
    expect(least.nodes.map(({ setUp }) => setUp!.length > 0)).toEqual([true, true, false]);
    expect(
      premises([deploymentAfter().restart(["n1"])]).cluster.facts.slice(least.cluster.facts.length),
    ).toMatchObject([{ query: expect.stringContaining("autolock") }]);
  });

  test("of a node depend on its state, and a lost one may have tasks that do not run", () => {
    const deployment = deploymentAfter(AS_MANAGER);
    const changes = deployment.fit(layoutOf(deployment), 1499);
    const outline = (state: Member["state"]) => {
      const members = deployment.members.map((one) => (one.name === "n2" ? { ...one, state } : one));
      const { nodes, cluster } = premisesOf(swarm, members, changes);
      const [{ query, lines }] = nodes[1].facts;
      return [
        nodes[1].facts.length,
        query.includes('"pending"'),
        lines[0],
        cluster.facts.some((one) => one.query.startsWith("tasks")),
      ];
    };
    expect((["ready", "absent", "lost"] as const).map(outline)).toEqual([
      [2, true, "this machine in the swarm", true],
      [2, false, undefined, true],
      [1, false, "the container lone on app", false],
    ]);
  });

  test("include the replicas of a service only if a plan stops it without asking for them", () => {
    const replaced = (object: string) => step("workload", "n1", object, "true");
    const count = (...steps: Change["steps"]) =>
      premises([{ title: "", steps: [...replaced("app"), ...steps] }]).cluster.facts.length;
    const [db] = replaced("db");
    const counts = [
      count(db),
      count({ ...db, binds: "replicas-db" }),
      count(...replaced("web"), ...replaced("files")),
    ];
    expect(counts.map((one) => one - count())).toEqual([1, 0, 0]);
  });

  test("list stopped containers only for the networks that a plan replaces", () => {
    const deployment = deploymentAfter();
    const lists = (changes: Change[]) =>
      premises(changes)
        .nodes[1].facts.at(-1)!
        .query.match(/for net in [^;]+; do docker ps( -a)?/g)!
        .slice(1);
    expect([
      lists([{ title: "", steps: step("workload", "n1", "ingress", "true") }]),
      lists(deployment.fit(layoutOf(deployment), 1499)),
    ]).toEqual([[], ["for net in app; do docker ps -a"]]);
  });

  test("say which lists may differ, and which no step makes longer", () => {
    const { cluster, nodes } = premises(move([], { transport: 1 }));
    const outline = ({ facts }: Assumed) =>
      facts.map(
        ({ lines: [line = "-"], relation, neverGrows }) =>
          `${relation}${neverGrows ? ", never grows" : ""}: ${line}`,
      );
    expect([...outline(cluster), ...outline(nodes[1])]).toEqual([
      "same: the manager n1 (active)",
      "same, never grows: the label disk=ssd on n2",
      "same, never grows: the global service web",
      "same, never grows: the volume mount data:/data of files",
      "includes: the constraint node.id==n2 of db",
      "within: the constraint node.id==n2 of db",
      "same: the data of files on one node (tasks: 1)",
      "same, never grows: the ingress port 30080:80/tcp of web",
      "same, never grows: the network app of web",
      "within, never grows: the order start-first of files",
      "same: the network ingress",
      "includes: the subnet 10.7.0.0/24 of app",
      "within: -",
      "same: -",
      "same: the config site",
      "same: the image whoami of web",
      "same: -",
      "same: this machine in the swarm",
      "same, never grows: the container lone on app",
    ]);
  });

  test("of a new swarm equal what their queries print", () => {
    const { cluster, nodes } = premises(move([], { transport: 1 }));
    for (const { machine, facts, uses = [] } of [cluster, nodes[1]])
      for (const { query, filter = "cat", lines, relation } of facts) {
        const printed = live
          .shell(machine, subshell({ statements: [`{ ${query}; } | ${filter}`], uses }))
          .text.split("\n")
          .filter(Boolean);
        const isSubnets = relation === "includes" && query.includes("Subnet");
        expect(distinct(printed).sort(), query).toEqual(
          distinct([...lines, ...(isSubnets ? ["the subnet 10.0.0.0/24 of ingress"] : [])]).sort(),
        );
      }
    expect(linesIn(cluster)).toEqual(
      expect.arrayContaining([
        "the config site",
        "the variable MODE of db",
        "the network app,alias=sql of db",
        "the subnet 10.7.0.0/24 of app",
        "the order start-first of files",
      ]),
    );
  });
});

const serviceNamed = (name: string) =>
  [...swarm.replica.services.values()].find(({ spec }) => spec.name === name)!;
const [ingress, app] = ["ingress", "app"].map(
  (name) => [...swarm.replica.networks.values()].find((one) => one.name === name)!,
);
const [record1, record2] = swarm.replica.nodes.values();
const membershipOf = (name: string) => dockerdOf(lab.machine(name))!.membership!;
const stepsFor = (...moved: string[]) =>
  new NodeSteps(lab, swarm, layoutOf(deploymentAfter(AS_MANAGER), moved));

test.each<[string, string, () => readonly Change[]]>([
  [
    "the move of the only manager",
    "Redirect the old management address",
    () => move(["n1"], { passes: false }),
  ],
  [
    "a new swarm",
    "Test that the nodes reach n1, and save the Raft state",
    () =>
      move([], { history: [AS_MANAGER, past("docker service create whoami")], transport: 1 }).filter(
        ({ title }) => !title.includes("containers"),
      ),
  ],
  ["the prelude", "n3$ docker swarm leave --force", () => deploymentAfter(AS_MANAGER).prelude],
  [
    "the loss of a volume",
    "Give up the data of db, which you must have saved",
    () => deploymentAfter().safeguards!([deploymentAfter().restart(["n2"])]),
  ],
  [
    "new networks, without their steps",
    "Take all services and containers off ingress, app",
    () => {
      const deployment = deploymentAfter();
      return deployment.fit(layoutOf(deployment), 1400).map((one) => ({ ...one, steps: [] }));
    },
  ],
])("the text of %s", (_, statement, changes) => {
  expectText(planText(changes()), statement);
});

describe("a member", () => {
  const [n1, n2, n3] = deploymentAfter(AS_MANAGER).members;

  test("with several records is removed by their IDs", () => {
    const { plain } = withFields(record1, { hostname: "n2" }, () => stepsFor().remove(n2, n1, "worker")).at(
      -1,
    )!;
    expect(plain).toBe(
      "docker node ls --format '{{.ID}} {{.Hostname}}' | awk -v name=n2 '$2 == name { print $1 }' | xargs -r -n 1 docker node rm --force",
    );
  });

  test("that is absent has nothing to save, and leaves only after it has joined", () => {
    const steps = stepsFor();
    const removal = () => summary({ title: "", steps: steps.remove(n3, n1, "manager") });
    expect([removal(), raftBackups([n3]).steps]).toEqual([[], []]);
    steps.join(n3, n1, "manager");
    expect(removal()).toEqual(leave("n3", "n1"));
  });

  test("that is drained stays so", () => {
    withFields(record2, { availability: "drain" }, () => {
      expect(summary({ title: "", steps: stepsFor().demote(n2, n1) })).toEqual(demote("n2", "n1"));
      expect(stepsFor().flags(n2).slice(2)).toEqual(["--availability", "drain"]);
    });
  });

  test("that is down is lost", () => {
    expect(withFields(record2, { state: "down" }, () => deploymentAfter().members[1].state)).toBe("lost");
  });

  test("that listens on another address joins again", () => {
    withFields(membershipOf("n2").listen, { addr: ip("10.2.0.2") }, () => {
      expect(deploymentAfter().members[1].misfit).toBe(
        "n2 advertises 192.168.1.12, but listens only on 10.2.0.2",
      );
      expect(titles(move([]))).toContain("Join n2 again, advertising 192.168.1.12");
    });
  });

  test("must advertise its address in Raft", () => {
    const { manager, nodeId } = membershipOf("n1");
    expect(
      withFields(
        manager!.group.memberOf(nodeId)!,
        { addr: "10.2.0.1:2377" },
        () => deploymentAfter().members[0].misfit,
      ),
    ).toBe("n1 advertises 192.168.1.11, but the other nodes call 10.2.0.1, its address in Raft");
  });

  test("joins again for another data path, which needs no redirection", () => {
    const deployment = deploymentAfter();
    const { addresses, transport } = layoutOf(deployment);
    const changes = deployment.move(
      { transport, addresses: new Map(addresses).set("n1", { ...n1, dataPath: ip("10.2.0.1") }) },
      () => false,
    );
    expect(changes[0].title).toMatch(/^Test that/);
    expect(planText(changes)).toContain(
      `is_elsewhere '"AdvertiseAddr":"192.168.1.11:2377","DataPathAddr":"10.2.0.1"'`,
    );
  });

  test("that already has its options is not tested for them", () => {
    const [{ needs }] = stepsFor().entering(n1, step("workload", "n1", "", "true"), {
      AdvertiseAddr: "192.168.1.11:2377",
    });
    expect(needs).toEqual([]);
  });

  test("without standalone containers needs no steps for them", () => {
    expect(stepsFor().keepingContainers([n1], [])).toEqual([]);
  });

  test("needs Docker, and a withdrawn join counts if it has joined later", () => {
    const failed = (machine: string) => past("", { failures: [{ ...AS_MANAGER.failures[0], machine }] });
    expect(deploymentAfter(failed("client")).members).toHaveLength(2);
    expect(deploymentAfter(failed("n2"), past("docker swarm leave", { machine: "n2" })).stoppedJoins).toEqual(
      [7],
    );
  });

  test("is unlocked only if it is a manager", () => {
    expect(
      withFields(swarm.replica.cluster!, { unlockKey: "key" }, () =>
        ["n1", "n2"].map((name) => deploymentAfter().afterBoot(name).length),
      ),
    ).toEqual([1, 0]);
  });

  test("without a hostname is neither kept nor compared", () => {
    withFields(record2, { hostname: "" }, () => {
      expect([...contentsOf(swarm).keys()].filter((key) => key.startsWith("the node"))).toEqual([
        "the node n1",
      ]);
      expect(deploymentAfter().premises([]).cluster.facts[0].lines).toEqual(["the manager n1 (active)"]);
    });
  });
});

test("only a constraint with the ID of a node that moves is replaced", () => {
  const constraints = [
    "nonsense",
    `node.id==${record1.id}`,
    `Node.ID!=${record2.id}`,
    `node.labels.twin==${record2.id}`,
  ];
  const [, { steps }] = withFields(serviceNamed("db").spec.task, { constraints }, () => move(["n2"]));
  expect(steps.map(({ line }) => line)).toEqual([
    expect.stringMatching(/-rm .?Node.ID!=.*-add 'node.hostname!=n2' db$/),
  ]);
});

test("without a leader, the task of a stack is tied to its data once there is one", () => {
  const { spec } = serviceNamed("files");
  const loose = { labels: app.labels, task: { ...spec.task, constraints: [] } };
  withFields(spec, loose, () => {
    const manager = Object.create(membershipOf("n1").manager, { member: { value: null } });
    const deployment = withFields(membershipOf("n1"), { manager }, deploymentAfter);
    const [pin] = deployment.move(layoutOf(deployment), () => true);
    expect([deployment.prelude, summary(pin)[0]]).toEqual([[], "n1: a leader"]);
    expect(pin.note).toMatch(/its data\. Add it to the file of the stack shop\.$/);
    expect(newSwarmObstacle(swarm, [])).toBe("the tasks of files could then start away from their data");
  });
});

test("the file of a stack names a network without its prefix", () => {
  const deployment = deploymentAfter();
  expect(
    withFields(app, { name: "shop_back" }, () => deployment.fit(layoutOf(deployment), 1400))[1].note,
  ).toMatch(/ network back\.$/);
});

test.each([
  [0, [4789, 7789, 24789]],
  [7789, [7789, 24789]],
])(
  "a swarm with the data path port %i can use %j, and a new one needs no stand-in",
  (dataPathPort, ports) => {
    const deployment = withFields(swarm.replica.cluster!, { dataPathPort }, deploymentAfter);
    expect(deployment.transports).toEqual(ports.map((port) => ({ protocol: "vxlan", port })));
    expect(
      deployment.flows(layoutOf(deployment, ["n1"], 1)).filter(({ isTemporary }) => isTemporary),
    ).toEqual([]);
  },
);

test("without an ingress network, the overlays are tested in their load balancers", () => {
  expect(
    withFields(app, { options: new Map() }, () =>
      withFields(ingress, { ingress: false }, () => overlayEnds(lab)),
    ),
  ).toEqual({
    networks: "ingress_sbox /var/run/docker/netns/lb_*",
    enter: `nsenter --net=/var/run/docker/netns/\${net##*/} `,
    device: "eth0",
  });
});

test.each<[string, object, object, RegExp, string[]]>([
  ["a job", serviceNamed("db").spec, { job: {} }, /replica.* db$/, ["the replicated job service db"]],
  [
    "options of an attachment",
    serviceNamed("db").spec.task,
    {
      networkOptions: new Map([
        [
          app.id,
          new Map([
            ["b", "2"],
            ["a", "1"],
          ]),
        ],
      ]),
    },
    /network.* db$/,
    ["the network app,alias=sql,a=1,b=2 of db"],
  ],
  [
    "a digest",
    serviceNamed("db").spec.task,
    { image: "postgres:latest@sha256:ab" },
    /image.* db$/,
    ["the image postgres of db"],
  ],
  [
    "a network with IPv6",
    app,
    { extras: { ipv6: true } },
    /network app -/,
    ["the network app --attachable --ipv6"],
  ],
  [
    "a chosen VNI",
    app,
    { options: new Map([["com.docker.network.driver.overlay.vxlanid_list", "7"]]) },
    /option/,
    [],
  ],
  ["a network that is no overlay", app, { driver: "macvlan" }, /network/, ["the network ingress"]],
])("the premises of a new swarm with %s", (_, object, fields, subject, expected) => {
  const changes = move([], { transport: 1 });
  const { facts } = withFields(object, fields, () => deploymentAfter().premises(changes)).cluster;
  expect(facts.flatMap(({ lines }) => lines).filter((line) => subject.test(line))).toEqual(expected);
});

test.each([
  ["app", ["the container lone on app"]],
  ["ingress", []],
])("a stopped container is a premise if its network is replaced: %s", (network, expected) => {
  const lone = containersOn(lab, "n2").find(({ name }) => name === "lone")!;
  const { nodes } = withFields(lone, { state: "exited" }, () =>
    deploymentAfter().premises([{ title: "", steps: step("workload", "n1", network, "true") }]),
  );
  expect(nodes[1].facts.at(-1)!.lines).toEqual(expected);
});

test.each([
  ["postgres:17", "pg", "/var/lib/postgresql/data", [null]],
  ["postgres:17", "pg", "/var/lib/postgresql/data2", [null, "task"]],
  ["postgres:17", "pg", "/var/lib/postgresql", [null, "task"]],
  ["postgres:18", "pg", "/var/lib/postgresql/18", [null]],
  ["whoami", "{{.Task.Name}}", "/a", ["task"]],
  ["whoami", "{{.Nonsense}}", "/a", []],
])("the data of %s with the volume %s at %s ends with %j", (image, source, target, expected) => {
  const service = serviceNamed("db");
  const task = [...swarm.replica.tasks.values()].find(({ serviceId }) => serviceId === service.id)!;
  const mounts = [{ ...serviceNamed("files").spec.task.mounts![0], source, target }];
  const data = withFields(task.spec, { image, mounts }, () => taskData(swarm));
  expect(data.filter((one) => one.service === service).map(({ endsWith }) => endsWith)).toEqual(expected);
});

test("the data of a job is not kept", () => {
  expect(
    withFields(serviceNamed("files").spec, { job: {} as never }, () => taskData(swarm)).map(
      ({ service }) => service.spec.name,
    ),
  ).toEqual(["db"]);
});

test("a machine that is off is no member, and has no containers or volumes to keep", () => {
  const deployment = deploymentAfter();
  const off = <T>(name: string, work: () => T): T => withFields(lab.machine(name), { isOn: false }, work);
  expect(off("n3", () => deploymentAfter(AS_MANAGER)).members).toHaveLength(2);
  expect(off("n2", () => deployment.contents()).has("the container lone on n2")).toBe(false);
  expect(off("n2", () => deployment.safeguards!([deployment.restart(["n2"])]))).toEqual([]);
});

test("a machine without a route to the manager would join with its first address", () => {
  expect(
    changed(lab, "n3$ ip addr flush dev eth0", () =>
      formatIp(deploymentAfter(AS_MANAGER).members[2].address),
    ),
  ).toBe("10.2.0.3");
  expect(raftAddressOf(swarm, "n3")).toBeUndefined();
});

test("behind NAT, a node with one NIC or with --listen-addr needs no further flag", () => {
  const {
    members: [lead],
    transports: [transport],
  } = deploymentAfter();
  const address = ip("203.0.113.1");
  const flags = () =>
    new NodeSteps(lab, swarm, { transport, addresses: new Map([["n1", { address, dataPath: address }]]) })
      .initFlags(lead)
      .slice(2);
  expect(withFields(membershipOf("n1").listen, { addr: ip("10.2.0.1") }, flags)).toEqual([
    "--listen-addr",
    "10.2.0.1",
  ]);
  expect(
    changed(
      lab,
      "n1$ ip addr flush dev eth1; ip link add gre1 up type gre remote 192.168.1.2; ip addr add 10.9.0.1/24 dev gre1",
      flags,
    ),
  ).toEqual([]);
});

test("a network may get another VNI", () => {
  const text = () => contentsOf(swarm).get("the network app");
  expect(
    withFields(
      app,
      { options: new Map(app.options).set("com.docker.network.driver.overlay.vxlanid_list", "7") },
      text,
    ),
  ).toBe(text());
});

// This test changes the swarm, so it comes last.
test("the contents show each change, except a constraint to a node", () => {
  const changesOf = (line: string) => {
    const before = contentsOf(swarm);
    type(live, line);
    const after = contentsOf(swarm);
    return [...before.keys()].filter((key) => before.get(key) !== after.get(key));
  };
  expect(changesOf("n1$ docker service update -d --constraint-add node.hostname==n1 files")).toEqual([]);
  expect(changesOf("n1$ docker service update -d --label-add a=b web")).toEqual(["the service web"]);
  expect(changesOf("n1$ docker node update --label-add disk=hdd n2")).toEqual(["the node n2"]);
  expect(changesOf("n1$ docker swarm update --task-history-limit 3")).toEqual(["the swarm's configuration"]);
  expect(changesOf("n1$ docker config rm site; echo a | docker config create site -")).toEqual([]);
  expect(changesOf("n1$ docker config rm site; echo b | docker config create site -")).toEqual([
    "the config site",
  ]);
  expect(changesOf("n1$ docker service update -d --force web")).toEqual([]);
  expect(changesOf("n1$ docker service update -d --constraint-add node.role==manager web")).toEqual([
    "the service web",
  ]);
  expect(changesOf("n1$ docker service update -d --replicas-max-per-node 1 files")).toEqual([
    "the service files",
  ]);
  changesOf(
    "n2$ docker run -d --name kept -v old:/a alpine sleep 999; docker run -d --rm --name brief alpine sleep 999",
  );
  expect(
    changesOf("n2$ docker rm -f kept brief; docker run -d --name kept -v new:/a alpine sleep 999"),
  ).toEqual(["the container kept on n2"]);
  const create = (options: string) =>
    `n1$ docker network rm spare; docker network create -d overlay --subnet 10.8.0.0/24 ${options} spare`;
  changesOf(create(""));
  expect(changesOf(create("--opt com.docker.network.driver.mtu=1300"))).toEqual([]);
  expect(changesOf(create("--opt encrypted"))).toEqual(["the network spare"]);
  expect(changesOf("n2$ docker volume create data")).toEqual(["the set of nodes with a volume of files"]);
  expect(changesOf("n2$ docker network connect bridge lone")).toEqual([]);
  expect(changesOf("n2$ docker network disconnect app lone")).toEqual([
    "the connection to app of the container lone on n2",
    "the address of the container lone on n2 in app",
  ]);
});
