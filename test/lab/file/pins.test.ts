/** Pins: validation errors, lists with start times, and unused pins. */

import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { parseFrontMatter } from "../../../src/lab/file/front-matter.ts";
import { labSpec } from "../../../src/lab/file/front-matter-check.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { parseLabFile } from "../../../src/lab/file/parse.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { SourceText } from "../../../src/lab/file/source-text.ts";
import type { Pins } from "../../../src/swarm/random/pins.ts";
import { ScenarioError } from "../../../src/util/errors.ts";
import { Pinned } from "../../../src/util/pinned.ts";

const HEAD = `seed: 1
segments: { lan: { subnet: 192.168.200.0/24 } }
machines:
  client: { lan: 192.168.200.1 }
  n1: { lan: 192.168.200.10, docker: true }
images: { whoami: { http: 80 } }
`;

function specOf(pins: string) {
  const source = new SourceText("p.md", `---\n${HEAD}pins:\n${pins}\n---\n`);
  const labFile = parseLabFile(source);
  const { data, root } = parseFrontMatter(source, labFile.frontMatter[0], labFile.frontMatter[1]);
  return labSpec(data, root, null);
}

/** Runs the commands on `n1` with these pins. Returns the error message, or "" if there is none. */
function errorOf(pins: string, ...commands: string[]): string {
  const body = commands.map((command) => `n1$ ${command}\n`).join("");
  const text = `---\n${HEAD}pins:\n${pins}\n---\n# P\n\`\`\`console\n${body}lab$ wait 5s\n\`\`\`\n`;
  try {
    const run = new LabFileRun(loadLabFile("p.md", text), { traces: false, recordRun: false });
    run.run();
    run.checkPins();
  } catch (error) {
    if (error instanceof ScenarioError) return error.message;
    throw error;
  }
  return "";
}

test("a list applies from the start of the lab or from its own start time", () => {
  const { orchestrators } = specOf(
    "  queryIds: { client: { 90s: [3], 2m: [0x10] } }\n  clock: { n1: [12.5] }\n  nodes: { client: { uptime: -1.5s }, n1: { uptime: 90, gossip: 20ms } }",
  );
  const pins: Pins = orchestrators!.at(-1)!.pins!;
  expect(pins.queryIds).toEqual({
    client: [
      { fromNs: 90e9, values: [3] },
      { fromNs: 120e9, values: [16] },
    ],
  });
  expect(pins.clock).toEqual({ n1: [{ fromNs: 0, values: [12.5e9] }] });
  expect(pins.nodes).toEqual({ client: { uptimeNs: -1.5e9 }, n1: { uptimeNs: 90e9, gossipNs: 20e6 } });
});

test("a later part of a list replaces the earlier part", () => {
  const list = new Pinned([
    { fromNs: 0, values: ["a", "b", "c"] },
    { fromNs: 10, values: ["x"] },
  ]);
  expect([list.take(0), list.peek(5), list.take(9), list.take(10), list.take(10)]).toEqual([
    "a",
    "b",
    "b",
    "x",
    undefined,
  ]);
});

describe("each mistake produces one error with its location", () => {
  test.each([
    ["unknown key", "  task: {}", "p.md:9:3: unknown key `task`; did you mean `tasks`?"],
    [
      "unknown key of a node",
      "  nodes: { n1: { upttime: 3s } }",
      "p.md:9:18: unknown key `upttime`; did you mean `uptime`?",
    ],
    [
      "an invalid task name",
      "  tasks: { web1: { starts: 1 } }",
      "p.md:9:12: invalid task name `web1`: expected SERVICE.SLOT such as `web.1`, or `web.1/2` for the second task in that slot",
    ],
    ["unknown machine", "  queryIds: { n2: [1] }", "p.md:9:15: unknown machine `n2`; did you mean `n1`?"],
    [
      "a machine without Docker",
      "  questions: { client: [A] }",
      "p.md:9:16: `client` does not run Docker: add `docker: true` to the machine",
    ],
    [
      "a task on a machine without Docker",
      "  tasks: { web.1: { node: client } }",
      "p.md:9:27: `client` does not run Docker: add `docker: true` to the machine",
    ],
    ["an invalid record type", "  replies: { n1: [A, AAA] }", "p.md:9:22: `AAA`: expected `A` or `AAAA`"],
    ["an invalid port", "  ports: { n1: [0] }", "p.md:9:17: `0`: expected a port from 1 to 65535"],
    [
      "a value instead of a list",
      "  ports: { n1: 40000 }",
      "p.md:9:16: `n1`: expected a list, or a mapping from start times to lists such as { 90s: [...] }",
    ],
    [
      "an invalid start time",
      "  ports: { n1: { soon: [1] } }",
      "p.md:9:18: `soon`: expected a time such as `90s`",
    ],
    ["a start time without a list", "  ports: { n1: { 9s: 1 } }", "p.md:9:22: `9s`: expected a list"],
    [
      "a bad time",
      "  nodes: { n1: { uptime: long } }",
      "p.md:9:26: `long`: expected a duration such as `90s`, or `-90s` for a machine that boots after the lab starts",
    ],
    [
      "a bad address",
      "  answers: { web: [10.0.0.300] }",
      "p.md:9:20: `10.0.0.300`: expected an IPv4 address such as 10.0.0.5",
    ],
    [
      "an address for two networks",
      "  services: { web: { vips: { a: 10.0.0.5, b: 10.0.0.5 } } }",
      "p.md:9:46: 10.0.0.5 is already pinned for network `a`",
    ],
  ])("%s", (_, pins, message) => {
    expect(errorOf(pins)).toBe(message);
  });
});

describe("pin problems are reported after the run", () => {
  const init = "docker swarm init --advertise-addr 192.168.200.10";
  const web = "docker service create -d --name web --replicas 1 -p 8080:80 whoami";

  test("pins for objects that were never created are errors", () => {
    expect(errorOf("  tasks: { web.1: { starts: 1 }, web.1/2: { starts: 1 } }", init, web)).toBe(
      "p.md:9:34: unused pin: task `web.1/2` was never created; correct the name or remove the pin",
    );
    expect(errorOf("  services: { wbe: { vips: { ingress: 10.0.0.5 } } }", init, web)).toBe(
      "p.md:9:15: unused pin: service `wbe` was never created; correct the name or remove the pin",
    );
    expect(errorOf("  networks: { mynet: { vni: 5000 } }", init)).toBe(
      "p.md:9:15: unused pin: network `mynet` was never created; correct the name or remove the pin",
    );
  });

  test("pins that could not be applied are errors", () => {
    expect(errorOf("  services: { web: { vips: { ingress: 10.0.0.1 } } }", init, web)).toBe(
      "p.md:9:39: 10.0.0.1 is already in use",
    );
    expect(errorOf("  tasks: { web.1: { addresses: { ingress: 10.9.0.1 } } }", init, web)).toBe(
      "p.md:9:43: 10.9.0.1 is outside network `ingress`",
    );
    expect(
      errorOf("  networks: { one: { subnet: 10.0.0.0/16 } }", init, "docker network create -d overlay one"),
    ).toBe("p.md:9:30: the subnet overlaps another network");
  });

  test("pins that were applied are not reported", () => {
    const pins =
      "  tasks: { web.1: { node: n1, addresses: { ingress: 10.0.0.9 } } }\n  services: { web: { vips: { ingress: 10.0.0.5 } } }";
    expect(errorOf(pins, init, web)).toBe("");
  });
});

test("a port list that is never used is an error", () => {
  expect(errorOf("  ports: { client: [40000] }")).toBe(
    "p.md:9:12: unused pin: `client` never allocated an ephemeral port; correct the name or remove the pin",
  );
  expect(errorOf("  ports: { n1: [40000] }", "curl -s -m 1 192.168.200.1")).toBe("");
});

/** Builds a lab with these pins, and returns a function that runs commands on `n1`. */
function shellOf(pins: string) {
  const lab = createLab({ source: `---\n${HEAD}pins:\n${pins}\n---\n` });
  return (command: string) => lab.shell("n1", command).stdout;
}

test("a task gets its pinned ID and start time", () => {
  const n1 = shellOf("  tasks: { web.1: { id: abcdefghijklmnopqrstuvwxy, up: 20.5s } }");
  n1("docker swarm init; docker service create -d --name web whoami; sleep 30");
  expect(n1("docker service ps web -q --no-trunc")).toBe("abcdefghijklmnopqrstuvwxy\n");
  expect(n1("docker inspect -f '{{.State.StartedAt}}' $(docker ps -q)")).toMatch(/:00:20\.5Z\n$/);
});

test("source NAT uses the pinned port if the original port is in use", () => {
  const n1 = shellOf("  natPorts: { n1: [50123] }");
  n1(
    "iptables -t nat -A POSTROUTING -p udp -j SNAT --to-source 192.168.200.10; ip addr add 10.9.9.9/32 dev lo",
  );
  n1(
    "echo a | nc -u -w 1 -p 4000 192.168.200.1 53; echo a | nc -u -w 1 -s 10.9.9.9 -p 4000 192.168.200.1 53",
  );
  expect(n1("conntrack -L -p udp 2>/dev/null | grep src=10.9.9.9")).toContain("dport=50123");
});
