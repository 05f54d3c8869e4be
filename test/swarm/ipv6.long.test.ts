import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { parseIp6 } from "../../src/engine/wire/ip-address.ts";
import { createLab } from "../../src/index.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { buildSpi } from "../../src/swarm/network/encryption.ts";

/** Returns a lab with the Docker hosts `a` and `b` and the client `c`, and a shell for each. */
function dualStack(profile = "docker-28", hasIp4 = true) {
  const nic = (n: number) =>
    hasIp4 ? `{ address: 10.1.0.${n}, address6: "2001:db8::${n}" }` : `"2001:db8::${n}"`;
  const lab = createLab({
    source: `---
profile: ${profile}
segments:
  lan: { subnet: 10.1.0.0/24, subnet6: "2001:db8::/64" }
machines:
  a: { lan: ${nic(11)}, docker: true }
  b: { lan: ${nic(12)}, docker: true }
  c: { lan: ${nic(99)} }
---
`,
  });
  const [a, b, c] = ["a", "b", "c"].map((name) => (command: string) => lab.shell(name, command).text);
  return { lab, a, b, c };
}

const configure = (config: object) =>
  `mkdir -p /etc/docker; echo '${JSON.stringify(config)}' > /etc/docker/daemon.json; systemctl restart docker`;
const serve = (options = "") =>
  `docker network create --ipv6 --subnet fd00:1::/64 ${options} six; docker run -d --name web --network six -p 8080:80 whoami; sleep 3`;
const BESIDE = "docker run --rm --network six busybox";
const CLIENT = "RemoteAddr: [2001:db8::99]:";

describe.each(["docker-28", "docker-29"])("bridges of %s", (profile) => {
  test("a port keeps the client's address, and the container is not reachable directly", () => {
    const { lab, a, c } = dualStack(profile);
    const rules = "ip6tables-save | grep -e ^-A";
    const before = a(rules);
    expect(a("sysctl -n net.ipv6.conf.all.forwarding net.ipv6.conf.docker0.accept_ra")).toBe("0\n0\n");
    a(serve());
    expect(c("curl -6 -sS a:8080")).toContain(CLIENT);
    expect(a("curl -sS 'http://[::1]:8080'")).toContain("RemoteAddr: [fd00:1::1]:");
    expect(c("ip route add fd00:1::/64 via 2001:db8::11; curl -sS -m 2 'http://[fd00:1::2]'")).toContain(
      "(28)",
    );
    expect(a(`${BESIDE} nslookup web`)).toContain("fd00:1::2");
    expect(a(`${BESIDE} nslookup fd00:1::2`)).toContain("web.six");
    expect(a("docker exec web cat /etc/hosts")).toContain("fd00:1::2\t");
    a("docker rm -f web; docker network rm six");
    expect(a(rules)).toBe(before);
    expect(lab.notes).toEqual([]);
  });

  test("daemon.json gives docker0 a subnet, and takes it away", () => {
    const { a, c } = dualStack(profile);
    a(
      `${configure({ ipv6: true, "fixed-cidr-v6": "fd00:17::/64" })}; docker run -d -p 80:80 whoami; sleep 3`,
    );
    expect(c("curl -6 -sS a")).toMatch(/IP: fd00:17::2\n[\s\S]*RemoteAddr: \[2001:db8::99\]/);
    expect(a(`${configure({})}; ip address; ip6tables-save`)).not.toContain("fd00:17");
  });
});

test("without ip6tables, docker-proxy serves the port and nothing is masqueraded", () => {
  const { a, c } = dualStack();
  a(`${configure({ ip6tables: false })}; ${serve()}`);
  expect(c("curl -6 -sS a:8080")).toContain("RemoteAddr: [fd00:1::1]:");
  expect(a(`${BESIDE} ping -c 1 -W 2 2001:db8::99`)).toContain("100% packet loss");
});

test("a routed network opens the port at the container's address only", () => {
  const { a, c } = dualStack();
  a(serve("-o com.docker.network.bridge.gateway_mode_ipv6=routed"));
  expect(c("ip route add fd00:1::/64 via 2001:db8::11; curl -sS 'http://[fd00:1::2]'")).toContain(CLIENT);
  expect(c("curl -6 -sS a:8080")).toContain("(7)");
});

test("allocated subnets differ, also when docker0 gets one later", () => {
  const { a } = dualStack();
  a(`docker network create --ipv6 one; ${configure({ ipv6: true })}; docker network create --ipv6 two`);
  expect(new Set(a("docker network inspect one two bridge").match(/fd\S+\/64/g)).size).toBe(3);
});

test.each([
  ["--subnet fd00:1::/48", "overlaps"],
  ["--subnet fd00:2::1/64", "it should be fd00:2::/64"],
  ["--subnet fd00:::/64", "invalid CIDR address"],
  ["--subnet fd00:2::/64 --gateway fd00:3::1", "no matching subnet"],
  ["-d overlay --ipv4=false", "IPv4 cannot be disabled"],
])("network create rejects %s", (options, message) => {
  expect(dualStack().a(`${serve()}; docker network create --ipv6 ${options} bad`)).toContain(message);
});

describe("bridge netfilter", () => {
  test("filters between containers only while its sysctl is on", () => {
    const { a } = dualStack();
    a(serve("-o com.docker.network.bridge.enable_icc=false"));
    const ping = `${BESIDE} ping -c 1 -W 2 fd00:1::2`;
    expect(a(ping)).toContain("100% packet loss");
    expect(a(`sysctl net.bridge.bridge-nf-call-ip6tables=0; ${ping}`)).toContain(" 0% packet loss");
  });

  test.each(["", "--internal"])("passes fragments %s", (options) => {
    const { a } = dualStack();
    expect(a(`modprobe br_netfilter; ${serve(options)}; ${BESIDE} ping -c 1 -s 4000 fd00:1::2`)).toContain(
      "4008 bytes from",
    );
  });

  test("translates to another port of the same bridge", () => {
    const { a } = dualStack();
    a(`${configure({ "userland-proxy": false })}; ${serve()}`);
    expect(a(`${BESIDE} wget -T 3 -qO- 'http://[2001:db8::11]:8080'`)).toContain("RemoteAddr: [fd00:1::3]:");
  });
});

describe("node addresses", () => {
  test.each([true, false])("two managers serve a port after a restart (IPv4 too: %s)", (hasIp4) => {
    const { lab, a, b } = dualStack("docker-28", hasIp4);
    expect(a(`docker swarm init ${hasIp4 ? "--advertise-addr 2001:db8::11" : ""}`)).toContain(
      " [2001:db8::11]:2377",
    );
    b(`docker swarm join --token ${a("docker swarm join-token -q manager").trim()} '[2001:db8::11]:2377'`);
    a("docker service create -d --name web -p 80:80 --constraint node.ip==2001:db8::12 whoami; sleep 10");
    b("systemctl restart docker; sleep 60");
    expect(a("docker node inspect -f '{{.Status.Addr}} {{.ManagerStatus.Addr}}' b")).toBe(
      "2001:db8::12 [2001:db8::12]:2377\n",
    );
    expect(a("curl -sS -m 5 '127.0.0.1/data?size=6000' | wc -c")).toBe("6000\n");
    expect(lab.notes).toEqual([]);
  });

  test("the SPIs are those of two real nodes", () => {
    const [a, b] = ["10", "11"].map((host) => parseIp6(`2001:db8:200::${host}`)!);
    expect([buildSpi(b, a, 34068), buildSpi(a, b, 34068)]).toEqual([0x69584157, 0x5fd056f3]);
  });

  test("check finds that the packets of an encrypted overlay are too large", () => {
    const file = new URL("../../captures/problems/encrypted-overlay-over-ipv6.md", import.meta.url);
    const run = new LabFileRun(loadLabFile("lab.md", readFileSync(file, "utf8")), {
      traces: true,
      recordRun: false,
    });
    run.run();
    // Its default MTU is too large as well, which would be the first finding.
    run.live.shell("n1", "echo y | docker network rm ingress; sleep 5");
    const { findings, doubts } = checkLab(run.live.lab);
    expect(findings[0].problem).toContain("(MTU 1424, 1520 bytes with ESP) is dropped");
    expect(doubts).toEqual([]);
  });

  test("mixed families are reported as not modelled", () => {
    const { lab, a, b } = dualStack();
    a("docker swarm init --advertise-addr 2001:db8::11");
    b(`docker swarm join --token ${a("docker swarm join-token -q worker").trim()} 10.1.0.11; sleep 10`);
    expect(lab.notes.join()).toContain("both IPv4 and IPv6 data path addresses");
  });
});

test("Docker 20.10 disables IPv6 in containers, and its IPv6 settings are not modelled", () => {
  const { lab, a } = dualStack("docker-20.10");
  a(serve());
  expect(a(`${BESIDE} ip address`)).not.toContain("inet6");
  expect(lab.notes.join()).toContain("IPv6 in network six");
  expect(() => a("docker swarm init --advertise-addr 2001:db8::11")).toThrow("before Docker 28");
});
