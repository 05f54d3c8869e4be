/** The guards of a plan and its script, for a stub of a cluster. The texts in `texts/` are what an operator runs. */
import { expect, test } from "vitest";
import type { Change, Deployment } from "../../../src/check/deployment/deployment.ts";
import type { Assumed } from "../../../src/check/deployment/facts.ts";
import {
  altering,
  commandsOf,
  ipRoute,
  iptables,
  setGateway,
  step,
  sysctl,
  wait,
  withStandIn,
  withTests,
} from "../../../src/inspect/fix/remedy.ts";
import { installed, printed } from "../../../src/inspect/fix/shell-line.ts";
import { scriptText } from "../../../src/questions/plan/script-text.ts";
import { onlyFrom } from "../../../src/repair/design/host-rules.ts";
import { askedInLab } from "../../../src/repair/shell/comparison.ts";
import { guarded, withGuards } from "../../../src/repair/shell/guarded.ts";
import { Journal } from "../../../src/repair/shell/journal.ts";
import { lastingChanges } from "../../../src/repair/shell/lasting.ts";
import { overlayTest } from "../../../src/repair/shell/overlay-test.ts";
import { connected, pingTest, vpnChange } from "../../../src/repair/shell/wg-quick.ts";
import { ip, startLab } from "../../support/labs.ts";
import { A, B, flowOf, stubCluster } from "../design/two-sites.ts";

const { lab } = startLab(
  `
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: 10.1.0.2, docker: true }, b: { lan: 10.1.0.3 }, hub: { lan: 10.1.0.4 }, off: { lan: 10.1.0.5 } }`,
  "a$ docker swarm init",
  "lab$ crash off",
);

const nodeFacts = (machine: string, line: string): Assumed => ({
  machine,
  facts: [{ query: "list_containers", lines: [line, line], relation: "within" }],
});

const clusterOf = (isLate = false): Deployment =>
  stubCluster({
    nodes: { a: A, b: B },
    cluster: {
      prelude: [{ title: "Prepare", steps: [] }],
      awaitServices: () => step("condition", "a", "services", "await_services"),
      premises: () => ({
        isLate,
        nodes: [nodeFacts("a", "the container x"), nodeFacts("b", "the container y")],
        cluster: {
          machine: "a",
          setUp: ["await_leader"],
          facts: [
            { query: "list_nodes", filter: "sort", lines: ["a", "b"], relation: "same" },
            { query: "list_services", lines: ["web"], relation: "same", neverGrows: true },
          ],
        },
      }),
    },
  });

const UPDATE = step("workload", "a", "web", "update web");
const change = (title: string, steps: Change["steps"], more: Partial<Change> = {}): Change => ({
  title,
  steps,
  ...more,
});

test("the script of a plan with every kind of step", async () => {
  const peers = ["a", "hub"].map((name, i) => ({
    name,
    address: ip(`10.99.0.${i + 1}`),
    port: 51820,
    isNode: i === 0,
  }));
  const vpn = connected("wg-mesh", peers, (from) =>
    from === 0 ? { address: ip("10.1.0.4"), cost: 0 } : null,
  )!;
  const settings = [
    ...sysctl("b", "net.bridge.bridge-nf-call-iptables", 1),
    ...ipRoute("b", "add", "10.9.0.0/24", "via 10.1.0.4"),
    ...iptables("b", "filter", "-D INPUT -j DROP"),
    ...onlyFrom("b", [ip("10.1.0.2")], [{ protocol: "udp", port: 4789 }]),
    ...step("daemon", "b", "docker", "systemctl restart docker"),
  ];
  const joining = [
    { ...step("condition", "a", "the token", "print_token")[0], binds: "join.token", isSlow: true },
    ...altering(
      "b",
      withTests(step("workload", "b", "b", "join <join.token>"), {
        done: { line: "has_joined", failure: "No join." },
      }),
    ),
    ...withTests(UPDATE, { present: "is_updated", needs: [installed("jq")] }),
    ...wait(30),
  ];
  const own = [
    change("Open", [
      ...setGateway("gw", "open", "2377/tcp:b@10.1.0.2+10.1.0.4,80/tcp:b:81,9/udp:b@none"),
      ...setGateway("gw", "hairpin", "true"),
    ]),
    vpnChange({ ...vpn, hub: "hub" }, 1420),
    pingTest(vpn, 1420),
    change("Set", settings, { outages: ["the service web", "the service db"] }),
    change("Join", joining, { disruption: "restarts the tasks on b" }),
    ...lastingChanges(lab, settings),
  ];
  const [changes] = withGuards(lab, ["a", "b"], clusterOf(), [own]);
  const tests = [
    flowOf("a b 10.1.0.3 2377/tcp", { isTemporary: true, source: ip("10.1.0.2") }),
    flowOf("a b 10.1.0.3 4789/udp"),
  ];
  const items = changes
    .slice(0, -1)
    .map((one) => (one.title === "Open" ? { ...one, handover: { tests, untested: ["Open"] } } : one));
  const plan = changes[1].opensJournal!;
  const text = scriptText({
    machines: ["a", "b", "hub"],
    plan,
    items,
    disruptions: ["restarts the tasks on b"],
    notes: ["A note."],
  });
  expect(text).toContain("This plan is disruptive. It restarts the tasks on b.");
  await expect(text).toMatchFileSnapshot("texts/script.txt");
});

test("the typed commands of a journal on two machines", async () => {
  const journal = new Journal("plan", ["a", "b"], true);
  const steps = [
    ...withTests(UPDATE, { guard: printed("left", "yes", "b has not left.") }),
    ...withStandIn(step("daemon", "b", "docker", "unlock KEY"), "unlock secret", ""),
    ...step("file", "off", "", "unrecorded"),
  ];
  const [recorded] = journal.recorded([change("", steps)]);
  const inquiries = ["a", "b"].map((name) =>
    journal.inquiry(name, { statements: ["always"] }, { statements: ["if_new"] }),
  );
  const all = [...inquiries, ...journal.opening().steps, ...recorded.steps, ...journal.ending().steps];
  const lines = commandsOf({ steps: all }).map(({ machine, command }, i) => {
    const { binds, isFinal } = all[i];
    return `${machine}$ ${command}\n${binds === undefined ? "" : `<${binds}>\n`}${isFinal ? "(final)\n" : ""}`;
  });
  await expect(lines.join("\n")).toMatchFileSnapshot("texts/journal.txt");
  expect(recorded.steps[1].standIn!.guardedLine).toBe(
    recorded.steps[1].guardedLine!.replace("KEY", "secret"),
  );
});

const TITLES = [
  /^Compare the cluster with the lab/,
  /^Record the progress/,
  /^Test the overlay/,
  /^Delete the record/,
];

test.each<[string, Change, boolean]>([
  ["a plain update", change("", UPDATE), false],
  ["a disruption", change("", UPDATE, { disruption: "stops web" }), true],
  ["a test of completion", change("", [...UPDATE, ...withTests(UPDATE, { done: installed("x") })]), true],
  ["a precondition", change("", withTests(UPDATE, { guard: installed("x") })), true],
])("%s needs guards: %s", (_, one, isGuarded) => {
  const titles = guarded(lab, clusterOf(), [[change("First", [])], [{ ...one, title: "Second" }]]).map(
    (group) => group.map(({ title }) => title),
  );
  const [compare, record, overlay, end] = TITLES.map((title) =>
    isGuarded ? [expect.stringMatching(title)] : [],
  );
  expect(titles).toEqual([
    [...compare, ...record, "First"],
    ["Second", ...overlay, ...end],
  ]);
});

const AGAIN = ["compare_node2; conclude b", "compare_node; compare_cluster; conclude a"];

test.each<[string, Change, boolean, boolean]>([
  ["a setting", change("Set", sysctl("b", "a.b", 1)), false, false],
  ["the prelude", change("Prepare", UPDATE), false, false],
  [
    "a gateway",
    change("Open", [...sysctl("b", "a.b", 1), ...setGateway("gw", "open", "80/tcp:b")]),
    false,
    true,
  ],
  ["a test", change("Test", step("condition", "b", "", "true")), false, true],
  ["a fault that hides the control plane", change("Set", sysctl("b", "a.b", 1)), true, true],
])("after %s, the first change to the cluster compares again", (_, first, isLate, inEachRun) => {
  const [[comparison, , earlier, { steps }]] = withGuards(lab, ["a", "b"], clusterOf(isLate), [
    [first, change("Update", UPDATE)],
  ]);
  expect(earlier.steps).toHaveLength(first.steps.length);
  expect(steps.map(({ code, binds, guard }) => [code!.statements.at(-1), binds, guard?.failure])).toEqual([
    [`${inEachRun ? AGAIN[0] : `if resumed; then ${AGAIN[0]}; fi`}; echo same`, "compared-b", undefined],
    [
      `${inEachRun ? AGAIN[1] : `if resumed; then ${AGAIN[1]}; fi`}; echo same`,
      undefined,
      "The comparison on b has not passed.",
    ],
    ["update web", undefined, undefined],
  ]);
  expect(comparison.steps[0].code!.statements.join().includes("compare_cluster")).toBe(!isLate);
});

test("without a deployment, a plan confirms only the machines that are on, and its ID depends on its commands", () => {
  const planOf = (...steps: Change["steps"]) => withGuards(lab, ["a"], null, [[change("", steps)]])[0];
  const [comparison, { opensJournal }] = planOf(...["off", "b"].flatMap((name) => sysctl(name, "a.b", 1)));
  expect(comparison.title).toBe("Compare the machines with the lab, and stop if they differ");
  expect(comparison.steps.map(({ machine }) => machine)).toEqual(["a", "b"]);
  expect(planOf(...["off", "b"].flatMap((name) => sysctl(name, "a.b", 2)))[1].opensJournal).not.toBe(
    opensJournal,
  );
});

test("the wait for the services belongs to the last test", () => {
  const { steps } = withGuards(lab, ["a", "b"], clusterOf(), [[]])[0].at(-2)!;
  expect(steps.map(({ object, isFinal }) => `${object} ${isFinal}`)).toEqual([
    "services true",
    "the overlay true",
    "the overlay true",
  ]);
});

test("each node pings the first one, and the three before it", () => {
  const [{ steps }] = overlayTest(lab, [..."abcdef"]);
  expect(
    steps.map(({ code }) =>
      code!.statements
        .slice(1)
        .map((line) => line.split(" ")[1])
        .join(""),
    ),
  ).toEqual(["", "a", "ab", "abc", "abcd", "acde"]);
  expect(steps.map(({ binds, isFinal }) => [binds, isFinal])).toEqual(
    [..."abcdef"].map((name) => [name === "f" ? undefined : `ends-${name}`, true]),
  );
  expect(overlayTest(lab, ["a"])).toEqual([]);
});

test.each([
  ["same", "printf 'c\\nb\\n'", ["b", "c"]],
  ["within", "printf 'c\\nb\\n'", ["a", "b", "c"]],
  ["includes", "printf 'c\\nb\\n'", ["b"]],
  ["same", "false", ["a", "b"]],
] as const)("a list that must be %s what `%s` prints in the lab expects %j", (relation, query, lines) => {
  const assumed: Assumed = { machine: "b", facts: [{ query, filter: "sort", lines: ["a", "b"], relation }] };
  const { nodes, cluster } = askedInLab(lab, { nodes: [assumed], cluster: assumed, isLate: true });
  expect([nodes[0].facts[0].lines, cluster]).toEqual([lines, assumed]);
});
