/** The flow cache starts early for a transfer, but not for messages of varying size, such as gossip. */
import { expect, test } from "vitest";
import { networkView } from "../../src/engine/api/network.ts";
import { MS } from "../../src/engine/sim/sim.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";

const LAB = `---
segments:
  lan: { subnet: 10.9.0.0/24 }
machines:
  a: { lan: 10.9.0.1 }
  b: { lan: 10.9.0.2 }
---
`;

test.each([
  { sizes: [1400, 40], count: 100, isReplayed: true },
  { sizes: [1400, 900], count: 1000, isReplayed: false },
  { sizes: [40], count: 2100, isReplayed: true },
])("$count datagrams of $sizes bytes are replayed: $isReplayed", ({ sizes, count, isReplayed }) => {
  const { lab } = new LabFileRun(loadLabFile("lab.md", LAB), { traces: false, recordRun: false }).live;
  const net = networkView(lab);
  const [client, server] = [net.at("a").openUdp(), net.at("b").openUdp({ port: 9 })];
  for (let i = 0; i < count; i++) {
    client.send(new Uint8Array(sizes[i % sizes.length]), { address: "10.9.0.2", port: 9 });
    net.wait(MS);
    server.receive();
  }
  expect([...lab.kernels.values()].map(({ flowCache }) => flowCache.replayed > 0)).toEqual([
    isReplayed,
    isReplayed,
  ]);
});

test("short connections do not end the warm-up, and a transfer after them does", () => {
  const commands = [
    'b$ echo "events {} http { server { listen 80; return 200 ok; } }" > n.conf; nginx -c /root/n.conf',
    "a$ for i in $(seq 20); do curl -s 10.9.0.2; done",
    "b$ iperf3 -s -D",
    "a$ iperf3 -c 10.9.0.2 -n 1M",
  ];
  const text = `${LAB}\`\`\`console\n${commands.join("\n")}\n\`\`\`\n`;
  const run = new LabFileRun(loadLabFile("lab.md", text), { traces: false, recordRun: false });
  const { flowCache } = run.live.lab.machine("b").kernel;
  flowCache.warmupPackets = 20;
  const isActive: boolean[] = [];
  run.run(() => isActive.push(flowCache.warmupPackets === 0));
  expect(isActive).toEqual([false, false, false, true]);
});
