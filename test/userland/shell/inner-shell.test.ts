/** Nested interactive shells receive the following commands until `exit` or end of input. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const PAGE = `---
seed: 1
segments: { lan: { subnet: 192.168.200.0/24 } }
machines:
  m: { lan: 192.168.200.10, docker: true }
---
`;

/** Returns a function that types a line and returns its output, followed by its status if that is nonzero. */
function typing(...setUp: string[]) {
  const lab = createLab({ source: PAGE });
  const type = (line: string): string => {
    const { text, status } = lab.shell("m", line);
    return text.trimEnd() + (status === 0 ? "" : `[${status}]`);
  };
  for (const line of setUp) type(line);
  return type;
}

const CONTAINER = "docker run -d --name cc --hostname box -e COLOUR=red alpine sleep 9999";

test("docker exec -it opens a shell with the container's name, variables and addresses", () => {
  const type = typing(CONTAINER, "export COLOUR=host");
  expect(type("docker exec -it -e SIZE=2 cc sh")).toBe("");
  expect(type("hostname; echo $COLOUR $SIZE $HOME")).toBe("box\nred 2 /root");
  expect(type("ip -4 addr show eth0 | grep -c 172.17.0.2")).toBe("1");
  expect(type("nosuch")).toBe("sh: nosuch: not found[127]");
  expect(type("kept=1")).toBe("");
  expect(type("echo $kept$?")).toBe("10");
  expect(type("exit 7")).toBe("[7]");
  expect(type("echo $? $COLOUR; hostname")).toBe("7 host\nm");
});

test("exit leaves one nested shell, and the outer command line continues", () => {
  const type = typing("ip netns add blue", "ip -n blue link add dummy0 type veth peer name other");
  type("ip netns exec blue bash; echo left $?");
  expect(type("ip -br link | wc -l; x=outer")).toBe("3");
  type("sh");
  expect(type("echo [$x]; exit 4")).toBe("[][4]");
  expect(type("echo $? $x")).toBe("4 outer");
  expect(type("exit 5")).toBe("left 5");
  expect(type("ip -br link | grep -c eth0")).toBe("1");
});

test("docker run -it ends with its shell; without -i the shell has no input", () => {
  const type = typing();
  type("docker run -it --rm --name tt alpine");
  expect(type("exit 3")).toBe("[3]");
  expect(type("docker ps -a | wc -l")).toBe("1");
  expect(type("docker run --rm alpine sh; hostname")).toBe("m");
});

test("sudo -i, sudo su - and su USER start a login shell", () => {
  const type = typing("export LEFT=1");
  type("sudo -i");
  expect(type("echo [$LEFT] $USER")).toBe("[] root");
  type("su - ann");
  expect(type("echo $USER $HOME")).toBe("ann /home/ann");
  type("exit");
  type("exit");
  expect(type("sudo su - -c 'echo $USER$LEFT'; echo $LEFT")).toBe("root\n1");
});

test("a nested shell survives unsupported and non-terminating commands", () => {
  const lab = createLab({ source: PAGE });
  lab.shell("m", "bash");
  lab.shell("m", "x=1");
  expect(() => lab.shell("m", "vim /etc/hosts")).toThrow("not modelled: the command vim");
  expect(() => lab.shell("m", "while :; do sleep 60; done")).toThrow("does not end");
  expect(lab.shell("m", "echo $x").text).toBe("1\n");
});

test("open shells exit at the end of a lab file", () => {
  const page = `${PAGE}\`\`\`console\nm$ ${CONTAINER} > /dev/null\nm$ docker exec -it cc sh\nm$ hostname\nbox\n\`\`\`\n`;
  const lab = createLab({ source: page });
  expect(lab.results.map(({ ok }) => ok)).toEqual([null, null, true]);
  expect(lab.shell("m", "hostname").text).toBe("m\n");
});

test("ps in a container lists only its processes, with container PIDs", () => {
  const type = typing(CONTAINER, "sleep 999 &", "docker exec -it cc sh", "sleep 500 &");
  expect(type("ps | awk '{ print $1, $4, $5 }'")).toBe("PID COMMAND \n1 sleep 9999\n2 sh \n3 sh \n4 ps");
  expect(type("echo $$ $!; kill $!; kill 99")).toBe("2 3\nsh: kill: (99) - No such process[1]");
  type("exit");
  type("docker run -it --rm alpine");
  expect(type("ps | sed 1d; echo $$")).toBe("    1 root      0:00 /bin/sh\n    2 root      0:00 ps\n1");
});

test("a container has its own root directory, and its processes end with it", () => {
  const type = typing(CONTAINER, "docker exec -it cc sh");
  expect(type("ls / | head -3; ls -p /etc | grep -v /; [ -d /home ] && echo there")).toBe(
    "bin\ndev\netc\ngroup\nhostname\nhosts\npasswd\nresolv.conf\nthere",
  );
  const other = typing(CONTAINER, "docker exec cc sleep 800 &", "sleep 1", "docker kill cc");
  expect(other("ps | grep -c sleep")).toBe("0[1]");
});

test("edits to /etc/hosts and /etc/resolv.conf apply to their own machine or container", () => {
  const type = typing(CONTAINER, "docker exec -it cc sh");
  type("echo 192.168.200.10 boss >> /etc/hosts");
  expect(type("tail -2 /etc/hosts; ping -c1 boss | head -1")).toBe(
    "172.17.0.2\tbox\n192.168.200.10 boss\nPING boss (192.168.200.10): 56 data bytes",
  );
  type("exit");
  expect(type("ping -c1 boss")).toContain("boss: Temporary failure in name resolution");
  expect(type("grep -c 192.168.200 /etc/hosts; ping -c1 m | head -1")).toBe(
    "0\nPING m (127.0.1.1) 56(84) bytes of data.",
  );
  type("echo '192.168.200.10 Boss # me' >> /etc/hosts; echo nameserver 9.9.9.9 > /etc/resolv.conf");
  expect(type("ping -c1 boss | head -1; head -1 /etc/hosts")).toContain("(192.168.200.10)");
  expect(type("docker run --rm alpine cat /etc/resolv.conf")).toBe("nameserver 9.9.9.9");
});

test("docker run -dit keeps its shell running; options after the image go to its server", () => {
  const type = typing("docker run -dit --name dd alpine", "docker run -d --name ee alpine sh", "sleep 2");
  expect(type("docker ps --format '{{.Names}}'")).toBe("dd");
  type("docker exec -it dd sh");
  expect(type("ps | sed -n 2p; exit")).toBe("    1 root      0:00 /bin/sh");
  type("docker run -d -p 8080:90 containous/whoami -name hello --port=90");
  expect(type("curl -s 127.0.0.1:8080 | head -1")).toBe("Name: hello");
});

test("a command started in a container's namespace resolves service names", () => {
  const source = `---
segments: { lan: { subnet: 192.168.5.0/24 } }
machines: { n1: { lan: 192.168.5.1, docker: true } }
---
\`\`\`console
n1$ docker swarm init; docker network create -d overlay net
n1$ docker service create -d --name web --network net whoami; sleep 5
\`\`\`
`;
  const run = new LabFileRun(loadLabFile("t.md", source), { traces: false, recordRun: false });
  run.run();
  const { live } = run;
  expect(live.shell("n1", "getent hosts web", "ctr-web.1").text).toMatch(/^10\.0\.1\.2 +web\n$/);
  expect(live.shell("n1", "getent hosts web").status).toBe(2);
});
