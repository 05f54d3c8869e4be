/** Tests a SYN that NAT sends to the port of an earlier connection. */
import { expect, test } from "vitest";
import { createLab, type LabHandle } from "../../../src/index.ts";

function site(profile: "docker-20.10" | "docker-29"): LabHandle {
  const lab = createLab({
    topology: {
      profile,
      segments: { lan: { subnet: "10.0.1.0/24" }, wan: { subnet: "10.0.2.0/24" } },
      machines: {
        a: { lan: "10.0.1.2" },
        gw: { lan: "10.0.1.1", wan: "10.0.2.1", forward: true },
        s: { wan: "10.0.2.2" },
      },
    },
  });
  lab.shell("s", "echo bye >bye; socat -U TCP-LISTEN:81,fork OPEN:bye & socat TCP-LISTEN:80,fork PIPE &");
  lab.shell("gw", "iptables -t nat -A POSTROUTING -p tcp -j SNAT --to-source 10.0.2.1:20000");
  return lab;
}

test.each([
  ["docker-20.10", 1, false],
  ["docker-29", 1, true],
  ["docker-29", 2, false],
] as const)("with %s and tcp_timestamps=%d, PAWS rejects SYNs in TIME-WAIT: %s", (profile, mode, rejects) => {
  const lab = site(profile);
  lab.shell("a", `sysctl -qw net.ipv4.tcp_timestamps=${mode}`);
  for (let i = 0; i < 10; i++) {
    lab.shell("gw", "conntrack -F");
    expect(lab.shell("a", "sleep 1; socat -u TCP:10.0.2.2:81 -").stdout).toBe("bye\n");
  }
  expect(lab.shell("s", "nstat -as TcpExtPAWSEstab").stdout.includes("PAWS")).toBe(rejects);
});

test("a SYN that meets an established connection resets it, and is repeated within three ticks", () => {
  const lab = site("docker-20.10");
  lab.shell("a", "sleep 9 | nc 10.0.2.2 80 & sleep 1");
  lab.shell("gw", "conntrack -F");
  expect(lab.shell("a", "echo hello | socat - TCP:10.0.2.2:80,connect-timeout=0.035").stdout).toBe("hello\n");
});
