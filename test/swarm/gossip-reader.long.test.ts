/** Decodes gossip on port 7946 into readable text. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { parseIp4 } from "../../src/engine/wire/address.ts";
import { parseIp } from "../../src/engine/wire/ip-address.ts";
import { createLab } from "../../src/index.ts";
import { describeGossip, renderLines } from "../../src/swarm/decode/gossip-text.ts";
import { encodePacket, encodeProbe, encodeUpdate } from "../../src/swarm/gossip/packets.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";

const ip = parseIp4("192.168.200.10")!;
const A = "1a2b3c4d5e6f";
const B = "2b3c4d5e6f70";
const lines = (bytes: Uint8Array): string[] => renderLines(describeGossip(bytes, false));

describe("a memberlist message", () => {
  it.each([
    [
      encodeProbe({ kind: "ping", seq: 7, target: B, source: ip }, A),
      `ping 7 to ${B} from ${A} at 192.168.200.10`,
    ],
    [
      encodeProbe({ kind: "indirect", seq: 8, target: B, ip: parseIp4("192.168.200.11")!, source: ip }, A),
      `indirect ping 8 to ${B} at 192.168.200.11, for ${A} at 192.168.200.10`,
    ],
    [
      encodeProbe({ kind: "ping", seq: 7, target: B, source: parseIp("fd00::10")! }, A),
      `ping 7 to ${B} from ${A} at fd00::10`,
    ],
    [encodeProbe({ kind: "ack", seq: 7 }, A), "ack 7"],
    [encodeProbe({ kind: "nack", seq: 8 }, A), "nack 8: no ack from the target of the indirect ping"],
    [
      encodeUpdate({ kind: "suspect", name: B, ip, incarnation: 3, from: A }),
      `suspect ${B}, incarnation 3, reported by ${A}`,
    ],
    [
      encodeUpdate({ kind: "dead", name: B, ip, incarnation: 3, from: A }),
      `dead ${B}, incarnation 3, reported by ${A}`,
    ],
    [
      encodeUpdate({ kind: "left", name: B, ip, incarnation: 3, from: A }),
      `dead ${B}, incarnation 3, self-reported (graceful leave)`,
    ],
  ])("%#", (bytes, pattern) => {
    expect(lines(bytes).join("").replace(/ {2,}/g, " ")).toBe(pattern);
  });

  it("is indented below its compound message", () => {
    const alive = (name: string) => encodeUpdate({ kind: "alive", name, ip, incarnation: 1, from: A });
    expect(lines(encodePacket([alive(A), alive(B)], true))).toEqual([
      "crc, compressed, compound of 2",
      `  alive ${A} at 192.168.200.10, incarnation 1`,
      `  alive ${B} at 192.168.200.10, incarnation 1`,
    ]);
  });

  it("throws RangeError if it is malformed", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        try {
          lines(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }),
      { numRuns: 2000 },
    );
  });
});

const labSource = (machines: string): string => `---
seed: 3
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  m1: { lan: 192.168.200.10, docker: true }
  m2: { lan: 192.168.200.11, docker: true }
${machines}---
\`\`\`console
lab$ capture start all
m1$ docker swarm init --advertise-addr 192.168.200.10
m1$ docker swarm join-token worker -q
<token>
m2$ docker swarm join --token <token> 192.168.200.10:2377
`;

const SOURCE = `${labSource("")}m1$ docker service create -d --name web -p 8080:80 --constraint node.hostname==m2 whoami
lab$ wait 40s
lab$ capture stop
\`\`\`
`;

describe("a capture", () => {
  const dir = tempDirectory();
  const capture = createLab({ source: SOURCE }).capture("all");
  const whole = capture.pcapng();
  writeFileSync(join(dir, "all.pcapng"), whole);
  writeFileSync(join(dir, "one.pcap"), capture.pcap("m1__host__eth0"));

  it("has the decoded gossip in its frame comments", () => {
    const comments = readCapture(whole, "x").frames.map(({ comment }) => comment);
    for (const pattern of [
      /^gossip encrypted\n {2}ping \d+ to [0-9a-f]{12} from [0-9a-f]{12} at 192\.168\.200\.1[01]$/m,
      /^gossip encrypted, compressed, push\/pull \(join\), members: 1$/m,
      /^gossip encrypted, compressed, networkdb\n {2}bulk sync from /m,
      /^ {2}create endpoint_table [0-9a-f]{12}, owner [0-9a-f]{12}, ltime \d+,\n {6}network \w{12}: web\.1\.\w+ 10\.0\.0\.\d+,\n {6}service web, VIP 10\.0\.0\.\d+, ports 8080->80\/tcp$/m,
      /^ {2}create overlay_peer_table .*,\n.*: 10\.0\.0\.\d+\/24 via VTEP 192\.168\.200\.11$/m,
    ])
      expect(comments.some((comment) => pattern.test(comment))).toBe(true);
    const gossipLines = comments.flatMap((comment) => comment.match(/^(gossip| {2}).*$/gm) ?? []);
    expect(gossipLines.filter((line) => line.length > 72)).toEqual([]);
    expect(
      gossipLines.filter((line) => /no matching key|malformed|truncated|fragment|segment of/.test(line)),
    ).toEqual([]);
  });

  it("is printed with --gossip, also for a single-interface file next to the pcapng", async () => {
    const { stdout, status } = await meshwire(dir, ["pcap", "--gossip", "one.pcap"]);
    expect(status).toBe(0);
    expect(stdout).toMatch(
      /192\.168\.200\.11\.7946: UDP, length \d+\n\tgossip encrypted\n\t {2}ping \d+ to /,
    );
    expect((await meshwire(dir, ["pcap", "one.pcap"])).stdout).not.toContain("gossip");
  });

  it("reports a missing key and accepts --gossip-key", async () => {
    const foreign = tempDirectory();
    writeFileSync(join(foreign, "one.pcap"), readFileSync(join(dir, "one.pcap")));
    const closed = await meshwire(foreign, ["pcap", "--gossip", "one.pcap"]);
    expect(closed.status).toBe(2);
    expect(closed.stderr).toMatch(/one\.pcap: .*--gossip-key HEX/);
    const key = /gossip key (\w+)/.exec(new TextDecoder("latin1").decode(whole))![1];
    const open = await meshwire(foreign, ["pcap", "--gossip-key", key, "one.pcap"]);
    expect(open.status).toBe(0);
    expect(open.stdout).toMatch(/\tgossip encrypted, ack \d+\n/);
    expect((await meshwire(foreign, ["pcap", "--gossip-key", "12", "one.pcap"])).stderr).toContain(
      "hexadecimal digits",
    );
  });
});

it("a fragmented message is decoded at its last fragment", () => {
  const source = SOURCE.replace("/24 }", "/24, mtu: 576 }")
    .replace("--name web", "--name web --replicas 6")
    .replace("lab$ wait 40s", "lab$ wait 5s");
  const { frames, interfaces } = readCapture(createLab({ source }).capture("all").pcapng(), "x");
  const output = frames
    .filter(({ interfaceId }) => interfaces[interfaceId].name === "m1/host/eth0")
    .map(({ comment }) => /^gossip.*$/m.exec(comment)?.[0] ?? "");
  const first = output.indexOf("gossip, IP fragment");
  expect(first).toBeGreaterThan(0);
  expect(output[first + 1]).toMatch(/^gossip encrypted, crc, compressed, /);
  expect(output.filter((line) => line.includes("truncated"))).toEqual([]);
});

it("a capture shows failure detection: indirect pings, nacks, suspect and dead", () => {
  const body = `m3$ docker swarm join --token <token> 192.168.200.10:2377
lab$ wait 5s
lab$ cut lan m3
lab$ wait 12s
lab$ capture stop
\`\`\`
`;
  const lab = createLab({ source: labSource("  m3: { lan: 192.168.200.12, docker: true }\n") + body });
  const { frames, interfaces } = readCapture(lab.capture("all").pcapng(), "x");
  const output = frames.flatMap(({ comment, interfaceId }) =>
    interfaces[interfaceId].name.startsWith("m3/") ? [] : comment.split("\n"),
  );
  const first = (pattern: RegExp): number => output.findIndex((line) => pattern.test(line));
  const asked = first(/indirect ping \d+ to \w+ at 192\.168\.200\.12,/);
  const places = [asked, first(/suspect \w+,/), first(/dead \w+,/)];
  expect(asked).toBeGreaterThan(0);
  expect(first(/nack \d+: no ack/)).toBeGreaterThan(asked);
  expect(places).toEqual([...places].sort((a, b) => a - b));
});
