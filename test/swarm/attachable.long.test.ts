/**
 * Standalone containers on swarm networks and bridges in Docker 20.10: address allocation, DNS names, cleanup
 * and error messages.
 */
import { describe, expect, it } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";

const SOURCE = `---
seed: 4
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  client: { lan: 192.168.200.1 }
  m: { lan: 192.168.200.10, docker: true }
  w: { lan: 192.168.200.11, docker: true }
---
\`\`\`console
m$ docker swarm init --advertise-addr 192.168.200.10
m$ docker swarm join-token worker -q
<token>
w$ docker swarm join --token <token> 192.168.200.10:2377
m$ docker network create -d overlay --attachable --subnet 10.9.0.0/24 back
m$ docker network create -d overlay closed
\`\`\`
`;

interface Output {
  readonly stdout: string;
  readonly stderr: string;
  readonly status: number;
}

function swarm() {
  const lab: LabHandle = createLab({ source: SOURCE });
  const on =
    (machine: string) =>
    (command: string): Output =>
      lab.shell(machine, command);
  return { lab, m: on("m"), w: on("w"), client: on("client") };
}

const addresses = (answer: Output): string[] =>
  [...answer.stdout.matchAll(/inet ([\d./]+)/g)].map((a) => a[1]);
const namespaces = (answer: Output): string[] => answer.stdout.trim().split(/\s+/);

describe("a container on an attachable overlay", () => {
  const { m, w, client } = swarm();
  m(
    "docker service create -d --name web --network back -p 8080:80 --constraint node.hostname==m whoami; sleep 10",
  );
  const before = m("nsenter --net=/var/run/docker/netns/ingress_sbox ipvsadm -Ln").stdout;
  const probe = w("docker run -d --name probe --network-alias db --network back busybox sleep 100000");
  m("docker run -d --ip 10.9.0.77 --name other --network back busybox sleep 100000");

  it("gets its address from the manager's allocator, after those of the service", () => {
    expect(probe.status).toBe(0);
    expect(addresses(w("docker exec probe ip -4 -o addr"))).toEqual([
      "127.0.0.1/8",
      "10.9.0.5/24",
      "172.18.0.3/16",
    ]);
    expect(w("docker exec probe ip route").stdout).toBe(
      "default via 172.18.0.1 dev eth1 \n10.9.0.0/24 dev eth0 scope link  src 10.9.0.5 \n172.18.0.0/16 dev eth1 scope link  src 172.18.0.3 \n",
    );
  });

  it("resolves by name, alias and short ID from another node, and by reverse lookup", () => {
    const id = probe.stdout.slice(0, 12);
    for (const name of ["probe", "db", id, "probe.back"])
      expect(m(`docker exec other ping -c 1 ${name}`).stdout).toContain(`PING ${name} (10.9.0.5)`);
    expect(m("docker exec other nslookup 10.9.0.5 127.0.0.11").stdout).toContain("name = probe.back");
    expect(w("docker exec probe ping -c 1 other").stdout).toContain("64 bytes from 10.9.0.77: seq=0 ttl=64");
  });

  it("cannot resolve the names of the network's load balancers", () => {
    expect(m("docker exec other ping -c 1 back-endpoint").stderr).toContain("bad address");
  });

  it("reaches services at their VIP and does not change the routing mesh", () => {
    expect(w("docker exec probe wget -qO- http://web/").stdout).toContain("RemoteAddr: 10.9.0.");
    expect(client("curl -s 192.168.200.11:8080").stdout).toContain("RemoteAddr: 10.0.0.");
    expect(
      m("nsenter --net=/var/run/docker/netns/ingress_sbox ipvsadm -Ln").stdout.split("\n").slice(0, 4),
    ).toEqual(before.split("\n").slice(0, 4));
  });

  it("appears in inspect and verbose network inspect, but not in task lists", () => {
    const settings = JSON.parse(w('docker inspect -f "{{json .NetworkSettings.Networks}}" probe').stdout);
    expect(settings.back).toMatchObject({
      IPAMConfig: { IPv4Address: "10.9.0.5" },
      Aliases: ["db", probe.stdout.slice(0, 12)],
      IPAddress: "10.9.0.5",
      Gateway: "",
      MacAddress: "02:42:0a:09:00:05",
    });
    const [network] = JSON.parse(m("docker network inspect -v back").stdout);
    const plain = network.Services[""].Tasks.map((task: { Name: string }) => task.Name);
    expect(plain.sort()).toEqual(["other", "probe"]);
    expect(m("docker node ps w").stdout).not.toContain("probe");
  });

  it("keeps the network in use while it runs, and releases its address when removed", () => {
    m("docker service rm web; sleep 15");
    expect(m("docker network rm back").stderr).toMatch(
      /^Error response from daemon: rpc error: code = FailedPrecondition desc = network \w+ is in use by task \w+\n$/,
    );
    w("docker rm -f probe; sleep 2");
    expect(namespaces(w("ls /var/run/docker/netns"))).toHaveLength(2);
    expect(m("docker exec other ping -c 1 -W 1 probe").stderr).toContain("bad address");
    expect(w("docker run -d --name again --ip 10.9.0.5 --network back busybox sleep 100000").status).toBe(0);
    w("docker stop -t 0 again");
    m("docker rm -f other; sleep 2");
    expect(m("docker network rm back").status).toBe(0);
  });
});

describe("attachment errors", () => {
  const { m, w } = swarm();
  const fails = (answer: Output): string => {
    expect(answer.status).toBe(125);
    return answer.stderr;
  };

  it("come from the manager for swarm networks", () => {
    for (const on of [m, w]) {
      expect(fails(on("docker run -d --network closed busybox sleep 9"))).toBe(
        "docker: Error response from daemon: Could not attach to network closed: rpc error: code = PermissionDenied desc = network closed not manually attachable.\n",
      );
      expect(fails(on("docker run -d --network nope busybox sleep 9"))).toBe(
        "docker: Error response from daemon: Could not attach to network nope: rpc error: code = NotFound desc = network nope not found.\n",
      );
    }
  });

  it("come after a 20 s timeout when the address is in use", () => {
    m("docker run -d --ip 10.9.0.9 --network back busybox sleep 1000");
    expect(fails(w("docker run -d --ip 10.9.0.9 --network back busybox sleep 9"))).toBe(
      "docker: Error response from daemon: attaching to network failed, make sure your network options are correct and check manager logs: context deadline exceeded.\n",
    );
  });

  it("come from dockerd for bridge networks", () => {
    m("docker network create free; docker network create --subnet 10.5.0.0/16 given");
    const run = (args: string): string => fails(m(`docker run -d ${args} busybox sleep 9`));
    expect(run("--ip 172.17.0.9")).toContain(
      "user specified IP address is supported on user defined networks only.",
    );
    expect(run("--network-alias a")).toContain(
      "network-scoped alias is supported only for containers in user defined networks.",
    );
    expect(run("--ip 172.19.0.9 --network free")).toContain(
      "supported only when connecting to networks with user configured subnets.",
    );
    expect(run("--ip 10.6.0.9 --network given")).toContain(
      "Invalid address 10.6.0.9: It does not belong to any of this network's subnets.",
    );
    expect(run("--ip 10.5.0.1 --network given")).toContain("daemon: Address already in use.");
  });
});

describe("docker network connect and disconnect", () => {
  const { m, w } = swarm();
  w("docker network create mine");
  w("docker run -d --name aa -p 8000:80 whoami; docker run -d --name bb --network mine busybox sleep 100000");

  it("adds an overlay to a container on a bridge, which keeps its default route", () => {
    expect(w("docker network connect --ip 10.9.0.40 --alias alias back aa").status).toBe(0);
    m("docker run -d --name cc --network back busybox sleep 100000");
    expect(m("docker exec cc wget -qO- http://alias/").stdout).toContain("IP: 10.9.0.40");
    expect(w("docker exec aa ip route").stdout).toContain("default via 172.17.0.1 dev eth0");
    expect(w("docker network connect back aa").stderr).toBe(
      "Error response from daemon: aa is already attached to network back\n",
    );
  });

  it("moves a container that loses its bridge to docker_gwbridge, with its published ports", () => {
    expect(m("curl -s 192.168.200.11:8000").stdout).toContain("Hostname");
    expect(w("docker network disconnect bridge aa").status).toBe(0);
    expect(w("docker exec aa ip route").stdout).toContain("default via 172.18.0.1 dev eth2");
    expect(m("curl -s 192.168.200.11:8000").stdout).toContain("IP: 172.18.0.3");
    expect(w("docker network disconnect back aa").status).toBe(0);
    expect(addresses(w("docker exec aa ip -4 -o addr"))).toEqual(["127.0.0.1/8"]);
  });

  it("lets containers on a user-defined bridge resolve each other", () => {
    expect(w("docker network connect mine aa").status).toBe(0);
    expect(w("docker exec bb ping -c 1 aa").stdout).toContain("1 packets received");
    expect(w("docker network connect mine aa").stderr).toBe(
      "Error response from daemon: endpoint with name aa already exists in network mine\n",
    );
    w("docker network disconnect mine aa");
    expect(w("docker exec bb ping -c 1 aa").stderr).toContain("bad address");
    expect(w("docker network disconnect mine aa").stderr).toMatch(
      /^Error response from daemon: container [0-9a-f]{64} is not connected to network mine\n$/,
    );
    expect(w("docker network connect mine nobody").stderr).toBe(
      "Error response from daemon: No such container: nobody\n",
    );
  });

  it("disconnects containers from swarm networks when the node leaves the swarm", () => {
    w("docker run -d --name dd --network back busybox sleep 100000");
    w("docker swarm leave");
    expect(addresses(w("docker exec dd ip -4 -o addr"))).toEqual(["127.0.0.1/8"]);
    expect(w("docker network ls -f driver=overlay -q").stdout).toBe("");
    expect(w("docker run -d --network back busybox sleep 1").stderr).toBe(
      "docker: Error response from daemon: network back not found.\n",
    );
  });
});

it.each([0.1, 0.3, 0.4, 0.5])(
  "killing dockerd %s s into an attachment leaves the network removable",
  (seconds) => {
    const { lab, m, w } = swarm();
    w(`docker run -d --network back whoami >/dev/null & sleep ${seconds}; pkill -9 dockerd`);
    lab.shell("lab", "wait 20s");
    expect(w("docker ps -q; docker network ls -qf name=back").stdout).toBe("");
    expect(m("docker network rm back")).toMatchObject({ stdout: "back\n", stderr: "" });
  },
);

it("the network of a container that exits while no manager is reachable is removed later", () => {
  const { w } = swarm();
  w("docker run -d --network back busybox sleep 5");
  w("iptables -A OUTPUT -p tcp --dport 2377 -j DROP; sleep 40; iptables -F OUTPUT; sleep 40");
  expect(w("docker network ls -qf name=back").stdout).toBe("");
});
