/** What verdicts conclude from the programs that a command line ran. */
import { expect, test } from "vitest";
import { clientsOf, hidesFailure } from "../../../src/inspect/diagnosis/command-line.ts";
import { commandDoubts } from "../../../src/lab/file/doubts.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { plannedInText } from "../../../src/userland/shell/runtime/planned-programs.ts";
import { roleOf } from "../../../src/userland/shell/runtime/program-roles.ts";

/** Runs lines on `a`, and returns the result of the last. `b` serves port 80 only. */
function lastOf(lines: string) {
  const key = /kubectl/.test(lines) ? ", kubernetes: true" : /docker/.test(lines) ? ", docker: true" : "";
  const source = `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1${key} }, b: { lan: 10.0.0.2 } }
---
~~~console
b$ whoami --port 80 &
${lines.replace(/^/gm, "a$ ")}
~~~
`;
  const run = new LabFileRun(
    loadLabFile("lab.md", source, null, () => null),
    { traces: false, recordRun: false },
  );
  run.run();
  return run.results.at(-1)!;
}

test.each([
  "docker rm web",
  "sudo docker rm web db 2>/dev/null",
  "docker stop web && docker rm web",
  "docker kill web; docker network rm net; docker volume rm data; docker rmi app",
  "docker rm -f $(docker ps -aq); true",
  "docker swarm leave --force",
  "docker service rm web",
  "docker swarm init\ndocker service rm web; docker stack rm app; docker secret rm key; docker config rm c",
  "kubectl delete pod web",
  "iptables -D INPUT -j DROP",
  "iptables -F MINE; iptables -X MINE",
  "nft delete table inet filter",
  "ipset destroy banned",
  "ipvsadm -D -t 10.0.0.1:80",
  "ip link del wg0",
  "ip link set wg0 down || true",
  "ip link set wg0 down 2>/dev/null || true; ip link del wg0",
  "if ip link show wg0; then ip link del wg0; fi",
  "ip netns del blue; ip route del 10.9.0.0/24; ip addr del 10.9.0.1/24 dev eth0; ip rule del pref 9",
  "tc qdisc del dev eth0 root",
  "wg-quick down wg0",
  "rm /tmp/old; pkill nginx; killall nginx",
  "conntrack -D -p udp",
  "echo 'rm /tmp/old' > clean.sh\nsh clean.sh",
  "ssh 10.0.0.2 'rm /tmp/old'",
  "sudo timeout 2 nc -zv 10.0.0.2 5432 2>&1 | grep 'a;b'",
  "docker run --rm busybox wget -qO- 10.0.0.2:81",
  "/usr/bin/curl -s 10.0.0.2:81 && echo up",
  "echo > /dev/tcp/10.0.0.2/81",
  "iptables -t nat -S | grep 80",
  "iptables -A missing -j DROP || true",
  "iptables -N MINE; iptables -N MINE; true",
])("`%s` leaves no doubt", (lines) => {
  const last = lastOf(lines);
  expect(last.result.status !== 0 || last.result.stderr !== "").toBe(true);
  expect(commandDoubts("lab.md", last), last.result.stderr).toEqual([]);
});

test.each([
  "docker run -d --name web whoami\ndocker rm web 2>/dev/null",
  "docker run -d --name web whoami\ndocker rm web absent",
  "docker rm web && docker run -d -p 80:80 whoami",
  "sh -ec 'rm /tmp/old; ufw --force enable'",
  "sh -c 'which absent || exit 1; ufw --force enable'",
  "iptables -N MINE; iptables -A INPUT -j MINE; iptables -X MINE",
  "nft 'delete table inet old; add table inet new'",
  "curl -s 10.0.0.2:81 && ufw enable",
  "false || iptables -A missing -j DROP; true",
  "docker exec web nc -lk 80",
  "ip link set wg0 down; true",
  "ip link set wg0 down || true; ip link set wg0 up; true",
  "cat missing > rules.v4",
  "cp missing rules.v4; true",
  "iptables-restore < missing; true",
  "ID=$(docker run -d db)",
  "sh -c ./firewall.sh",
])("`%s` is a failed step", (lines) => {
  expect(commandDoubts("lab.md", lastOf(lines))).toMatchObject([{ kind: "failed" }]);
});

test.each([
  ["sh -c 'curl -s 10.0.0.2:81 | head -3'", true],
  ["/usr/bin/curl -s 10.0.0.2:81; sleep 1", true],
  ["get() { curl -s $1; }\nx=$(get 10.0.0.2:81) || echo down", true],
  ["echo 'wget -qO- 10.0.0.2:81; exit 0' > probe.sh\nbash probe.sh", true],
  ["ssh 10.0.0.2 'curl -s 10.0.0.1 | wc -c'", true],
  ["docker run --rm busybox sh -c 'wget -qO- 10.0.0.2:81 | wc -c'", true],
  ["timeout 1 curl -s 10.0.0.9; true", true],
  ["echo x > /dev/udp/10.0.0.2/9", true],
  ["curl -s 10.0.0.2 | head -3", false],
  ["curl -s 10.0.0.2:81 || curl -s 10.0.0.2", false],
  ["curl -s 10.0.0.2:81; curl -s 10.0.0.2", false],
  ["for p in 81 80; do curl -s 10.0.0.2:$p; done", true],
  ["! curl -s 10.0.0.2:81", false],
  ["echo curl 10.0.0.2:81 | cat", false],
  ["(sleep 1; curl -s 10.0.0.2:81) &\nsleep 2", false],
])("`%s` hides a failure: %s", (lines, expected) => {
  const { command, result } = lastOf(lines);
  expect([result.status, hidesFailure(command.text, clientsOf(result))]).toEqual([0, expected]);
});

test.each([
  ["docker exec $(docker ps -q) sh -c 'wget -qO- web'", "query client"],
  ["docker run --rm --network app busybox ping -c1 db", "client"],
  ["docker run -d busybox ping db", "change"],
  ["kubectl exec app -- curl web", "client"],
  ["docker exec host iptables -A INPUT -s 192.0.2.1 -j missing", "change"],
  ["P=$(docker inspect $(docker ps -q)); nsenter -t $P -n ping db && echo up", "query query client query"],
])("`%s` names the roles %s", (line, roles) => {
  expect(plannedInText(line).map(roleOf).join(" ")).toBe(roles);
});
