/** The cause for one pair of real nodes. */
import { expect, test } from "vitest";
import { lostNodeAdvice, rootOf } from "../../../src/check/observed/inference.ts";

const LOG = "read the log of the daemon on a.";
const THERE = {
  from: "a",
  to: "b",
  advertised: 0x0a000002,
  seen: undefined,
  silentHop: undefined,
  control: "none",
  isReached: false,
} as const;

test.each([
  [{}, {}, /^$/],
  [{ seen: 0x0a000009 }, {}, /^b advertises 10.0.0.2, .* to 10.0.0.9$/],
  [{ seen: 0x0a000009, isReached: true }, {}, /^$/],
  [{ seen: 0x0a000009, advertised: null }, {}, /^$/],
  [{ silentHop: 0x0a000001 }, {}, /^a gets no ARP reply from 10.0.0.1/],
  [{ silentHop: 0x0a000001, isReached: true }, {}, /^$/],
  [{ seen: 0x0a000009 }, { silentHop: 0x0a000001 }, /^b gets no ARP reply/],
])("%j there and %j back", (there, back, message) => {
  expect(
    rootOf([
      { ...THERE, ...there },
      { ...THERE, from: "b", to: "a", ...back },
    ])?.cause.message ?? "",
  ).toMatch(message);
});

test.each([
  [
    "all",
    true,
    `${LOG} Its real handshakes with b work, so look at its certificate, its clock, and the MTU of that path.`,
  ],
  ["some", true, "repair the path from a to b, on which real handshakes fail."],
  ["unprobed", true, LOG],
  [
    "unprobed",
    false,
    `${LOG} To test its path to b, collect the dumps of all nodes with \`meshwire collect --probe\`.`,
  ],
] as const)("a lost node with %s handshakes (probed: %s)", (control, hasProbed, advice) => {
  expect(lostNodeAdvice({ ...THERE, control }, hasProbed)).toBe(advice);
});

test.each([
  [
    { silentHop: 0x0a000001 },
    { machine: "a", kind: "neighbour", key: "10.0.0.1" },
    "check the route to that next hop on a, and the link, switch and VLAN between them.",
  ],
  [
    { seen: 0x0a000009 },
    { machine: "b", kind: "node-address" },
    "let b advertise an address that is forwarded to it, or run the cluster in a VPN.",
  ],
])("the object and the advice for %j", (evidence, object, advice) => {
  expect(rootOf([{ ...THERE, ...evidence }])).toMatchObject({ cause: { object }, advice });
});
