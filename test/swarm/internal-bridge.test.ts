/** `docker network create --internal` blocks traffic in both directions (setupInternalNetworkRules). */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

test.each(["docker-20.10", "docker-28"])(
  "%s drops traffic into and out of an internal network",
  (profile) => {
    const source = `---\nprofile: ${profile}\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1, docker: true } }\n---\n`;
    const lab = createLab({ source });
    const rules = (): string[] =>
      lab
        .shell("a", "iptables -S DOCKER-ISOLATION-STAGE-1 | grep br-")
        .stdout.replaceAll(/br-\w+/g, "BRIDGE")
        .split("\n");
    lab.shell("a", "docker network create --internal inside");
    expect(rules()).toEqual([
      "-A DOCKER-ISOLATION-STAGE-1 ! -s 172.18.0.0/16 -o BRIDGE -j DROP",
      "-A DOCKER-ISOLATION-STAGE-1 ! -d 172.18.0.0/16 -i BRIDGE -j DROP",
      "",
    ]);
    expect(lab.shell("a", "iptables -t nat -S POSTROUTING").stdout).not.toContain("172.18");
    lab.shell("a", "docker network rm inside");
    expect(rules()).toEqual([""]);
  },
);

test.each(["bridge", "overlay --attachable"])(
  "the host forwards no query from an internal %s alone",
  (driver) => {
    const source = `---\nprofile: docker-28\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1, docker: true }, ns: { lan: 10.1.0.53 } }\n---\n`;
    const lab = createLab({ source });
    const run = (line: string): string => lab.shell("a", line).stdout;
    lab.shell("ns", "dnsmasq --address=/db.example/10.1.0.9");
    run("echo nameserver 10.1.0.53 > /etc/resolv.conf; docker swarm init --advertise-addr 10.1.0.1");
    run(`docker network create --internal -d ${driver} inside; docker network create -d ${driver} outside`);
    run("docker run -d --name app --network inside alpine sleep 900");
    const lookUp = (name: string): string => run(`docker exec app nslookup -type=a ${name} 2>&1`);
    expect(lookUp("db.example")).toContain("SERVFAIL");
    expect(lookUp("app")).toMatch(/Name:\s+app/);
    run("docker network connect outside app");
    expect(lookUp("db.example")).toContain("10.1.0.9");
  },
);
