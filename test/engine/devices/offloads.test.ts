/** Tests offloads across links. test/oracle/offloads.long.test.ts compares those inside a machine with Linux. */
import { expect, test } from "vitest";
import { MS } from "../../../src/engine/sim/sim.ts";
import { createLab, type LabHandle, type Topology } from "../../../src/index.ts";
import { readCapture } from "../../../src/pcap.ts";
import { Prng } from "../../../src/util/prng.ts";

type Link = NonNullable<Topology["segments"]>[string];

function pair(a: boolean, b: boolean, link: Partial<Link> = {}): LabHandle {
  const machines = { a: { lan: "10.0.0.1", offloads: a }, b: { lan: "10.0.0.2", offloads: b } };
  return createLab({ topology: { segments: { lan: { subnet: "10.0.0.0/24", ...link } }, machines } });
}

function shell(lab: LabHandle, machine: string, command: string): string {
  const { status, text } = lab.shell(machine, command);
  expect(status, text).toBe(0);
  return text;
}

const prng = new Prng(1, "offloads");
const DATA = Uint8Array.from({ length: 300_000 }, () => prng.below(256));

/** Sends DATA from `a` to `b` and checks it. Returns the longest frame on the NIC of each. */
function transfer(lab: LabHandle, address = "10.0.0.2"): { sent: number; received: number } {
  const capture = lab.startCapture("transfer");
  const listener = lab.at("b").listenTcp(80);
  const client = lab.at("a").connectTcp(address, 80);
  lab.wait(5000 * MS);
  const server = listener.accept()!;
  const arrived = new Uint8Array(DATA.length);
  for (let ms = 0, sent = 0, read = 0; read < DATA.length && ms < 60_000; ms += 10) {
    sent += client.send(DATA.subarray(sent));
    lab.wait(10 * MS);
    read += server.receiveInto(arrived.subarray(read));
  }
  expect(Buffer.compare(arrived, DATA)).toBe(0);
  const longest = (machine: string): number =>
    Math.max(...readCapture(capture.pcap(`${machine}/host/eth0`)).frames.map(({ bytes }) => bytes.length));
  return { sent: longest("a"), received: longest("b") };
}

const FRAME = 1514;

test.each<[string, boolean, boolean, Partial<Link>, boolean]>([
  ["both machines have offloads", true, true, {}, true],
  ["neither has", false, false, {}, false],
  ["the receiver has no GRO", true, false, {}, false],
  ["GRO merges single frames", false, true, {}, true],
  ["frames are too far apart to merge", true, true, { bandwidth: "10Mbit" }, false],
  ["the link loses frames", true, true, { loss: "3%" }, true],
  ["the link reorders frames", true, true, { reorder: "5%", jitter: "20us" }, true],
  ["the queue is shorter than a packet", true, true, { queue: "20k" }, true],
])("data arrives intact if %s", (_, a, b, link, isMerged) => {
  const { sent, received } = transfer(pair(a, b, link));
  expect([sent > FRAME, received > FRAME]).toEqual([a, isMerged]);
});

const other = (n: number): string => `10.0.0.${3 - n}`;
const ESP =
  "proto esp spi 1 mode transport aead 'rfc4106(gcm(aes))' 0x0102030405060708090a0b0c0d0e0f1011121314 128";

test.each<[string, (n: number) => string, boolean]>([
  [
    "VXLAN",
    (n) => `ip link add name t type vxlan id 1 dstport 4789 dev eth0 remote ${other(n)} udpcsum`,
    true,
  ],
  ["a VLAN", () => "ip link add link eth0 name t type vlan id 5", true],
  ["GRE", (n) => `ip link add name t type gre remote ${other(n)}`, false],
  ["IP-in-IP", (n) => `ip link add name t type ipip remote ${other(n)}`, false],
])("data arrives intact through %s", (_, add, isWhole) => {
  for (const link of [{}, { loss: "2%" }]) {
    const lab = pair(true, true, link);
    for (const [n, machine] of [
      [1, "a"],
      [2, "b"],
    ] as const)
      shell(lab, machine, `${add(n)} && ip addr add 10.9.0.${n}/24 dev t && ip link set dev t up`);
    const { sent, received } = transfer(lab, "10.9.0.2");
    expect([sent > FRAME + 4, received > FRAME + 4]).toEqual([isWhole, isWhole]);
  }
});

test("ESP encrypts single segments", () => {
  const lab = pair(true, true);
  const flow = "src 10.0.0.1 dst 10.0.0.2";
  for (const [machine, dir] of [
    ["a", "out"],
    ["b", "in"],
  ])
    shell(
      lab,
      machine,
      `ip xfrm state add ${flow} ${ESP} && ip xfrm policy add ${flow} dir ${dir} tmpl proto esp`,
    );
  expect(transfer(lab).sent).toBeLessThanOrEqual(FRAME);
});

test("netem corrupts single segments, and the receiver notices", () => {
  const lab = pair(true, true);
  shell(lab, "a", "tc qdisc add dev eth0 root netem corrupt 5%");
  transfer(lab);
  expect(shell(lab, "b", "nstat -as")).toContain("TcpInCsumErrors");
});

test("a packet that crosses a link whole arrives when its merged frames would", () => {
  // A loss rate that never strikes makes the link carry single frames.
  const [whole, merged] = ["0%", "0.0000001%"].map((loss) => {
    const lab = pair(true, true, { loss });
    const capture = lab.startCapture("all");
    transfer(lab);
    return capture.pcap("b/host/eth0");
  });
  expect(Buffer.compare(whole, merged)).toBe(0);
});

test("ethtool shows and changes the offloads", () => {
  const lab = pair(false, true);
  const shown = (machine: string): string[] =>
    shell(lab, machine, "ethtool -k eth0").match(/^(tx-checksumming|tcp-seg|generic).*: on$/gm) ?? [];
  expect([shown("a").length, shown("b").length]).toEqual([0, 4]);
  shell(lab, "a", "ethtool -K eth0 tso on");
  shell(lab, "b", "ethtool -K eth0 gro off tx off");
  expect(shown("a")).toEqual(["tx-checksumming: on", "tcp-segmentation-offload: on"]);
  expect(shown("b")).toEqual(["generic-segmentation-offload: on"]);
  const { sent, received } = transfer(lab);
  expect([sent > FRAME, received > FRAME]).toEqual([true, false]);
  expect(lab.notes).toEqual([]);
});

test("a segment may be called offloads", () => {
  const topology = {
    segments: { offloads: { subnet: "10.0.0.0/24" } },
    machines: { a: { offloads: "10.0.0.1" } },
  };
  expect(shell(createLab({ topology }), "a", "ip -br addr; ethtool -k eth0")).toMatch(
    /10\.0\.0\.1.*tx-checksumming: off/s,
  );
});

test("only the last segment of a packet keeps FIN and PSH", () => {
  const lab = pair(true, false);
  const capture = lab.startCapture("close");
  lab.at("b").listenTcp(80);
  const client = lab.at("a").connectTcp("10.0.0.2", 80);
  lab.wait(100 * MS);
  // More than the initial window, so that FIN joins data that is still queued.
  client.send(DATA.subarray(0, 20_000));
  client.close();
  lab.wait(100 * MS);
  const [FLAGS, FIN, PSH] = [47, 1, 8];
  const flagged = (machine: string, flag: number) =>
    readCapture(capture.pcap(`${machine}/host/eth0`)).frames.filter(({ bytes }) => bytes[FLAGS] & flag);
  expect(flagged("a", FIN)[0].bytes.length).toBeGreaterThan(FRAME);
  expect(flagged("b", FIN)).toHaveLength(1);
  expect(flagged("b", PSH)).toHaveLength(flagged("a", PSH).length);
});
