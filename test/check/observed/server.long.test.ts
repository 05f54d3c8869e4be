/** `collect --to` probes the port of one request, between hosts without a cluster too. */

import { expect, test } from "vitest";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { withSurroundings } from "../../../src/questions/dump-request.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { meshwire } from "../../cli/in-process.ts";
import { load, ROUTED, startLab } from "../../support/labs.ts";

const SERVERS = "db$ whoami --port 80 >/dev/null & whoami --port 81 >/dev/null &";
const requestTo = (port: number) => ({ machine: "app", command: `nc -z -w 2 10.2.0.10 ${port}` });
const collect = (to: string) => meshwire(import.meta.dirname, ["collect", "--probe", "--to", to]);

test.each([
  ["nothing", "true", undefined],
  ["a router", "iptables -A FORWARD -p tcp --dport 80 -j DROP", /80 from app got no reply/],
  ["a reset", "iptables -A FORWARD -p tcp --dport 80 -j REJECT --reject-with tcp-reset", /refused/],
])("the probe that a pass advises finds %s between the dumps", async (_, fault, doubt) => {
  const { unprobed } = explainRequest(load(ROUTED, SERVERS), requestTo(80));
  const { stdout: script } = await collect(unprobed!);
  const real = startLab(ROUTED, SERVERS, `r1$ ${fault}`);
  const dumps = ["app", "db"].map((name) => ({
    name,
    text: real.shell(name, `sh <<'COLLECT'\n${script}COLLECT`).stdout,
  }));
  const [probed, other] = [80, 81]
    .map(requestTo)
    .map((one) => explainRequest(withSurroundings(loadDumps(dumps, null), one.machine, one.command), one));
  const [failed, unrelated] = [probed, other].map(({ doubts }) =>
    doubts.map(({ what }) => what).filter((what) => what.includes("real probe")),
  );
  expect([failed, unrelated]).toEqual([doubt ? [expect.stringMatching(doubt)] : [], []]);
  expect([probed.unprobed, other.unprobed]).toEqual([undefined, "10.2.0.10:81"]);
});

test.each([
  ["db:80", "give the server's address"],
  ["10.2.0.10:53/udp", "needs a TCP port"],
  ["10.2.0.10", "expected ADDRESS:PORT"],
])("collect --to %s is rejected", async (to, message) => {
  expect(await collect(to)).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringContaining(message),
  });
});
