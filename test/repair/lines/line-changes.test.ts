/** Derives the edits of a script from the states before and after a fix. */
import { expect, test } from "vitest";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt, parameterObject } from "../../../src/inspect/failure/object.ts";
import { remedy, step } from "../../../src/inspect/fix/remedy.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { lineChanges } from "../../../src/repair/lines/line-changes.ts";
import { withSourceLine } from "../../../src/repair/lines/source-line.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { settingsIn } from "../../../src/search/settings/configuration.ts";
import { setElements } from "../../../src/search/settings/rule-settings.ts";

const DROP = "iptables -A INPUT -j DROP";
const ACCEPT = "iptables -A INPUT -i eth0 -j ACCEPT";
const DELETE = "iptables -D INPUT -j DROP";

/** The fault is the rule that drops, or else the MTU of eth0. */
function start(lines: string[]) {
  const loaded = loadLabFile("up.sh", `${lines.join("\n")}\n`);
  const { lab } = new Trial(loaded);
  const ns = lab.machine("host").hostNs;
  const drop = settingsIn(lab, ns).find(({ text }) => text.endsWith("DROP"));
  return { loaded, lab, found: fault("firewall", drop?.object ?? objectAt(ns, "mtu", "eth0"), "", []) };
}

test.each([
  [["M=900", "ip link set eth0 mtu $M"], "ip link set eth0 mtu 1400", [[1, "M=1400"]]],
  [
    ["iptables -A INPUT \\", "-j DROP"],
    DELETE,
    [
      [1, ""],
      [2, ""],
    ],
  ],
  [
    [DROP, ACCEPT, "iptables -A OUTPUT -j ACCEPT"],
    `${DELETE}; ${DROP}`,
    [
      [1, ""],
      [2, `${ACCEPT}\n${DROP}`],
    ],
  ],
  [
    [ACCEPT, DROP],
    `${DELETE}; iptables -I INPUT -j DROP`,
    [
      [2, ""],
      [1, `${DROP}\n${ACCEPT}`],
    ],
  ],
  [[`${DROP}; ${ACCEPT}`], `${DELETE}; ${DROP}`, undefined],
  [[DROP], `${DELETE}; ${DROP}`, undefined],
  [[DROP], `${DELETE}; ${ACCEPT}`, undefined],
  [[DROP, ACCEPT], `${DELETE}; ${DROP}; ${ACCEPT}`, undefined],
])("the first edits of %j for `%s`", (lines, fix, expected) => {
  const { loaded, lab, found } = start(lines);
  const after = new Trial(loaded);
  after.run.live.shell("host", fix);
  expect(lineChanges(loaded, lab, after.lab, found)[0]?.map(({ line, text }) => [line, text])).toEqual(
    expected,
  );
});

test("a cause without a patch cites the definition of its wrong word", () => {
  const { loaded, lab, found } = start(["C=INPUT", "DEV=eth7", "iptables -A $C -i $DEV -j DROP"]);
  const [present, working] = ["eth7", "eth0"].map((name) => `-A INPUT -i ${name} -j DROP`);
  expect(withSourceLine(loaded, lab, { ...found, correction: { reason: "", present, working } }).line).toBe(
    2,
  );
});

test("a parameter has the line that turns it on", () => {
  const { loaded, lab } = start(
    ["all.rp_filter=0", "eth0.rp_filter=1"].map((one) => `sysctl -w net.ipv4.conf.${one}`),
  );
  const object = parameterObject(lab.machine("host").hostNs, "net.ipv4.conf.eth0.rp_filter");
  expect(withSourceLine(loaded, lab, fault("rp-filter", object, "", [])).line).toBe(2);
});

test.each([
  { netns: "gone" },
  { netns: "gone", kind: "parameter" },
  { key: "other" },
  { kind: "mtu", key: "eth7" },
] as const)("an absent object with %j has no line and no edit", (keys) => {
  const { loaded, lab, found } = start([DROP]);
  const absent = { ...found, object: { ...found.object, ...keys } };
  expect([withSourceLine(loaded, lab, absent), lineChanges(loaded, lab, lab, absent)]).toEqual([absent, []]);
});

test("a line with a key is not removed", () => {
  const { loaded, lab, found } = start([
    `PrivateKey=${Buffer.alloc(32, 72).toString("base64")} ${DROP} # wg`,
  ]);
  expect(lineChanges(loaded, lab, start(["true"]).lab, found)).toEqual([]);
});

test("an element of a set has its own line", () => {
  const { loaded, lab } = start(["ipset create s hash:ip", "ipset add s 10.0.0.1", "ipset add s 10.0.0.2"]);
  const { object, text } = setElements(lab.machine("host").hostNs, "s").find((one) =>
    one.text.includes("10.0.0.2"),
  )!;
  const correction = { reason: "", present: text, working: text.replace("0.2", "0.3") };
  expect(withSourceLine(loaded, lab, { ...fault("firewall", object, ""), correction }).line).toBe(3);
});

const LINKED = start([
  "ip link add br0 up type bridge; ip link add d0 up type dummy",
  "ip link set d0 master br0",
  "ip addr add 10.7.0.1/24 dev br0",
  "ip route add 10.8.0.0/24 dev br0",
]);

test.each([
  ["interface", "master", "ip link set d0 nomaster", 2],
  ["address", "10.7.0.1", "ip addr del 10.7.0.1/24 dev br0", 3],
  ["route", "10.8.0.0", "ip route del 10.8.0.0/24", 4],
] as const)(
  "the line of the %s with %s is cited only for a correction, or for `%s`",
  (kind, word, removal, line) => {
    const { loaded, lab } = LINKED;
    const { object, text } = settingsIn(lab, lab.machine("host").hostNs).find(
      (one) => one.object.kind === kind && one.text.includes(word),
    )!;
    const fixedBy = (...lines: string[]) =>
      fault("no-route", object, "", [remedy(step("route", "host", "", ...lines))]);
    const bare = fault("no-route", object, "");
    const corrected = { ...bare, correction: { reason: "", present: text, working: `${text} up` } };
    const faults = [corrected, fixedBy("true", removal), fixedBy("ip link set delta up"), bare];
    expect(faults.map((one) => withSourceLine(loaded, lab, one).line)).toEqual([
      line,
      line,
      undefined,
      undefined,
    ]);
  },
);
