/** `check` selects the check of a cluster, of dumped hosts or of one path. */
import { expect, test } from "vitest";
import { loadDumps } from "../../src/lab/file/dumps.ts";
import type { LoadedLabFile } from "../../src/lab/file/load.ts";
import { CHECK, isAboutCluster } from "../../src/questions/check.ts";
import { checkOptions, type Given } from "../../src/questions/options.ts";
import { answer, combined, judged } from "../../src/questions/question.ts";
import { subjectOf } from "../../src/questions/start.ts";
import { dump, ETH0 } from "../inspect/reach/small-dumps.ts";
import { load, startLab, withFields } from "../support/labs.ts";
import { printed } from "./printed.ts";

const LAN =
  "segments: { lan: { subnet: 10.5.0.0/24 } }\nmachines: { app: { lan: 10.5.0.1 }, db: { lan: 10.5.0.2, docker: true } }";
const host = (sysctl = "") => loadDumps([{ name: "n.dump", text: dump([ETH0], { sysctl }) }], null);
const suggestPath = () => "Try a path.";

function check(file: LoadedLabFile, given: Given = {}) {
  const options = checkOptions(CHECK.options, given);
  const subject = Object.assign(subjectOf(CHECK.prepare!(file, options), { err() {}, progress() {} }), {
    suggestPath,
  });
  const result = answer(CHECK, subject, given);
  return {
    json: CHECK.json!(result),
    text: printed((output) => CHECK.print!(result, output, options, subject)),
  };
}

test("only a lab without --to is about a cluster", () => {
  expect([
    isAboutCluster(load(LAN).spec, {}),
    isAboutCluster(load(LAN).spec, { to: "db:80" }),
    isAboutCluster(host().spec, {}),
  ]).toEqual([true, false, false]);
});

test.each([
  [{ to: "db:80", family: "ipv4" }, "do not apply to one path"],
  [{ to: "db:80", entrance: "eth0" }, "do not apply to one path"],
  [{ publicAddress: "192.0.2.1" }, "need dumps of hosts without a cluster"],
  [{ family: "ipv6" }, "no machine is part of a swarm or a Kubernetes cluster\nTry a path."],
])("rejects %j", (given, message) => {
  expect(() => check(load(LAN), given)).toThrow(message);
});

test("a healthy host gets its open ports, and a suggestion", () => {
  const { json, text } = check(host(), { publicAddress: "192.0.2.1" });
  expect(json).toMatchObject({ ok: true, notes: [], nodes: [], causes: [], warnings: [] });
  expect(text).toMatch(/^Open: 80\/tcp\..*192\.0\.2\.1.*\nTry a path\.\n$/s);
});

test("a host with a full table gets the cause and a fix instead", () => {
  const { json, text } = check(
    host("net.netfilter.nf_conntrack_max = 64\nnet.netfilter.nf_conntrack_count = 64"),
  );
  expect(json).toMatchObject({ verdict: "false", causes: [{ machine: "n" }] });
  expect(text).toMatch(/^<red>Cause: .*Fix:.*To n \(203.*the host\.\n$/s);
});

test("a blocked path gets its cause with a verified fix", () => {
  const { json, text } = check(
    load(LAN, "db$ whoami --port 80 &", "db$ iptables -A INPUT -p tcp -j REJECT"),
    { to: "db:80" },
  );
  expect(json).toMatchObject({
    verdict: "false",
    nodes: [],
    causes: [
      {
        machine: "db",
        certainty: "confirmed",
        evidence: expect.arrayContaining([expect.any(String)]),
        fix: { commands: [{ machine: "db" }], verified: true },
      },
    ],
  });
  expect(text).toContain("db$ iptables");
  expect(text).not.toContain(suggestPath());
});

test("the text of a cluster is the same if its start is printed early", () => {
  const subject = { live: startLab(LAN, "db$ docker swarm init", "lab$ wait 5s"), suggestPath };
  const steps: string[] = [];
  const caller = { progress: (text: string) => steps.push(text), note() {}, nameOf: String };
  const [late, early] = [false, true].map((isEarly) =>
    printed((output) =>
      CHECK.print!(
        judged(CHECK, subject, {}, { ...caller, ...(isEarly && { early: output }) }),
        output,
        {},
        subject,
      ),
    ),
  );
  expect(late).toMatchSnapshot();
  const result = answer(CHECK, subject, {});
  const text = (keys: object, verbose: boolean) =>
    printed((output) => CHECK.print!({ ...result, ...keys }, output, { verbose }, subject));
  expect([true, false].map((verbose) => text({}, verbose).includes("What the cluster must do"))).toEqual([
    true,
    false,
  ]);
  expect(text({ verdict: "undecided" }, false)).not.toContain(suggestPath());
  expect(CHECK.column!(result, {} as never)).toBeNull();
  expect([early, steps[0]]).toEqual([late, "probing the cluster"]);
});

test.each([
  ["true", []],
  ["undecided", ["undecided"]],
  ["false", ["false"]],
] as const)("a passed run and a run that is %s combine to the latter", (verdict, doubts) => {
  const runs = (["true", verdict] as const).map((one) => ({
    verdict: one,
    doubts: [{ kind: "skipped", what: one, remedy: "" } as const],
  }));
  expect(combined(runs, ["a", "a"])).toMatchObject({
    verdict,
    ok: verdict === "true",
    notes: ["a"],
    doubts: doubts.map((what) => ({ what })),
  });
});

test.each([
  ["any", "undecided"],
  ["filters", "false"],
] as const)("a failure beside an omission with the effect `%s` is %s", (effect, verdict) => {
  const live = startLab(LAN);
  live.lab.notes.omitIfMet({ what: "a filter", effect }).meetAlways();
  const ask = () => ({ result: {}, isRefuted: true, doubts: [] });
  expect(answer({ name: "", options: {}, claim: "delivered", ask }, { live }, {}).verdict).toBe(verdict);
});

test.each([{ isNode: true }, { standIns: undefined }])("a dump with %o is about a cluster", (keys) => {
  const { spec } = host();
  expect(withFields<object, boolean>(spec.machines[0].imported!, keys, () => isAboutCluster(spec, {}))).toBe(
    true,
  );
});

test("without its file, a host gets commands that were not tried", () => {
  const full = host("net.netfilter.nf_conntrack_max = 64\nnet.netfilter.nf_conntrack_count = 64");
  const { live } = subjectOf(CHECK.prepare!(full, {}), { err() {}, progress() {} });
  expect(printed((output) => CHECK.print!(answer(CHECK, { live }, {}), output, {}, { live }))).toContain(
    "Not tried:",
  );
});
