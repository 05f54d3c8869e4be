/** An edit of a script can do more than the commands that it stands for, so it passes the gate itself. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { NETWORK } from "./routed-script.ts";

const explain = (script: string, to = "203.0.113.1:80") =>
  createLab({ file: "up.sh", source: `. ./net.sh\n${script}\n`, files: { "net.sh": NETWORK } }).explain({
    from: "client",
    to,
  });

const DNAT = "iptables -t nat -A PREROUTING -d 203.0.113.1 -p tcp --dport 80 -j DNAT --to";
const SERVER = "ip netns exec web whoami --port 81 &";

// Line 2 defines the wrong address, and line 3 uses it for DNAT.
test.each([
  ["changes nothing else", "true", true],
  ["closes a port", "iptables -A FORWARD -p tcp --dport 81 -j DROP", false],
  ["stops a ping", "iptables -A FORWARD -p icmp -j DROP", false],
  ["opens a port", `${DNAT.replace("80", "81")} 10.1.0.10`, false],
])("the edit of a definition that %s", (_, effect, isOffered) => {
  const { fix } = explain(`S=10.1.0.11\n${DNAT} $S\nif [ $S = 10.1.0.10 ]; then ${effect}; fi\n${SERVER}`);
  expect(fix!.edits!.some(({ line }) => line === 2)).toBe(isOffered);
});

test("the client does not get the address that it calls", () => {
  const { causes } = explain("ip netns exec client whoami --port 80 &", "203.0.113.11:80");
  expect(causes.map(({ code, correction }) => [code, correction])).toEqual([["no-neighbour", undefined]]);
});

test.each([
  "-A FORWARD -m u32 --u32 12=0xcb00710a -j DROP",
  "-t raw -A PREROUTING -s 203.0.113.8/29 -j MARK --set-mark 6; iptables -A FORWARD -m mark --mark 6 -j DROP; iptables -A FORWARD -i client ! -s 203.0.113.0/28 -j DROP",
  "-N c; iptables -A c ! -s 203.0.113.8/29 -j RETURN; iptables -A c -j DROP; iptables -A FORWARD -j c",
])("the ban `%s` is only suspected, and stays for other clients", (ban) => {
  const { causes, fix } = explain(
    `iptables ${ban}\niptables -A FORWARD -i client -p tcp --dport 80 -j ACCEPT`,
    "web:80",
  );
  expect(new Set(causes.map(({ certainty }) => certainty))).toEqual(new Set(["suspected"]));
  expect(fix!.commands).toMatchObject([{ command: expect.stringMatching(/-s 203.0.113.10 .*ACCEPT/) }]);
});

test("neither of two equal rules is confirmed", () => {
  const rule = "iptables -A FORWARD -i web -o client -j ACCEPT";
  const { causes } = explain(`iptables -P FORWARD DROP\n${rule}\n${rule}`, "web:80");
  expect(causes).toMatchObject([{ certainty: "suspected", correction: {} }]);
});

test("a missing return route is only suspected beside a source NAT rule", () => {
  const nat = "iptables -t nat -A POSTROUTING -o client -j MASQUERADE";
  const source = `${NETWORK.replace("203.0.113", "10.2.0").replace("ip -n $1 route", "[ $1 = web ] || $&")}${nat}\n`;
  const { causes } = createLab({ file: "up.sh", source }).explain({ from: "client", to: "web:80" });
  expect(causes).toMatchObject([{ code: "no-route", certainty: "suspected" }]);
});
