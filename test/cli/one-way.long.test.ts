/** Tests what all questions share: their ends, their verdict on a dead path, and their JSON. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { meshwire, withJson } from "./cross-program.ts";
import { meshwire as spawn, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const nic = (host: number) => `lan: { address: 10.1.0.${host}, address6: "2001:db8::${host}" }`;
const source = (...lines: string[]) => `---
parameters: { mode: [a, b, c] }
segments: { lan: { subnet: 10.1.0.0/24, subnet6: "2001:db8::/64", bandwidth: 200kbit, queue: 30000 } }
machines: { client: { ${nic(9)} }, n1: { ${nic(1)}, docker: true } }
---
~~~console
n1$ docker swarm init --advertise-addr 10.1.0.1; mode=<mode>
${lines.join("\n")}
~~~
`;

let count = 0;
function lab(...lines: string[]): string {
  const path = join(directory, `lab${count++}.md`);
  writeFileSync(path, source(...lines));
  return path;
}

const MESH = "n1$ docker service create --name web -p 8080:80 whoami";
const QUESTIONS = ["check", "reach", "explain", "bench", "load"];
const COMMON = { version: 1, doubts: expect.any(Array), notes: expect.any(Array) };

describe.each([
  ["a service that the last command removes", [MESH, "n1$ docker service rm web"], "10.1.0.1:8080"],
  ["a firewall", [MESH, "n1$ iptables -I DOCKER-USER -j DROP"], "10.1.0.1:8080"],
  ["a port that dockerd only reserves", [MESH, "n1$ iptables -t nat -F DOCKER-INGRESS"], "10.1.0.1:8080"],
  [
    "a name server that does not answer",
    [
      MESH,
      "client$ echo nameserver 10.1.0.1 >/etc/resolv.conf",
      "n1$ iptables -I INPUT -p udp --dport 53 -j DROP",
    ],
    "web.example:8080",
  ],
])("%s", (_, lines, to) => {
  test.each(QUESTIONS)("fails %s, which writes its JSON", async (name) => {
    const { status, text, json } = await withJson(directory, name, lab(...lines), "--to", to);
    expect(status, text).toBe(1);
    expect(json).toMatchObject({ ...COMMON, ok: false, verdict: "false" });
  });
});

test.each(["check", "reach", "explain"])(
  "%s skips an IP family that refuses, but not one that drops",
  async (name) => {
    const server = "n1$ docker run -d -p 0.0.0.0:80:80 whoami";
    expect(await meshwire(name, lab(server), "--to", "n1:80")).toMatchObject({ status: 0 });
    const dropping = lab(server, "n1$ ip6tables -I INPUT -p tcp -j DROP");
    expect(await meshwire(name, dropping, "--to", "n1:80")).toMatchObject({ status: 1 });
  },
);

test("load is undecided about a server of --to that does not speak HTTP", async () => {
  const { status, text } = await meshwire("load", lab(), "--to", "10.1.0.1:2377", "--duration", "1s");
  expect(status).toBe(2);
  expect(text).toContain("assumes");
});

test("load, like curl, tries the next address of a name if the first refuses", async () => {
  const path = lab(MESH, "client$ printf '10.1.0.9 web\\n10.1.0.1 web\\n' >/etc/hosts");
  const args = ["http://web:8080/", "--duration", "1s", "--max-failed", "0"];
  expect(await meshwire("load", path, ...args)).toMatchObject({ status: 0 });
});

test.each(QUESTIONS)(
  "%s fails for a service that never gets healthy, by address and by name",
  async (name) => {
    const sick = "docker service create -d --health-cmd false --health-interval 2s --network app";
    const path = lab(
      "n1$ docker network create -d overlay --attachable app; docker run -d --name cc --network app nicolaka/netshoot sleep 1d",
      `n1$ ${sick} --name a -p 8080:80 whoami; ${sick} --name b --endpoint-mode dnsrr whoami`,
    );
    expect(await meshwire(name, path, "--to", "10.1.0.1:8080")).toMatchObject({ status: 1 });
    expect(await meshwire(name, path, "--from", "n1/cc", "--to", "b:80")).toMatchObject({ status: 1 });
  },
);

test("a node that the last command boots gets time to start its tasks", async () => {
  const path = lab(MESH, "lab$ crash n1", "lab$ boot n1");
  expect(await meshwire("explain", path, "--to", "10.1.0.1:8080")).toMatchObject({ status: 0 });
});

test("load measures an update that the lab file has started", async () => {
  const updating = lab(MESH, "n1$ docker service update -d --force web");
  const args = ["--to", "10.1.0.1:8080", "--duration", "20s", "--max-failed", "0"];
  expect(await meshwire("load", updating, ...args)).toMatchObject({ status: 1 });
});

test("--set with several values asks once for each, and prints equal answers once", async () => {
  const path = lab(MESH, "n1$ if [ $mode = b ]; then iptables -I DOCKER-USER -j DROP; fi");
  const { status, text, json } = await withJson(
    directory,
    "reach",
    path,
    "--to",
    "10.1.0.1:8080",
    "--set",
    "mode=a,b,c",
  );
  expect([status, text]).toEqual([1, expect.stringContaining("Failed with mode=b.")]);
  expect(text).toMatch(/With mode=a: From .* With mode=b: From .* With mode=c: the same as with mode=a\./);
  expect(json).toMatchObject({
    verdict: "false",
    runs: [{ parameters: { mode: "a" }, ok: true }, { ok: false }, { ok: true }],
  });
});

test.each(["run", "trace --to 10.1.0.1:8080", "check", "diff --run n1$true", "sweep --set mode=a --jobs 1"])(
  "%s --json - writes only JSON to standard output",
  (line) => {
    const [name, ...flags] = line.split(" ");
    const path = lab(MESH, "n1$ echo ok", "ok");
    const { status, stdout } = spawn(directory, [name, path, ...flags, "--json", "-"]);
    expect([status, JSON.parse(stdout)]).toMatchObject([0, { ...COMMON, ok: true, verdict: "true" }]);
  },
);

test("the library has the same default client and --to", () => {
  const handle = createLab({ source: source(MESH.replace("create", "create -d")) });
  expect(handle.load({ to: "10.1.0.1:8080", duration: "1s", maxFailed: 0 }).verdict).toBe("true");
  expect(handle.reach({ to: "10.1.0.1:8081" })).toMatchObject({ from: "client", verdict: "false" });
});
