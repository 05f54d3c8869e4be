/** Tests macvlan networks, IP ranges, config-only networks and swarm-scope local drivers. */
import { expect, test } from "vitest";
import { dockerLab } from "./lab.ts";

test("macvlan containers are reachable on the physical network, except from their own host", () => {
  const d = dockerLab({}, { swarm: false });
  const options =
    "--subnet 192.168.200.0/24 --ip-range 192.168.200.64/28 --gateway 192.168.200.1 --aux-address x=192.168.200.65";
  d.m(`docker network create -d macvlan ${options} -o parent=eth0 mv`);
  d.m("docker run -d --name aa --network mv whoami; docker run -d --name bb --network mv whoami");
  expect(d.text("docker inspect -f '{{.NetworkSettings.Networks.mv.IPAddress}}' aa bb")).toBe(
    "192.168.200.64\n192.168.200.66\n",
  );
  const received = (command: string): string =>
    d.text(`${command} | grep -o '. packets received\\|. received'`);
  expect(received("docker exec aa ping -c1 bb")).toBe("1 packets received\n");
  expect(received("docker exec aa ping -c1 -W1 192.168.200.10")).toBe("0 packets received\n");
  expect(received("ping -c1 -W1 192.168.200.64")).toBe("0 received\n");
  expect(d.lab.shell("pc", "curl -s 192.168.200.64 | sed -n 3p; arp -n 192.168.200.66 | wc -l").stdout).toBe(
    "IP: 192.168.200.64\n1\n",
  );
  expect(d.m("docker network create -d macvlan -o parent=eth0 --subnet 10.9.0.0/24 other").stderr).toContain(
    "is already using parent interface eth0",
  );
  d.m("docker rm -f aa bb; docker network rm mv");
  expect(received("ping -c1 -W1 192.168.200.1")).toBe("1 received\n");
});

test("--config-from applies the settings of a config-only network", () => {
  const d = dockerLab({}, { swarm: false });
  d.m(
    "docker network create --config-only --subnet 10.77.0.0/16 --ip-range 10.77.5.0/24 cfg; docker network create --config-from cfg n",
  );
  d.m("docker run -d --name cc --network n whoami");
  expect(d.text("docker inspect -f '{{.NetworkSettings.Networks.n.IPAddress}}' cc")).toBe("10.77.5.1\n");
  expect(d.text("docker network ls --format '{{.Name}} {{.Driver}}' --filter type=custom")).toBe(
    "cfg null\nn bridge\n",
  );
  expect(d.text("docker network inspect -f '{{.ConfigFrom.Network}} {{.ConfigOnly}}' cfg n")).toBe(
    " true\ncfg false\n",
  );
  expect(d.m("docker network rm cfg").stderr).toBe(
    'Error response from daemon: configuration network "cfg" is in use\n',
  );
  expect(d.m("docker run --network cfg whoami").stderr).toContain(
    "cannot create endpoint on configuration-only network",
  );
});

test("an overlay allocates from its IP range and stores its IPv6 settings", () => {
  const d = dockerLab();
  d.m(
    "docker network create -d overlay --subnet 10.50.0.0/16 --ip-range 10.50.7.0/24 --aux-address r=10.50.7.9 --ipv6 --subnet 2001:db8::/64 o",
  );
  d.m("docker service create -d --name s --network o --replicas 2 whoami; sleep 10");
  expect(d.text("docker service inspect -f '{{(index .Endpoint.VirtualIPs 0).Addr}}' s")).toBe(
    "10.50.7.1/16\n",
  );
  const addresses = d.text(
    "for t in $(docker ps -q); do docker exec $t ip a show eth0 | grep -o 'inet 10.50.7.[0-9]*'; done | sort",
  );
  expect(addresses).toMatch(/^inet 10\.50\.7\.[2-9]\ninet 10\.50\.7\.[2-9]\n$/);
  expect(d.text("docker network inspect -f '{{.EnableIPv6}} {{json .IPAM.Config}}' o")).toBe(
    'true [{"Subnet":"10.50.0.0/16","IPRange":"10.50.7.0/24","Gateway":"10.50.7.0"},{"Subnet":"2001:db8::/64"}]\n',
  );
});

test("a swarm-scope macvlan has per-node settings and addresses but swarm-wide names", () => {
  const d = dockerLab({}, { workers: 1 });
  const at = (machine: string, command: string): string => d.lab.shell(machine, command).stdout;
  const settings = (range: string): string =>
    `docker network create --config-only --subnet 192.168.200.0/24 --ip-range 192.168.200.${range} -o parent=eth0 cfg`;
  at("m", settings("64/28"));
  at("w1", settings("96/28"));
  at("m", "docker network create -d macvlan --scope swarm --config-from cfg --attachable mv");
  at("m", "docker service create -d --name web --network mv --replicas 2 whoami; sleep 9");
  const address = "docker inspect -f '{{.NetworkSettings.Networks.mv.IPAddress}}' $(docker ps -q)";
  expect([at("m", address), at("w1", address)]).toEqual(["192.168.200.65\n", "192.168.200.97\n"]);
  expect(at("pc", "curl -s 192.168.200.97 | grep IP:")).toBe("IP: 127.0.0.1\nIP: 192.168.200.97\n");
  const names = "docker run --rm --network mv alpine nslookup web | grep ^Address | sort | tail -n +2";
  expect(at("m", names)).toBe("Address: 192.168.200.65\nAddress: 192.168.200.97\n");
  at("m", "docker service rm web; sleep 12");
  expect(at("w1", "docker network ls -qf name=mv | wc -l; ip link show type macvlan | wc -l")).toBe("0\n0\n");
  expect(d.m("docker network rm mv").status).toBe(0);
});

test.each(["docker-20.10", "docker-28"])("nothing joins two networks with one subnet: %s", (profile) => {
  const d = dockerLab({ profile });
  for (const [name, start] of [
    ["low", 0],
    ["high", 128],
  ])
    d.m(
      `docker network create -d overlay --attachable --subnet 10.7.0.0/24 --ip-range 10.7.0.${start}/25 ${name}`,
    );
  const conflict =
    /cannot program address 10\.7\.0\.\d+\/24 in sandbox interface because it conflicts with existing route \{Ifindex: \d+ Dst: 10\.7\.0\.0\/24 Src: 10/;
  d.m("docker run -d --name aa --network low whoami");
  expect(d.m("docker network connect high aa").stderr).toMatch(conflict);
  expect(d.text("docker exec aa ip -4 -o addr | grep -c ' 10.7'")).toBe("1\n");
  d.m("docker service create -d --name web --network low --network high whoami; sleep 9");
  expect(d.text("docker service ps --no-trunc web")).toMatch(conflict);
  expect(d.text("docker ps -q -f name=web")).toBe("");
});

test("a swarm-scope bridge works, and a task is rejected on a node without the config network", () => {
  const d = dockerLab();
  d.m(
    "docker network create -d bridge --scope swarm --attachable br; docker network create -d macvlan --scope swarm --config-from cfg mv",
  );
  d.m(
    "docker service create -d --name b --network br whoami; docker service create -d --name c --network mv whoami; sleep 9",
  );
  expect(d.text("docker exec $(docker ps -qf name=b) ip -4 -o addr show eth0 | awk '{ print $4 }'")).toBe(
    "172.19.0.2/16\n",
  );
  expect(d.text("docker service ps c --no-trunc --format '{{.Error}}' | tail -n 1")).toBe(
    '"configuration network "cfg" not found"\n',
  );
  d.m("docker swarm leave -f");
  expect(d.text("docker network ls -f scope=swarm -q")).toBe("");
});
