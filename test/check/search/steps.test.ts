/** The order and the limits of the search's experiments, in a testbed whose outcomes a table dictates. */

import { expect, test, vi } from "vitest";
import type { Exchange } from "../../../src/check/exchange/exchange.ts";
import type { Loss } from "../../../src/check/exchange/loss.ts";
import type { Testbed } from "../../../src/check/exchange/testbed.ts";
import { type Edit, edit, type Rank } from "../../../src/check/search/edit.ts";
import { isRefused } from "../../../src/check/search/request.ts";
import { everyRule } from "../../../src/check/search/rules.ts";
import { CauseSearch, type SearchOptions } from "../../../src/check/search/search.ts";
import { type Fault, fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import type { Step } from "../../../src/inspect/fix/remedy.ts";
import { hostOf, ip, ROUTED, startLab, stepsFrom } from "../labs.ts";

const nft =
  "add table ip t; add chain ip t c; add rule ip t c tcp dport 1 drop; add rule ip t c tcp dport 2 drop; add rule ip t c meta mark set 1";
const { lab } = startLab(
  ROUTED,
  `r2$ nft '${nft}'`,
  "r2$ iptables -A INPUT -p udp -j DROP; iptables -A INPUT -p icmp -j DROP",
  "r2$ ip route add blackhole 10.7.0.0/16; ip route add blackhole 10.2.0.8/30",
);
const [UDP_RULE, , NFT_RULE] = everyRule(hostOf(lab, "r2"));

const EXCHANGE: Exchange = {
  from: hostOf(lab, "app"),
  protocol: "tcp",
  address: ip("10.2.0.10"),
  port: 80,
  servers: [],
};
const suspicion = (code: Fault["code"], name: string, keys: Partial<Fault> = {}): Fault => ({
  ...fault(code, objectAt("db", "node", name), name, [{ steps: stepsFrom("route", `db$ ${name}`) }]),
  ...keys,
});

/** An exchange meets its obstacles in order. The command with the name of one removes it, and so does `all`. */
class ScriptedSearch extends CauseSearch<Exchange> {
  private readonly obstacles: readonly Fault[];
  private readonly loss: Partial<Loss>;

  constructor(
    obstacles: readonly Fault[],
    options: Partial<SearchOptions<Exchange>>,
    loss: Partial<Loss> = {},
  ) {
    const testbed = {
      lab,
      trials: 0,
      reset: () => ++testbed.trials > 0,
      failing(exchanges: Exchange[], steps: Step[]) {
        if (exchanges.length > 0) testbed.trials++;
        return ScriptedSearch.left(obstacles, steps).length > 0 ? exchanges : [];
      },
    };
    super(testbed as unknown as Testbed, { working: [], isProbe: false, maxTrials: 1000, ...options });
    this.obstacles = obstacles;
    this.loss = loss;
  }

  private static left(obstacles: readonly Fault[], steps: readonly Step[]): Fault[] {
    return obstacles.filter(({ message }) => !steps.some(({ line }) => line === message || line === "all"));
  }

  override observe(exchanges: readonly Exchange[], steps: readonly Step[]): Loss[] {
    const [first] = ScriptedSearch.left(this.obstacles, steps);
    const loss = {
      suspicion: first,
      place: { machine: "db" },
      machines: [],
      request: [],
      addresses: [],
      matched: new Set(),
      ...this.loss,
    };
    return first === undefined ? [] : exchanges.map((exchange) => ({ ...loss, exchange }) as Loss);
  }

  /** Returns the commands of each cure. */
  result(exchanges = [EXCHANGE]): string[][] {
    this.run(this.observe(exchanges, []));
    return this.cures.map(({ edits }) => edits.map(({ steps }) => steps[0].line));
  }
}

const isSuggested = (one: Edit) => one.isSuggested === true;
const chain = (names: string) => [...names].map((name) => suspicion("no-route", name));

test.each<[string, Fault[], string[][]]>([
  ["one obstacle", chain("a"), [["a"]]],
  ["five that hide each other", chain("abcde"), [[..."abcde"]]],
  ["six", chain("abcdef"), []],
  ["a fault of the design", [suspicion("nat-no-mapping", "a")], []],
  ["such a fault in the cluster's state", [suspicion("mtu", "a", { isFromCluster: true })], [["a"]]],
  ["such a drop in the cluster", [suspicion("mtu", "a", { isFromCluster: true, drop: "80/tcp" })], []],
  [
    "a remedy for a daemon",
    [suspicion("no-route", "a", { remedies: [{ steps: stepsFrom("daemon", "db$ a") }] })],
    [],
  ],
])("the diagnosis's own remedies, for %s", (_, obstacles, expected) => {
  expect(new ScriptedSearch(obstacles, { counts: isSuggested }).result()).toEqual(expected);
});

test("no experiment follows a loss at an object that is not modelled", () => {
  const search = new ScriptedSearch(chain("a"), {}, { cause: "NOT_MODELLED" });
  expect([search.result(), search.testbed.trials]).toEqual([[], 0]);
});

/** Gives `db` these edits, in place of those of the listers. Each is `NAME RANK`. */
function withEdits(obstacles: Fault[], edits: string[], options: Partial<SearchOptions<Exchange>> = {}) {
  const search = new ScriptedSearch(obstacles, options);
  const own = edits
    .map((one) => one.split(" "))
    .map(([name, rank]) =>
      edit(objectAt("db", "route", name), "no-route", rank as Rank, name, stepsFrom("route", `db$ ${name}`)),
    );
  return Object.assign(search, {
    editsOn: (machine: string) => (machine === "db" ? own : []),
  }) as ScriptedSearch;
}

/** These suggest no remedy. */
const silent = (names: string, code: Fault["code"] = "unknown") =>
  [...names].map((name) => suspicion(code, name, { remedies: [] }));
const useless = (count: number) => Array.from({ length: count }, (_, i) => `x${i} plausible`);

test.each<[string, Fault[], string[], string[][]]>([
  ["the likeliest rank wins", silent("a"), ["a ordinary", "x plausible", "all unusual"], [["all"]]],
  ["an ordinary object comes last", silent("a"), ["all ordinary", "a plausible"], [["a"]]],
  ["and only alone", silent("ab"), ["a unusual", "b ordinary"], []],
  ["but it counts", silent("a"), ["x unusual", "a ordinary"], [["a"]]],
  [
    "the needless edits are removed",
    silent("ab"),
    ["x unusual", "a unusual", "y unusual", "b intended"],
    [["a", "b"]],
  ],
  ["24 edits of a rank are tried", silent("a"), [...useless(23), "a plausible"], [["a"]]],
  ["and no more", silent("a"), [...useless(24), "a plausible"], []],
  ["an unusual object may explain a wrong address", silent("a", "node-address"), ["a unusual"], [["a"]]],
  ["an intended one may explain an overlap", silent("a", "subnet-overlap"), ["a intended"], [["a"]]],
  ["a plausible one explains no address", silent("a", "node-address"), ["a plausible"], []],
  ["nor an overlap", silent("a", "subnet-overlap"), ["a plausible"], []],
])("among the objects, %s", (_, obstacles, edits, expected) => {
  expect(withEdits(obstacles, edits).result()).toEqual(expected);
});

test("a remedy that only an experiment has revealed is no cause on its own", () => {
  const obstacles = [
    ...silent("a"),
    suspicion("no-route", "b", { remedies: [{ steps: stepsFrom("route", "db$ all") }] }),
  ];
  expect(withEdits(obstacles, ["a unusual"]).result()).toEqual([]);
});

test("each useless edit costs one trial, up to the limit", () => {
  const trials = (maxTrials: number) => {
    const search = withEdits(silent("a"), useless(5), { maxTrials });
    search.result([EXCHANGE, { ...EXCHANGE }]);
    return search.testbed.trials;
  };
  expect([trials(100), trials(3)]).toEqual([5, 3]);
});

test("a failed search stands only for the exchanges of its class", () => {
  const search = withEdits(silent("a"), useless(1), { classOf: ({ port }) => `${port}` });
  search.result([80, 80, 81].map((port) => ({ ...EXCHANGE, port })));
  expect(search.testbed.trials).toBe(2);
});

test.each<[string, Partial<Loss>, string[]]>([
  ["no rule", {}, ["dport 1", "dport 2", "mark set"]],
  [
    "a rule of iptables",
    { matched: new Set([UDP_RULE.origin.rule!]), rule: UDP_RULE },
    ["-p udp", "mark set"],
  ],
  ["a rule of nftables", { rule: NFT_RULE }, ["dport 1", "mark set"]],
])("after a drop by %s, only the rules and routes that the packets may have met are candidates", (_, loss, rules) => {
  const offered: string[] = [];
  const counts = ({ fault: { machine, message }, rule }: Edit) => {
    if (machine === "r2" && (rule || /blackhole \S+$/.test(message))) offered.push(message);
    return false;
  };
  new ScriptedSearch(silent("a"), { counts }, loss).result();
  expect(offered).toEqual([...rules, "10.2.0.8/30"].map((part) => expect.stringContaining(part)));
});

test("a refused correction is known by its machine and its line", () => {
  const correction = (machine: string, working: string) => ({ machine, correction: { working } }) as Fault;
  const refused = [correction("a", "x"), correction("b", "y")];
  expect(
    [correction("a", "x"), correction("a", "y")].map((one) => isRefused({ fault: one } as Edit, refused)),
  ).toEqual([true, false]);
});

test("an exchange that fails only among the others needs no cure", () => {
  const losses = new ScriptedSearch(chain("a"), {}).observe([EXCHANGE], []);
  const search = new ScriptedSearch([], {});
  expect([search.run(losses), search.cures]).toEqual([[], []]);
});

test.each([
  ["db", [["a"]]],
  ["elsewhere", []],
])("a difference from the intended state on %s gives %j", (machine, expected) => {
  expect(
    withEdits(silent("a"), [], { differences: [suspicion("no-route", "a", { machine })] }).result(),
  ).toEqual(expected);
});

test.each<[string, string, string[], [string, Rank, number][], string[][]]>([
  [
    "a useless object's correction leads on to the next",
    "ab",
    [],
    [
      ["a", "unusual", 1],
      ["b", "plausible", 3],
    ],
    [["a", "b"]],
  ],
  [
    "a doubtful one does not",
    "ab",
    [],
    [
      ["a", "plausible", 3],
      ["b", "plausible", 3],
    ],
    [],
  ],
  ["after a removal, a certain correction counts", "ab", ["a unusual"], [["b", "unusual", 3]], [["a", "b"]]],
  ["a doubted one does not", "ab", ["a unusual"], [["b", "plausible", 3]], []],
])("%s", (_, names, edits, corrections, expected) => {
  const own = corrections.map(
    ([name, rank, cost]): Edit => ({
      fault: suspicion("no-route", name, { correction: { reason: "", present: "", working: name } }),
      steps: stepsFrom("route", `db$ ${name}`),
      rank,
      cost,
    }),
  );
  const search = withEdits(silent(names), edits);
  Object.assign(search, { correctionsFor: () => own });
  expect(search.result()).toEqual(expected);
});

test.each([
  [1, 2],
  [100, 3],
])("with a limit of %i trials, a correction that does not cure leads to %i traces", (maxTrials, count) => {
  const search = withEdits(silent("a"), [], { maxTrials });
  const correction = { fault: silent("x")[0], steps: stepsFrom("route", "db$ x"), cost: 1 };
  Object.assign(search, { correctionsFor: () => [correction] });
  const observe = vi.spyOn(search, "observe");
  search.result();
  expect(observe).toHaveBeenCalledTimes(count);
});
