/** Tests the order and widths of the columns in Wireshark's profile. */
import { expect, test } from "vitest";
import { profileFiles } from "../../src/cli/wireshark/profile.ts";

const PLACE = "Machine/namespace/interface";
const OUTER = "Outer source 39, Outer destination 39";

test.each([
  ["connections", true, true],
  ["connections", false, false],
  ["path", true, false],
  ["plain", true, false],
] as const)("a %s capture with HTTPS %s reassembles after a loss: %s", (kind, mayHaveHttps, expected) => {
  const { preferences } = profileFiles({
    kind,
    interfaceNames: [],
    mayHaveHttps,
    espKeys: "",
    tunnelPorts: [],
  });
  expect(preferences.includes("tcp.reassemble_out_of_order: TRUE")).toBe(expected);
});

test.each([
  [
    "merged",
    "a".repeat(40),
    `Packet 6, ${PLACE} 32, Source 20, Destination 20, Info 32, Decision 64, Protocol 8, Length 6, ${OUTER}`,
  ],
  [
    "connections",
    "a",
    `Packet 6, Source 17, Destination 17, Protocol 8, Info 50, Decision 64, Length 6, ${PLACE} 27`,
  ],
  ["plain", "a", `Source 39, Destination 39, Protocol 8, Length 6, Info 120, ${OUTER}`],
] as const)("a %s capture of the machine %s", (kind, machine, expected) => {
  const { preferences, recent } = profileFiles({
    kind,
    interfaceNames: [`${machine}/host/eth0`],
    mayHaveHttps: false,
    espKeys: "",
    tunnelPorts: [],
  });
  const characters = recent.match(/(?<=", )\d+/g)!.map((pixels) => (Number(pixels) - 10) / 7);
  for (const column of ['"Protocol", "%p"', '"Length", "%L"', '"Info", "%i"'])
    expect(preferences).toContain(column);
  expect(preferences.includes(":frame.interface_name:")).toBe(kind !== "plain");
  const titles = preferences.match(/[^"]+(?=", "%)/g)!;
  expect(titles.map((title, i) => `${title} ${characters[i]}`).join(", ")).toBe(
    `No. 9, Time 11, ${expected}`,
  );
});
