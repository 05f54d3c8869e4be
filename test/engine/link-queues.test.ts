/** Tests qdiscs as the queue of a NIC's link, and the settings of TCP that a lab can make. */
import { expect, test } from "vitest";
import { deviationTable } from "../../src/engine/sched/netem-tables.ts";
import { createLab } from "../../src/index.ts";

/** Returns the shell of a machine whose link has 2 Mbit/s and a round trip of 20 ms. */
function sender(keys = "", link = "", profile = "docker-20.10") {
  const lab = createLab({
    source: `---
profile: ${profile}
segments: { wan: { subnet: 10.1.0.0/24, bandwidth: 2Mbit, latency: 10ms, ${link} } }
machines: { a: { wan: 10.1.0.1, ${keys} }, b: { wan: 10.1.0.2 } }
---
`,
  });
  lab.shell("b", "iperf3 -s -D; ping -c 1 10.1.0.1");
  return (script: string): string => {
    const { stdout, stderr } = lab.shell("a", script);
    return stdout + stderr;
  };
}

const ROOT = "tc qdisc replace dev eth0 root";
const FLOOD = "iperf3 -c 10.1.0.2 -u -b 3M -t 2 >/dev/null &";

test.each([
  ["pfifo", 280, 330],
  ["bfifo limit 15000", 65, 85],
  ["sfq", 20, 35],
  ["fq", 20, 28],
  ["fq_codel", 20, 28],
  ["fq_codel flows 1 target 1s", 280, 330],
  ["fq_codel flows 1 target 1s limit 10 drop_batch 1", 50, 85],
  ["fq_codel flows 1 target 1s memory_limit 23040 drop_batch 1", 50, 85],
])("with %s, a ping beside a flood takes %i to %i ms", (qdisc, least, most) => {
  const output = sender()(`${ROOT} ${qdisc}; ${FLOOD} sleep 1; ping -q -c 8 -i 0.1 10.1.0.2`);
  const meanMs = Number(/= [\d.]+\/([\d.]+)/.exec(output)![1]);
  expect(meanMs).toBeGreaterThan(least);
  expect(meanMs).toBeLessThan(most);
});

test.each([
  ["fq_codel", /dropped 0.* ecn_mark [1-9]/s],
  ["fq_codel noecn", /dropped [1-9].* ecn_mark 0/s],
  ["fq_codel interval 10s ce_threshold 1ms", /dropped 0.* ecn_mark 0 ce_mark [1-9]/s],
  ["fq flow_limit 5", /dropped (\d+).* flows_plimit \1\n/s],
])("%s counts what it does to ECN-capable packets", (qdisc, counters) => {
  expect(
    sender()(`${ROOT} ${qdisc}; ping -q -Q 2 -c 60 -i 0.002 -s 1400 10.1.0.2; tc -s qdisc show dev eth0`),
  ).toMatch(counters);
});

test.each([
  ["docker-20.10", 9],
  ["docker-29", 15],
])("with %s, fq with a flow_limit of 5 passes %i of 20 packets at six times its rate", (profile, count) => {
  const script = `${ROOT} fq flow_limit 5; ping -q -c 20 -i 0.001 -s 1400 10.1.0.2; sleep 1; tc -s qdisc show dev eth0`;
  expect(sender("", "", profile)(script)).toContain(`flows_plimit ${20 - count}\n`);
});

test("maxrate limits each flow of fq", () => {
  const { end } = JSON.parse(sender()(`${ROOT} fq maxrate 500kbit; iperf3 -c 10.1.0.2 -P 2 -t 2 -J`));
  expect(end.sum_received.bits_per_second / 1e6).toBeCloseTo(0.96, 1);
});

test("default_qdisc applies at boot and after a deletion, but not at once", () => {
  const run = sender("sysctl: { net.core.default_qdisc: fq_codel }");
  const rootAfter = (script: string) => run(`${script}; tc qdisc show dev eth0`).split(" root")[0];
  expect(rootAfter("sysctl -qw net.core.default_qdisc=fq")).toBe("qdisc fq_codel 0:");
  expect(run("tc qdisc del dev eth0 root")).toContain("Cannot delete qdisc with handle of zero");
  expect(rootAfter("tc qdisc add dev eth0 root pfifo")).toBe("qdisc pfifo 8001:");
  expect(rootAfter("tc qdisc del dev eth0 root")).toBe("qdisc fq 0:");
});

test.each([
  ["fq_codel targte 1ms", 'What is "targte"?'],
  ["fq_codel target", "Command line is not complete"],
  ["fq_codel flows 70000", "Invalid argument"],
  ["fq limit x", 'Illegal "limit"'],
  ["fq quantum 0", "invalid quantum"],
])("tc rejects %s", (qdisc, message) => {
  expect(sender()(`${ROOT} ${qdisc}`)).toContain(message);
});

test.each([
  ["initcwnd 40", "initcwnd 40", / cwnd:40 /],
  ["initrwnd lock 4", "initrwnd lock 4", / rcv_ssthresh:5840 /],
  ["rto_min 1.5s", "rto_min lock 1.5s", / rto:152\d/],
  [
    "congctl bbr",
    "congctl bbr",
    / bbr .* bbr:\(bw:0bps,mrtt:20\.\d+,pacing_gain:2.88672,cwnd_gain:2.88672\)/,
  ],
])("a route's %s applies to its connections", (metric, listed, info) => {
  const run = sender();
  expect(run(`ip route add 10.1.0.2 dev eth0 ${metric}; ip route show 10.1.0.2`)).toBe(
    `10.1.0.2 dev eth0 scope link ${listed} \n`,
  );
  expect(run("sleep 2 | nc 10.1.0.2 5201 & sleep 1; ss -ti")).toMatch(info);
});

test("with -w 32K at 60 ms, a stream gets the 4.97 Mbit/s of Linux 6.12", () => {
  const lab = createLab({
    source: `---
profile: docker-29
segments: { wan: { subnet: 10.1.0.0/24, latency: 30ms } }
machines: { a: { wan: 10.1.0.1 }, b: { wan: 10.1.0.2 } }
---
`,
  });
  lab.shell("b", "iperf3 -s -D");
  const { end } = JSON.parse(lab.shell("a", "iperf3 -c 10.1.0.2 -O 1 -t 3 -w 32K -J").stdout);
  expect(end.sum_received.bits_per_second / 4.97e6).toBeCloseTo(1, 1);
});

test("a route can lock its algorithm", () => {
  const script = "ip route add 10.1.0.2 dev eth0 congctl lock reno; iperf3 -c 10.1.0.2 -C bbr";
  expect(sender()(script)).toContain("unable to set TCP_CONGESTION");
});

test.each([
  ["true", "reno cubic\n"],
  ["modprobe tcp_bbr", "reno cubic bbr\n"],
  ["sysctl -qw net.ipv4.tcp_congestion_control=bbr", "reno cubic bbr\n"],
])("the available algorithms after %s", (command, names) => {
  expect(sender()(`${command}; sysctl -n net.ipv4.tcp_available_congestion_control`)).toBe(names);
});

test("BBR keeps its rate under loss, and drains the path after ten seconds", () => {
  const { end, intervals } = JSON.parse(sender("", "loss: 3%")("iperf3 -c 10.1.0.2 -C bbr -t 11 -i 0.1 -J"));
  expect(end.sum_received.bits_per_second).toBeGreaterThan(1.7e6);
  const windows = intervals.map((one: { streams: { snd_cwnd: number }[] }) => one.streams[0].snd_cwnd / 1448);
  expect(windows.slice(99).join()).toContain(",4,4,");
});

test("iperf3 reports datagrams out of order, and the sender's round trips", () => {
  const run = sender("", "reorder: 10%");
  const [udp, tcp] = ["-u -R -l 500", "-N"].map((options) =>
    JSON.parse(run(`sleep 1; iperf3 -c 10.1.0.2 -t 2 -J ${options}`)),
  );
  expect(udp.end.streams[0].udp.out_of_order / udp.end.sum.packets).toBeCloseTo(0.1, 1);
  const rtts = [0, 1].map((i) => tcp.intervals[i].streams[0].rtt);
  expect(tcp.end.streams[0].sender).toMatchObject({ min_rtt: Math.min(...rtts), max_rtt: Math.max(...rtts) });
});

test.each([
  ["normal", [-2.334, 0, 1.988]],
  ["pareto", [-0.662, -0.32, 2.659]],
  ["paretonormal", [-1.08, -0.24, 2.491]],
] as const)("netem's %s distribution has the quantiles of iproute2's table", (name, quantiles) => {
  const table = deviationTable(name);
  expect([table[40], table[2048], table[4000]]).toEqual(quantiles.map((value) => expect.closeTo(value, 2)));
});
