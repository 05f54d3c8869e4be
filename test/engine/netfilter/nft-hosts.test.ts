/**
 * Tests the nftables features of complete host rulesets: variables, includes, other families, dynamic sets,
 * limits and fib lookups. The expected output and counters come from nft 1.0.6 on a real kernel.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const LAB_FILE = `---
seed: 1
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  client: { lan: 192.168.200.1 }
  n1: { lan: 192.168.200.10 }
---
`;

const read = (name: string) => readFileSync(new URL(`fixtures/nft/${name}`, import.meta.url), "utf8");
const withoutTimes = (text: string) => text.replace(/ expires \w+/g, "");

function host() {
  const lab = createLab({ source: LAB_FILE });
  return (text: string) => lab.shell("n1", text);
}

test("lists tables of all families, comments and sets with timeouts", () => {
  const run = host();
  expect(run(`nft -f - <<'E'\n${read("nft-families.nft")}E`)).toMatchObject({ stderr: "", status: 0 });
  expect(withoutTimes(run("nft list ruleset").stdout)).toBe(read("nft-families.txt"));
});

test("limits, dynamic sets, fib and marks count packets as the kernel does", () => {
  const run = host();
  expect(run(read("nft-walk.sh")).stdout).toBe(read("nft-walk.txt"));
  // An element from a command does not store a timeout that equals its set's (nft_add_set_elem).
  const listed = run("nft list ruleset").stdout.replaceAll(" timeout 1h expires", " expires");
  run("nft list ruleset > all.nft; nft flush ruleset; nft -f all.nft");
  expect(withoutTimes(run("nft list ruleset").stdout)).toBe(withoutTimes(listed));
});

test("route chains, device chains, numgen, hashes and named limits count packets as the kernel does", () => {
  expect(host()(read("nft-routing.sh")).stdout).toBe(read("nft-routing.txt"));
});

test("expands define and include", () => {
  const run = host();
  run(`mkdir -p /etc/nft.d
cat > /etc/nft.d/a.nft <<'E'
define admins = { 192.168.200.1, 192.168.200.2 }
E
cat > /etc/nft.d/b.nft <<'E'
define card = eth0
define ports = { 22, 80-90 }
define wide = { $admins, 10.0.0.0/8 }
E
cat > fw.nft <<'E'
include "nft.d/*.nft"
table inet filter {
  set known { type ipv4_addr; flags interval; elements = $wide; }
  chain input {
    type filter hook input priority 0; policy drop;
    iifname $card ip saddr $admins tcp dport $ports accept
  }
}
E`);
  expect(run("nft -c -f fw.nft && nft list ruleset").stdout).toBe("");
  expect(run("nft -f fw.nft && nft list ruleset").stdout).toBe(`table inet filter {
	set known {
		type ipv4_addr
		flags interval
		elements = { 10.0.0.0/8, 192.168.200.1,
			     192.168.200.2 }
	}

	chain input {
		type filter hook input priority filter; policy drop;
		iifname "eth0" ip saddr { 192.168.200.1, 192.168.200.2 } tcp dport { 22, 80-90 } accept
	}
}
`);
  expect(run("nft 'add rule ip a b ip saddr $nobody'").stderr).toBe(
    `Error: unknown identifier 'nobody'
add rule ip a b ip saddr $nobody
                          ^^^^^^
`,
  );
  expect(run("nft -f - <<'E'\ninclude \"none.nft\"\nE").stderr).toContain("File not found: none.nft");
});
