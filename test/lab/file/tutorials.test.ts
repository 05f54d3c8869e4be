/** Commands in the forms in which tutorials print them. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { agreesWithExcerpt } from "../../../src/lab/file/excerpt.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";

const HEAD =
  "---\nprompt: a\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 }, b: { lan: 10.0.0.2 } }\n---\n";
const sourceOf = (text: string): string => `${HEAD}\`\`\`bash\n${text}\n\`\`\`\n`;
const labOf = (text: string) =>
  createLab({ source: sourceOf(text), files: { "up.sh": "echo up", "www/index.html": "é" } });

test.each([
  ["./up.sh\nup", ["./up.sh"]],
  ["  $ id\n  $ ls", ["id", "ls"]],
  ["$ id\n  $ ls", ["id", "ls"]],
  ["> id\nroot\n> ls", ["id", "ls"]],
  ["f() { :; }\n  # Call it.\nf 1\n$IP link", ["f() { :; }", "f 1", "$IP link"]],
  ["#!/bin/sh\n\nunknown", ["unknown"]],
  ["brctl show\nbridge name\tbridge id", ["brctl show"]],
])("the commands of %j", (text, commands) => {
  expect(loadLabFile("a.md", sourceOf(text)).labFile.commands.map((one) => one.text)).toEqual(commands);
});

test.each(["> id", "First:\nip netns add n", "(a) # sudo reboot", "ip netns add n\na$ id"])(
  "%j is not skipped in silence",
  (text) => {
    expect(loadLabFile("a.md", sourceOf(text).replace("prompt: a\n", "")).skipped).toHaveLength(1);
  },
);

test.each([
  ["a$ iperf -s", "the nearest that works is `iperf3`"],
  ["a$ php -S 0:80", "the nearest that works is `python3 -m http.server PORT`"],
  ["a$ ncat --ssl -l 443", "not modelled: ncat --ssl"],
  ["a$ ncat -i 1 -l 443", "not modelled: ncat -i"],
  ["a$ nc -l 80", "the command does not end"],
])("%j stops the run", (text, message) => expect(() => labOf(text)).toThrow(message));

const WEB = "python3 -m http.server -d www 80\n";
const STATUS = "curl -s -o /dev/null -w '%{http_code}'";

test.each([
  ["a$ ./up.sh", "up\n"],
  ["a$ echo 'ping b; ping b; echo end' > s; sh s", "end"],
  ["a$ echo 'ping b; echo end' > s; chmod +x s; sudo ./s", "end"],
  ["(sleep 8.5; pkill -INT ping) & ping -q b", "9 received"],
  ["sleep 1d & ping -q b", "94 received"],
  ["sleep 1d &\nping -qc 1 b\nping -q b", " 6 received"],
  ["ping -qw 9 b", "9 received"],
  [`${WEB}nc -w 200 a 80; echo status $?`, "status 0"],
  ["(sleep 1; ping -c 9 b | nc -N a 90) &\nnc -l 90", "9 received"],
  ["nsenter -t 1 -n ping -qc 9 b", "9 received"],
  ["sudo nsenter -t 1 -n ping -q b", " 6 received"],
  ["nsenter -t 1 -n sh -c 'ping -q b'", " 6 received"],
  ["watch true", "^C"],
  ["ip monitor", "^C"],
  ["conntrack -E", "^C"],
  ["tail -f up.sh", "^C"],
  ["whoami 80\nprintf 'GET /wait?s=30 HTTP/1.0\\n\\n' | nc a 80", "200 OK"],
  ["ping -q b", "6 received"],
  ["ping -qc 9 b", "9 received"],
  ["timeout -s INT 8.5 ping -q b", "9 received"],
  ["tcpdump -c 1", "0 packets captured"],
  ["(sleep 20; echo late | nc -N a 90) &\nnc -l 90", "late"],
  [`${WEB}curl -s a`, "é\n"],
  [`${WEB}${STATUS} --path-as-is a/%2e%2e/up.sh`, "404"],
  [`${WEB}${STATUS} -d x a`, "501"],
  [`${WEB}telnet a 80`, "^C"],
  [`${WEB}${WEB}`, "Address already in use"],
  [`python -m SimpleHTTPServer\n${STATUS} a:8000/www`, "301"],
  ["mkdir d; cd d; touch f; python3 -m http.server\ncurl -s a:8000", '<a href="f">'],
  ["python3 -m http.server --bind 127.0.0.1\nncat 10.0.0.1 8000", "Ncat: Connection refused."],
  ["ncat -lk 90 -e /bin/cat\nncat a 90 &\necho back | ncat a 90", "back"],
  ["ncat --listen -c 'echo $NCAT_LOCAL_PORT'\nncat a", "31337"],
  ["ncat -lup 90 > got\necho u | ncat -u a 90; cat got", "u\n"],
  ["ip netns add n\nnsenter --net=/run/netns/n\nip -o link | wc -l", "1"],
  ["ip netns add n\nip netns exec n bash --rcfile <(echo A=in)\necho $A $(ip -o link | wc -l)", "in 1"],
  ["ifconfig eth0 netmask 255.255.0.0; ip -br address", "10.0.0.1/16"],
  ["ifconfig eth0 0; ip route | wc -l", "0"],
  [
    "ifconfig eth0 hw ether 02:00:00:00:00:01 -arp promisc; ip -br link",
    ":01 <BROADCAST,MULTICAST,NOARP,PROMISC",
  ],
  ["echo 1\n# Output:\n\n1", "1"],
])("the last output of %j", (text, output) => {
  const { results } = labOf(text);
  expect(results.at(-1)!.result.text).toContain(output);
  expect(results.filter(({ ok }) => ok === false)).toEqual([]);
});

const PING = [
  "PING b",
  "64 bytes from b: icmp_seq=1 ttl=64 time=0.000 ms",
  "1 packets transmitted, 1 received, time 0ms",
];
const LINKS = [
  "1: v0@if2: <UP> mtu 1500",
  "  link/ether 02:00:00:00:00:01",
  "2: v1: <UP>",
  "  inet 10.0.0.1/24",
];

test.each([
  [["64 bytes from b: icmp_seq=7 ttl=64 time=0.412 ms"], PING, true],
  [["# Output", "1 packets transmitted, 1 received, time 3ms"], PING, true],
  [["64 bytes from b: icmp_seq=1 ttl=63 time=0.412 ms"], PING, false],
  [["64 bytes from b: icmp_seq=1 ttl=64 time=100 ms"], PING, false],
  [["PING b"], PING, false],
  [["7: v0@if9: <UP> mtu 1500", "link/ether aa:bb:cc:00:00:01"], LINKS, true],
  [["7: v0@if9: <UP> mtu 1450"], LINKS, false],
  [["7: v0@if9: <UP> mtu 1500", "inet 10.0.0.1/24"], LINKS, false],
  [["# nothing"], LINKS, false],
  [["-P INPUT ACCEPT"], ["-P INPUT ACCEPT", "-A INPUT -j DROP"], false],
])("the excerpt %j", (excerpt, actual, agrees) => expect(agreesWithExcerpt(excerpt, actual)).toBe(agrees));

test("VXLAN reaches only the members of its multicast group", () => {
  const join = (name: string, host: number, group: number): string =>
    `${name}$ ip link add v up type vxlan id 1 group 239.1.1.${group} dev eth0; ip address add 10.9.0.${host}/24 dev v\n`;
  const ping = (group: number): number =>
    labOf(join("a", 1, 1) + join("b", 2, group)).shell("a", "ping -c 1 10.9.0.2").status;
  expect([ping(1), ping(2)]).toEqual([0, 1]);
});

test("commands outside fences run with the key `prompt`, and get a note without it", () => {
  const source = `${HEAD}\n    echo 1\n    2\n\nText\n    for people\n\n- \`sudo id\`\n\n    if you like\n\n\`ip\`\n`;
  expect(createLab({ source }).results.map(({ command, ok }) => `${command.text} ${ok}`)).toEqual([
    "echo 1 false",
    "sudo id null",
  ]);
  const { results, notes } = createLab({ source: source.replace("prompt: a\n", "") });
  expect([results, notes]).toEqual([[], [expect.stringContaining("skipped 2 commands")]]);
});
