/** Journeys and frame comments give a step the same name, for every packet of a connection. */
import { expect, test } from "vitest";
import { createLab, icmp, ip, type Journey, udp } from "../../../src/index.ts";
import { readCapture } from "../../../src/pcap.ts";

const NAT = "iptables -t nat -A";
const MARK = "iptables -t mangle -A PREROUTING -i eth0 -j MARK";

function routedLab(command: string, gateway: object = { forward: true }) {
  const lab = createLab({
    topology: {
      segments: { lan: { subnet: "10.1.0.0/24" }, wan: { subnet: "10.2.0.0/24" } },
      machines: {
        a: { lan: "10.1.0.2", gateway: "10.1.0.1" },
        gw: { lan: "10.1.0.1", wan: "10.2.0.1", ...gateway },
        b: { wan: "10.2.0.2", gateway: "10.2.0.1" },
      },
    },
  });
  expect(lab.shell("gw", command).text).toBe("");
  return lab;
}

const stepsOf = ({ hops }: Journey) =>
  hops.flatMap(({ decisions }) => decisions.flatMap(({ step }) => step?.text ?? [])).join(", ");
const bothWays = (journey: Journey) => [journey, journey.replies[0]].map(stepsOf);
const datagram = (dst: string) => ip({ dst }, udp({ sport: 4000, dport: 53 }));

test.each([
  [
    `${NAT} POSTROUTING -j MASQUERADE`,
    "10.2.0.2",
    "MASQUERADE 10.1.0.2 -> 10.2.0.1",
    "undo MASQUERADE 10.2.0.1 -> 10.1.0.2",
  ],
  [
    `${NAT} POSTROUTING -p udp -j SNAT --to 10.2.0.1:9`,
    "10.2.0.2",
    "SNAT 10.1.0.2:4000 -> 10.2.0.1:9",
    "undo SNAT 10.2.0.1:9 -> 10.1.0.2:4000",
  ],
  [
    `${NAT} PREROUTING -p udp -j REDIRECT --to-ports 54`,
    "10.2.0.2",
    "REDIRECT 10.2.0.2:53 -> 10.1.0.1:54",
    "undo REDIRECT 10.1.0.1:54 -> 10.2.0.2:53",
  ],
  [
    `${NAT} PREROUTING -j NETMAP --to 10.2.0.0/24`,
    "10.9.0.2",
    "NETMAP 10.9.0.2 -> 10.2.0.2",
    "undo NETMAP 10.2.0.2 -> 10.9.0.2",
  ],
  [
    `${NAT} PREROUTING -j DNAT --to 10.2.0.2; nft 'add table ip t; add chain ip t c { type nat hook postrouting priority 100; }; add rule ip t c masquerade'`,
    "10.1.0.1",
    "DNAT 10.1.0.1 -> 10.2.0.2, MASQUERADE 10.1.0.2 -> 10.2.0.1",
    "undo MASQUERADE 10.2.0.1 -> 10.1.0.2, undo DNAT 10.2.0.2 -> 10.1.0.1",
  ],
  [
    `${MARK} --set-mark 256; ipvsadm -A -f 256 -s rr; ipvsadm -a -f 256 -r 10.2.0.2 -m`,
    "10.1.0.1",
    "MARK 0x100, IPVS FWM 256 rr -> 10.2.0.2",
    "undo IPVS 10.2.0.2 -> 10.1.0.1",
  ],
  [
    "ipvsadm -A -u 10.1.0.1:53; ipvsadm -a -u 10.1.0.1:53 -r 10.2.0.2:54 -m",
    "10.1.0.1",
    "IPVS UDP 10.1.0.1:53 wlc -> 10.2.0.2:54",
    "undo IPVS 10.2.0.2:54 -> 10.1.0.1:53",
  ],
  [
    `${MARK} --or-mark 4; ${MARK} --xor-mark 4; ${MARK} --set-xmark 1/3`,
    "10.2.0.2",
    "MARK or 0x4, MARK xor 0x4, MARK xset 0x1/0x3",
    "",
  ],
])("%s", (command, dst, request, reply) => {
  const lab = routedLab(command);
  expect(bothWays(lab.at("a").send(datagram(dst)))).toEqual([request, reply]);
  // The second packet passes no NAT rule.
  const capture = lab.startCapture("c");
  expect(bothWays(lab.at("a").send(datagram(dst)))).toEqual([request, reply]);
  const summaries = readCapture(capture.pcapng()).frames.map(({ comment }) => comment.split("\n")[0]);
  for (const text of [request, reply]) expect(summaries).toContainEqual(expect.stringContaining(text));
});

test("the identifier of a ping is not shown as a port", () => {
  const journey = routedLab(`${NAT} POSTROUTING -j MASQUERADE --random`)
    .at("a")
    .send(ip({ dst: "10.2.0.2" }, icmp()));
  expect(bothWays(journey)).toEqual([
    "MASQUERADE 10.1.0.2 -> 10.2.0.1",
    "undo MASQUERADE 10.2.0.1 -> 10.1.0.2",
  ]);
});

test("a port that changes without a rule is a clash", () => {
  const lab = routedLab(`${NAT} POSTROUTING -s 10.1.0.2 -j MASQUERADE`);
  lab.at("a").send(datagram("10.2.0.2"));
  expect(stepsOf(lab.at("gw").send(datagram("10.2.0.2")))).toMatch(/^port clash SNAT 10.2.0.1:4000 -> /);
});

test.each([
  [{}, "a", "10.2.0.2", "SNAT 10.1.0.2 -> 10.2.0.1", "undo SNAT 10.2.0.1 -> 10.1.0.2"],
  [
    { open: { "53/udp": "a" } },
    "b",
    "10.2.0.1",
    "DNAT 10.2.0.1 -> 10.1.0.2",
    "undo DNAT 10.1.0.2 -> 10.2.0.1",
  ],
  [
    { public: { a: "10.2.0.9" } },
    "a",
    "10.2.0.2",
    "1:1 NAT 10.1.0.2 -> 10.2.0.9",
    "1:1 NAT 10.2.0.9 -> 10.1.0.2",
  ],
])("a gateway with %j", (keys, from, dst, request, reply) => {
  const lab = routedLab("true", { nat: { like: "home", ...keys } });
  expect(bothWays(lab.at(from).send(datagram(dst)))).toEqual([request, reply]);
});

test("the frame of a drop matches the filters of all releases", () => {
  const lab = routedLab("iptables -A FORWARD -j DROP");
  const capture = lab.startCapture("c");
  lab.at("a").send(datagram("10.2.0.2"));
  expect(readCapture(capture.pcapng()).frames.at(-1)!.comment.split("\n")).toEqual([
    "Dropped at gw/host/eth0 by filter FORWARD #1 DROP",
    "route dev eth1",
    "forward, ttl 63",
    "filter FORWARD #1 DROP",
    "drop NETFILTER_DROP",
    "Dropped by filter FORWARD #1 DROP",
  ]);
});
