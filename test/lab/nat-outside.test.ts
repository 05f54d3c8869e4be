/** Tests the note about a NAT gateway whose outside is probably its LAN. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const NOTE = "gw: the outside of its NAT is last, its last segment, which is private. For first,";

test.each([
  ["203.0.113", "10.1.0", "home", [`${NOTE} write nat: { like: home, outside: first }.`]],
  ["100.64.0", "10.1.0", "{ like: home }", [`${NOTE} add outside: first to nat.`]],
  ["203.0.113", "10.1.0", "{ like: home, outside: last }", []],
  ["10.1.0", "203.0.113", "home", []],
  ["192.168.0", "10.1.0", "home", []],
  ["192.168.0", "100.64.0", "home", []],
  ["203.0.113", "100.64.0", "{ like: home }", [`${NOTE} add outside: first to nat.`]],
])("%s.1 before %s.1 with nat: %s", (first, last, nat, notes) => {
  const source = `---
segments: { first: { subnet: ${first}.0/24 }, last: { subnet: ${last}.0/24 } }
machines: { gw: { first: ${first}.1, last: ${last}.1, nat: ${nat} } }
---
`;
  expect(createLab({ source }).notes).toEqual(notes);
});

test("with three segments, the note names the last one that is more public", () => {
  const source = `---
segments: { wan: { subnet: 192.0.2.0/24 }, first: { subnet: 203.0.113.0/24 }, last: { subnet: 10.1.0.0/24 } }
machines: { gw: { wan: 192.0.2.1, first: 203.0.113.1, last: 10.1.0.1, nat: { like: home } } }
---
`;
  expect(createLab({ source }).notes).toEqual([`${NOTE} add outside: first to nat.`]);
});
