/**
 * Tests iperf3 over UDP, in reverse mode, with parallel streams and with JSON output (iperf 3.12,
 * iperf_locale.c).
 */
import { beforeAll, expect, test } from "vitest";
import { createLab, type LabHandle } from "../../../src/index.ts";

let lab: LabHandle;
const a = (command: string): string => {
  const { stdout, stderr } = lab.shell("a", command);
  return stdout + stderr;
};

beforeAll(() => {
  lab = createLab({
    source:
      "---\nseed: 1\nsegments:\n  lan: { subnet: 192.168.200.0/24, bandwidth: 20Mbit }\nmachines:\n  a: { lan: 192.168.200.1 }\n  b: { lan: 192.168.200.2 }\n---\n",
  });
  lab.shell("b", "iperf3 -s > server.log &");
});

test("-u sends MTU-sized datagrams at the requested rate without loss", () => {
  const lines = a("iperf3 -u -c 192.168.200.2 -t 2 -b 10M").split("\n");
  expect(lines[2]).toBe("[ ID] Interval           Transfer     Bitrate         Total Datagrams");
  expect(lines[3]).toBe("[  5]   0.00-1.00   sec  1.19 MBytes  10.0 Mbits/sec  864  ");
  expect(lines[6]).toBe(
    "[ ID] Interval           Transfer     Bitrate         Jitter    Lost/Total Datagrams",
  );
  expect(lines[7]).toMatch(
    /^\[ {2}5\] {3}0\.00-2\.00 {3}sec {2}2\.38 MBytes {2}10\.0 Mbits\/sec {2}0\.000 ms {2}0\/1726 \(0%\) {2}sender$/,
  );
  expect(lines[8]).toMatch(/Mbits\/sec {2}\d\.\d{3} ms {2}0\/172\d \(0%\) {2}receiver$/);
});

test("a name that does not resolve is an error of the command", () => {
  expect(a("iperf3 -c nosuch; echo $?")).toBe(
    "1\niperf3: error - unable to connect to server: Temporary failure in name resolution\n",
  );
});

test("the sender's own link slows it down without loss", () => {
  expect(a("iperf3 -u -c 192.168.200.2 -t 1 -b 40M")).toMatch(
    / 1[89]\.\d Mbits\/sec .* 0\/\d+ \(0%\) {2}receiver/,
  );
});

test("a send buffer that exceeds the link's queue loses traffic, which is counted", () => {
  lab.shell("a", "sysctl -w net.core.wmem_default=8000000");
  const receiver = a("iperf3 -u -c 192.168.200.2 -t 2 -b 40M").split("\n").at(-4);
  const [, rate, lost, sent, percent] = / (\S+) Mbits\/sec .* (\d+)\/(\d+) \((\d+)%\) {2}receiver/
    .exec(receiver!)!
    .map(Number);
  expect(rate).toBeGreaterThan(17);
  expect(rate).toBeLessThan(20);
  expect(percent).toBe(Math.round((100 * lost) / sent));
  expect(percent).toBeGreaterThan(30);
});

test("-R makes the server send", () => {
  const text = a("iperf3 -c 192.168.200.2 -t 2 -R");
  expect(text).toContain("Reverse mode, remote host 192.168.200.2 is sending\n");
  expect(text).toMatch(/\n\[ {2}5\] {3}1\.00-2\.00 {3}sec {2}\S+ MBytes {2}1\d\.\d Mbits\/sec {18}\n/);
  expect(text).toMatch(/ Mbits\/sec {4}\d {13}sender\n.* 1\d\.\d Mbits\/sec {18}receiver\n\niperf Done\.\n$/);
  expect(a("iperf3 -u -R -c 192.168.200.2 -t 1")).toMatch(/0\/9\d \(0%\) {2}receiver\n/);
  expect(lab.shell("b", "grep -c sender server.log").stdout).toBe("2\n");
});

test("-P adds a SUM line", () => {
  const text = a("iperf3 -u -P 2 -c 192.168.200.2 -t 1 -b 2M -l 1000");
  expect(text).toMatch(/\n\[SUM\] {3}0\.00-1\.00 {3}sec {3}\d+ KBytes {2}4\.0\d Mbits\/sec {2}50\d {2}\n/);
  expect(text).toMatch(/\n\[SUM\].*receiver\n\niperf Done/);
});

test("-J prints one JSON object", () => {
  const text = a("iperf3 -J -c 192.168.200.2 -t 2");
  expect(text.slice(0, 48)).toBe('{\n\t"start":\t{\n\t\t"connected":\t[{\n\t\t\t\t"socket":\t5,');
  const { start, intervals, end } = JSON.parse(text);
  expect(start.test_start).toMatchObject({ protocol: "TCP", blksize: 131072, duration: 2 });
  expect(intervals).toHaveLength(2);
  expect(end.sum_received.bits_per_second).toBeGreaterThan(15e6);
  expect(JSON.parse(a("iperf3 -J -u -c 192.168.200.2 -t 1")).end.sum).toMatchObject({
    lost_packets: 0,
    lost_percent: 0,
  });
  expect(JSON.parse(a("iperf3 -J -c 192.168.200.2 -p 9")).error).toContain("Connection refused");
});

test("-n and -k limit the transfer, and -O omits the first seconds", () => {
  const rows = (command: string): string[] => a(`iperf3 -c 192.168.200.2 ${command} | grep sec`).split("\n");
  expect(rows("-n 1M")[1]).toMatch(/ 1\.00 MBytes .* sender$/);
  expect(rows("-k 4")[1]).toMatch(/ 512 KBytes .* sender$/);
  expect(rows("-R -n 1M")[2]).toMatch(/ 1\.00 MBytes .* receiver$/);
  const omitted = rows("-O 1 -t 2 -b 5M -f m");
  expect(omitted[0]).toMatch(/ 0\.00-1\.00 .* 5\.24 Mbits\/sec .* \(omitted\)$/);
  expect(omitted[1]).toMatch(/ 0\.00-1\.00 .* KBytes +$/);
  expect(omitted[3]).toMatch(/ 0\.00-2\.00 {3}sec {2}1\.25 MBytes {2}5\.24 Mbits\/sec .* sender$/);
  expect(a("iperf3 -c 192.168.200.2 -n 1M -t 1")).toContain("only one test end condition");
});

test("-w sets the socket buffers and therefore the window", () => {
  lab.shell("b", "tcpdump -lnni eth0 'tcp[13] & 2 != 0 and port 5201' > syn.txt &");
  expect(a("iperf3 -c 192.168.200.2 -t 1 -w 16K")).toContain("iperf Done.");
  const syns = lab.shell("b", "sleep 1; grep -o 'win .*' syn.txt").stdout.split("\n");
  expect(syns[0]).toMatch(/^win \d+, .*wscale 7/);
  expect(syns[2]).toMatch(/^win 1\d{4}, .*wscale 0/);
  expect(syns[3]).toMatch(/^win 1\d{4}, .*wscale 0/);
  expect(a("iperf3 -c 192.168.200.2 -t 1 -w 10M")).toContain(
    "error - socket buffer size not set correctly\n",
  );
});

test("the server prints JSON with -J", () => {
  lab.shell("b", "iperf3 -s -1 -J -p 5300 > server.json &");
  const client = JSON.parse(a("iperf3 -c 192.168.200.2 -p 5300 -n 1M -J"));
  const { start, end } = JSON.parse(lab.shell("b", "sleep 1; cat server.json").stdout);
  expect(start.accepted_connection.host).toBe("192.168.200.1");
  expect(end.sum_received.bytes).toBe(client.end.sum_received.bytes);
  // The rest is still in the send buffer. Linux 7.3 delivered 895 to 935 kB.
  expect(Math.abs(end.sum_received.bytes / 915_000 - 1)).toBeLessThan(0.1);
  expect(end.sum_sent.bytes).toBe(0);
});

test("the byte limit of a reverse test includes the warm-up", () => {
  expect(a("iperf3 -c 192.168.200.2 -u -k 3 -O 1 -R")).toMatch(/iperf Done/);
  expect(a("iperf3 -c 192.168.200.2 -n 3M -O 1 -R -b 10M")).toMatch(/ 1\.75 MBytes .* sender/);
});

test("the server takes the next test after a client whose datagrams were dropped", () => {
  lab.shell("b", "iptables -A INPUT -p udp -j DROP");
  expect(a("iperf3 -u -c 192.168.200.2")).toContain("unable to read from stream socket");
  lab.shell("b", "iptables -F INPUT; sleep 1");
  expect(a("iperf3 -u -c 192.168.200.2 -t 1")).toContain("iperf Done.");
});
