/** `connections.pcapng` and the options that limit capture files. The judge is the pcap file of the client's NIC. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { beforeAll, describe, expect, test } from "vitest";
import { compileFilter } from "../../src/analysis/filter/filter.ts";
import { viewOf } from "../../src/engine/packet/decode.ts";
import { type CapturedFrame, readCapture, writePcapng } from "../../src/pcap.ts";
import { commandLabel } from "../../src/userland/shell/syntax/command-label.ts";
import { requires } from "../support/requires.ts";
import { meshwire } from "./in-process.ts";
import { meshwire as spawn, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const at = (...names: string[]): string => join(directory, ...names);

const LAB = `---
segments:
  west: { subnet: 10.1.0.0/24, subnet6: "2001:db8:1::/64" }
  east: { subnet: 10.2.0.0/24, latency: 5ms }
machines:
  router: { west: { address: 10.1.0.1, address6: "2001:db8:1::1" }, east: 10.2.0.1, forward: true }
  client: { west: { address: 10.1.0.99, address6: "2001:db8:1::99" } }
  n1: { west: 10.1.0.10, docker: true }
  n2: { east: 10.2.0.10, docker: true, offloads: true }
---
\`\`\`console
n1$ docker swarm init
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.1.0.10:2377
lab$ wait 1s
lab$ capture start control
n1$ docker service create -d --name web -p 8080:80 --constraint node.hostname==n2 whoami
lab$ wait 20s
lab$ capture stop
router$ iptables -A INPUT -p icmp -j ACCEPT
lab$ capture start healthy
lab$ capture start partial router
client$ curl -s -u me:hunter2 -o /dev/null '10.1.0.10:8080/data?size=60000'
lab$ wait 1s
lab$ capture stop partial
lab$ capture stop
lab$ capture start fragments
client$ ping -c 2 -s 4000 10.2.0.10; ping -c 2 -s 4000 2001:db8:1::1
lab$ capture stop
lab$ capture start errors
client$ ping -c 1 -t 1 10.2.0.10; curl -s 10.2.0.10:81
[7]
lab$ capture stop
client$ curl -s -o /dev/null '10.2.0.10:8080/data?size=300000' &
lab$ wait 33ms
lab$ capture start late
lab$ wait 2s
lab$ capture stop
lab$ capture start local
n1$ curl -s -o /dev/null 127.0.0.1:8080
lab$ wait 1s
lab$ capture stop
lab$ capture start lost
router$ iptables -A FORWARD -p tcp --sport 8080 -j DROP
client$ curl -s -m 2 10.2.0.10:8080
[28]
lab$ crash n2
client$ ping -c 1 10.1.0.1
lab$ capture stop
\`\`\`
`;
const CLIENT = "client__host__eth0.pcap";
const CONNECTIONS = "connections.pcapng";

const run = (...args: string[]) => meshwire(directory, ["run", "lab.md", "--quiet", ...args]);
const framesOf = (...names: string[]) => readCapture(readFileSync(at(...names))).frames;
const onWire = ({ sec, nsec, origLen, bytes }: CapturedFrame): string =>
  `${sec} ${nsec} ${origLen} ${Buffer.from(bytes).toString("hex")}`;

function matching(frames: readonly CapturedFrame[], expression: string): CapturedFrame[] {
  const filter = compileFilter(expression);
  return frames.filter(({ bytes }) => filter(bytes, viewOf(bytes), 0, bytes.length));
}

beforeAll(async () => {
  writeFileSync(at("lab.md"), LAB);
  expect(await run("--captures", "out")).toMatchObject({ status: 0, stdout: "", stderr: "" });
});

describe("connections.pcapng", () => {
  test.each(["healthy", "fragments", "errors", "late", "lost"])("has the client's frames: %s", (name) => {
    const wanted = matching(framesOf("out", name, CLIENT), "ip host 10.1.0.99 or (ip6 and ip6[6] = 44)");
    expect(wanted.length).toBeGreaterThan(1);
    expect(framesOf("out", name, CONNECTIONS).map(onWire)).toEqual(wanted.map(onWire));
  });

  test("keeps a connection whole that the client's host masquerades into a bridge", () => {
    const frames = framesOf("out/local", CONNECTIONS);
    const bridge = framesOf("out/local/n1__host__docker_gwbridge.pcap");
    expect(matching(bridge, "dst host 127.0.0.1")).not.toEqual([]);
    expect(frames).toHaveLength(matching(bridge, "tcp").length);
    expect(matching(frames, "host 172.18.0.1 and host 172.18.0.2")).toEqual(frames);
  });

  test("is not written for control traffic alone", () => {
    const names = readdirSync(at("out/control")).filter((name) => name.endsWith(".pcapng"));
    expect(names).toEqual(["all.pcapng", "managers.pcapng", "path.pcapng"]);
    expect(framesOf("out/control/path.pcapng")).toEqual([]);
  });

  test("calls a ping delivered that a rule accepts", () => {
    expect(framesOf("out/lost", CONNECTIONS).at(-2)!.comment).toMatch(/^Delivered via router/);
  });

  test("uses the nearest interface if the client's is not captured", () => {
    const wanted = matching(framesOf("out/partial/router__host__eth0.pcap"), "udp port 4789");
    expect(framesOf("out/partial", CONNECTIONS).map(onWire)).toEqual(wanted.map(onWire));
  });

  test("gives the whole journey, and the command without its arguments", () => {
    const [syn, synAck] = framesOf("out/healthy", CONNECTIONS);
    expect(syn.comment).toMatch(/^Delivered via n2.ctr-web\.1.eth\d; n1: DNAT .* IPVS .* VXLAN /);
    expect(syn.comment).toMatch(/\[router.host.eth0\]\nroute dev .*event at \S+ s: client\$ curl \.\.\.$/s);
    expect(synAck.comment).toMatch(/^Delivered via client.*\n\[n2.ctr-web/);
  });

  test("reports lost replies and crashes on the next frame", () => {
    const comments = framesOf("out/lost", CONNECTIONS).map(({ comment }) => comment);
    expect(comments[1]).toMatch(
      /^Reply dropped at router\S+ by filter FORWARD #1 DROP \(frame.packet_id == .*; 2 replies were lost; this later packet was discarded/,
    );
    expect(comments[1]).toMatch(/^lost reply, packet \d+: Dropped at router\S+ by filter FORWARD #1 DROP/m);
    expect(comments[1]).toMatch(/^Dropped by filter FORWARD #1 DROP$/m);
    expect(comments.filter((comment) => comment.includes("lab$ crash n2"))).toEqual([comments.at(-2)]);
  });

  test("lets tshark export a download as one object", requires("tshark"), () => {
    const args = ["-r", at("out/healthy", CONNECTIONS), "--export-objects", `http,${at("objects")}`];
    const marked = execFileSync("tshark", [...args, "-Y", "tcp.analysis.flags"], { stdio: "pipe" });
    expect(marked.toString()).toBe("");
    expect(readdirSync(at("objects")).map((name) => readFileSync(at("objects", name)).length)).toEqual([
      60000,
    ]);
  });
});

test.each([
  ["TOKEN=hunter2 deploy", "..."],
  ["echo hunter2 | docker login --password-stdin", "echo ..."],
  ["sudo docker swarm join --token hunter2", "docker swarm join ..."],
  ["docker stop web", "docker stop web"],
])("an event names `%s` as `%s`", (command, label) => {
  expect(commandLabel(command)).toBe(label);
});

describe("options", () => {
  const filesOf = (...names: string[]): string[] =>
    readdirSync(at(...names)).filter((name) => name[0] !== ".");

  test("--capture-format pcap writes the same pcap files, and no others", async () => {
    await run("--captures", "plain", "--capture-format", "pcap");
    for (const capture of filesOf("out")) {
      const names = filesOf("out", capture).filter((name) => name.endsWith(".pcap"));
      expect(filesOf("plain", capture)).toEqual(names);
      for (const name of names)
        expect(
          readFileSync(at("plain", capture, name)).equals(readFileSync(at("out", capture, name))),
          name,
        ).toBe(true);
    }
  });

  test.each([
    ["pcap", [CLIENT]],
    ["pcapng", [CLIENT, CONNECTIONS, "all.pcapng"]],
  ])("the filter sees whole frames, which --snaplen then truncates: %s", async (format, names) => {
    const limits = ["--snaplen", "30", "--capture-filter", "dst host client and tcp port 8080"];
    expect((await run("--captures", format, "--capture-format", format, ...limits)).status).toBe(0);
    for (const name of names) {
      const whole = matching(framesOf("out/healthy", name), "dst host 10.1.0.99 and tcp port 8080");
      const { frames, interfaces } = readCapture(readFileSync(at(format, "healthy", name)));
      expect(frames.map(onWire)).toEqual(
        whole.map((frame) => onWire({ ...frame, bytes: frame.bytes.subarray(0, 30) })),
      );
      expect(interfaces[0].snapLen).toBe(30);
    }
    expect(filesOf(format, "fragments")).toEqual(format === "pcap" ? [] : ["all.pcapng", "path.pcapng"]);
  });

  test.each([
    [["--snaplen", "96"], "--snaplen needs --captures"],
    [["--captures", "bad", "--snaplen", "1k"], "262144"],
    [["--captures", "bad", "--capture-filter", "tcp.port == 80"], "--capture-filter: "],
    [["--captures", "bad", "--capture-filter", "host nobody"], "nobody"],
  ])("rejects %j", async (args, message) => {
    expect(await run(...args)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
  });
});

describe("other files", () => {
  test("pcap reads gzip, up to the damage", async () => {
    const { stdout } = await meshwire(directory, ["pcap", "out/healthy/all.pcapng"]);
    const packed = gzipSync(readFileSync(at("out/healthy/all.pcapng")));
    const print = (bytes: Uint8Array) => {
      writeFileSync(at("a.gz"), bytes);
      return meshwire(directory, ["pcap", "a.gz"]);
    };
    expect(await print(packed)).toMatchObject({ status: 0, stdout });
    expect(await print(Buffer.concat([packed, Buffer.alloc(100_000)]))).toMatchObject({ status: 0, stdout });
    expect(await print(packed.subarray(0, -4))).toMatchObject({
      status: 2,
      stdout,
      stderr: expect.stringContaining("truncated"),
    });
    expect(await print(packed.fill(255, 10))).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("damaged gzip"),
    });
  });

  test("the library keeps secrets, packet IDs and directions", () => {
    const bytes = Uint8Array.of(1, 2, 3);
    const frames = [
      { bytes, outgoing: true, packetId: 2n ** 64n - 1n },
      { bytes, outgoing: false },
    ];
    const capture = { frames, secrets: [{ type: 0x544c534b, bytes }], comment: "keys" };
    expect(readCapture(writePcapng(readCapture(writePcapng(capture))))).toMatchObject(capture);
  });

  test("the profile analyses a user's file with two interfaces", requires("tshark"), () => {
    const interfaces = [{ name: "eth0" }, { name: "eth1" }];
    writeFileSync(at("mine.pcapng"), writePcapng({ interfaces, frames: framesOf("out/lost", CLIENT) }));
    const args = ["wireshark", "mine.pcapng", "--tshark", "--", "-Y", "tcp.analysis.retransmission"];
    expect(spawn(directory, args).stdout).toContain("[SYN]");
  });
});
