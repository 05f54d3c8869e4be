/** tshark can decrypt the control plane even if the capture starts long after the swarm was formed. */
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { meshwire, tempDirectory } from "../../cli/program.ts";
import { requires } from "../../support/requires.ts";

const SOURCE = `---
seed: 5
segments:
  lan: { subnet: 192.168.200.0/24, latency: 2ms, jitter: 500us }
machines:
  m1: { lan: 192.168.200.10, docker: true }
  m2: { lan: 192.168.200.11, docker: true }
  m3: { lan: 192.168.200.12, docker: true }
---
\`\`\`console
lab$ capture start before
lab$ wait 1s
lab$ capture stop
m1$ docker swarm init --advertise-addr 192.168.200.10
m1$ docker swarm join-token manager -q
<token>
m2$ docker swarm join --token <token> 192.168.200.10:2377
m3$ docker swarm join --token <token> 192.168.200.10:2377
lab$ wait 20s
lab$ capture start dead
lab$ capture start second m2:eth0
lab$ crash m1
lab$ wait 15s
lab$ capture stop
lab$ capture stop
m2$ docker swarm leave --force
\`\`\`
`;

describe("managers.pcapng", () => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "lab.md"), SOURCE);
  const run = meshwire(directory, ["run", "lab.md", "--captures", "out"]);
  const tshark = (file: string, ...args: string[]): string[] =>
    execFileSync("tshark", ["-r", join(directory, "out/dead", file), ...args], {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    })
      .split("\n")
      .filter((line) => line !== "");

  it("contains each connection of the capture once, from its start, and decrypts", requires("tshark"), () => {
    expect(run.status).toBe(0);
    const streams = (...args: string[]) =>
      new Set(tshark("managers.pcapng", ...args, "-T", "fields", "-e", "tcp.stream"));
    expect(streams("-Y", "http2").size).toBeGreaterThan(1);
    expect(streams("-Y", "http2")).toEqual(streams("-Y", "tls"));
    expect(
      tshark(
        "managers.pcapng",
        "-Y",
        "_ws.malformed || tcp.analysis.retransmission && ip.dst != 192.168.200.10",
      ),
    ).toEqual([]);
  });

  it("shows the vote request and response of an election", requires("tshark"), () => {
    // raftpb: field 1 of the message in field 1 is its type; 5 is MsgVote, 6 is MsgVoteResp.
    const messages = tshark("managers.pcapng", "-Y", "grpc", "-T", "fields", "-e", "grpc.message_data");
    for (const type of ["05", "06"])
      expect(
        messages.some((hex) => hex.split(",").some((message) => new RegExp(`^0a..08${type}`).test(message))),
      ).toBe(true);
  });

  it("contains only the interfaces of the capture", requires("tshark"), () => {
    const seen = tshark("../second/managers.pcapng", "-T", "fields", "-e", "frame.interface_name");
    expect(new Set(seen)).toEqual(new Set(["m2/host/eth0"]));
  });

  it("is not written if there was no control traffic", () => {
    expect(run.stdout).toContain(" in out (before, dead, second)\n");
    expect(existsSync(join(directory, "out/before/managers.pcapng"))).toBe(false);
  });
});
