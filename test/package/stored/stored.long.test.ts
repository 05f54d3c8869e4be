/** The files that users have stored open whole. There is one fixture for each form of a file. Never edit one. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { iptables, step } from "../../../src/inspect/fix/remedy.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { readCapture } from "../../../src/pcap.ts";
import { Journal } from "../../../src/repair/shell/journal.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { meshwire } from "../../cli/in-process.ts";
import { tempDirectory } from "../../cli/program.ts";
import { pcapText } from "../../support/pcap-text.ts";

const directory = tempDirectory();
const read = (path: string): Buffer => readFileSync(new URL(path, import.meta.url));

// These labs name no profile. One expects a status of `nc -u` that the real program never had.
test.each([
  ["ingress.md", 0],
  ["udp.md", 1],
])("the lab %s runs with %i mismatches, and passes after --update", (file, mismatches) => {
  const failed = ({ results }: ReturnType<typeof createLab>) => results.filter(({ ok }) => ok === false);
  const lab = createLab({ source: read(`labs/${file}`).toString(), file });
  expect(failed(lab)).toHaveLength(mismatches);
  expect(failed(createLab({ source: lab.updatedSource(), file }))).toEqual([]);
});

describe("capture files written by the first release", () => {
  // The counts are those of tshark.
  test.each([
    { name: "firewall-reject.pcapng", frames: 4, bytes: 352, interfaces: 2, comments: 4 },
    { name: "ingress-worker1.pcapng", frames: 274, bytes: 27244, interfaces: 21, comments: 166 },
    { name: "swarm-manager__host__eth0.pcap", frames: 16, bytes: 1591, interfaces: 1, comments: 0 },
    { name: "two-services-inside.pcapng", frames: 92, bytes: 8463, interfaces: 9, comments: 54 },
    { name: "udp-one-socket.pcapng", frames: 106, bytes: 8356, interfaces: 17, comments: 68 },
  ])("$name is read and dissected completely", ({ name, ...expected }) => {
    const file = read(`captures/${name}`);
    const { frames } = readCapture(file, name);
    expect({
      frames: frames.length,
      bytes: frames.reduce((sum, frame) => sum + frame.bytes.length, 0),
      interfaces: new Set(frames.map((frame) => frame.interfaceId)).size,
      comments: frames.filter((frame) => frame.comment !== "").length,
    }).toEqual(expected);
    const lines = pcapText(file, name);
    expect(lines.filter((line) => /^\d\d:\d\d:\d\d\./.test(line))).toHaveLength(expected.frames);
    expect(lines.filter((line) => /\[\||invalid|truncated/.test(line))).toEqual([]);
  });
});

describe("a node dump collected by the first release", () => {
  const dump = read("../../lab/import/fixtures/collected.dump").toString();
  const namespaces = dump.split("\n@netns ").slice(1);
  const lab = createLab({
    source:
      "---\nsegments: { lan: { subnet: 192.168.200.0/24 } }\nmachines: { n: { import: n.dump } }\n---\n",
    files: { "n.dump": dump },
  });

  test("is still the file of that release", () => {
    expect(createHash("sha1").update(dump).digest("hex")).toBe("7b2ed1427f3d7d451af0236f00356416b9643971");
  });

  test.each(["host", "b1", "b2", "c", "d"].map((netns, i) => [netns, namespaces[i]]))(
    "restores the addresses, iptables rules and IPVS services of namespace %s",
    (netns, text) => {
      const section = (name: string): string => text.split(`@section ${name}\n`)[1]?.split(/^@/m)[0] ?? "";
      const run = (command: string): string => lab.shell("n", command, { netns }).stdout;
      const addresses = (json: string): string[] => json.match(/"local":"[\d.]+","prefixlen":\d+/g) ?? [];
      const rules = (saved: string): string[] => saved.match(/-A .*/g) ?? [];
      expect(addresses(section("addr"))).not.toEqual([]);
      expect(addresses(run("ip -j addr"))).toEqual(addresses(section("addr")));
      expect(rules(run("iptables-save"))).toEqual(rules(section("iptables")));
      expect(run("ipvsadm -Sn").trim()).toBe(section("ipvs").trim());
    },
  );
});

describe.each(readdirSync(join(import.meta.dirname, "dumps")))("dumps of %s", (form) => {
  const [n1, n2] = readdirSync(join(import.meta.dirname, "dumps", form)).map((name) => {
    const bytes = read(`dumps/${form}/${name}`);
    return (name.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString();
  });
  const lab = createLab({
    source: `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines:
  client: { lan: 10.1.0.1 }
  n1: { import: n1.dump }
  n2: { import: n2.dump, listen: { ctr-web.1: { http: 80 } } }
---
`,
    files: { "n1.dump": n1, "n2.dump": n2 },
  });

  test("carry a request through the routing mesh", () => {
    expect(lab.shell("client", "curl -s 10.1.0.10:8080").stdout).toContain("Hostname: ");
  });

  test("pass check", async () => {
    for (const [name, text] of Object.entries({ n1, n2 }))
      writeFileSync(join(directory, `${name}.dump`), text);
    expect(await meshwire(directory, ["check", "n1.dump", "n2.dump"])).toMatchObject({ status: 0 });
  });
});

test("the probes of format 1 decide the path between two sites", async () => {
  const { status, stdout } = await meshwire(import.meta.dirname, ["check", "probes", "--json", "-"]);
  expect([status, JSON.parse(stdout).verdict]).toEqual([0, "true"]);
});

/** Returns a machine on which a plan has stopped at the last of its three commands, which can now succeed. */
function stoppedPlan(fixture: string) {
  const source = "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { h: { lan: 10.1.0.1 } }\n---\n";
  const trial = new Trial(loadLabFile("lab.md", source));
  const sh = (line: string): string => trial.run.live.shell("h", line).stdout;
  const files: Record<string, string> = JSON.parse(read(fixture).toString());
  for (const [path, text] of Object.entries(files))
    sh(`mkdir -p $(dirname ${path}); cat >${path} <<'END'\n${text}END`);
  sh(`iptables ${RULE}; touch /ready`);
  return { trial, sh, files };
}

const RULE = "-A INPUT -p tcp -j ACCEPT";

function runPlan(trial: Trial): void {
  const steps = [
    ...iptables("h", "filter", RULE),
    ...step("daemon", "h", "a", "echo first >>/log"),
    ...step("daemon", "h", "b", "test -e /ready && echo second >>/log"),
  ];
  const journal = new Journal("plan", ["h"], true);
  const [recorded] = journal.recorded([{ title: "", steps }]);
  const inquiry = journal.inquiry("h", { statements: [] }, { statements: [] });
  expect(trial.apply([inquiry, ...journal.opening().steps, ...recorded.steps])).toBeNull();
}

test("a plan continues from a journal of format 2", () => {
  const { trial, sh } = stoppedPlan("journal-2.json");
  runPlan(trial);
  expect(sh("iptables -S INPUT; cat /log")).toBe(`-P INPUT ACCEPT\n${RULE}\nsecond\n`);
});

test("a new plan leaves a journal of format 1 to its own script", () => {
  const { trial, sh, files } = stoppedPlan("journal-1.json");
  runPlan(trial);
  for (const [path, text] of Object.entries(files)) expect(sh(`cat ${path}`)).toBe(text);
  const record = Object.keys(files).find((path) => path.endsWith("/step"));
  expect(sh(`for step in 2 3; do (. ${record} || exit; echo ran $step); done`)).toBe("ran 3\n");
});
