/** The text of `check --to`. It starts with the assertions that fail, and advises only on those. */
import { expect, test } from "vitest";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { RANK } from "../../../src/lab/samples.ts";
import { formatDoubts, skipped } from "../../../src/lab/verdict.ts";
import {
  connectionCaption,
  datagramCaption,
  lookupCaption,
  silenceCaption,
  stateLossCaption,
  transferCaption,
} from "../../../src/questions/path/captions.ts";
import { PATH_CHECK, type PathResult } from "../../../src/questions/path/check-path.ts";
import { conclusionText, headlineText, limitsText, pathColumn } from "../../../src/questions/path/text.ts";
import type { PathLimits } from "../../../src/questions/path/types.ts";
import type { Answer } from "../../../src/questions/question.ts";
import { CONDITIONS } from "../load/runs.ts";
import { printed } from "../printed.ts";

type Result = Answer<PathResult>;

const FAULT = fault("mtu", objectAt("gw", "unknown"), "");
const ASSUMED = ["tcp", "rest"].map((key) => ({ machine: "gw", preset: "home", key, value: "9s" }));
const GATEWAY = {
  machine: "gw",
  netns: "host",
  setting: "`tcp` of home",
  assumed: [],
  symptom: "reset",
} as const;
const PORTS = {
  ...GATEWAY,
  machine: "app",
  setting: "net.ipv4.ip_local_port_range",
  symptom: "error",
  measured: false,
} as const;
const FREE = {
  backends: ["db:80"],
  clientAddress: { kept: true, seen: ["10.0.0.1"], changedBy: [] },
  largeTransfer: { request: true, response: true, fragmentedBy: [] },
  idle: { clientFirst: null, serverFirst: null, examinedSeconds: 9000 },
  halfClosed: null,
  connections: { ...PORTS, count: 28_232 },
  rate: { ...PORTS, perSecond: 470 },
  stateLoss: [],
  undecided: [],
} satisfies PathLimits;

const resultOf = (path: Partial<PathLimits>, fields: Partial<Result> = {}): Result => ({
  version: 1,
  ok: true,
  verdict: "true",
  doubts: [],
  notes: [],
  from: "app",
  to: "db:80/tcp",
  path: { ...FREE, ...path },
  faults: [],
  assertions: [],
  endsAtProxy: false,
  assumed: [],
  conditions: CONDITIONS,
  dependencies: null,
  warnings: [],
  ...fields,
});
const failing = (...names: string[]) => ({ assertions: names.map((name) => ({ name, holds: false })) });
const ALL_FAIL = failing("--keeps-address", "--min-idle 3600s", "--min-connections 99", "--min-rate 5");
const textOf = (result: Result): string =>
  headlineText(result) + limitsText(result) + conclusionText(result, true) + formatDoubts(result.doubts);

const LIMITED: Partial<PathLimits> = {
  backends: ["a:80", "b:80"],
  clientAddress: { kept: false, seen: ["10.0.0.2"], changedBy: ["gw"] },
  idle: {
    ...FREE.idle,
    clientFirst: { ...GATEWAY, seconds: 1200, assumed: [ASSUMED[0]] },
    serverFirst: { ...GATEWAY, seconds: 90, timeoutSeconds: 70 },
    keepaliveSeconds: 600,
  },
  halfClosed: { ...GATEWAY, machine: "", setting: "cause unknown", seconds: 60 },
  connections: { ...GATEWAY, count: 64, measured: true },
  rate: { ...GATEWAY, perSecond: 0.0556, measured: false, assumed: ASSUMED },
  stateLoss: [0, 1, 2, 3].map((i) => ({
    machine: `r${i}`,
    netns: ["gw"].at(i),
    clientFirst: i > 1,
    serverFirst: i % 2 === 1,
  })),
};

test.each([
  ["a free path", "works, to db:80.", resultOf({}, { assertions: [{ name: "--min-rate 5", holds: true }] })],
  ["a limited path", "fails 4 assertions.", resultOf(LIMITED, { ...ALL_FAIL, assumed: ASSUMED })],
  [
    "UDP with a fault",
    "fails in part.",
    resultOf(
      { idle: { ...FREE.idle, stream: null }, connections: null, rate: null, undecided: ["stateLoss"] },
      {
        to: "db:53/udp",
        faults: [FAULT],
        endsAtProxy: true,
        warnings: ["a proxy"],
        doubts: [skipped("it ended", "retry")],
        assertions: [
          { name: "--keeps-address", holds: true },
          { name: "--min-rate 5", holds: null },
          ...failing("--min-idle 9s", "--min-connections 9").assertions,
        ],
      },
    ),
  ],
  ["a dead path", "db:80/tcp fails.", resultOf({}, { path: null, verdict: "false" })],
  ["an undecided path", "gets no response in the lab.", resultOf({}, { path: null, verdict: "undecided" })],
])("%s", (_, statement, result) => {
  const { heading, cells, details } = pathColumn(result, "Causes\n");
  expect(textOf(result)).toContain(statement);
  expect(textOf(result)).toMatchSnapshot("text");
  expect([...heading, ...[...cells].map((cell) => cell.join(": ")), ...details].join("\n")).toMatchSnapshot(
    "column",
  );
});

const SIZES = { datagramBytes: { request: 1472, response: 972 }, fragmentedBy: ["gw"] };

test.each([
  [{ fragmentedBy: ["gw"] }, "fragmented", "pass in both directions; fragmented by gw"],
  [{ request: false }, "stall", "requests stall, responses pass"],
  [{ response: false }, "stall", "responses stall, requests pass"],
  [{ request: false, response: false }, "stall", "stall in both directions"],
  [SIZES, "972 bytes", "datagrams up to 1,472 bytes, replies up to 972; fragmented by gw"],
  [
    { ...SIZES, lostAt: PORTS },
    "972 bytes",
    "datagrams up to 1,472 bytes, replies up to 972; the next size is lost at app (ip_local_port_range)",
  ],
])("the transfers %j are `%s`", (fields, brief, text) => {
  const { cells, details } = pathColumn(
    resultOf({ largeTransfer: { ...FREE.largeTransfer, ...fields } }),
    "",
  );
  expect([cells.get("Large transfers"), details[1].replace(/\s+/g, " ")]).toEqual([
    brief,
    `Large transfers ${text}`,
  ]);
});

test.each([
  [{}, null],
  [failing("--min-idle 3600s"), ["Send keepalives"]],
  [failing("--min-rate 5"), ["The limit is", "reuse connections"]],
  [{ ...failing("--min-rate 5"), faults: [FAULT] }, ["reuse connections"]],
  [failing("--keeps-address"), ["avoid SNAT"]],
])("the advice for %j is %j", (fields, expected) => {
  expect(
    textOf(resultOf(LIMITED, fields)).match(/The limit is|Send keepalives|reuse connections|avoid SNAT/g),
  ).toEqual(expected);
});

const FIGURES = ["ip_local_port_range", "ip_local_port_range", "TIME-WAIT"];

test.each([
  [{}, { from: "another" }, FIGURES],
  [{}, { from: "another", to: "db:53/udp" }, FIGURES.slice(0, 2)],
  [{}, failing("--min-rate 500"), FIGURES],
  [{}, failing("--keeps-address", "--min-connections 30000"), FIGURES],
  [{}, failing("--keeps-address"), ["sets no limit", "sets no limit"]],
  [{ connections: { ...FREE.connections, measured: true } }, {}, FIGURES],
  [{ rate: { ...FREE.rate, setting: "nf_conntrack_max" } }, {}, ["sets no limit"]],
])("the client's own port range is shown only if something has reached it: %#", (path, fields, phrases) => {
  expect(textOf(resultOf(path, fields)).match(/sets no limit|ip_local_port_range|TIME-WAIT/g)).toEqual(
    phrases,
  );
});

test.each([
  ["the failing lookup of the name", lookupCaption({ targets: [], fault: FAULT }), RANK.failure],
  ["a connection that fails", connectionCaption(true), RANK.failure],
  ["the first connection", connectionCaption(false), RANK.main],
  ["a transfer that stalls", transferCaption(true), RANK.failure],
  ["a transfer that passes", transferCaption(false), RANK.routine],
  ["a connection that is dead after 98 s of silence", silenceCaption(98, false), RANK.limit + 0.01],
  ["a lost datagram of 100 bytes", datagramCaption(100), RANK.weakness + 0.01],
  ["a connection that is dead after gw has lost its state", stateLossCaption("gw"), RANK.weakness],
])("a sample has the caption `%s`", (text, caption, rank) => {
  expect(caption).toEqual({ text, rank });
});

test.each([
  ["net.ipv4.tcp_fin_timeout", "tcp_fin_timeout"],
  ["net.netfilter.nf_conntrack_max", "nf_conntrack_max"],
  ["IPVS, net.ipv4.vs.conn_reuse_mode", "IPVS, net.ipv4.vs.conn_reuse_mode"],
])("the setting `%s` appears as `%s`", (setting, shown) => {
  const text = limitsText(resultOf({ connections: { ...FREE.connections, setting } }));
  expect(text.replace(/\s+/g, " ")).toContain(`app (${shown}`);
});

test("UDP gets no advice on SO_KEEPALIVE, and a limit of one second half of it", () => {
  const idle = { ...FREE.idle, serverFirst: { ...GATEWAY, seconds: 1 } };
  const text = textOf(resultOf({ idle, rate: null }, failing("--min-idle 5s", "--min-rate 5")));
  expect(text).toContain("Send keepalives at least every 0.5 s.\n");
  expect(text).toContain("Assertion --min-rate 5 fails.\n");
});

test.each([
  [true, "harmless", {}],
  [true, "stalls 27 s", { stallSeconds: 27 }],
  [false, "breaks", { stallSeconds: 27 }],
])(
  "a column has its faults, and a loss of state that the server survives (%s) as %s",
  (serverFirst, brief, stall) => {
    const result = resultOf(
      { stateLoss: [{ machine: "gw", clientFirst: true, serverFirst, ...stall }] },
      { faults: [{ ...FAULT, message: "Too large" }] },
    );
    const text = printed((output) => {
      const { cells, details } = PATH_CHECK.column!(result, output)!;
      expect(cells.get("Loss of state")).toBe(brief);
      expect(details.at(-1)).toContain("Too large");
    });
    expect(text).toBe("");
  },
);
