/** The request of a script ends at the stand-in for the internet, or depends on the real network. */
import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/questions/start.ts";
import { diagnosed } from "../cause-table.ts";
import { faultText } from "../fault-text.ts";

const NAMESPACE =
  "ip netns add n; ip link add v up type veth peer name w netns n; ip addr add 10.1.0.1/24 dev v; ip -n n addr add 10.1.0.2/24 dev w; ip -n n link set w up; ip -n n route add default via 10.1.0.1; sysctl -w net.ipv4.ip_forward=1";
const IP6 = "ip -6 addr add fd00::1/64 dev v nodad";
const FROM_INSIDE = "ip netns exec n ping -c 1 -W 4";

test.each([
  ["a link is down", "link-down", "ip link set v down", "ping -c 1 -W 1 10.1.0.2"],
  ["no namespace has a private address", "no-route", "", "ping -c 1 -W 1 10.7.0.2"],
  ["a neighbour on a veth is absent", "no-neighbour", "", "ping -c 1 -W 4 10.1.0.3"],
  ["the stand-in lacks a service", "unknown", "", "nc -z -w 1 8.8.8.8 25"],
  ["the host calls the IPv6 internet", "unknown", IP6, "ping -c 1 -W 1 2606:4700::1111"],
  ["a namespace has no IPv6 route", "no-route", IP6, `${FROM_INSIDE} 2606:4700::1111`],
  ["a name needs an AAAA record", "unknown", IP6, "curl -6 -m 1 example.com"],
  [
    "a neighbour may be on the real link",
    "unknown",
    "ip addr add 192.168.7.5/24 dev eth0",
    "ping -c 1 -W 4 192.168.7.6",
  ],
  [
    "the source may be the real address",
    "unknown",
    "iptables -t nat -A POSTROUTING -j SNAT --to 192.168.7.5",
    `${FROM_INSIDE} 8.8.8.8`,
  ],
])("%s", (_, code, line, request) => {
  const run = new LabFileRun(loadLabFile("up.sh", `#!/bin/sh\n${NAMESPACE}\n${line}\n`), UNRECORDED);
  run.run();
  const [found] = diagnosed(run.live, `host$ ${request}`);
  expect(found.code).toBe(code);
  expect(faultText(found)).toMatchSnapshot();
});
