/** Runs random long chains with and without the rule index, and checks that the results are identical. */
import { expect, test } from "vitest";
import { NF_ACCEPT, NF_INET_FORWARD, nfHook } from "../../../src/engine/core/hooks.ts";
import type { Skb } from "../../../src/engine/core/skb.ts";
import { PacketTrace } from "../../../src/engine/core/trace.ts";
import { iptDoTable } from "../../../src/engine/netfilter/ip-tables.ts";
import { nftInit } from "../../../src/engine/netfilter/nft/nft-chain.ts";
import { compileChain } from "../../../src/engine/netfilter/nft/nft-compile.ts";
import { nftOf } from "../../../src/engine/netfilter/nft/nft-table.ts";
import { xtOf } from "../../../src/engine/netfilter/x-tables.ts";
import { compileTable, R_FLAGS, R_STRIDE, RF_INDEXED } from "../../../src/engine/netfilter/xt-compile.ts";
import { FileSystem } from "../../../src/host/fs/file-system.ts";
import { runTool } from "../../../src/userland/command/run-tool.ts";
import type { Tool, ToolContext, ToolOutput } from "../../../src/userland/command/tool.ts";
import { nft } from "../../../src/userland/net/nft/nft.ts";
import { Prng } from "../../../src/util/prng.ts";
import { type Box, icmp, makeBox, type PacketFields, packet, restore, save, tcp, udp } from "./lab.ts";

const SEEDS = Array.from({ length: 12 }, (_, i) => i + 1);
const PACKETS = 150;

const address = (prng: Prng): string => `10.0.${prng.below(3)}.${prng.below(12)}`;
const port = (prng: Prng): number => 80 + prng.below(24);

function randomPacket(prng: Prng): PacketFields {
  const ends = { src: address(prng), dst: address(prng) };
  const kind = prng.below(10);
  if (kind === 0) return { ...ends, proto: 1, l4: icmp(8, 0) };
  if (kind === 1) return { ...ends, proto: 47, l4: new Uint8Array(12) };
  const proto = prng.pick([6, 17]);
  const l4 = proto === 6 ? tcp(port(prng), port(prng), prng.pick([2, 16, 18])) : udp(port(prng), port(prng));
  if (kind === 2) return { ...ends, proto, l4, frag: prng.pick([0x2000, 1, 3]) };
  return { ...ends, proto, l4 };
}

function addressArgs(prng: Prng): string {
  const not = prng.below(8) === 0 ? "! " : "";
  return `${not}${prng.pick(["-s", "-d"])} ${address(prng)}/${prng.pick([32, 32, 32, 30, 24, 16])}`;
}

function portArgs(prng: Prng): string {
  const proto = prng.pick(["tcp", "udp"]);
  const not = prng.below(8) === 0 ? "! " : "";
  const end = prng.pick(["sport", "dport"]);
  const first = port(prng);
  const one = `-m ${proto} ${not}--${end} ${first}${prng.below(5) === 0 ? `:${first + 3}` : ""}`;
  const several = `-m multiport ${not}--${end}s ${first},${port(prng)},${port(prng)}`;
  const flags = proto === "tcp" && prng.below(4) === 0 ? ` -m tcp --tcp-flags SYN,ACK SYN` : "";
  return `-p ${proto} ${prng.pick([one, one, one, several])}${flags}`;
}

function ruleArgs(prng: Prng): string {
  const stateful = ["-m limit --limit 3/sec", "-m statistic --mode nth --every 3 --packet 1"];
  const addresses = addressArgs(prng);
  const args = prng.pick([addresses, portArgs(prng), `${addresses} ${portArgs(prng)}`]);
  const memory = prng.pick(["", "", "", "", ...stateful, "-m statistic --mode random --probability 0.5"]);
  const mark = "-j MARK --set-xmark 0x1/0x3";
  const target = prng.pick(["", "", "", mark, mark, "-j RETURN", "-j DROP", "-j a", "-j b", "-g b"]);
  return `${args} ${memory} ${target}`;
}

/** Builds a ruleset without loops: chain `a` may jump to `b`, and `b` to no chain. */
function ruleset(prng: Prng): string {
  const chain = (name: string, closed: RegExp): string[] =>
    Array.from({ length: 10 + prng.below(60) }, () =>
      `-A ${name} ${ruleArgs(prng)}`.replace(closed, "-j ACCEPT"),
    );
  const rules = [...chain("FORWARD", /$^/), ...chain("a", /-j a$/), ...chain("b", /-[jg] [ab]$/)];
  return ["*mangle", ":FORWARD ACCEPT [0:0]", ":a - [0:0]", ":b - [0:0]", ...rules, "COMMIT", ""].join("\n");
}

/** Returns the verdict, mark and trace of each random packet. `walk` must free the packets. */
function walkAll(box: Box, seed: number, walk: (skb: Skb) => number): string[] {
  const prng = new Prng(seed, "packets");
  return Array.from({ length: PACKETS }, () => {
    const skb = packet(box.pool, randomPacket(prng));
    if (prng.below(10) === 0) skb.trim(20 + prng.pick([2, 4, 7]));
    const trace = new PacketTrace();
    skb.trace = trace;
    box.sim.runUntil(box.sim.now + 100_000_000);
    const verdict = walk(skb);
    return JSON.stringify([verdict, skb.mark, trace.records.map(({ kind, a, b }) => [kind, a, b])]);
  });
}

/** Compares runs with and without the index, and returns the number of indexed chains. */
function compare(run: (withIndex: boolean) => { seen: string[]; counters: string; indexes: number }): number {
  const plain = run(false);
  expect(run(true)).toEqual(plain);
  expect(plain.counters).toMatch(/(packets |\[)[1-9]/);
  return plain.indexes;
}

test("the index does not change the results of iptables chains", () => {
  const indexes = SEEDS.map((seed) =>
    compare((withIndex) => {
      const box = makeBox(seed);
      expect(restore(box.ns, "", ruleset(new Prng(seed, "rules")))).toMatchObject({ stderr: "", status: 0 });
      const table = xtOf(box.ns).table("mangle");
      const program = compileTable(table);
      const { rules } = program;
      if (!withIndex) for (let r = 0; r < rules.length; r += R_STRIDE) rules[r + R_FLAGS] &= ~RF_INDEXED;
      const seen = walkAll(box, seed, (skb) => {
        const verdict = iptDoTable(box.ns, skb, NF_INET_FORWARD, null, null, table);
        skb.consume();
        return verdict;
      });
      return { seen, counters: save(box.ns, "-c").stdout, indexes: new Set(program.indexes).size - 1 };
    }),
  );
  expect(Math.max(...indexes)).toBe(3);
});

function nftRule(prng: Prng): string {
  const length = prng.pick([32, 32, 32, 30, 24]);
  const network = length === 32 ? address(prng) : `10.0.${prng.below(3)}.0/${length}`;
  const not = prng.below(8) === 0 ? "!= " : "";
  const addresses = `ip ${prng.pick(["saddr", "daddr"])} ${not}${network}`;
  const first = port(prng);
  const value = prng.pick([
    `${first}`,
    `${first}`,
    `${not}${first}`,
    `${first}-${first + 2}`,
    `{ ${first}, ${first + 1} }`,
  ]);
  const ports = `${prng.pick(["tcp", "udp"])} ${prng.pick(["sport", "dport"])} ${value}`;
  const args = prng.pick([addresses, ports, `${addresses} ${ports}`]);
  const change = prng.pick(["", "", "meta mark set 0x1", "ip daddr set 10.0.1.1"]);
  return `${args} counter ${change} ${prng.pick(["", "", "", "accept", "drop", "return", "jump a", "goto b"])}`;
}

function nftRuleset(prng: Prng): string {
  const chain = (name: string, closed: RegExp): string => {
    const rules = Array.from({ length: 10 + prng.below(60) }, () => nftRule(prng).replace(closed, "accept"));
    const hook = name === "f" ? "type filter hook forward priority 0\n" : "";
    return `chain ${name} {\n${hook}${rules.join("\n")}\n}\n`;
  };
  const ranges = Array.from({ length: 40 }, (_, i) => `10.0.${i % 3}.${i & ~3}/30 . ${80 + i}-${81 + i}`);
  const set = `set s { type ipv4_addr . inet_service; flags interval; elements = { ${ranges.join(", ")} } }\n`;
  const chains = [chain("b", /(jump|goto) [ab]$/), chain("a", /jump a$/), chain("f", /$^/)];
  return `table ip t {\n${set}${chains.join("").replace("\n}", "\nip saddr . udp dport @s counter\n}")}}\n`;
}

test("the index does not change the results of nf_tables chains and sets", () => {
  const indexes = SEEDS.map((seed) =>
    compare((withIndex) => {
      const box = makeBox(seed);
      nftInit(box.ns);
      const files = new FileSystem();
      const context = { ns: box.ns, stdin: nftRuleset(new Prng(seed, "rules")), files, machine: { files } };
      const nftRun = (argv: readonly string[]): ToolOutput =>
        runTool(nft as unknown as Tool, argv, context as unknown as ToolContext).next().value as ToolOutput;
      expect(nftRun(["-f", "-"])).toMatchObject({ stderr: "", status: 0 });
      const { chains } = nftOf(box.ns).tables[0];
      for (const chain of chains) compileChain(chain);
      const count = chains.filter(({ index }) => index !== null).length;
      if (!withIndex) for (const chain of chains) chain.index = null;
      const seen = walkAll(box, seed, (skb) => {
        const verdict = nfHook(box.ns, NF_INET_FORWARD, skb, null, null);
        if (verdict === NF_ACCEPT) skb.consume();
        return verdict;
      });
      return { seen, counters: nftRun(["list", "ruleset"]).stdout, indexes: count };
    }),
  );
  expect(Math.max(...indexes)).toBe(3);
});
