/** Tests Markdown without a topology, and the advice for files that are no lab. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const fenced = (lines: readonly string[], language = "bash") =>
  ["```" + language, ...lines, "```\n"].join("\n");

const setUp = (subnet: string) => [
  "ip netns add red",
  "ip link add v0 type veth peer name eth0 netns red",
  "ip addr add 10.50.0.1/24 dev v0",
  "ip link set v0 up",
  "ip -n red addr add 10.50.0.2/24 dev eth0",
  "ip -n red link set eth0 up",
  "ip -n red route add default via 10.50.0.1",
  "sysctl -qw net.ipv4.ip_forward=1",
  `iptables -t nat -A POSTROUTING -s ${subnet} -j MASQUERADE`,
];

function errorOf(file: string, text: string): string {
  try {
    loadLabFile(file, text);
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error("the file was accepted");
}

test.each([
  ["no prompt", "", "sudo "],
  ["a bare prompt", "# Notes\n\n", "$ sudo "],
  ["one host's prompt", "", "root@box:~# "],
  ["the front matter of a blog", "---\ntitle: NAT\ntags: [linux]\n---\n", "# "],
])("a tutorial with %s reaches the internet", (_, start, prompt) => {
  const lab = createLab({ source: start + fenced(setUp("10.50.0.0/24").map((line) => prompt + line)) });
  expect(lab.shell("host", "ip netns exec red ping -c 1 8.8.8.8").status).toBe(0);
  expect(lab.judge().verdict).toBe("true");
});

test("a cause cites the line of the tutorial", () => {
  const lab = createLab({ source: `# NAT\n\n${fenced(setUp("10.5.0.0/24"))}` });
  const { causes, fix } = lab.explain("host", "ip netns exec red ping -c 1 8.8.8.8");
  expect([causes[0].line, fix?.verified]).toEqual([12, true]);
});

test.each([
  ["#", "true"],
  ["# ", "undecided"],
])("beside commands without a prompt, a block of `%s` lines does not run", (mark, verdict) => {
  const lab = createLab({ source: fenced(["ip netns add a"]) + fenced([`${mark}sudo ip netns del a`]) });
  expect(lab.shell("host", "ip netns").stdout).toBe("a\n");
  expect(lab.explain("host", "ping -c 1 8.8.8.8").verdict).toBe(verdict);
});

test("a tutorial may create an eth0 of its own", () => {
  const lab = createLab({ source: fenced(["ip netns add a", "ip link add eth0 type veth peer name eth1"]) });
  expect(lab.shell("host", "ip -o link show eth0").stdout).toContain("eth0@eth1");
});

test("only the commands decide whether the machine has Docker", () => {
  const hasDocker = (text: string) => JSON.stringify(loadLabFile("a.md", text).spec).includes('"docker"');
  expect(hasDocker(`docker run does this too.\n\n${fenced(["ip a"])}`)).toBe(false);
  expect(hasDocker(fenced(["$ docker ps"]))).toBe(true);
});

test("prompts of several machines get a front matter that loads", () => {
  const text = fenced(["root@a:~# ping -c 1 b", "root@b:~# ip r"]);
  const error = errorOf("a.md", text);
  expect(error).toMatch(/^a.md:3:1: the prompts name 2 machines/);
  const lab = createLab({ source: `${error.slice(error.indexOf("---"))}\n${text}` });
  expect(lab.shell("a", "ping -c 1 b").status).toBe(0);
});

test.each([
  ["a.md", "# Only prose\n", "no code block with commands"],
  ["a.md", `\n---\nmachines:\n  a: {}\n---\n${fenced(["a$ ip a"])}`, "the first line of the file"],
  ["my stack.yml", "services:\n  web: { image: nginx }\n", "meshwire new lab.md --from 'my stack.yml'"],
  ["app.yaml", "---\napiVersion: v1\nkind: Pod\n", "meshwire new lab.md --from app.yaml"],
])("%s with %j is refused", (file, text, advice) => {
  expect(errorOf(file, text)).toContain(advice);
});

test("a tutorial has no arguments", () => {
  expect(() => createLab({ source: fenced(["ip a"]), parameters: { args: "up" } })).toThrow("only a script");
});

test.each([
  [
    "vrrp_instance a {\n interface eth0\n virtual_router_id 5\n virtual_ipaddress {\n  192.168.1.99\n }\n}\n",
    "sleep 5; ping -c 1 192.168.1.99",
  ],
  ["events {}\nhttp { server { listen 81; } }\n", "nc -z server 81"],
  ["server {\n  listen 82;\n}\n", "nc -z server 82"],
  ["frontend a\n  bind :83\n  default_backend b\nbackend b\n  server c 192.168.1.10:80\n", "nc -z server 83"],
  [
    `[Interface]\nAddress = 10.9.0.1/24\nPrivateKey = ${"A".repeat(43)}=\n`,
    "ip route add 10.9.0.0/24 via 192.168.1.11; ping -c 1 10.9.0.1",
  ],
])("the advised lab loads the configuration %j", (text, probe) => {
  const error = errorOf("my.conf", text);
  const read = (name: string) => (name === "my.conf" ? text : null);
  const loaded = loadLabFile("lab.md", error.slice(error.indexOf("---")), null, read);
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  expect(run.live.shell("client", `sleep 1; ${probe}`).status).toBe(0);
});
