/**
 * Compares the nft command with nft 1.0.6 on Linux 6.1: rule listings, error messages, whole rulesets and
 * packet handling.
 */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

const LAB_FILE = `---
seed: 1
segments:
  lan: { subnet: 10.249.0.0/24 }
machines:
  m: { lan: 10.249.0.1 }
---
`;

function shell() {
  const { live } = new LabFileRun(loadLabFile("x.md", LAB_FILE), { traces: false, recordRun: false });
  return (text: string) => live.shell("m", text);
}

const read = (name: string) => readFileSync(new URL(`fixtures/nft/${name}`, import.meta.url), "utf8");
const quoted = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;

test("lists or rejects rules as the real nft does", () => {
  const run = shell();
  run("ip link add veth0 type veth peer name veth1");
  const lines = read("nft-rules.jsonl").trim().split("\n");
  const wrong: unknown[] = [];
  for (const line of lines) {
    const [base, rule, listed, error] = JSON.parse(line) as string[];
    const [family, type, hook, priority] = base.split(" ");
    const chain = `chain c { type ${type} hook ${hook} priority ${priority}; }`;
    run(
      `nft flush ruleset; nft ${quoted(`table ${family} t { counter cnt { }; chain other { }; ${chain}; }`)}`,
    );
    const { stderr } = run(`nft ${quoted(`add rule ${family} t c ${rule}`)}`);
    const got = run(`nft list chain ${family} t c`).stdout.split("\n").slice(3, -3).join("\n").trim();
    if (got !== listed || stderr.trim() !== error.trim())
      wrong.push({ base, rule, listed, error, got, stderr });
  }
  expect(wrong).toEqual([]);
  expect(lines.length).toBeGreaterThan(200);
});

test.each(["", "-a ", "-n "])("nft %slist ruleset matches the real output", (option) => {
  const run = shell();
  expect(run(`nft -f - <<'E'\n${read("nft-ruleset.nft")}E`)).toMatchObject({ stderr: "", status: 0 });
  const name = `nft-ruleset${option.trim()}.txt`;
  expect(run(`nft ${option}list ruleset`).stdout).toBe(read(name));
});

test("handles sets, maps, elements and lookups as the real nft does", () => {
  const run = shell();
  const parts = read("nft-sets.txt").slice(2).split("\n$ ");
  for (const part of parts) {
    const [command, ...answer] = part.split("\n");
    expect(`${command}\n${run(`{ ${command}; } 2>&1`).stdout.trimEnd()}`).toBe(
      `${command}\n${answer.join("\n").trimEnd()}`,
    );
  }
  expect(parts.length).toBeGreaterThan(100);
});

describe("a file with an error changes nothing", () => {
  const run = shell();
  test.each([
    [
      "table ip q {\n chain c {\n  masquerade\n }\n chain d { type filter hook input priority 0; masquerade; }\n}\n",
      "/dev/stdin:5:47-56: Error: Could not process rule: Operation not supported\n chain d { type filter hook input priority 0; masquerade; }\n                                              ^^^^^^^^^^\n",
    ],
    [
      "table ip x {\n\tchain c {\n\t\ttcp dport 22 acept\n\t}\n}\n",
      "/dev/stdin:3:21-21: Error: syntax error, unexpected newline\n\t\ttcp dport 22 acept\n\t\t                  ^\n",
    ],
    [
      "table ip x {\r\n}\n",
      "/dev/stdin:1:13-13: Error: syntax error, unexpected junk\ntable ip x {\r\n            ^\n",
    ],
  ])("%s", (text, error) => {
    expect(run(`nft -f - <<'E'\n${text}E`)).toMatchObject({ stderr: error, status: 1 });
    expect(run("nft list tables").stdout).toBe("");
  });
});

test.each(["-j list ruleset", "monitor"])("reports nft %s as not modelled", (args) => {
  expect(() => shell()(`nft ${args}`)).toThrow("not modelled: nft");
});

test("jump returns, goto does not, and the policy drops the rest", () => {
  const run = shell();
  run(`nft -f - <<'E'
table ip t {
	counter back { }
	counter end { }
	chain a { ip daddr 127.0.0.1 return; }
	chain b { ip daddr 127.0.0.2 counter name "end"; }
	chain out { type filter hook output priority 0; policy drop;
		jump a
		counter name "back"
		ip daddr 127.0.0.2 goto b
		ip daddr { 127.0.0.1, 127.0.0.3-127.0.0.9 } accept
	}
}
E`);
  expect(run("ping -c1 -W1 127.0.0.1 > /dev/null").status).toBe(0);
  expect(run("ping -c1 -W1 127.0.0.2 > /dev/null").status).not.toBe(0);
  const counters = run("nft list counters").stdout.match(/packets \d+ bytes \d+/g);
  expect(counters).toEqual(["packets 3 bytes 252", "packets 1 bytes 84"]);
});

test("Ethernet header matches count the same packets as the real kernel", () => {
  const run = shell();
  run(`ip netns add a; ip netns add b
    ip link add va netns a address 02:00:00:00:00:0a type veth peer name vb netns b address 02:00:00:00:00:0b
    ip -n a addr add 10.9.9.1/24 dev va; ip -n b addr add 10.9.9.2/24 dev vb
    ip -n a link set va up; ip -n b link set vb up; ip -n b link set lo up`);
  const rules = `table ip t {
    set macs { type ether_addr; elements = { 02:00:00:00:00:0a, 02:00:00:00:00:99 }; }
    set seen { type ether_addr; flags dynamic; timeout 1h; }
    set pairs { type ether_addr . ipv4_addr; elements = { 02:00:00:00:00:0a . 10.9.9.1 }; }
    chain in { type filter hook input priority 0
      ether saddr 02:00:00:00:00:0a counter
      ether saddr != 02:00:00:00:00:0a counter
      ether daddr 02:00:00:00:00:0b counter
      ether saddr { 02:00:00:00:00:0a, 02:00:00:00:00:77 } counter
      ether saddr @macs counter
      ether saddr . ip saddr @pairs counter
      ether type ip counter
      add @seen { ether saddr }
      counter
    }
    chain out { type filter hook output priority 0
      ether saddr 02:00:00:00:00:0b counter
      ether type ip counter
      counter
    }
  }`;
  expect(run(`ip netns exec b nft -f - <<'E'\n${rules}\nE`).text).toBe("");
  run("ip netns exec a ping -c 2 10.9.9.2; ip netns exec b ping -c 1 127.0.0.1");
  const { stdout } = run("ip netns exec b nft list ruleset");
  // Two pings and replies over the veth, and one over lo (nft 1.0.6, Linux 6.18).
  expect(stdout.match(/(?<=counter packets )\d+/g)?.map(Number)).toEqual([2, 0, 2, 2, 2, 2, 2, 4, 0, 0, 4]);
  expect(stdout).toContain("elements = { 02:00:00:00:00:0a timeout 1h expires");
});
