/** A tunnel repeats a lost handshake every 5 s, so a short command sees none. */
import { expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { CommandTrace } from "../../src/questions/command-trace.ts";
import { colours } from "../../src/questions/output.ts";

const LAB = `---
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
machines:
  client: { a: 10.1.0.2 }
  fw: { a: 10.1.0.1, b: 10.2.0.1, forward: true }
  web: { b: 10.2.0.2 }
tunnels:
  wg0:
    type: wireguard
    peers: { client: 10.99.0.1/24, web: 10.99.0.2/24 }
    endpoints: { web: "10.2.0.2:51820" }
---
\`\`\`console
fw$ iptables -A FORWARD -p udp --dport 51820 -j DROP
lab$ wait 200s
\`\`\`
`;

test.each([2, 7])("the trace of a request of %i s has the hops of the dropped handshake once", (seconds) => {
  const run = new LabFileRun(loadLabFile("lab.md", LAB), { traces: true, recordRun: false });
  run.run();
  const [trace, text] = [new CommandTrace(run.live.lab), `curl -m ${seconds} 10.99.0.2`];
  const causes = trace.finish({
    machine: "client",
    netns: "host",
    text,
    result: run.live.shell("client", text),
  });
  let printed = "";
  const out = (more: string): void => {
    printed += more;
  };
  trace.print({}, causes, { out, err: out, ...colours(false) });
  expect(printed.match(/WireGuard to 10\.2\.0\.2\n.*\n {2}dropped at fw/g)).toHaveLength(1);
  const dropped = trace.journeys().filter(({ fate }) => fate.kind === "dropped");
  expect(dropped.map(({ hops }) => hops.map(({ machine }) => machine))).toEqual([["client", "fw"]]);
});
