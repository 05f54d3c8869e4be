/** The main test of the path check. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { chain, MASQUERADE, SERVER, timeout } from "./labs.ts";

const ENDS = { from: "app", to: `${SERVER}:80` };

test("finds each limit behind two NATs, where the shortest timeout holds for one speaker only", () => {
  const commands = [`r1$ ${MASQUERADE}`, `r1$ ${timeout("tcp_timeout_established", 100)}`];
  const lab = createLab({ source: chain(commands, "nat: gcp-nat") });
  const result = lab.check({ ...ENDS, minIdle: "99s", minConnections: 65, minRate: 0.5, keepsAddress: true });
  expect(result.path).toMatchObject({
    clientAddress: { kept: false, seen: ["10.3.0.1"], changedBy: ["r1", "r2"] },
    largeTransfer: { request: true, response: true },
    idle: {
      clientFirst: { seconds: 1200, machine: "r2", symptom: "silence" },
      serverFirst: { seconds: 100, machine: "r1", symptom: "reset" },
    },
    halfClosed: { seconds: 60, machine: "r1" },
    connections: { count: 64, machine: "r2", measured: true },
    rate: { perSecond: 0.533, machine: "r2", measured: true },
    stateLoss: [
      { machine: "r1", clientFirst: true, serverFirst: false },
      { machine: "r2", clientFirst: false, serverFirst: false },
    ],
  });
  expect(result.assertions.map(({ holds }) => holds)).toEqual([false, true, false, true]);
  expect(result.verdict).toBe("false");
  expect(result.assumed).toContainEqual({ machine: "r2", preset: "gcp-nat", key: "expired", value: "drop" });
  expect(lab.shell("app", `nc -z ${SERVER} 80`).status).toBe(0);
});

test.each([
  ["no-listener", [], `${SERVER}:81`],
  ["no-listener", [], `${SERVER}:81/udp`],
  ["no-route", ["app$ ip route del default"], ENDS.to],
  ["loss", ["lab$ set c loss=100%"], ENDS.to],
])("a path that fails has the cause %s and no limits", (code, commands, to) => {
  const result = createLab({ source: chain(commands) }).check({ from: "app", to });
  expect(result).toMatchObject({ verdict: "false", path: null });
  expect(result.causes[0].code).toBe(code);
});

test.each([
  [{ minIdle: "8d" }, "expected a duration up to 7d"],
  [{ minConnections: 1.5 }, "expected an integer"],
  [{ minIdle: "soon" }, "expected a duration up to 7d"],
  [{ minRate: 1_000_001 }, "expected a number above 0, up to 1000000"],
  [{ minRate: 0 }, "expected a number above 0"],
  [{ minIdel: "1s" }, "minIdel"],
  [{ from: "nobody" }, "unknown machine nobody"],
  [{ to: SERVER }, "expected ADDRESS:PORT"],
])("rejects %o", (options, message) => {
  expect(() => createLab({ source: chain([]) }).check({ ...ENDS, ...options })).toThrow(message);
});
