/** Tests the recorder (order, directions, promiscuous mode, comments) and tcpdump on top of it. */

import { expect, test } from "vitest";
import { compileFilter } from "../../../src/analysis/filter/filter.ts";
import { devQueueXmit, ethTypeTrans, netifReceiveSkb } from "../../../src/engine/core/dev.ts";
import { Kernel } from "../../../src/engine/core/kernel.ts";
import { type DeviceOps, IFF_BROADCAST, type NetDevice } from "../../../src/engine/core/net-device.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { TRACE_FORWARD } from "../../../src/engine/core/trace.ts";
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import { Recorder } from "../../../src/engine/pcap/recorder.ts";
import { Sim } from "../../../src/engine/sim/sim.ts";
import { EPOCH_SECONDS } from "../../../src/engine/sim/wall-clock.ts";
import { indexedFrames, MergedWriter } from "../../../src/engine/trace/merge.ts";
import { interfaceLabel } from "../../../src/engine/trace/packet-fate.ts";
import { arpWrite } from "../../../src/engine/wire/arp.ts";
import { ETH_P_ARP, setEthDst, setEthSrc, setEthType } from "../../../src/engine/wire/ethernet.ts";
import { FileSystem } from "../../../src/host/fs/file-system.ts";
import { Machine } from "../../../src/host/machine.ts";
import { runTool } from "../../../src/userland/command/run-tool.ts";
import type { Tool, ToolContext, ToolOutput } from "../../../src/userland/command/tool.ts";
import { tcpdump } from "../../../src/userland/net/tcpdump/tcpdump.ts";
import { Prng } from "../../../src/util/prng.ts";

const SINK: DeviceOps = {
  kind: "dummy",
  xmit: (skb) => {
    if (skb.trace !== null) skb.trace.add(TRACE_FORWARD, 63, 0, null);
    skb.consume();
  },
};

interface Bench {
  readonly sim: Sim;
  readonly pool: SkbPool;
  readonly machine: Machine;
  readonly a: NetDevice;
  readonly b: NetDevice;
}

function bench(): Bench {
  const sim = new Sim();
  const pool = new SkbPool();
  const kernel = new Kernel("n1", sim, pool, new Prng(1, "test"), []);
  const make = (name: string, lo: number): NetDevice => {
    const dev = kernel.initNs.addDevice(name, SINK, IFF_BROADCAST, 1500);
    dev.addrHi = 0x0242;
    dev.addrLo = lo;
    kernel.initNs.setUp(dev);
    return dev;
  };
  return { sim, pool, machine: new Machine("n1", kernel), a: make("eth0", 1), b: make("eth1", 2) };
}

/** Sends or receives an ARP request for 10.0.0.`target`. */
function arp({ pool }: Bench, dev: NetDevice, target: number, outgoing: boolean): void {
  const skb = pool.alloc(42);
  const off = skb.put(42);
  setEthDst(skb.view, off, 0xffff, -1);
  setEthSrc(skb.view, off, 0x0242, outgoing ? dev.addrLo : 9);
  setEthType(skb.view, off, ETH_P_ARP);
  arpWrite(skb.view, off + 14, 1, 0x0242, 9, 0x0a000009, 0, 0, 0x0a000000 | target);
  skb.dev = dev;
  if (outgoing) {
    devQueueXmit(skb);
    return;
  }
  ethTypeTrans(skb, dev);
  netifReceiveSkb(skb);
}

function pcapngOf(recorder: Recorder): Uint8Array {
  const source = {
    interfaces: recorder.interfaces,
    reader: null,
    newKeyLog: () => "",
    configGeneration: () => 0,
    hostNames: () => new Map(),
  };
  return new MergedWriter(source).write(indexedFrames(recorder));
}

test("one recorder captures several devices in time order", () => {
  const lab = bench();
  const recorder = new Recorder(lab.sim);
  expect([recorder.attach(lab.a, "n1", "host"), recorder.attach(lab.b, "n1", "host")]).toEqual([0, 1]);
  arp(lab, lab.a, 1, true);
  lab.sim.runUntil(1_500_000_123);
  arp(lab, lab.b, 2, false);
  arp(lab, lab.a, 3, false);
  recorder.stop();
  arp(lab, lab.a, 4, true);
  expect(recorder.frameCount).toBe(3);
  const first = readCapture(recorder.pcap(0), "a").frames;
  expect(first.map(({ sec, nsec, bytes }) => [sec - EPOCH_SECONDS, nsec, bytes.length, bytes[41]])).toEqual([
    [0, 0, 42, 1],
    [1, 500_000_123, 42, 3],
  ]);
  const merged = readCapture(pcapngOf(recorder), "all");
  expect(merged.interfaces.map(({ name }) => name)).toEqual(["n1/host/eth0", "n1/host/eth1"]);
  expect(merged.frames.map(({ interfaceId, bytes }) => [interfaceId, bytes[41]])).toEqual([
    [0, 1],
    [1, 2],
    [0, 3],
  ]);
  expect(interfaceLabel(recorder.interfaces[1])).toBe("n1/host/eth1");
  expect(lab.a.tap).toBeNull();
  expect(lab.pool.outstanding).toBe(0);
});

test("several recorders share a device and stop independently", () => {
  const lab = bench();
  const recorders = [0, 1, 2].map(() => new Recorder(lab.sim));
  for (const recorder of recorders) recorder.attach(lab.a, "n1", "host");
  for (const recorder of recorders) {
    arp(lab, lab.a, 1, true);
    recorder.stop();
  }
  expect(recorders.map((recorder) => recorder.frameCount)).toEqual([1, 2, 3]);
  expect(lab.a.tap).toBeNull();
});

test("only frames that match the filter are stored", () => {
  const lab = bench();
  const recorder = new Recorder(lab.sim, { filter: compileFilter("dst host 10.0.0.2") });
  recorder.attach(lab.a, "n1", "host");
  for (const target of [1, 2, 3]) arp(lab, lab.a, target, true);
  expect(recorder.frameCount).toBe(1);
  expect(recorder.frameBytes(0)[41]).toBe(2);
});

test("frames stay intact when the buffers grow", () => {
  const lab = bench();
  const recorder = new Recorder(lab.sim);
  recorder.attach(lab.a, "n1", "host");
  for (let i = 0; i < 2000; i++) arp(lab, lab.a, i & 255, true);
  expect(recorder.frameCount).toBe(2000);
  for (let i = 0; i < 2000; i++) expect(recorder.frameBytes(i)[41]).toBe(i & 255);
});

test("promiscuous captures are reference-counted and logged by the kernel", () => {
  const lab = bench();
  const recorders = [0, 1].map(() => new Recorder(lab.sim, { promiscuous: true }));
  for (const recorder of recorders) recorder.attach(lab.a, "n1", "host");
  expect(lab.a.promiscuity).toBe(2);
  for (const recorder of recorders) recorder.stop();
  expect(lab.a.promiscuity).toBe(0);
  expect(lab.machine.kernel.log.map(({ text }) => text)).toEqual([
    "device eth0 entered promiscuous mode",
    "device eth0 left promiscuous mode",
  ]);
});

test("traces become frame comments, and tracing ends with the capture", () => {
  const lab = bench();
  const recorder = new Recorder(lab.sim, { traces: true });
  recorder.attach(lab.a, "n1", "host");
  arp(lab, lab.a, 1, true);
  arp(lab, lab.a, 2, false);
  recorder.stop();
  const frames = readCapture(pcapngOf(recorder), "all").frames;
  expect(frames.map(({ comment }) => comment)).toEqual([
    "forward, ttl 63",
    "Dropped at n1/host/eth0: no handler for that EtherType\ndrop UNHANDLED_PROTO: no handler for that EtherType",
  ]);
  expect(lab.pool.alloc(1).trace).toBeNull();
});

/** Runs `tcpdump ARGV` during `meanwhile`, then interrupts it if it is still running. */
function dump(lab: Bench, argv: string, meanwhile: () => void, files = new FileSystem()): ToolOutput {
  let output: ToolOutput | null = null;
  const printed = { stdout: "", stderr: "" };
  const ns = lab.machine.hostNs;
  const process = lab.machine.spawn("tcpdump", ns, function* (self) {
    const own = {
      print: (text: string) => (printed.stdout += text),
      printError: (text: string) => (printed.stderr += text),
    };
    const place = { machine: lab.machine, ns, process: self, stdin: "", files };
    output = yield* runTool(tcpdump as Tool, argv.split(" "), { ...place, ...own } as unknown as ToolContext);
    return output.status;
  });
  while (lab.sim.step());
  meanwhile();
  while (lab.sim.step());
  process.kill(2);
  expect(output).not.toBeNull();
  const { stdout, stderr, status } = output! as ToolOutput;
  return { stdout: printed.stdout + stdout, stderr: printed.stderr + stderr, status };
}

const HEAD =
  "tcpdump: verbose output suppressed, use -v[v]... for full protocol decode\n" +
  "listening on eth0, link-type EN10MB (Ethernet), snapshot length 262144 bytes\n";
const LINE = (n: number): string =>
  `04:00:00.000000 ARP, Request who-has 10.0.0.${n} tell 10.0.0.9, length 28\n`;

test("tcpdump -c exits after that many frames", () => {
  const lab = bench();
  const out = dump(lab, "-nn -i eth0 -c 2 arp", () => {
    for (const target of [1, 2]) arp(lab, lab.a, target, true);
  });
  expect(out).toEqual({
    stdout: LINE(1) + LINE(2),
    stderr: `${HEAD}2 packets captured\n2 packets received by filter\n0 packets dropped by kernel\n`,
    status: 0,
  });
  expect(lab.a.tap).toBeNull();
});

test("an interrupted tcpdump prints its frames and a newline", () => {
  const lab = bench();
  const out = dump(lab, "-nni eth0", () => arp(lab, lab.a, 1, true));
  expect(out.stdout).toBe(`${LINE(1)}\n`);
  expect(out.stderr).toBe(
    `${HEAD}1 packet captured\n1 packet received by filter\n0 packets dropped by kernel\n`,
  );
});

test("tcpdump -i any prints the interface and direction", () => {
  const lab = bench();
  const both = (): void => {
    arp(lab, lab.a, 1, true);
    arp(lab, lab.b, 2, false);
  };
  expect(dump(lab, "-nn -t -i any -c 2", both).stdout).toBe(
    "eth0  Out ARP, Request who-has 10.0.0.1 tell 10.0.0.9, length 28\n" +
      "eth1  B   ARP, Request who-has 10.0.0.2 tell 10.0.0.9, length 28\n",
  );
  expect(dump(lab, "-nnte -i any -c 2", both).stdout).toBe(
    "eth0  Out ifindex 1 02:42:00:00:00:01 ethertype ARP (0x0806), length 48: Request who-has 10.0.0.1 tell 10.0.0.9, length 28\n" +
      "eth1  B   ifindex 2 02:42:00:00:00:09 ethertype ARP (0x0806), length 48: Request who-has 10.0.0.2 tell 10.0.0.9, length 28\n",
  );
});

test("tcpdump -w writes a file that -r reads", () => {
  const lab = bench();
  const files = new FileSystem();
  const written = dump(
    lab,
    "-i eth0 -c 2 -w x.pcap",
    () => {
      arp(lab, lab.a, 1, true);
      arp(lab, lab.a, 2, true);
    },
    files,
  );
  expect(written.stdout).toBe("");
  const read = dump(lab, "-nn -r x.pcap dst host 10.0.0.2", () => undefined, files);
  expect(read.stdout).toBe(LINE(2));
  expect(read.stderr).toBe("reading from file x.pcap, link-type EN10MB (Ethernet), snapshot length 262144\n");
});

test("tcpdump rejects bad arguments with the real error messages", () => {
  const errorOf = (argv: string): string => dump(bench(), argv, () => undefined).stderr;
  expect(errorOf("-i eth9")).toBe("tcpdump: eth9: No such device exists\n(No such device exists)\n");
  expect(errorOf("-i eth0 port foo")).toBe("tcpdump: unknown port 'foo'\n");
  expect(errorOf("-c 0")).toBe("tcpdump: invalid packet count 0\n");
  expect(errorOf("-r none")).toBe("tcpdump: none: No such file or directory\n");
});
