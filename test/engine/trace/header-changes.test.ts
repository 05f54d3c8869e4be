/** Checks that a frame's comment explains every header change before the next interface. */
import { expect, it } from "vitest";
import type { Recorder } from "../../../src/engine/pcap/recorder.ts";
import { frameComments } from "../../../src/engine/trace/merge.ts";
import { formatIp4 } from "../../../src/engine/wire/address.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const SOURCE = `---
seed: 45
segments:
  lan: { subnet: 192.168.200.0/24, mtu: 900 }
machines:
  client: { lan: 192.168.200.1 }
  n1: { lan: 192.168.200.10, docker: true }
  n2: { lan: 192.168.200.11, docker: true }
---
\`\`\`console
n1$ docker swarm init --advertise-addr 192.168.200.10
n1$ docker swarm join-token worker -q
<token>
n2$ docker swarm join --token <token> 192.168.200.10:2377
n1$ docker network create -d overlay --attachable small
n1$ docker service create --name web --network small -p 8080:80 -p 53:53/udp --replicas 2 whoami
lab$ capture start all
client$ curl -s 192.168.200.10:8080; curl -s 192.168.200.10:8080
client$ echo hello | nc -u -w 1 192.168.200.10 53; echo hello | nc -u -w 1 192.168.200.10 54
n2$ docker run --rm --network small alpine wget -qO- web
n2$ docker run --rm --network small alpine ping -c 2 -s 1400 tasks.web
n2$ docker run --rm alpine ping -c 1 192.168.200.1
lab$ capture stop
\`\`\`
`;

const FIELDS = ["source", "destination", "ttl", "source port", "destination port", "length"] as const;

/** Returns the IPv4 and port fields of an Ethernet frame, or an empty list for other protocols. */
function fieldsOf(bytes: Uint8Array): readonly string[] {
  if (bytes[12] !== 8 || bytes[13] !== 0) return [];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const l4 = 14 + (bytes[14] & 15) * 4;
  const hasPorts = bytes[23] === 6 || bytes[23] === 17;
  const port = (off: number): string => (hasPorts ? String(view.getUint16(off)) : "");
  const addresses = [formatIp4(view.getInt32(26)), formatIp4(view.getInt32(30))];
  return [...addresses, `ttl ${bytes[22]}`, port(l4), port(l4 + 2), String(view.getUint16(16))];
}

/** Returns the header changes that the preceding frame's comment does not mention. */
function unexplainedChanges(recorder: Recorder): string[] {
  const comments = frameComments(recorder);
  const last = new Map<object, number>();
  const found: string[] = [];
  for (let i = 0; i < recorder.frameCount; i++) {
    const trace = recorder.frameTrace(i)!;
    const before = last.get(trace);
    last.set(trace, i);
    // Skip encapsulation, decapsulation and packets replaced by an ICMP error.
    if (before === undefined || /vxlan (en|de)cap|exceeds the tunnel MTU/.test(comments[before])) continue;
    const [was, is] = [fieldsOf(recorder.frameBytes(before)), fieldsOf(recorder.frameBytes(i))];
    for (const [at, name] of FIELDS.entries())
      if (was[at] !== is[at] && !comments[before].includes(is[at]))
        found.push(`${name} ${was[at]} -> ${is[at]}: ${comments[before]}`);
  }
  return found;
}

it("comments explain all header changes in ingress, load balancer, VXLAN and egress traffic", () => {
  const run = new LabFileRun(loadLabFile("t.md", SOURCE), { traces: true, recordRun: false });
  run.run();
  const { recorder } = run.live.capture("all");
  expect(recorder.frameCount).toBeGreaterThan(300);
  expect(unexplainedChanges(recorder)).toEqual([]);
  expect(frameComments(recorder).join("\n")).toContain(
    "exceeds the tunnel MTU: ICMP fragmentation needed, mtu 850",
  );
});
