/** Effects of `docker network create` and `connect` options on packets and interfaces. */
import { describe, expect, it } from "vitest";
import { createLab } from "../../src/index.ts";

const labSource = (profile: string): string => `---
profile: ${profile}
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  m: { lan: 192.168.200.10, docker: true }
  w: { lan: 192.168.200.11, docker: true }
---
\`\`\`console
m$ docker swarm init
m$ docker swarm join-token worker -q
<token>
w$ docker swarm join --token <token> 192.168.200.10:2377
\`\`\`
`;

describe.each(["docker-20.10", "docker-28"])("with %s", (profile) => {
  const lab = createLab({ source: labSource(profile) });
  const m = (command: string) => lab.shell("m", command);

  it("tasks on a dsr network see the client's address and reply past the load balancer", () => {
    m("docker network create -d overlay --opt dsr --attachable fast");
    m("docker service create -d --name web --network fast --replicas 2 whoami; sleep 10");
    m("docker run -d --name probe --network fast busybox sleep 100000");
    const own = /inet ([\d.]+)/.exec(m("docker exec probe ip -4 -o addr show eth0").stdout)![1];
    const asked = m("docker exec probe sh -c 'wget -qO- web; wget -qO- web'").stdout;
    expect(asked.match(/RemoteAddr: [\d.]+/g)).toEqual([`RemoteAddr: ${own}`, `RemoteAddr: ${own}`]);
    expect(new Set(asked.match(/Hostname: \w+/g)).size).toBe(2);
    const balancer = m("sleep 3; nsenter --net=$(ls /var/run/docker/netns/lb_*) ipvsadm -Ln --stats").stdout;
    expect(balancer).toMatch(/^FWM {2}256 +2 +\d+ +0 +\d+ +0$/m);
    expect(m("docker exec $(docker ps -qf name=web) ip -4 -o addr show lo").stdout).toContain("10.0.1.2/32");
  });

  it("an automatically allocated host port is listed with the task", () => {
    m(
      "docker service create -d --name any --constraint node.role==manager --publish target=80,mode=host whoami; sleep 5",
    );
    const port = m("docker port $(docker ps -qf name=any) 80/tcp").stdout.match(/\d+$/m)![0];
    expect(Number(port)).toBeGreaterThan(1023);
    expect(m("docker service ps any --format '{{.Ports}}'").stdout).toBe(
      `*:${port}->80/tcp,*:${port}->80/tcp\n`,
    );
  });

  it("a running container's new interface is named according to the release", () => {
    m(
      "docker network create one; docker network create two; docker run -d --name cc --network one busybox sleep 1000",
    );
    m("docker network connect two cc; docker network disconnect one cc; docker network connect one cc");
    const names = m("docker exec cc ls /sys/class/net").stdout.trim().split(/\s+/);
    expect(names).toEqual([profile === "docker-28" ? "eth0" : "eth2", "eth1", "lo"].sort());
  });

  it("removing a network in use fails with the release's message", () => {
    const { stderr, status } = m("docker network rm two");
    const id = m("docker network inspect -f '{{.Id}}' two").stdout.trim();
    const endpoint = m("docker inspect -f '{{.NetworkSettings.Networks.two.EndpointID}}' cc").stdout;
    const why =
      profile === "docker-28"
        ? `network two has active endpoints (name:"cc" id:"${endpoint.slice(0, 12)}")\nexit status 1\n`
        : `network two id ${id} has active endpoints\n`;
    expect({ stderr, status }).toEqual({
      stderr: `Error response from daemon: error while removing network: ${why}`,
      status: 1,
    });
  });

  it("a network gets its requested VNI, and the next network continues the sequence", () => {
    const option = "com.docker.network.driver.overlay.vxlanid_list";
    m(`docker network create -d overlay --opt ${option}=300 asks; docker network create -d overlay next`);
    const given = m("docker network inspect -f '{{json .Options}}' asks next").stdout;
    expect(given).toBe(`{"${option}":"300"}\n{"${option}":"4098"}\n`);
  });

  it("--force disconnects an endpoint that belongs to no container", () => {
    const names = () => m("docker network inspect -f '{{json .Containers}}' ingress").stdout;
    expect(names()).toContain("ingress-endpoint");
    expect(m("docker network disconnect ingress ingress-endpoint").stderr).toContain("No such container");
    expect(m("docker network disconnect -f ingress ingress-endpoint").status).toBe(0);
    expect(names()).not.toContain("ingress-endpoint");
    expect(m("docker network disconnect -f ingress ingress-endpoint").stderr).toBe(
      "Error response from daemon: endpoint ingress-endpoint not found\n",
    );
  });

  it("a second subnet is rejected", () => {
    const subnets = "--subnet 10.9.1.0/24 --subnet 10.9.2.0/24";
    expect(m(`docker network create ${subnets} x`).stderr).toBe(
      "Error response from daemon: bridge driver doesn't support multiple subnets\n",
    );
    expect(() => m(`docker network create -d overlay ${subnets} x`)).toThrow("not modelled");
    const file = `services: { a: { image: whoami, networks: [net] } }
networks: { net: { ipam: { config: [{ subnet: 10.9.1.0/24 }, { subnet: 10.9.2.0/24 }] } } }`;
    expect(() => m(`docker stack deploy -c - s <<'EOF'\nversion: "3.8"\n${file}\nEOF`)).toThrow(
      "not modelled",
    );
  });
});

it("removing a load balancer that was never programmed closes its successor's ports", () => {
  const lab = createLab({ source: labSource("docker-20.10") });
  lab.shell("m", "docker service create -d --name web -p 8080:80 --update-order start-first whoami; sleep 5");
  for (const port of [8081, 8082])
    lab.shell("m", `docker service update -d --publish-add ${port}:80 web; sleep 20`);
  const rules = lab.shell("m", "iptables -t nat -S DOCKER-INGRESS | grep -o 'dport [0-9]*'").stdout;
  expect(rules).toBe("dport 8082\n");
  expect(lab.shell("m", "journalctl -u docker").stdout).toMatch(
    / level=error msg="Failed add IP alias 10\.0\.0\.\d+ to network \w{25} LB endpoint interface eth0: file exists"\n/,
  );
  const asked = lab.shell(
    "w",
    "for p in 8080 8081 8082; do curl -s -o /dev/null 192.168.200.10:$p; echo $?; done",
  );
  expect(asked.stdout).toBe("7\n7\n0\n");
});

it("an idle connection outlives the 900 s IPVS timeout with TCP keepalive", () => {
  const lab = createLab({ source: labSource("docker-20.10") });
  lab.shell("m", "docker service create -d --name web -p 8080:80 whoami; sleep 5");
  const ask = (option: string): number =>
    lab.shell("w", `curl -s -m 1000 ${option} '192.168.200.10:8080/wait?s=950'`).status;
  expect(ask("")).toBe(0);
  expect(ask("--no-keepalive")).toBe(28);
});

it("Docker's subnets avoid the host's networks and survive a restart", () => {
  const source = `---
segments: { lan: { subnet: 172.17.5.0/24 }, far: { subnet: 172.19.0.0/16 } }
machines: { m: { lan: 172.17.5.10, far: 172.19.0.10, docker: true } }
---
`;
  const lab = createLab({ source });
  const { stdout } = lab.shell("m", "docker swarm init --advertise-addr eth0 >/dev/null; ip -4 -br addr");
  const subnets = (text: string) => text.match(/^docker\S+ .*$/gm)?.map((line) => line.split(/\s+/)[2]);
  expect(subnets(stdout)).toEqual(["172.18.0.1/16", "172.20.0.1/16"]);
  const { stdout: later } = lab.shell("m", "systemctl restart docker; sleep 20; ip -4 -br addr");
  expect(subnets(later)).toEqual(subnets(stdout));
});
