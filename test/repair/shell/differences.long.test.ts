/** Guarded plans on clusters that differ from their labs, without the search that chooses their steps. */

import { describe, expect, test } from "vitest";
import type { Change, Deployment, Layout } from "../../../src/check/deployment/deployment.ts";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { recreateOverlay } from "../../../src/inspect/swarm/recreate-overlay.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { presentLayout } from "../../../src/repair/design/layouts.ts";
import { guarded } from "../../../src/repair/shell/guarded.ts";
import { connected, dataPortTest, pingTest, vpnChange } from "../../../src/repair/shell/wg-quick.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";

const LAB = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.1, docker: true }, n2: { lan: 10.1.0.2, docker: true } }
---
~~~console
n1$ docker swarm init --advertise-addr 10.1.0.1 >/dev/null; docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.1.0.1:2377
n1$ docker network create -d overlay --attachable back
n1$ docker service create -d --name db --network back whoami
n1$ docker service create -d --name web --mode global --network back -p 80:80 whoami; sleep 5
~~~
`;

const PEERS = [1, 2].map((i) => ({
  name: `n${i}`,
  address: parseIp4(`10.99.0.${i}`)!,
  port: 51820,
  isNode: true,
}));
const VPN = connected("wg-mesh", PEERS, (_, j) => ({ address: parseIp4(`10.1.0.${j + 1}`)!, cost: 0 }))!;

/** The only manager moves into a tunnel, so n2 stands in for it. */
function intoTunnel(deployment: Deployment, mtu = 1420): Change[] {
  const addresses = new Map(PEERS.map(({ name, address }) => [name, { address, dataPath: address }]));
  const layout: Layout = { ...presentLayout(deployment), addresses, newTunnel: VPN.device };
  return [
    vpnChange(VPN, mtu),
    pingTest(VPN, mtu),
    dataPortTest(layout),
    ...deployment.move(layout, () => false),
  ];
}

const smallerMtu = (deployment: Deployment): Change[] => deployment.fit(presentLayout(deployment), 1400);

function start() {
  const trial = new Trial(loadLabFile("lab.md", LAB));
  const plan = (changesOf: (deployment: Deployment) => Change[]) => {
    const deployment = trial.deployment()!;
    return guarded(trial.lab, deployment, [changesOf(deployment)])[0];
  };
  const sh = (line: string): string => {
    const { status, text } = trial.run.live.shell(line.slice(0, 2), line.slice(4));
    expect(status, text).toBe(0);
    return text;
  };
  const apply = (changes: readonly Change[]) => trial.apply(changes.flatMap(({ steps }) => steps));
  return { trial, plan, sh, apply };
}

describe("a worker stays in the swarm", () => {
  const { plan, sh, apply } = start();
  const changes = plan(intoTunnel);
  const id = sh("n2$ docker info -f '{{.Swarm.NodeID}}'");

  // Each row is a further run of the same plan, which repeats its tests.
  test.each([
    ["INPUT -p tcp --dport 2377 -j DROP", "n1 does not reach 10.99.0.2:2377"],
    ["INPUT -p tcp --dport 2377 -j REJECT", "n1 does not reach 10.99.0.2:2377"],
    ["INPUT -p tcp --dport 2377 -j REJECT --reject-with tcp-reset", "n1 does not reach 10.99.0.2:2377"],
    ["INPUT -i wg-mesh -p udp --dport 4789 -j DROP", "n1 does not reach 4789/udp of n2"],
    ["OUTPUT -o wg-mesh -p tcp --dport 2377 -j DROP", "n2 does not reach 10.99.0.1:2377"],
    ["OUTPUT -o wg-mesh -p tcp --dport 7946 -j DROP", "n2 does not reach 10.99.0.1:7946"],
  ])("with the rule %s", (rule, message) => {
    sh(`n2$ iptables -I ${rule}`);
    expect(apply(changes)).toContain(message);
    expect(sh("n2$ docker info -f '{{.Swarm.NodeID}}'")).toBe(id);
    sh(`n2$ iptables -D ${rule}`);
  });
});

describe("the first comparison", () => {
  const { trial, plan, sh, apply } = start();
  const [comparison] = plan((deployment) => [...intoTunnel(deployment), ...smallerMtu(deployment)]);

  test.each([
    ["n1$ docker network create -d overlay idle", "n1$ true", null],
    ["n1$ docker service update -q --mount-add type=tmpfs,dst=/t db", "n1$ true", null],
    ["n2$ ip route add 0.0.0.0/1 via 10.1.0.9", "n2$ true", null],
    ["n2$ ip route add 10.0.0.0/8 via 10.1.0.9", "n2$ ip route del 10.0.0.0/8", "the route 10.0.0.0/8"],
    ["n2$ ip route add 10.99.0.7 via 10.1.0.9 table 7", "n2$ ip route flush table 7", "the route 10.99.0.7"],
    [
      "n2$ docker run -d --name old --network back whoami; docker stop old",
      "n2$ docker rm old",
      "the container old on back",
    ],
  ])("after %s", (line, undo, difference) => {
    sh(line);
    expect(apply([comparison])).toEqual(
      difference && expect.stringContaining(`Only the cluster has ${difference}`),
    );
    sh(undo);
  });

  test("of a fix with the lab's number of replicas compares that number", () => {
    const [{ steps }] = recreateOverlay(trial.lab, 4097, { mtu: 1400 });
    const [first] = plan(() => [{ title: "Replace back", steps }]);
    sh("n1$ docker service scale -d db=2");
    expect(apply([first])).toContain("Only the cluster has 2 replicas of db");
  });
});

test("a plan for the corrected lab takes over the tunnel and the redirection of a stopped one", () => {
  const { plan, sh, apply } = start();
  const stopped = plan(intoTunnel);

  expect(apply(stopped.slice(0, 2))).toBeNull();
  sh("n1$ docker node update --label-add ssd=1 n2");
  const other = plan((deployment) => intoTunnel(deployment, 1380));
  const corrected = plan((deployment) => [...intoTunnel(deployment), ...smallerMtu(deployment)]);
  expect(apply(stopped)).toContain("Only the cluster has the label ssd=1 on n2");
  expect(apply(other)).toContain(
    "systemctl disable --now wg-quick@wg-mesh; rm -f /etc/wireguard/wg-mesh.key",
  );
  expect(apply(corrected)).toBeNull();
  expect(sh("n2$ iptables -t nat -S; iptables -t mangle -S")).not.toContain("2377");
});

test("no task runs while its network is replaced, and each service gets its real replicas back", () => {
  const { plan, sh, apply } = start();
  const changes = plan(smallerMtu);
  const attaching = changes.findIndex(({ title }) => title === "Attach them again");
  sh("n1$ docker service scale db=3");
  expect(apply(changes.slice(0, attaching))).toBeNull();
  expect(sh("n1$ sleep 20; docker ps -q") + sh("n2$ docker ps -q")).toBe("");
  expect(apply(changes.slice(attaching))).toBeNull();
  const state =
    "n1$ docker service ls --format '{{.Name}} {{.Replicas}} {{.Ports}}'; docker ps -q -f network=back";
  const after = sh(state);
  expect(after).toContain("db 3/3 \nweb 2/2 *:80->80/tcp\n");
  sh("n1$ docker service rollback -d db; docker service rollback -d web; sleep 20");
  expect(sh(state)).toBe(after);
});

test("a further run stops at a new user of a network, and corrects services that were changed meanwhile", () => {
  const { trial, plan, sh, apply } = start();
  const changes = plan(smallerMtu);
  const steps = changes.flatMap((one) => one.steps);
  const upTo = (text: string) =>
    trial.apply(steps.slice(0, steps.findIndex(({ line }) => line.includes(text)) + 1));
  expect(upTo("--replicas 0")).toBeNull();
  sh("n1$ docker service create -d --name late -p 90:80 whoami");
  expect(apply(changes)).toContain("Only the cluster has the replicated service late");
  expect(sh("n1$ docker service rm late; docker service ls")).toContain("80->80");
  expect(upTo("--publish-rm")).toBeNull();
  sh("n1$ docker service update -d --publish-add 80:80 web");
  expect(upTo("--publish-add")).toBeNull();
  sh("n1$ docker service scale -d db=0");
  expect(apply(changes)).toBeNull();
  expect(sh("n1$ docker service ls --format '{{.Name}} {{.Replicas}}'")).toBe("db 1/1\nweb 2/2\n");
});

test("a further run starts no task without the constraint to its data", () => {
  const { trial, plan, sh, apply } = start();
  sh(
    "n1$ docker service update -q --mount-add src=data,dst=/d db; docker service update -q --mount-add dst=/a web",
  );
  const changes = plan((one) => [...one.safeguards!(smallerMtu(one)), ...one.prelude, ...smallerMtu(one)]);
  const steps = changes.flatMap((one) => one.steps);
  const upToStop = steps.slice(0, steps.findIndex(({ line }) => line.includes("--replicas 0")) + 1);
  expect(trial.apply(upToStop)).toBeNull();
  sh("n1$ sleep 15");
  sh("n1$ docker service update -d --constraint-rm node.hostname==n1 --constraint-rm node.hostname==n2 db");
  expect(apply(changes)).toContain("--constraint-add");
  expect(sh("n1$ docker service ls --format '{{.Name}} {{.Replicas}}'")).toBe("db 0/0\nweb 2/2\n");
});
