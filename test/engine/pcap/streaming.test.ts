/** A streamed capture has the frames, comments and packet IDs of one that is held in memory. */
import { describe, expect, test } from "vitest";
import { NetworkCapture } from "../../../src/engine/network-capture.ts";
import type { IndexedFrame } from "../../../src/engine/pcap/packet-index.ts";
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { connectionLine, tcpConnections } from "../../../src/report/summary.ts";

/** A router with loss on one side. The ARP failure is known only after megabytes of other frames. */
const LAB = `---
segments:
  left: { subnet: 10.1.0.0/24, latency: 5ms, loss: 0.5% }
  right: { subnet: 10.2.0.0/24 }
machines:
  a: { left: 10.1.0.2 }
  r: { left: 10.1.0.1, right: 10.2.0.1 }
  b: { right: 10.2.0.2 }
---
\`\`\`console
r$ sysctl -qw net.ipv4.ip_forward=1
a$ ip route replace default via 10.1.0.1
b$ ip route replace default via 10.2.0.1
b$ iperf3 -s > /dev/null &
a$ ping -c 1 -s 3000 10.2.0.2
a$ ping -c 1 10.2.0.99 > /dev/null &
a$ iperf3 -c 10.2.0.2 -n 5M
lab$ wait 5s
\`\`\`
`;

describe("a capture that is streamed in many batches", () => {
  const run = new LabFileRun(loadLabFile("lab.md", LAB), { traces: true, recordRun: false });
  const { lab } = run.live;
  const [held, streamed] = ["held", "streamed"].map(
    (name) => new NetworkCapture(lab, name, { promiscuous: false, traces: true }),
  );
  const writer = streamed.mergedWriter();
  const parts: Uint8Array[] = [];
  streamed.streamAndSelect([
    {
      write: (frames) => writer.add(frames),
      repeaterOf: (model) => writer.repeaterOf(model),
      endBatch: () => void parts.push(writer.drain().slice()),
      end: (writeRest) => writeRest(),
    },
  ]);
  run.run();
  held.stop();
  streamed.stop();
  const file = Buffer.concat(parts);
  const comments = readCapture(file).frames.flatMap(({ comment }) => comment.split("\n"));

  test("has the same bytes as the capture in memory", () => {
    expect(parts.length).toBeGreaterThan(2);
    expect(file.equals(held.pcapng())).toBe(true);
  });

  test("has comments for a late drop, fragmentation and retransmissions", () => {
    expect(comments).toContain("drop NEIGH_FAILED: no ARP reply from 10.2.0.99");
    expect(comments).toContain("fragment 3028 bytes for mtu 1500 of eth0");
    const sent = ["a", "b"].map((name) => run.live.shell(name, "nstat -az TcpRetransSegs").stdout);
    const retransmitted = sent.reduce((sum, text) => sum + Number(/Segs\s+(\d+)/.exec(text)![1]), 0);
    expect(retransmitted).toBeGreaterThan(0);
    expect(comments.filter((line) => line === "tcp retransmission")).toHaveLength(retransmitted);
  });

  test("holds only some frames, which give the same connection summary", () => {
    const { frameCount, omittedFrames } = streamed.recorder;
    expect(omittedFrames).toBeGreaterThan(1000);
    expect(frameCount + omittedFrames).toBe(held.recorder.frameCount);
    const [expected, actual] = [held, streamed].map((capture) =>
      tcpConnections(lab, capture).map((request) => connectionLine(request, lab.spec)),
    );
    expect(actual).toEqual(expected);
    expect(actual.join("\n")).toMatch(/packets dropped/);
  });
});

test("a later batch names a device by its new name", () => {
  const run = new LabFileRun(loadLabFile("lab.md", LAB.slice(0, LAB.indexOf("```"))), {
    traces: true,
    recordRun: false,
  });
  const capture = new NetworkCapture(run.live.lab, "streamed", { promiscuous: false, traces: true });
  const writer = capture.mergedWriter();
  const parts: string[] = [];
  const write = (frames: readonly IndexedFrame[]) =>
    void parts.push(Buffer.from(writer.write(frames)).toString());
  capture.stream([{ write, end: (writeRest) => writeRest() }]);
  run.live.shell("r", "sysctl -qw net.ipv4.ip_forward=1");
  run.live.shell("a", "ip route replace default via 10.1.0.1; ping -c 2 10.2.0.2");
  capture.queue!.flush();
  run.live.shell("r", "ip link set eth1 down; ip link set eth1 name wan; ip link set wan up");
  run.live.shell("a", "ping -c 2 10.2.0.2");
  capture.stop();
  expect(parts[0]).toContain("route dev eth1");
  expect(parts[1]).toContain("route dev wan");
});

test("most packets of short downloads repeat a model, and the summary still has them all", () => {
  const lines = [
    "r$ sysctl -qw net.ipv4.ip_forward=1",
    "a$ ip route replace default via 10.1.0.1",
    "b$ ip route replace default via 10.2.0.1",
    "b$ whoami --port 80 &",
    // The later connections reuse the ports of the first.
    "a$ sysctl -qw net.ipv4.tcp_tw_reuse=1 net.ipv4.ip_local_port_range='40000 40000'",
    "a$ for i in 1 2 3; do curl -s -o /dev/null '10.2.0.2/data?size=70000'; sleep 2; done",
  ];
  const source = `${LAB.slice(0, LAB.indexOf("```"))}~~~console\n${lines.join("\n")}\n~~~\n`;
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: true, recordRun: false });
  const [held, streamed] = ["held", "streamed"].map(
    (name) => new NetworkCapture(run.live.lab, name, { promiscuous: false, traces: true }),
  );
  streamed.streamAndSelect();
  streamed.queue!.batchBytes = 20_000;
  run.run();
  held.stop();
  streamed.stop();
  expect(held.packetIds().size).toBeGreaterThan(150);
  expect(streamed.queue!.feed.repeated).toBeGreaterThan(held.packetIds().size / 2);
  expect([...streamed.packetIds().values()]).toEqual([...held.packetIds().values()]);
  expect(Buffer.from(streamed.pcapng()).equals(held.pcapng())).toBe(true);
});
