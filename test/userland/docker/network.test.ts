/** Tests bridge options of docker network create, and missing Docker chains (Docker 20.10). */
import { expect, test } from "vitest";
import { dockerLab } from "./lab.ts";

const BRIDGE = "com.docker.network.bridge";

test("a bridge gets the configured name, addresses and MTU", () => {
  const { text } = dockerLab({}, { swarm: false });
  text(
    `docker network create --subnet 10.5.0.0/16 --ip-range 10.5.7.0/24 --gateway 10.5.0.1 --aux-address x=10.5.7.0 --aux-address y=10.5.7.1 -o ${BRIDGE}.name=br5 -o com.docker.network.driver.mtu=1400 --label a=b five`,
  );
  text("docker run -d --name aa --network five busybox top");
  expect(
    text(
      "docker exec aa ip -4 -o addr show eth0 | awk '{print $4}'; docker exec aa cat /sys/class/net/eth0/mtu",
    ),
  ).toBe("10.5.7.2/16\n1400\n");
  expect(
    text("ip -4 -o addr show br5 | awk '{print $4}'; docker network ls -f label=a --format '{{.Name}}'"),
  ).toBe("10.5.0.1/16\nfive\n");
});

test("a bridge without masquerading exposes container addresses", () => {
  const { lab, text } = dockerLab({}, { swarm: false });
  text(`docker network create --subnet 10.5.0.0/16 -o ${BRIDGE}.enable_ip_masquerade=false five`);
  lab.shell("pc", "whoami 80 & ip route add 10.5.0.0/16 via 192.168.200.10");
  const asked = (network: string) =>
    text(`docker run --rm --network ${network} busybox wget -qO- 192.168.200.1 | grep Remote`);
  expect(asked("five")).toMatch(/RemoteAddr: 10\.5\.0\.2:/);
  expect(asked("bridge")).toMatch(/RemoteAddr: 192\.168\.200\.10:/);
});

test("published ports work over a docker_gwbridge with a custom subnet", () => {
  const d = dockerLab({}, { swarm: false });
  d.m(
    `docker network create --subnet 10.201.0.0/16 -o ${BRIDGE}.name=docker_gwbridge -o ${BRIDGE}.enable_icc=false docker_gwbridge`,
  );
  d.m("docker swarm init; docker service create -d --name web -p 8080:80 whoami; sleep 10");
  expect(d.text("ip -4 -o addr show docker_gwbridge | awk '{print $4}'")).toBe("10.201.0.1/16\n");
  expect(d.lab.shell("pc", "curl -sS -m 3 192.168.200.10:8080 | grep -c Hostname").stdout).toBe("1\n");
});

test("publishing fails without Docker's chains and releases the port", () => {
  const { m, text } = dockerLab({}, { swarm: false });
  m("iptables -t nat -F; iptables -t nat -X");
  const refused = m("docker run -d --name aa -p 81:80 nginx");
  expect(refused.status).toBe(125);
  expect(refused.stderr.replace(/[0-9a-f]{64}/, "ID")).toBe(
    "docker: Error response from daemon: driver failed programming external connectivity on endpoint aa (ID):  (iptables failed: iptables --wait -t nat -A DOCKER -p tcp -d 0/0 --dport 81 -j DNAT --to-destination 172.17.0.2:80 ! -i docker0: iptables: No chain/target/match by that name.\n (exit status 1)).\n",
  );
  expect(text("iptables -t nat -N DOCKER; docker start aa")).toBe("aa\n");
});

test("prune removes swarm networks first and keeps config-only networks", () => {
  const { text } = dockerLab();
  text(
    "docker network create one; docker network create -d overlay two; docker network create --config-only three",
  );
  expect(text("docker network prune -f; docker network ls -q -f name=three | wc -l")).toBe(
    "Deleted Networks:\ntwo\none\n\n1\n",
  );
});

test("network connect validates its options for a stopped container", () => {
  const { m } = dockerLab({}, { swarm: false });
  m("docker network create plain; docker create --name cc alpine");
  expect(m("docker network connect --ip 172.18.0.9 plain cc").stderr).toContain(
    "supported only when connecting to networks with user configured subnets",
  );
  expect(
    m("docker network connect --alias x plain cc && docker network connect --alias x bridge cc").stderr,
  ).toContain("network-scoped alias is supported only for containers in user defined networks");
});

test("a service takes the network with that name before one whose ID starts with it", () => {
  const { text } = dockerLab();
  const name = text("docker network inspect ingress --format '{{.Id}}'")[0];
  const id = text(`docker network create -d overlay ${name}`).trim();
  text(`docker service create -d --name s --network ${name} whoami`);
  expect(text("docker service inspect s")).toContain(id);
});
