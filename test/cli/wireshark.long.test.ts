/** `meshwire wireshark` and `meshwire extcap`, judged by tshark. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { requires } from "../support/requires.ts";
import { meshwire as inProcess } from "./in-process.ts";
import { BIN, meshwire, tempDirectory } from "./program.ts";

const directory = tempDirectory();

/** A healthy swarm with a data port of its own and an encrypted overlay. */
const LAB = `---
profile: docker-28
segments: { lan: { subnet: 192.168.200.0/24 } }
machines:
  client: { lan: 192.168.200.2 }
  n1: { lan: 192.168.200.10, docker: true }
  n2: { lan: 192.168.200.11, docker: true }
---
\`\`\`console
n1$ docker swarm init --advertise-addr 192.168.200.10 --data-path-port 7789
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 192.168.200.10:2377
n1$ docker network create -d overlay --attachable -o encrypted secret
n1$ docker service create -d --name web --network secret -p 8080:80 --constraint node.hostname==n2 traefik/whoami
n1$ docker run -d --name probe --network secret --entrypoint sleep curlimages/curl 1000
lab$ wait 20s
client$ curl -s '192.168.200.10:8080/data?size=20000'
n1$ docker exec probe curl -s web
\`\`\`
`;
writeFileSync(join(directory, "lab.md"), LAB);

/** Returns the given fields of the frames that match a filter. */
function rows(file: string, filter: string, fields: readonly string[]): string[][] {
  const options = ["-Y", filter, "-T", "fields", ...fields.flatMap((field) => ["-e", field])];
  const { status, stdout, stderr } = meshwire(directory, ["wireshark", file, "--tshark", "--", ...options]);
  expect(status, stderr).toBe(0);
  expect(stderr).not.toMatch(/preference|error/i);
  return stdout
    .split("\n")
    .slice(0, -1)
    .map((line) => line.split("\t"));
}

describe("with tshark", requires("tshark"), () => {
  const MERGED = "out/run/all.pcapng";
  const FAULTS =
    '_ws.malformed || tcp.analysis.flags || frame.comment matches "(?m)^(drop |tcp retransmission)"';
  let output = "";
  beforeAll(async () => {
    output = (await inProcess(directory, ["run", "lab.md", "--captures", "out"])).stdout;
  });

  test("a healthy lab shows no errors, drops or retransmissions", () => {
    expect(rows(MERGED, FAULTS, ["frame.number"])).toEqual([]);
  });

  test("the recommended file shows no errors with the default settings", () => {
    const [, file] = /Packet paths: +npx meshwire wireshark (\S+)/.exec(output)!;
    const { status, stdout } = spawnSync("tshark", ["-r", file, "-Y", FAULTS], {
      cwd: directory,
      encoding: "utf8",
    });
    expect([file, status, stdout]).toEqual([join("out", "run", "path.pcapng"), 0, ""]);
  });

  test("one packet ID and the host names follow a request through IPVS, VXLAN and ESP", () => {
    const fields = ["frame.packet_id", "frame.interface_name", "ip.dst_host", "frame.protocols"];
    const path = rows(MERGED, "http.request && tcp.port == 80", fields);
    expect(new Set(path.map(([id]) => id)).size).toBe(1);
    expect(path[0][2]).toBe("web.vip");
    expect(path.at(-1)!.slice(1, 3)).toEqual([expect.stringMatching(/^n2.ctr-web\.1/), "web.1"]);
    expect(path.filter(([, , , protocols]) => /esp:udp:vxlan/.test(protocols))).toHaveLength(2);
  });

  test("the Decision column starts with the translations, and two columns show the outer addresses", () => {
    const columns = ["Outer source", "Outer destination", "Decision"].map((title) => `_ws.col.${title}`);
    const path = rows(MERGED, "http.request && tcp.port == 8080", columns).map(([from, to, decision]) =>
      `${from} ${to} ${decision}`.trim(),
    );
    expect(path).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/ 192\.168\.200\.10 DNAT 192\.168\.200\.10 -> 172\.18\.0\.2 on n1$/),
        expect.stringMatching(
          / 172\.18\.0\.2 MARK 0x\w+, IPVS FWM \d+ rr -> 10\.0\.0\.\d+, SNAT \S+ -> 10\.0\.0\.2 on n1$/,
        ),
        "192.168.200.10 192.168.200.11 out of VXLAN 4096",
      ]),
    );
  });

  test("no Decision has a line break", () => {
    const decisions = rows(MERGED, "frame.comment", ["_ws.col.Decision"]).flat();
    expect(decisions.length).toBeGreaterThan(100);
    expect(decisions.filter((text) => text.includes("\\n"))).toEqual([]);
  });

  test("the summary gives the filter for each SYN", () => {
    const [, count, filter] = /client -> [\s\S]*?(\d+) interfaces.*\n {4}SYN: (.*)/.exec(output)!;
    const [first, ...others] = rows(MERGED, filter, ["frame.interface_name", "tcp.flags"]);
    expect(1 + others.length).toBe(Number(count));
    expect(first).toEqual(["client/host/eth0", "0x0002"]);
  });

  test("a lab file is streamed with its keys and names", () => {
    expect(rows("lab.md", "esp && http.request", ["ip.dst_host"])).toEqual([["n2,web.1"], ["n2,web.1"]]);
  });

  test("an installed extcap script captures a lab", () => {
    const env = { ...process.env, HOME: directory, XDG_CONFIG_HOME: undefined };
    const run = (program: string, args: string[]) =>
      spawnSync(program, args, { cwd: directory, env, encoding: "utf8" });
    expect(run(process.execPath, [BIN, "extcap", "install"]).status).toBe(0);
    const capture = ["-i", "meshwire", "-o", "extcap.meshwire.lab:lab.md", "-c", "5"];
    const { status, stdout } = run("tshark", capture);
    expect([status, stdout.trim().split("\n").length]).toEqual([0, 5]);
  });
});

test("without Wireshark, the command says how to get it", () => {
  const args = [BIN, "wireshark", "lab.md"];
  const { status, stderr } = spawnSync(process.execPath, args, {
    env: { PATH: directory },
    encoding: "utf8",
  });
  expect([status, stderr]).toEqual([2, expect.stringContaining("apt install wireshark")]);
});
