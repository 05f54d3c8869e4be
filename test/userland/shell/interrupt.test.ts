/**
 * A `^C` line after a command is Ctrl-C at the terminal. The foreground program receives it and exits as the
 * real one does.
 */
import { describe, expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

function run(commands: string) {
  const text = `---
seed: 1
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  a: { lan: 192.168.200.1, docker: true }
  b: { lan: 192.168.200.2 }
---
# T
\`\`\`console
${commands}
\`\`\`
`;
  const page = new LabFileRun(loadLabFile("t.md", text), { traces: false, recordRun: false });
  page.run();
  expect(page.results.flatMap(({ diff }) => diff)).toEqual([]);
  return page.results.map(({ result }) => result);
}

test("ping is interrupted after the expected lines and prints its statistics", () => {
  const [ping, status] = run(`a$ ping 192.168.200.2
PING 192.168.200.2 (192.168.200.2) 56(84) bytes of data.
64 bytes from 192.168.200.2: icmp_seq=1 ttl=64 time=<t1> ms
64 bytes from 192.168.200.2: icmp_seq=2 ttl=64 time=<t2> ms
^C
--- 192.168.200.2 ping statistics ---
2 packets transmitted, 2 received, 0% packet loss, time <x>
rtt min/avg/max/mdev = <r> ms
a$ echo $?
0`);
  expect(ping.stdout).not.toContain("^C");
  expect(status.stdout).toBe("0\n");
});

describe("execution after Ctrl-C", () => {
  test.each([
    ["sleep 1000; echo behind", "^C\n", 130],
    ["ping 192.168.200.9; echo behind", /statistics[\s\S]*behind\n$/, 0],
    ["bash -c 'sleep 1000; echo behind'; echo more", "^C\n", 130],
    [`bash -c 'trap "echo caught" INT; sleep 1000; echo behind'`, "^Ccaught\nbehind\n", 0],
    [`bash -c 'trap "" INT; sleep 1000; echo behind'`, "^Cbehind\n", 0],
    ["while true; do sleep 2; done", "^C\n", 130],
    ["tcpdump -n -i eth0", /\^C\n0 packets captured\n/, 0],
  ])("%s", (command, text, status) => {
    const [first, second] = run(`a$ ${command}\n^C\na$ echo $?`);
    if (typeof text === "string") expect(first.text).toBe(text);
    else expect(first.text).toMatch(text);
    expect([first.status, second.stdout]).toEqual([status, `${status}\n`]);
  });
});

test("watch prints its last frame", () => {
  const [first] = run("a$ watch -n 5 'ip -br link show lo'\n^C");
  expect(first.text).toMatch(/^\^C\nEvery 5\.0s: ip -br link show lo +a: \w{3} .* 20\d\d\n\nlo +UNKNOWN/);
});

test.each(["^C", "^C\n"])("service creation continues after its client is interrupted (%j)", (typed) => {
  const [, created] = run(`a$ docker swarm init
a$ docker service create --name w --replicas 3 nginx 2>/dev/null
<id>
overall progress: 0 out of 3 tasks
...
${typed}Operation continuing in background.
Use \`docker service ps <id>\` to check progress.
...`);
  expect(created.status).toBe(0);
});

test("Ctrl-C ends a wait at the lab console", () => {
  const [, date] = run("lab$ wait 1000s\n^C\na$ date +%M");
  expect(date.stdout).toBe("00\n");
});
