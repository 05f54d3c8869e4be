import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import type { ParameterValues } from "../../../src/lab/file/parameters.ts";
import { createLab } from "../../../src/library/create-lab.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";

const BOX = `ip netns add box; ip link add to-box type veth peer name wire netns box; ip addr add 10.7.0.1/24 dev to-box; ip link set to-box up; ip -n box addr add 10.7.0.5/24 dev wire; ip -n box link set wire up; ip -n box route add default via 10.7.0.1; sysctl -qw net.ipv4.ip_forward=1`;
const nat = (nic: string) => `iptables -t nat -A POSTROUTING -o ${nic} -j MASQUERADE`;
const PING = "ping -c1 -W1 8.8.8.8";
const SERVER = "whoami --port 80 &";

const labOf = (script: string, options = {}) =>
  createLab({ file: "up.sh", source: `${BOX}\n${script}\n`, ...options });
const ask = (script: string, command: string, options = {}) =>
  labOf(script, options).explain({ from: "box", command });

const DROP = "iptables -A INPUT -j DROP";

test.each([
  ["clean files", `. ./v; [ $ON -eq 1 ] && ${DROP}`, "ON=1\n", true],
  ["a blank after a backslash", "iptables -A INPUT \\ \n-j DROP", "", false],
  ["CR in a test", `. ./v; [ $ON -eq 1 ] && ${DROP}`, "ON=1\r\n", false],
  ["no final newline", `while read x; do ${DROP}; done <v`, "a", false],
  ["a byte order mark", ". ./v", `\ufeff${DROP}\n`, false],
])("a script with %s has the rules that bash gives it", (_, script, v, drops) => {
  expect(
    labOf(`${script}\ntrue`, { files: { v } }).shell("host", "iptables -S").stdout.includes("DROP"),
  ).toBe(drops);
});

test.each(["\ufeff. ./v\n", ". ./v\r\n"])(
  "the script %j is from Windows, and is converted with its files",
  (source) => {
    const answer = labOf("", { source, files: { v: `${DROP}\r\n` } }).explain({
      command: "ping -c1 -W1 127.0.0.1",
    });
    expect(answer).toMatchObject({
      causes: [{ code: "firewall" }],
      notes: [expect.stringContaining("bash would not")],
    });
  },
);

test("with NAT, the stand-in answers, and `reach` lists it only on request", () => {
  const answer = ask(nat("eth0"), `${PING} && dig @1.1.1.1 example.org && curl https://example.com`);
  expect(answer).toMatchObject({
    verdict: "true",
    notes: expect.arrayContaining([expect.stringContaining("stand-in")]),
  });
  const lab = labOf(nat("eth0"));
  const verdicts = [{}, { to: "1.1.1.1" }].map(
    (to) => lab.reach({ from: "box", onlyOpen: "none", ...to }).verdict,
  );
  expect(verdicts).toEqual(["true", "false"]);
});

test.each([
  ["", PING, /masquerade/i],
  ["", "curl -m9 example.com", /masquerade/i],
  [`${nat("eth0")}; ip netns add far; ip -n far addr add 8.8.8.1/24 dev lo`, PING, /no route/],
  [`${nat("eth0")}; VIP=203.0.113.1`, "ping -c1 203.0.113.1", /no route/],
  [nat("eth0"), "ping -c1 10.9.9.9", /no route/],
])("after `%s`, the cause for `%s` names nothing invented", (script, command, cause) => {
  const { causes, fix, facts } = ask(script, command);
  expect(causes[0].message).toMatch(cause);
  expect(JSON.stringify([causes, facts, fix])).not.toMatch(/198\.|the-internet|eth0/);
  expect(fix?.edits !== undefined).toBe(script === "");
});

test.each([
  [nat("wlan0"), PING, "--set uplink=wlan0"],
  [nat("eth0"), "nc -z 1.1.1.1 22", "serves only"],
  ["iptables -t nat -A POSTROUTING -j SNAT --to 192.168.1.9", PING, "address of your computer"],
  [
    "ip link set eth0 netns box; ip -n box addr add 10.8.0.2/24 dev eth0; ip -n box link set eth0 up",
    "ping -c1 10.8.0.1",
    "real network",
  ],
])("after `%s`, `%s` depends on the user's network", (script, command, text) => {
  const { verdict, doubts } = ask(script, command);
  expect([verdict, JSON.stringify(doubts)]).toEqual(["undecided", expect.stringContaining(text)]);
});

test("a namespace can have a resolver of its own", () => {
  const lab = labOf(
    `${nat("eth0")}; mkdir -p /etc/netns/box; echo nameserver 1.1.1.1 >/etc/netns/box/resolv.conf`,
  );
  expect(lab.shell("host", "ip netns exec box dig a.com; dig a.com").stdout).toMatch(
    /SERVER: 1\.1.*SERVER: 8\.8/s,
  );
});

test("a script gets its arguments and its NIC, or says that it needs them", () => {
  const source = `[ "$1" = "a b" ] || { echo "Usage: $0 A NIC"; exit 0; }\n${BOX}\n${nat("$2")}`;
  expect(() => ask("", PING, { source })).toThrow("--set args=");
  const load = (values: ParameterValues) => loadLabFile("up.sh", source, null, undefined, undefined, values);
  const request = { machine: "host", netns: "box", command: PING };
  expect(explainRequest(load({ args: "'a b' eno1", uplink: "eno1" }), request).verdict).toBe("true");
  for (const name of ["args", "uplink", "arg"])
    expect(() => load({ [name]: "a; b" })).toThrow(/expected the|has only/);
});

test.each([
  ["wait", "true"],
  [`(sleep 20; ${DROP}) & wait`, "false"],
  [`sleep 200 & wait $!; ${DROP}; sleep 1d`, "false"],
  [`wait; ${DROP}`, "undecided"],
  [`nc -l -p 23; ${DROP}`, "undecided"],
  ["nc -l -p 23; ip netns del box", "true"],
])("a script that ends with `%s` gets the verdict %s", (end, verdict) => {
  const lab = labOf(`trap 'ip netns del box' EXIT INT\n${SERVER}\n${end}`);
  expect(lab.explain({ from: "box", to: "10.7.0.1:80" }).verdict).toBe(verdict);
});

test.each(["for ((i = 1; i > 0; i++)); do\n:\ndone"])("a limit stops %j at its line", (script) => {
  expect(() => labOf(`${script}\ntrue`)).toThrow(/^up.sh:2:1: .*stopped/);
});

test.each([["cat >/a", "cat >/b", "iptables-restore </a"]])(
  "of two equal documents (%s, %s), `%s` cites the first",
  (first, second, load) => {
    const document = "<<E\n*filter\n-A INPUT -j DROP\nCOMMIT\nE";
    const { facts } = ask(`${first} ${document}\n${second} ${document}\n${load}`, "ping -c1 -W1 10.7.0.1");
    expect(facts[0]).toContain("(up.sh:4)");
  },
);

test("a tunnel's cause names the namespace and the outer address, and no correct line", () => {
  const lines = "route del default\nlink add t0 up type ipip remote 10.9.0.1\nroute add 10.8.0.0/24 dev t0";
  const [cause] = ask(`ip -n box -batch /dev/stdin <<E\n${lines}\nE`, "ping -c1 -W1 10.8.0.1").causes;
  expect([cause.netns, cause.line, cause.message]).toEqual([
    "box",
    undefined,
    expect.stringContaining("10.9.0.1"),
  ]);
});

test("a name that fails for want of a route has that cause", () => {
  expect(ask("ip -n box route del default", "ping -c1 a.com").causes[0]).toMatchObject({
    code: "no-route",
    netns: "box",
  });
});

test("a port that is down does not cite the line that bridges it", () => {
  const bridged =
    "ip link add sw up type bridge; ip addr flush dev to-box; ip addr add 10.7.0.1/24 dev sw\nip link set to-box master sw";
  const source = `${BOX.replace("ip link set to-box up;", "")}\n${bridged}\n`;
  const [{ code, line }] = ask("", "ping -c1 10.7.0.1", { source }).causes;
  expect([code, line]).toEqual(["link-down", undefined]);
});

test("`--to` takes a machine's name although the name server is silent", () => {
  const lab = labOf(`echo nameserver 10.7.0.9 >/etc/resolv.conf; : >/etc/hosts; ${SERVER}`);
  expect(lab.explain({ from: "box", to: "host:80" }).verdict).toBe("true");
});

test.each(["\n", "\r\n"])(
  "a script from Windows with a blank between a backslash and %j never passes",
  (end) => {
    const v = `iptables -A INPUT \\ ${end}-j DROP${end}`;
    for (const rule of [v, ". ./v"]) {
      const lab = labOf("", { source: `\ufeff${BOX}${end}${SERVER}${end}${rule}`, files: { v } });
      expect(lab.reach({ from: "box", onlyOpen: "none" }).verdict).toBe("undecided");
    }
  },
);

test.each([
  ["", "80\n", true],
  ["", "\ufeff80\n", false],
  ["\ufeff", "80\r\n", false],
  ["\ufeff", "80\n", true],
])("after the mark %j, the port list %j passes: %s", (mark, v, passes) => {
  const source = `${mark}${BOX}\n${SERVER}\nwhile read p; do ${DROP} -p tcp --dport $p; done <v\n`;
  expect(labOf("", { source, files: { v } }).reach({ from: "box", onlyOpen: "none" }).ok).toBe(passes);
});

test("a server that outlives the name of its namespace leaves closed ports undecided", () => {
  const source = `${BOX}\nip netns add old; ip netns exec old nc -lk 80 & sleep 1; ip netns del old\n`;
  expect(labOf("", { source }).reach({ from: "box", onlyOpen: "none" }).verdict).toBe("undecided");
});

test.each([
  ["ip link add b type bridge", "undecided"],
  ["ip link add dev b type bridge; ip link set dev b up", "true"],
])("a script with `%s` gets the verdict %s", (script, verdict) => {
  expect(labOf(script).reach({ from: "box", onlyOpen: "none" }).verdict).toBe(verdict);
});

test("a rule that a script removes after a prompt is gone", () => {
  expect(labOf(`${DROP}; read; iptables -F`).shell("host", "iptables -S").stdout).not.toContain("DROP");
});

test.each(["[ $i -lt 2100 ]", "read"])("a loop outlasts the limit while `%s` nears its end", (condition) => {
  const script = `seq 2100 >/n; i=0; (set -e; while :; do ${condition}; i=$((i+1)); [ $i != 2050 ] || sleep 6; done </n); touch /done`;
  expect(labOf(script).shell("host", "ls /done").status).toBe(0);
});

const SIX =
  "ip addr add fd00::1/64 dev to-box nodad; ip -n box addr add fd00::5/64 dev wire nodad; sysctl -qw net.ipv6.conf.all.forwarding=1";
const ROUTE6 = "ip -n box -6 route add default via fd00::1";

test.each([
  [ROUTE6, "box", "ping -c1 2606:4700::1111", "undecided"],
  ["", "host", "ping -c1 2606:4700::1111", "undecided"],
  ["", "host", "ping -6 -c1 a.com", "undecided"],
  ["ip -6 route add default via fe80::1 dev eth0", "host", "ping -c1 2606:4700::1111", "undecided"],
  ["", "box", "ping -c1 2606:4700::1111", "false"],
  ["ip -n box addr add 2a00::5/64 dev wire", "host", "ping -c1 2a00::5", "false"],
])("with IPv6 and `%s`, %s gets for `%s` the verdict %s", (script, from, command, verdict) => {
  const answer = labOf(`${SIX}\n${script}`).explain({ from, command });
  expect([answer.verdict, JSON.stringify(answer.doubts).includes("over IPv6")]).toEqual([
    verdict,
    verdict === "undecided",
  ]);
});

test("a fix selects a device with `dev` if its name abbreviates a keyword", () => {
  const { fix } = ask("ip link set to-box down; ip link set to-box name b", "ping -c1 10.7.0.1");
  expect(fix?.commands[0].command).toBe("ip link set dev b up");
});

test("a question follows the duplicate address detection of a script", () => {
  expect(ask(SIX.replaceAll(" nodad", ""), "ping -c1 -W1 fd00::1").verdict).toBe("true");
});

test("a pattern of NICs gets a hint without an invented name", () => {
  const answer = JSON.stringify(ask(nat("wl+"), PING));
  expect(answer).toContain("`--set uplink=NAME` with its full name");
  expect(answer).not.toContain("wl0");
});
