/**
 * Records `collect --probe` on real Kubernetes nodes, whose router has faults and is not dumped. The nodes probe in turn.
 * Usage: node test/rig/kubernetes/mutants/paths.ts SCRIPT DIRECTORY [STATE...]
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { record } from "./record.ts";

const NO_ICMP = "ip protocol icmp drop";
/** The rules of the router's forward hook. It has the site of n1 and n2 on eth0, and that of n3 on eth1. */
const STATES: Record<string, string[]> = {
  "healthy-no-icmp": [NO_ICMP],
  "vxlan-one-way": ["iif eth1 udp dport 8472 drop"],
  "black-hole": [NO_ICMP, "iif != eth2 oif != eth2 meta length > 1420 drop"],
  "api-port": ["tcp dport 6443 drop"],
  // Bit 312 of the UDP datagram starts the protocol of the inner IP header.
  checksums: ["iif eth0 udp dport 8472 @th,312,8 6 udp checksum set 0x1234"],
  "healthy-slight-loss": [NO_ICMP, "udp dport 8472 numgen random mod 100 < 1 drop"],
  "heavy-loss": ["udp dport 8472 numgen random mod 100 < 30 drop"],
};

const [collectFile, store, ...named] = process.argv.slice(2);
if (store === undefined) throw new Error("give the script of `collect --probe`, and a directory");

for (const [i, [kind, rules]] of Object.entries(STATES).entries()) {
  if (named.length > 0 && !named.includes(kind)) continue;
  const script = `nft 'table ip path { chain faults { type filter hook forward priority 0; ${rules.join("; ")}; }; }'`;
  const mode = i % 2 === 0 ? "iptables" : "nftables";
  const directory = resolve(store, kind);
  const mutant = {
    kind,
    mode,
    backend: "nft",
    machine: "router",
    peer: "n1",
    script,
    dumped: ["n1", "n2", "n3"],
  };
  const error = record(mutant, directory, resolve(collectFile));
  if (error !== null) throw new Error(`${kind}: ${error}`);
  const failures = JSON.parse(readFileSync(join(directory, "result.json"), "utf8"));
  writeFileSync(join(directory, "state.json"), JSON.stringify({ rules, failures }));
  console.log(`${kind}: ${failures.length} failed requests`);
}
