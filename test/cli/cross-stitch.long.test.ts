/** `stitch` finds in the plain pcap files of a lab what `trace` reads from its kernels. */
import { mkdtempSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Headers, Hop, Journey } from "../../src/engine/trace/journey.ts";
import type { ConnectionResult, FormResult, LinkResult, Outcome } from "../../src/questions/stitch/types.ts";
import { block } from "../lab/import/round-trip/collect.ts";
import { EXAMPLES, type Example, endpoint, labText } from "./cross-inputs.ts";
import { meshwire, withJson } from "./cross-program.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const dropUdp = (machine: string, port: number) =>
  `${machine}$ iptables -I INPUT -p udp --dport ${port} -j DROP`;
const machineOf = (file: string) => file.split("__")[0];

/** Traces the request in one run of the lab, and captures it in another. */
async function record(example: Example) {
  const own = mkdtempSync(join(directory, "d"));
  const [lab, text] = [join(own, "lab.md"), labText(example, example.fault !== "")];
  const curl = `curl -s -m 4 -o /dev/null '${example.url}'`;
  writeFileSync(lab, text);
  const { json } = await withJson<{ journeys: Journey[] }>(own, "trace", lab, "--from", "client", curl);
  writeFileSync(lab, text + block(["lab$ capture start request", `client$ ${curl} || true; sleep 2`]));
  expect(await meshwire("run", lab, "--captures", own, "--capture-format", "pcap")).toMatchObject({
    status: 0,
  });
  const names = readdirSync(join(own, "request")).filter((name) => name.endsWith(".pcap"));
  const all = names.map((name) => join(own, "request", name));
  const syns = json.journeys.filter(({ packet }) => packet.tcp?.flags === "S");
  return { syns, all, nics: all.filter((path) => path.includes("__host__eth")) };
}

const stitch = (files: readonly string[]) =>
  withJson<{ connections: ConnectionResult[]; links: LinkResult[] }>(
    directory,
    "stitch",
    ...files,
    "--unfiltered",
  );

const formText = ({ src, dst, tunnel, vni }: FormResult) =>
  `${src} > ${dst}${tunnel === null ? "" : ` ${tunnel} ${vni}`}`;
const headerText = ({ src, sport, dst, dport }: Headers) =>
  `${endpoint(src, sport)} > ${endpoint(dst, dport)}`;

/** Returns the distinct headers with which a packet left its machines or, with `isInside`, also their namespaces. */
function formsOf({ hops }: Journey, isInside: boolean): string[] {
  const tunnel = hops.flatMap(({ decisions }) => decisions).find((one) => one.kind === "tunnel");
  const leaving = (hop: Hop, i: number): string[] => {
    const plain = headerText(hop.after);
    const inside = isInside ? [plain] : [];
    if (hop.machine === hops[i + 1].machine) return inside;
    return [...inside, hop.tunnel === undefined ? plain : `${plain} ${tunnel!.type} ${tunnel!.vni}`];
  };
  return [...new Set(hops.slice(0, -1).flatMap(leaving))];
}

/** Returns the outcome, and for a failure the machine that stopped the request or its reply. */
function endingOf(syns: readonly Journey[]) {
  const [{ fate }] = syns;
  const [reply] = syns.flatMap(({ replies }) => replies);
  const isHeard = reply?.fate.kind === "arrived";
  if (fate.kind !== "arrived")
    return { outcome: isHeard ? "refused" : "unanswered", reply: false, machine: fate.machine };
  return isHeard
    ? { outcome: "answered" }
    : { outcome: "unanswered", reply: true, machine: reply.fate.machine };
}

test.each<[keyof typeof EXAMPLES, Outcome, string]>([
  ["Swarm", "answered", ""],
  ["Swarm", "unanswered", dropUdp("n2", 4789)],
  ["Swarm", "unanswered", dropUdp("n1", 4789)],
  ["control plane", "answered", ""],
  ["control plane", "unanswered", dropUdp("n1", 8472)],
  ["control plane", "refused", EXAMPLES["control plane"].fault],
  ["dual stack", "answered", ""],
  ["dual stack", "unanswered", EXAMPLES["dual stack"].fault],
  ["NAT", "answered", ""],
  ["NAT", "unanswered", EXAMPLES.NAT.fault],
  ["NAT", "unanswered", "fw$ iptables -I FORWARD -s 10.2.0.10 -j DROP"],
  ["NAT", "refused", "n1$ iptables -I INPUT -j REJECT"],
])("%s, %s %j", async (kind, expected, fault) => {
  const example = { ...EXAMPLES[kind], fault };
  const { syns, all, nics } = await record(example);
  const ending = endingOf(syns);
  expect(ending.outcome).toBe(expected);
  for (const files of [nics, nics.toReversed(), all, all.toReversed()]) {
    const { status, json, text } = await stitch(files);
    const { outcome, forms, stop } = json.connections.find(
      ({ dst }) => dst === endpoint(example.address, example.port),
    )!;
    const isInside = files.length > nics.length;
    expect(forms.map(formText), text).toEqual(formsOf(syns[0], isInside));
    expect({ outcome, reply: stop?.reply, machine: stop ? machineOf(stop.file) : undefined }, text).toEqual(
      ending,
    );
    // An inner interface that saw only ARP leaves a doubt.
    if (!isInside) expect(status, text).toBe(Number(fault !== ""));
    const lossy = json.links.filter(({ lost }) => lost > 0);
    expect(lossy.filter(({ from }) => machineOf(from) !== ending.machine)).toEqual([]);
  }
});

test("an order that rests only on unchecked clocks is a doubt", async () => {
  const { nics } = await record(EXAMPLES.NAT);
  expect((await stitch(nics)).text).toContain(
    "last seen at fw__host__eth1 may have passed gw__host__eth1 later",
  );
});

test("the bridge behind a published port is no witness for the node's other ports", async () => {
  const { all } = await record({ ...EXAMPLES.Swarm, fault: dropUdp("n1", 4789) });
  const stops = (await stitch(all)).json.connections.flatMap(({ stop }) => stop ?? []);
  expect(stops).toMatchObject([{ file: "n1__host__eth0", missingAt: null }]);
});
