/** Tests the commands of set-up scripts with unusual arguments, and with bytes that editors hide. */
import { expect, test } from "vitest";
import { startLab } from "../check/labs.ts";

const live = startLab(
  "segments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { m: { lan: 10.0.0.1, gateway: none } }",
  "m$ ip netns add box",
);
const batch = (lines: string, option = "") => `printf '${lines}' >b; ip ${option} -b b`;
const script = (text: string) => `printf '${text}' >v; chmod +x v; ./v`;
const NO_DEVICE = 'Cannot find device "v1"\n';

test.each<[string, number, string | RegExp]>([
  ["for i in $(seq 9); do echo $(mktemp -u XXXXXX); done | sort -u | wc -l", 0, "9\n"],
  ["stat -c %a $(mktemp) $(mktemp -d); test -e $(mktemp -u)", 1, "600\n700\n"],
  ["mktemp -u X.XXX --suffix .a", 0, /^X\.\w{3}\.a\n$/],
  [
    "mktemp /none/XXX",
    1,
    "mktemp: failed to create file via template ‘/none/XXX’: No such file or directory\n",
  ],
  ["printf 'netns # list\\r\\nnetns exec box echo \"a b\" hi\\r' | ip -b /dev/stdin", 0, "box\na b hi\n"],
  [batch("link set v1 up\\nnetns"), 1, `${NO_DEVICE}Command failed b:1\n`],
  [batch("netns what\\nnetns", "-force"), 255, 'Command "what" is unknown, try "ip netns help".\n'],
  ["ip link add v0 type veth peer link v1", 1, NO_DEVICE],
  ["ip link add br type bridge", 1, '"type" is invalid lladdr.\n'],
  ["ip link set lo brd x", 1, '"x" is invalid lladdr.\n'],
  ["brctl addbr br0 more words", 0, ""],
  ["brctl addbr", 1, /^Incorrect number of arguments/],
  ["echo $SHELL; sh -c 'echo $SHELL'; (SHELL=a; echo $SHELL)", 0, "/bin/bash\n/bin/bash\na\n"],
  ["echo >/dev/udp/10.9.0.1/7; ss -Huan", 0, /Network is unreachable\n$/],
  ["cat /proc/self/ns/none", 1, "cat: /proc/self/ns/none: No such file or directory\n"],
  ["[ ' 1 ' -eq 1 ] && [ $'1\\r' -eq 1 ]", 2, /1\r: integer expression expected/],
  ["n=$'1\\r'; ((n))", 1, /syntax error/],
  ["seq $'1\\r'", 1, /invalid floating point argument/],
  ["set $'-e\\r'", 2, /^bash: set: -\r: invalid option/],
  ["printf 'a\\r\\n' | xargs printf '[%s]'", 0, "[a\r]"],
  [script("#!/bin/sh\\r\\necho a"), 127, /required file not found/],
  [script("#!/bin/sh \\necho a"), 0, "a\n"],
  [script("#! /bin/sh  -e \\nfalse; echo a"), 1, ""],
  ["printf '1\\r\\n' >/proc/sys/net/ipv4/ip_forward", 1, /Invalid argument/],
  ["sysctl -w net.ipv4.ip_forward=1\u00a0", 1, /Invalid argument/],
  ["printf '  -net.ipv4.ip_forward  =  1 \\r\\n' >c; sysctl -p c", 0, "net.ipv4.ip_forward = 1\n"],
  ["seq 1000001", 1, "seq: more than 1000000 numbers: the command was stopped\n"],
  ["f() { f; }; f", 1, /^bash: f: maximum function nesting level exceeded/],
])("`%s` has the status %i", (command, status, output) => {
  const result = live.shell("m", command);
  expect([result.status, result.text]).toEqual([
    status,
    typeof output === "string" ? output : expect.stringMatching(output),
  ]);
});

test("a deleted namespace gets a note only if a program still runs in it", () => {
  const notesAfter = (command: string): string[] => {
    live.shell("m", `ip netns add old; ip netns exec old ${command} & sleep 1; ip netns del old`);
    return live.lab.notes.lines;
  };
  expect(notesAfter("true")).toEqual([]);
  expect(notesAfter("nc -lk 80")).toEqual([
    expect.stringMatching(/a program in a deleted namespace.*Linux keeps it/),
  ]);
});
