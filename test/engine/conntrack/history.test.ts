import { expect, test } from "vitest";
import { MAX_OTHER_ENDS } from "../../../src/engine/core/state-history.ts";
import { conntrackFlush } from "../../../src/engine/ctl/conntrack.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { traceLines } from "../../../src/engine/trace/comment.ts";
import { ipPacket, type Lab, makeLab, SYN, tcpBytes, track, udpBytes } from "./packets.ts";

const UDP_TIMEOUT = "net.netfilter.nf_conntrack_udp_timeout";
const MAX = "net.netfilter.nf_conntrack_max";
const PAYLOAD = new Uint8Array(4);

const send = (lab: Lab, sport: number) =>
  track(lab, ipPacket(lab, 17, "10.0.0.2", "10.0.0.9", udpBytes(sport, 53, PAYLOAD)));

test("an expiry has the timeout that was running, and not a later value of the sysctl", () => {
  const lab = makeLab();
  send(lab, 5000);
  lab.ns.sysctl.set(UDP_TIMEOUT, "7");
  lab.ns.sysctl.set(UDP_TIMEOUT, "5");
  send(lab, 5001);
  lab.wait(40);
  expect(lab.ns.history.events()).toMatchObject([
    { kind: "expired", setting: UDP_TIMEOUT, value: 5, atNs: 5 * SEC, original: { sport: 5001 } },
    { kind: "expired", setting: UDP_TIMEOUT, value: 30, atNs: 30 * SEC, original: { sport: 5000 } },
  ]);
});

test("an eviction names the limit, and a flush the command", () => {
  const lab = makeLab();
  lab.ns.sysctl.set(MAX, "1");
  lab.ct.limits.buckets = 1;
  send(lab, 5000);
  send(lab, 5001);
  conntrackFlush(lab.ns, 0);
  expect(lab.ns.history.events()).toMatchObject([
    { kind: "evicted", setting: MAX, value: 1, original: { sport: 5000 } },
    { kind: "flushed", setting: "conntrack -F", original: { sport: 5001 } },
  ]);
});

test("the history is bounded, and datagrams do not displace a TCP connection", () => {
  const lab = makeLab();
  track(lab, ipPacket(lab, 6, "10.0.0.2", "10.0.0.9", tcpBytes(4000, 80, { flags: SYN })));
  lab.wait(130);
  for (let port = 1; port <= 3 * MAX_OTHER_ENDS; port++) send(lab, port);
  lab.wait(40);
  const [tcp, ...others] = lab.ns.history.events();
  expect(tcp).toMatchObject({ setting: "net.netfilter.nf_conntrack_tcp_timeout_syn_sent", value: 120 });
  expect(others).toHaveLength(MAX_OTHER_ENDS);
  expect(others.every(({ original }) => original.sport > 2 * MAX_OTHER_ENDS)).toBe(true);
});

test("the comment of a late reply says how its entry ended, although no trace ran then", () => {
  const lab = makeLab();
  send(lab, 5000);
  lab.wait(40);
  lab.pool.tracers++;
  const reply = ipPacket(lab, 17, "10.0.0.9", "10.0.0.2", udpBytes(53, 5000, PAYLOAD));
  const { records } = reply.trace!;
  track(lab, reply);
  expect(traceLines(records)[0].text).toBe(
    `state: the conntrack entry expired after 30 s idle (${UDP_TIMEOUT})`,
  );
});
