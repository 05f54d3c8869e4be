/** Regression tests for small problems that users reported. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const ONE = "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 } }\n---\n";

test.each([
  ["dirname", "dirname: missing operand\nTry 'dirname --help' for more information.\n", 1],
  ["nohup", "nohup: missing operand\nTry 'nohup --help' for more information.\n", 125],
  ["getopts", "getopts: usage: getopts optstring name [arg ...]\n", 2],
])("%s reports a missing operand, and the shell continues", (command, text, status) => {
  const { shell } = createLab({ source: ONE });
  expect(shell("a", `${command} 2>&1; echo $?`).text).toContain(`${text}${status}\n`);
});

test.each([
  ["yes | wc -l", "more than 64 MiB of output"],
  ["echo {1..90000000} | wc -c", "more than 1000000 words"],
])("%s stops at a limit and names it", (command, message) => {
  expect(() => createLab({ source: ONE }).shell("a", command)).toThrow(message);
});

test("SYN cookies let a new client connect during a SYN flood", () => {
  const { shell } = createLab({
    source: `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { pc: { lan: 10.1.0.50 }, server: { lan: 10.1.0.10, docker: true } }
---
`,
  });
  shell("server", "docker run -d --sysctl net.core.somaxconn=128 -p 8080:80 whoami");
  shell("pc", "iptables -A OUTPUT -p tcp --tcp-flags RST RST -j DROP");
  shell("pc", "hping3 -q -S -p 8080 -i u100 -c 400 10.1.0.10");
  const ask = "curl -sS -m 3 10.1.0.10:8080 | grep -c Hostname";
  expect(shell("pc", ask).text).toBe("1\n");
  expect(shell("server", "dmesg | grep -c 'Possible SYN flooding'").text).toBe("1\n");
  shell(
    "server",
    "nsenter -t $(docker inspect -f '{{.State.Pid}}' $(docker ps -q)) -n sysctl -w net.ipv4.tcp_syncookies=0",
  );
  shell("pc", "hping3 -q -S -p 8080 -i u100 -c 400 10.1.0.10");
  expect(shell("pc", ask).text).not.toBe("1\n");
});

test("a machine with two NICs on a segment gets a default route only if the gateway exists", () => {
  const source = (others: string) => `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: [10.1.0.10, 10.1.0.20] }${others} }
---
`;
  const route = (others: string) =>
    createLab({ source: source(others) }).shell("a", "ip route show default").text;
  expect(route("")).toBe("");
  expect(route(", r: { lan: 10.1.0.1 }")).toBe("default via 10.1.0.1 dev eth0 \n");
});
