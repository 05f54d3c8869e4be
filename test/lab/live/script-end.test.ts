/** Tests where a lab leaves a script that waits, and how it stops one that never ends. */
import { expect, test } from "vitest";
import { doubtsAfter, KNOWN_UPLINK, runScript } from "../file/scripts.ts";

const [DOWN, MORE] = ["ip netns del box", "ip netns add two"];
const PING = "ping -i 9 127.0.0.1";
const SERVER = "nc -l -p 23";

function after(end: string) {
  const run = runScript(`ip netns add box\n${end}`, KNOWN_UPLINK);
  const { lab } = run.live;
  const names = lab
    .machine("host")
    .kernel.namespaces.slice(1)
    .map(({ name }) => name);
  return {
    names: names.join(" "),
    seconds: lab.sim.now / 1e9,
    notes: lab.notes.lines,
    doubts: doubtsAfter(run),
  };
}

// The lab looks every 5.5 s, and gives a server or the writer of a pipeline 90 s to end by itself.
test.each([
  [`${SERVER} & wait`, 5.5],
  [`${PING} & wait`, 5.5],
  ["sleep infinity", 5.5],
  ["sleep 2h", 5.5],
  ["tail -f /dev/null", 5.5],
  ["while true; do sleep 2 & wait $!; done", 5.5],
  ["while :; do hostname; sleep 7; done & wait", 11],
  ["for ((i = 0; i < 4; i++)); do sleep 3; done & sleep 1d", 16.5],
  [`(sleep 7; true) & ${SERVER} & wait`, 11],
  [`(sleep 7 & ${SERVER} & wait) & sleep 1d`, 11],
  [`timeout 7 ${SERVER} & sleep 1d`, 11],
  ["timeout 7 sleep 1d; sleep 1d", 11],
  ["sleep 7; sleep 1d", 11],
  [`${SERVER} & sleep 1d; echo`, 5.5],
  [`${SERVER} & wait; echo`, 93.5],
  ["sleep 1d | cat", 93.5],
  ["tcpdump -c 1 -i lo & wait", 5.5],
  ["sleep 1 & sleep 1d", 5.5],
  ["tail -f /dev/null & wait", 5.5],
  [`(sleep 7; ${SERVER}) & while :; do sleep 2; done`, 11],
  ["sleep 7 & sleep 1d", 11],
  ["ping -c 2 -i 7 127.0.0.1 & sleep 1d", 11],
  ["sleep 100 | cat; sleep 1d", 104.5],
  ["true | sleep 100; sleep 1d", 104.5],
  ["while :; do echo; sleep 4; done | head -n 26; sleep 1d", 104.5],
  ["until false; do sleep 9m; $next; done & wait", 7199.5],
  ["(sleep 90m; sleep 90m) & sleep 1d", 7199.5],
  ["timeout 7 sleep 1d & sleep 1d", 11],
  ["timeout 7 sh -c 'while :; do sleep 1; done' & sleep 1d", 11],
])("`%s` only waits after %d s", (end, seconds) => {
  expect(after(end)).toMatchObject({ seconds: expect.closeTo(seconds, 0), doubts: [] });
});

const unreached = (name: string) =>
  `skipped: up.sh:2: the script waits here forever, so a later \`${name}\` does not run; move the wait to the end of the script`;
const behindServer = (name: string) =>
  `skipped: up.sh:2: a server runs in the foreground, so a later \`${name}\` has not run; append \`&\` to the server, or remove what follows it`;

test.each([
  [`sleep 1d\n${MORE}`, [unreached("ip")]],
  ["sleep 1d && curl a", [unreached("curl")]],
  ["if sleep 1d; then iptables -A INPUT; fi", [unreached("iptables")]],
  ["sleep 1d; ip link set lo down; ip addr show; hostname h", []],
  [`sleep 1d; iptables -P INPUT ACCEPT; ${DOWN}`, []],
  [`${SERVER}; ${MORE}`, [behindServer("ip")]],
  [`${SERVER}; iptables -F`, [behindServer("iptables")]],
  [`${SERVER}; ip addr show; hostname h`, []],
  [`${SERVER}; ${DOWN}`, []],
  [`bash -c '${SERVER}'; ${MORE}`, [behindServer("ip")]],
  ["sleep 1d; iptables -P INPUT ACCEPT; iptables -F", []],
])("the doubts about the rest of %j", (end, doubts) => {
  expect(after(end).doubts).toEqual(doubts);
});

test.each([
  [`${PING}\n${DOWN}`, "box", "Ctrl-C"],
  [`${PING}\niptables -F`, "box", "Ctrl-C"],
  [`${PING} | tee /log\n${DOWN}`, "box", null],
  [`down() { ip link set lo down; ${DOWN}; down; }; trap down INT; ip monitor`, "box", "Ctrl-C"],
  [`trap '${DOWN}' EXIT; ${PING}`, "box", "Ctrl-C"],
  [`trap '${DOWN}' EXIT; ip netns exec box "$SHELL"`, "box", "Ctrl-D"],
  ["IP=ip; read -p Done; $IP netns del box", "box", "Enter"],
  ["read; cd /; sysctl net.ipv4.ip_forward=0; brctl delbr sw; hostname h", "box", "Enter"],
  [`sudo bash; ${MORE}; read; ${DOWN}`, "box two", "Enter"],
  [`for n in two three; do ip netns add $n; read; done; ${DOWN}`, "box two three", "Enter"],
  [`while [ "$n" != xx ]; do n=x$n; read; ip netns list; done; ${DOWN}`, "", null],
  [`${PING}; ${DOWN}; ${MORE}`, "two", null],
  [`${PING}; echo`, "box", null],
  [`read; ipset create s hash:ip; ${DOWN}`, "", null],
  [`read; setsid hostname h; ${DOWN}`, "", null],
  [`read; hostname h; ${DOWN}`, "", null],
  [`read; ${DOWN}; ping -c1 127.0.0.1`, "", null],
  [`read; ${DOWN}; read`, "", null],
  [`read -t 1; ${DOWN}`, "", null],
  [`trap '${DOWN}' INT; read`, "box", null],
  ["read; ip link show; iptables -F; ip route del default", "box", null],
  [`read; ip addr show; ${DOWN}`, "box", "Enter"],
  [`read; cdx || true; ${DOWN}`, "", null],
  [`read; ${DOWN}; echo add; readlink a; flush`, "box", "Enter"],
  [`read; ${DOWN}; sh`, "", null],
  [`read; ${DOWN}; iptables -A INPUT`, "", null],
  [`read; ip link set lo nomaster; ${DOWN}; ip link del uplink; ip link del backup`, "box", "Enter"],
  [`read; hostname shutdown; ${DOWN}`, "", null],
  [`read; hostname downtown; ${DOWN}`, "", null],
  ["read; ip route flush table local; ipset destroy link || true", "box", null],
  [`ip() { command ip "$@"; }; read; sudo ${DOWN}`, "box", "Enter"],
  [`bash -c 'read; hostname h'; ${DOWN}`, "", null],
  [`bash -c 'read; ${DOWN}'; hostname h`, "box", "Enter"],
  [`(read </dev/tty; ${DOWN}) & wait`, "", null],
  [`read; abcd || true; ${DOWN}`, "", null],
  [`read; sysctl net.ipv4.conf.all.forwarding=00; ${DOWN}`, "box", "Enter"],
  [`read; ${DOWN}; brctl addbr sw`, "", null],
  ["read; ip route del default dev uplink; ip route del default dev link0", "box", null],
])("%j leaves the namespaces %j, and the withheld key is %s", (end, expected, key) => {
  const { names, notes } = after(end);
  expect([names, notes.filter((note) => note.includes("teardown"))]).toEqual([
    expected,
    key === null ? [] : [`up.sh:2: the script waits here for ${key}, so its teardown has not run`],
  ]);
});

test.each([
  ["while true; do\ni=$((i+1))\ndone", "this loop has not ended after 2000 iterations"],
  ["until [ -f /ready ]; do\nsleep 50m\ndone", "the script has not ended after 2 hours of virtual time"],
  ["sleep 90m; sleep 90m", "the script has not ended after 2 hours of virtual time"],
  ["for i in $(seq 1000001); do :; done", "seq: more than 1000000 numbers"],
  ["f() { f; }; f", "more than \\d+ nested functions"],
  [
    "until [ -f /ready ]; do\ni=0; while ((i++ < 1)); do\nsleep 50m & wait; done; done",
    "the script has not ended after 2 hours of virtual time",
  ],
])("a limit stops %j at its line", (script, what) => {
  expect(() => after(`${script}\ntrue`)).toThrow(
    new RegExp(`^up.sh:2:1: bash: ${what}: the command was stopped`),
  );
});

test("a script with IPv6 is followed by its duplicate address detection", () => {
  const { live } = runScript("ip addr add fd00::1/64 dev eth0");
  expect(live.shell("host", "ip addr show eth0").stdout).toMatch(/fd00::1\/64 scope global *\n/);
});
