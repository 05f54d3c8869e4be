/** Well-formed nftables files whose parts do not fit together. Damaging the text of a file rarely produces these. */
import { expect, test } from "vitest";
import { requires } from "../../support/requires.ts";
import { openPorts, realListings } from "./real-loaders.ts";

const fileOf = (options: string, rule: string) => ({
  name: "rules.nft",
  text: `table ip t {
    set s { type ipv4_addr; ${options}; }
    chain input { type filter hook input priority 0; policy drop; tcp dport 22 accept; }
    chain unused { ${rule}; }
  }\n`,
});
const TIMED = "elements = { 192.0.2.1 timeout 1m }";

test.each([
  ["flags constant, timeout", "", false],
  [TIMED, "", false],
  [`${TIMED}; flags timeout`, "", true],
  ["flags interval", "add @s { ip saddr }", false],
  ["flags dynamic", "add @s { ip saddr timeout 1m }", false],
  ["", "tcp dport vmap { 81 : drop, 81 : accept }", false],
  ["", "tcp dport vmap { 81 : drop, 81 : drop }", true],
  ["", `drop comment "${"é".repeat(64)}"`, true],
  ["", `drop comment "${"é".repeat(65)}"`, false],
])("the set `%s` with the rule `%s` passes: %s", (options, rule, passes) => {
  expect(openPorts(fileOf(options, rule))).toBe(passes ? "22/tcp" : null);
});

const FLAGS = ["constant", "interval", "dynamic", "timeout", "interval, timeout", "interval, dynamic"];
const OPTIONS = ["", "timeout 1m", "gc-interval 1m", ...FLAGS.map((flags) => `flags ${flags}`)];
const RULES = [
  "ip saddr @s drop",
  "add @s { ip saddr }",
  "delete @s { ip saddr }",
  "update @s { ip saddr timeout 1m limit rate 1/second }",
  "add @s { ip saddr ct count 3 }",
];

test("a set passes if and only if nft loads it", { ...requires("netns", "nft"), timeout: 120_000 }, () => {
  const files = OPTIONS.flatMap((options) => [
    fileOf(`${options}; ${TIMED}`, ""),
    fileOf(`${TIMED}; ${options}`, ""),
    ...RULES.map((rule) => fileOf(options, rule)),
  ]);
  files.push(fileOf("", "meter m { ip saddr timeout 1m ct count 3 }"));
  files.push(fileOf("", "ip saddr vmap { 192.0.2.1 timeout 1m : drop }"));
  files.push(fileOf("", `drop comment "${"é".repeat(64)}"`));
  const listings = realListings(files);
  expect(files.filter((file, i) => (listings[i] === null) !== (openPorts(file) === null))).toEqual([]);
});
