/** `explain` compares a network with its own past. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { runsAll, sampled } from "../../support/sample.ts";
import { FIRST } from "./incidents/first.ts";
import { judge } from "./incidents/judge.ts";
import { SECOND } from "./incidents/second.ts";

test.each(sampled(FIRST, 6, 2))("$name is named, cited and restored", (incident) => {
  expect(judge(incident).grades).toMatchObject({
    named: true,
    cited: true,
    restored: true,
    "false-confirmation": false,
  });
});

const SET_UP = `for ns in client edge web; do ip netns add $ns; done
wire() {
  ip link add $2 netns edge type veth peer name eth0 netns $1
  ip -n edge addr add $3.1/24 dev $2; ip -n edge link set $2 up
  ip -n $1 addr add $3.2/24 dev eth0; ip -n $1 link set eth0 up
}
edge() { ip netns exec edge "$@"; }
wire client wan 198.51.100; wire web lan 10.1.0
edge sysctl -qw net.ipv4.ip_forward=1
ip netns exec web python3 -m http.server 80 >/dev/null 2>&1 &`;
const ROUTE = "ip -n web route add default via 10.1.0.1";
const FORWARD = "edge iptables -t nat -A PREROUTING -i wan -p tcp --dport 80 -j DNAT --to 10.1.0.2";

/** The `lines` start at line 11. */
function explained(...lines: string[]) {
  const lab = createLab({ file: "up.sh", source: [SET_UP, ...lines, ""].join("\n"), run: false });
  const { causes, fix } = lab.explain({ from: "client", command: "curl -sf -m 2 198.51.100.1" });
  return { cause: causes[0], fix, commands: fix?.commands.map(({ command }) => command) ?? [] };
}

test("a flap is found inside the line that also adds the route, and the fix becomes an edit", () => {
  const { cause, fix } = explained(
    FORWARD,
    `${ROUTE}; ip -n web link set eth0 down; ip -n web link set eth0 up`,
  );
  expect(cause).toMatchObject({
    line: 12,
    certainty: "confirmed",
    message: expect.stringContaining("no longer has the route `default"),
  });
  expect(fix?.edits).toMatchObject([{ line: 12, text: expect.stringContaining("route replace default") }]);
});

test("an event in a function cites the call and the command", () => {
  const { cause } = explained(FORWARD, ROUTE, "reload() { edge iptables -t nat -F; }", "sleep 1", "reload");
  expect(cause.message).toMatch(/^The request worked before line 15, which runs line 13\..* of line 11/);
});

test("a write to /proc/sys is an event", () => {
  const { cause } = explained(
    FORWARD,
    ROUTE,
    "sleep 1",
    "edge sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward'",
  );
  expect(cause).toMatchObject({
    code: "forwarding-off",
    line: 14,
    message: expect.stringContaining("worked before"),
  });
});

test("a replaced rule is replaced again", () => {
  const { commands } = explained(FORWARD, ROUTE, "sleep 1", "edge iptables -t nat -F", `${FORWARD}:81`);
  expect(commands).toEqual([expect.stringMatching(/-R PREROUTING .* 10\.1\.0\.2$/)]);
});

if (runsAll())
  test("a restored rule brings the bans that preceded it, and none of 200 others", () => {
    const { commands, fix } = explained(
      FORWARD,
      ROUTE,
      "edge iptables -P FORWARD DROP; edge iptables -A FORWARD -s 192.0.2.66 -j DROP",
      "for port in $(seq 1001 1200); do edge iptables -A FORWARD -p udp --dport $port -j ACCEPT; done",
      "edge iptables -A FORWARD -p tcp -j ACCEPT",
      "sleep 1; edge iptables -F",
    );
    expect(commands).toEqual([
      expect.stringContaining("192.0.2.66/32 -j DROP"),
      expect.stringContaining("-p tcp -j ACCEPT"),
    ]);
    expect(fix?.notes.join()).toContain("200 other differences");
  });

test("no fix takes back the address that the client still calls", () => {
  const { cause, commands } = explained(
    FORWARD,
    ROUTE,
    "sleep 1",
    "edge ip addr flush dev wan; edge ip addr add 198.51.100.7/24 dev wan",
    "sleep 300",
  );
  expect(cause.message).toContain("198.51.100.7 instead of 198.51.100.1");
  expect(commands).toEqual([]);
});

test("a request that has never worked has no event", () => {
  expect(explained(FORWARD, "sleep 1", "edge iptables -F").cause.message).not.toContain("worked before");
});

test("a ban follows its server to the new address", () => {
  const ban = "edge iptables -A FORWARD -s 192.0.2.66 -d 10.1.0.2 -j DROP";
  const move = "ip -n web addr flush dev eth0; ip -n web addr add 10.1.0.3/24 dev eth0";
  const { commands } = explained(FORWARD, ROUTE, ban, "sleep 1", move, ROUTE);
  expect(commands).toContainEqual(expect.stringMatching(/-d 10\.1\.0\.3\/32 -j DROP$/));
});

test("a rule that has taken the place of a lost one stays if it serves another port", () => {
  const swap = FORWARD.replace("-A PREROUTING", "-R PREROUTING 1").replace("80", "443");
  expect(explained(FORWARD, ROUTE, "sleep 1", swap).commands).toEqual([
    expect.stringContaining("-t nat -A PREROUTING"),
  ]);
});

test("the redirect that a router has sent while its tunnel was down is flushed, and not routed around", () => {
  const { answer, grades } = judge(SECOND.find(({ name }) => name === "cloud:device-down")!);
  expect(answer.fix?.commands.at(-1)).toEqual({ machine: "stock", command: "ip route flush cache" });
  expect(grades).toMatchObject({ restored: true, "false-confirmation": false });
});

test("no fix takes back an address whose successor has vanished with it", () => {
  const move = "ip -n web addr add 10.1.0.3/24 dev eth0; ip -n web addr del 10.1.0.2/24 dev eth0";
  const plain =
    "ip netns exec web sysctl -w net.ipv4.conf.all.promote_secondaries=0 net.ipv4.conf.eth0.promote_secondaries=0";
  const { commands } = explained(FORWARD, ROUTE, plain, "sleep 1", move);
  expect(commands).toContainEqual(expect.stringContaining("addr add 10.1.0.3/24"));
  expect(commands.join()).not.toContain("add 10.1.0.2/24");
});
