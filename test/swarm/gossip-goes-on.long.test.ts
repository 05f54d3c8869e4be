/** Gossip keeps working when applying other nodes' records fails locally. */
import { expect, it } from "vitest";
import { createLab } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

// A node that was removed during a partition returns and advertises an address that another task now has.
it("a record with a duplicate address is applied, as are later records", () => {
  const lab = managerLab(1, 2);
  const sh = (command: string, machine = "m1"): string => lab.shell(machine, command).stdout;
  const addressesOn = (machine: string): string[] =>
    sh(
      "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' $(docker ps -q)",
      machine,
    )
      .trim()
      .split("\n");
  sh("docker swarm update --task-history-limit 0");
  sh("docker network create -d overlay --subnet 10.5.0.0/28 small");
  sh("docker service create --name web --network small --replicas 3 whoami");
  const [stray, name] = [addressesOn("w1")[0], sh("docker ps --format '{{.Names}}'", "w1").trim()];
  lab.shell("lab", "cut lan w1");
  sh("sleep 40; docker node rm --force w1; sleep 5; docker service scale web=8");
  sh("docker service update --force web; sleep 5; docker service scale web=9");
  expect([...addressesOn("m1"), ...addressesOn("w2")]).toContain(stray);
  lab.shell("lab", "heal lan w1");
  sh("sleep 60");
  for (const machine of ["m1", "w2"])
    expect(sh(`docker exec $(docker ps -q | head -1) nslookup ${name}`, machine)).toContain(stray);
});

it("gossip survives the manual deletion of routing mesh rules, services and devices", () => {
  const lab = managerLab(1, 1);
  const sh = (command: string, machine = "m1"): string => lab.shell(machine, command).stdout;
  const inMesh = "nsenter --net=/var/run/docker/netns/ingress_sbox";
  sh("docker network create -d overlay net1");
  sh("docker service create --name web --network net1 -p 80:80 --replicas 2 whoami");
  sh(`${inMesh} ipvsadm -C; ${inMesh} iptables -t mangle -F; ${inMesh} ip link del eth0`, "w1");
  sh("nsenter --net=$(ls /var/run/docker/netns/1-* | head -1) ip link del vxlan0", "w1");
  sh("iptables -F DOCKER-INGRESS; iptables -t nat -F", "w1");
  sh("docker service scale web=4; docker service scale web=1; docker service rm web; sleep 20");
  expect(sh("ss -uan | grep 7946", "w1")).toMatch(/^UNCONN 0 /);
  sh("systemctl restart docker; sleep 10", "w1");
  sh("docker service create --name again -p 81:80 --mode global whoami");
  expect(sh("curl -s 10.9.0.50:81", "client")).toContain("Hostname");
});

it("a node whose gossip port is in use logs an error and stays in the swarm", () => {
  const lab = createLab({
    source:
      "---\nsegments:\n  lan: { subnet: 10.9.0.0/24 }\nmachines:\n  m1: { lan: 10.9.0.10, docker: true }\n---\n",
  });
  const sh = (command: string): string => lab.shell("m1", command).stdout;
  sh("nc -lk 7946 & sleep 1");
  expect(sh("docker swarm init")).toContain("Swarm initialized");
  expect(sh("journalctl -u docker")).toContain(
    'Failed to start TCP listener on \\"0.0.0.0\\" port 7946: listen tcp 0.0.0.0:7946: bind: address already in use"',
  );
  expect(sh("docker swarm leave --force")).toBe("Node left the swarm.\n");
});
