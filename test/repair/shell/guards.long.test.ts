/** The comparison, the journal and the last test of a plan, without the search that chooses its steps. */

import { describe, expect, test } from "vitest";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { commandsOf } from "../../../src/inspect/fix/remedy.ts";
import { presentLayout } from "../../../src/repair/design/layouts.ts";
import { guarded } from "../../../src/repair/shell/guarded.ts";
import { deploymentOf } from "../../../src/repair/trial/trial.ts";
import { startCluster } from "../../support/cluster.ts";

/** A swarm whose plan joins n2 again at another address, and replaces its networks. */
function start(...commands: string[]) {
  const live = startCluster({
    commands: [
      "n2$ ip addr add 192.168.1.22/24 dev eth0; ip route add 192.168.1.11 dev eth0 src 192.168.1.22",
      "n1$ docker network create -d overlay x",
      "n1$ docker service create -d --name db --mount src=data,dst=/d -p 81:80 whoami; sleep 5",
      ...commands,
    ],
  });
  const deployment = deploymentOf(live.lab, [])!;
  const present = presentLayout(deployment);
  const address = parseIp4("192.168.1.22")!;
  const layout = {
    ...present,
    addresses: new Map([...present.addresses, ["n2", { address, dataPath: address }]]),
  };
  const [changes] = guarded(live.lab, deployment, [
    [...deployment.prelude, ...deployment.move(layout, () => true), ...deployment.fit(layout, 1400)],
  ]);
  const sh = (line: string) => live.shell(line.slice(0, 2), line.slice(4));
  const values = new Map<string, string>();
  /** Pastes the commands, whatever their statuses. */
  const paste = (some = changes) => {
    return some
      .flatMap(({ steps }) => steps)
      .map((one) => {
        const [{ machine, command }] = commandsOf({ steps: [one] });
        const result = live.shell(
          machine,
          command.replace(/<([\w-]+)>/g, (_, name) => values.get(name)!),
        );
        if (one.binds !== undefined) values.set(one.binds, result.stdout.trim());
        return result;
      });
  };
  return { sh, paste, changes };
}

const STATE =
  "n1$ docker node ls -q; docker network ls -q; docker service inspect -f '{{.Version.Index}}' web db";

describe("the comparison", () => {
  const { sh, paste, changes } = start();

  // The differences add up, and those on the manager hide the worker's.
  test.each([
    ["n2$ docker run -d --name solo --network app whoami", "the cluster has the container solo on app"],
    [
      "n2$ ip addr del 192.168.1.22/24 dev eth0; ip route flush 192.168.1.11",
      "the lab has the address 192.168.1.22",
    ],
    ["n1$ docker service create -d --name api whoami", "the cluster has the replicated service api"],
    ["n1$ docker node update --label-add ssd=1 n2", "the cluster has the label ssd=1 on n2"],
    [
      "n1$ docker network rm x; sleep 1; docker network create -d overlay --internal --opt encrypted x",
      "the cluster has the option encrypted= of x",
    ],
    [
      "n1$ docker service update -d --publish-add 82:80 web",
      "the cluster has the ingress port 82:80/tcp of web",
    ],
    [
      "n1$ docker service update -d --network-add name=app,alias=sql db",
      "the cluster has the network app,alias=sql of db",
    ],
    [
      "n1$ docker service update -d --mount-add src=logs,dst=/l,readonly web",
      "the cluster has the volume mount logs:/l of web",
    ],
    [
      "n1$ docker service update -d --update-order start-first web",
      "the cluster has the order start-first of web",
    ],
    ["n1$ docker service scale -d db=2; sleep 3", "the cluster has the data of db on one node (tasks: 2)"],
    [
      "n1$ docker service update -d --constraint-add node.id==x api; sleep 9",
      "the cluster has the constraint node.id==x of api",
    ],
    ["n1$ true", "the cluster has a task that does not run, of api"],
    ["n1$ docker node promote n2", "the lab has the worker n2 (active)"],
  ])("stops after %s", (line, difference) => {
    expect(sh(line).status).toBe(0);
    const results = paste(changes.slice(0, 1));
    expect(results.map(({ stderr }) => stderr).join("")).toContain(`Only ${difference}\n`);
    expect(results.at(-1)).toMatchObject({ status: 1, stdout: "" });
  });

  test.each(["volume-opt=type=nfs", "volume-driver=rexray"])("stops if a volume lacks %s", (option) => {
    const create = (more: string) =>
      `n1$ docker service create -d --name files --replicas 0 --mount src=store,dst=/s${more} whoami`;
    const { sh, paste, changes } = start(create(`,${option}`));
    const errors = () =>
      paste(changes.slice(0, 1))
        .map(({ stderr }) => stderr)
        .join("");
    expect(errors()).toBe("");
    sh("n1$ docker service rm files");
    sh(create(""));
    expect(errors()).toContain("Only the lab has a remote volume at /s of files\n");
  });

  test("stops at each anonymous volume, until its service or container is named", () => {
    const { sh, paste, changes } = start(
      "n1$ docker service create -d --name old --constraint node.hostname==n2 --mount dst=/o whoami; sleep 5",
      "n1$ docker service update -q --mount-rm /o old",
      "n2$ docker run -d --name kept -v /k whoami",
    );
    sh("n2$ docker run -d --rm --name tool -v /t whoami");
    const volumes = (names: string) => {
      sh(`n2$ MESHWIRE_DISCARD='${names}'`);
      const results = paste(changes.slice(0, 2));
      const hasRecords = sh("n1$ ls /var/lib/meshwire/*").status === 0;
      return [results[1].stderr.match(/(?<=^ {2})\w+ \/.*/gm), hasRecords];
    };
    expect(["", "ol,tool", "old, tool"].map(volumes)).toEqual([
      [["old /o", "tool /t"], false],
      [["old /o"], false],
      [null, true],
    ]);
  });

  test("stops on a machine with another name", () => {
    sh("n1$ hostname other");
    expect(paste(changes.slice(0, 1))[0]).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("is other, not n1"),
    });
  });
});

test.each([
  "n1$ docker service create -d --name api whoami",
  "n2$ iptables -I OUTPUT -p tcp --syn --dport 2377 -j REJECT",
])("pasted lines remove nothing after %s, and each failure has a message", (line) => {
  const { sh, paste, changes } = start();
  const objects =
    "n1$ docker node ls --format '{{.ID}} {{.Status}}'; docker service ls --format '{{.Ports}}'";
  sh(line);
  const before = sh(objects).stdout;
  const failed = paste(changes.slice(0, -1)).filter(({ status }) => status !== 0);
  expect(failed.length).toBeGreaterThan(5);
  expect(failed.filter(({ stderr }) => stderr === "")).toEqual([]);
  expect(sh(objects).stdout).toBe(before);
});

test("a plan keeps a task on its real node, runs once, survives a rollback, and tests the overlay", () => {
  const { sh, paste, changes } = start();
  const nodeOfDb = () =>
    sh("n1$ docker service ps db -f desired-state=running --format {{.Node}}").stdout.trim();
  const away = `node.hostname!=${nodeOfDb()}`;
  sh(
    `n1$ docker service update -q --constraint-add ${away} db; docker service update -d --constraint-rm ${away} db`,
  );
  const node = nodeOfDb();
  const failures = (some = changes) => paste(some).flatMap(({ status, text }) => (status === 0 ? [] : text));
  expect(failures(changes.slice(0, -3))).toEqual([]);
  // The removal of n2's old record, pasted again, must not remove the new one.
  const removal = changes.flatMap(({ steps }) => steps).filter(({ line }) => line.includes("node rm"));
  expect(paste([{ title: "", steps: removal }])[0].stderr).toContain("Skipped");
  expect(failures(changes.slice(0, -1))).toEqual([]);
  expect(nodeOfDb()).toBe(node);
  sh("n1$ sleep 20");
  const state = sh(STATE).stdout;
  const rule = "INPUT -p udp --dport 4789 -m length --length 1400 -j DROP";
  sh(`n1$ iptables -I ${rule}`);
  expect(failures()[0]).toContain("do not cross the overlay");
  expect(sh("n1$ ls /var/lib/meshwire").stdout).not.toBe("");
  sh(`n1$ iptables -D ${rule}`);
  expect(failures(changes.slice(-2))).toEqual([]);
  expect(sh("n1$ ls /var/lib/meshwire").stdout).toBe("");
  expect(failures()[0]).toContain("has already been applied");
  expect(sh(STATE).stdout).toBe(state);
  expect(sh("n1$ docker service rollback -q db; docker service ls").stdout).toContain("81->80");
});
