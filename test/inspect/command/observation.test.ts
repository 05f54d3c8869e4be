/** What an observation reports about a command and its connections. */
import { describe, expect, test } from "vitest";
import { callerOf } from "../../../src/inspect/command/command-caller.ts";
import { type EndedCommand, Observation } from "../../../src/inspect/command/observation.ts";
import {
  clientsOf,
  hidesFailure,
  isMistyped,
  sendsDatagrams,
} from "../../../src/inspect/diagnosis/command-line.ts";
import type { Trail } from "../../../src/inspect/failure/trail.ts";
import { startLab } from "../../check/labs.ts";
import { diagnosed, PAIR, serve } from "../cause-table.ts";

function observed(text: string, fields: Partial<EndedCommand> = {}, ...lines: string[]) {
  const live = startLab(PAIR, serve("b"), "a$ echo nameserver 10.1.0.20 >/etc/resolv.conf", ...lines);
  const observation = new Observation(live.lab);
  const diagnosis = observation.diagnose({ machine: "a", text, result: live.shell("a", text), ...fields });
  return { live, observation, ...diagnosis };
}

const targetsOf = (trails: Trail[]): string[] => [
  ...new Set(trails.map(({ connection }) => connection.target)),
];

test("unexpected output lets the packets decide", () => {
  const counts = [false, true].map(
    (isUnexpected) => observed("nc -z b 81; curl b", { isUnexpected }).faults.length,
  );
  expect(counts).toEqual([0, 1]);
});

test("a capture that has stopped gives a partial diagnosis", () => {
  const { observation, command, depth, doubts } = observed("curl b");
  observation.stop();
  expect([depth, doubts, observation.diagnose(command).depth]).toEqual(["complete", [], "partial"]);
});

test("a connection has a fault if it failed, or if its loss is final", () => {
  const { observation } = observed(
    "curl b:81; curl b; ping -c 2 b",
    {},
    "b$ iptables -A INPUT -p icmp -m limit --limit 1/hour --limit-burst 1 -j DROP",
  );
  const codes = (isFinal?: boolean) =>
    [":80", ":81", ":82", ""].map(
      (port) =>
        observation.connectionFault(({ target }) => target === `10.1.0.20${port}`, isFinal)?.code ?? null,
    );
  expect(codes()).toEqual([null, "no-listener", null, null]);
  expect(codes(true)).toEqual([null, "no-listener", null, "firewall"]);
});

test.each([
  ["curl db.example; curl b", "10.1.0.20:80"],
  ["curl db.example", "10.1.0.20:53"],
])("the trails of `%s` lead to %s", (text, target) => {
  const { live, observation, command } = observed(text);
  live.shell("b", "curl a; curl a:7946");
  expect(targetsOf(observation.ownTrails(command)())).toEqual([target]);
  expect(observation.ownTrails({ ...command, machine: "lab" })()).toEqual([]);
  expect(targetsOf(observation.trailsFrom("b"))).toEqual(["10.1.0.10:80"]);
  expect(targetsOf(observation.trailsFrom())).toEqual(expect.arrayContaining([target, "10.1.0.10:80"]));
});

test.each([
  [
    "curl b; curl -s db.example",
    { host: "db.example", unresolved: undefined, isUnresolved: true, hasFailed: true },
  ],
  ["ping db.example", { unresolved: "db.example", isUnresolved: false }],
  ["nc db.example 80", { unresolved: "db.example" }],
  ["curl http://b:81/x; true", { host: "b", isUnresolved: false, hasFailed: false, hasNoPort: true }],
  ["true", { host: "", hasNoPort: false }],
])("the client of `%s` knows %j", (text, expected) => {
  const { live, command } = observed(text);
  expect(callerOf(live.lab, command)).toMatchObject(expected);
});

describe("a command line", () => {
  const live = startLab(PAIR, serve("b"));
  test.each([
    ["curl b | cat", false],
    ["nc -z b 80; true", false],
    ["wget -qO- b | cat", false],
    ["nc -w 1 b 80 </dev/null; true", true],
    ["curl b:81 || true", true],
    ["curl b:81 || curl b; true", false],
    ["curl b:81; curl b; true", true],
    ["curl b; nc -uz b 99", true],
    ["nc -uz b 99; curl b", false],
  ])("`%s` may hide a failure: %s", (text, expected) => {
    expect(hidesFailure(text, clientsOf(live.shell("a", text)))).toBe(expected);
  });
  test.each([
    ["crul b", true],
    ["curl --nonsense b", true],
    ["curl b:81", false],
    ["ping db.example", false],
  ])("`%s` is mistyped: %s", (text, expected) => {
    expect(isMistyped(live.shell("a", text))).toBe(expected);
  });
});

test.each([
  ["ncat --udp b", true],
  ["netcat -vu b", true],
  ["socat - UDP:b:9", true],
  ["socat - TCP:udp:9", false],
  ["curl -u udp", false],
])("`%s` sends datagrams: %s", (line, expected) => {
  const [name, ...args] = line.split(" ");
  expect(sendsDatagrams({ name, args })).toBe(expected);
});

test("a job that is not modelled leaves only a closed port undecided", () => {
  const { live, observation, command } = observed("curl b:81");
  live.lab.notes.omit({ what: "app.jar", effect: "any", mayBeServer: true });
  expect(observation.diagnose(command).doubts).toEqual([
    {
      kind: "not-modelled",
      what: "nothing listens, but a background job that is not modelled (app.jar) may be the server",
      remedy: "replace or remove that job",
    },
  ]);
  expect(diagnosed(live, "a$ ping -c 1 10.1.0.77")[0].code).toBe("no-neighbour");
});
