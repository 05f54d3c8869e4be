/** Compares nftables, ipset and IPVS on a router of both families with Linux (fixtures/dual-stack/record.py). */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import type { Skb } from "../../../src/engine/core/skb.ts";
import { nicPlug, nicReceive } from "../../../src/engine/drivers/nic.ts";
import { ipv6Of } from "../../../src/engine/ipv6/ipv6-net.ts";
import { SELECTORS } from "../../../src/engine/netfilter/nft/nft-selector.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { addLink } from "../ipv6/static-network.ts";

interface Recording {
  received: [link: number, frame: string][];
  cases: { before: string; after: string; sent: string[][]; output: string }[];
}

const recording = (name: string): Recording =>
  JSON.parse(
    gunzipSync(readFileSync(new URL(`fixtures/dual-stack/${name}.json.gz`, import.meta.url))).toString(),
  );
const NFTABLES = recording("nftables");

const LAB = `---
ipv6: true
profile: docker-28
segments: { lan: { subnet: 192.168.200.0/24 } }
machines: { r: { lan: 192.168.200.1, forward: true } }
---
`;

function router() {
  const run = new LabFileRun(loadLabFile("lab.md", LAB), { traces: true, recordRun: false });
  run.run();
  const ns = run.live.lab.machine("r").hostNs;
  const shell = (script: string) => run.live.shell("r", `{ ${script}\n} 2>&1`).stdout;
  let sent: string[] = [];
  const transmit = (skb: Skb) => {
    sent.push(Buffer.from(skb.bytes.subarray(skb.data, skb.tail)).toString("hex"));
    skb.consume();
  };
  const links = [1, 2].map((n) => addLink(ns, n, 1, (dev) => nicPlug(dev, { transmit, release() {} })));
  Object.assign(ipv6Of(ns).sysctls, { autoFlowlabels: 0, icmpRatelimit: 0 });
  shell(`sysctl -w net.ipv4.icmp_ratelimit=0 net.ipv4.conf.{all,eth1,eth2}.{rp_filter,send_redirects}=0
    for n in 1 2; do
      ip addr add 10.0.$n.1/24 dev eth$n; ip neigh add 10.0.$n.2 lladdr 02:00:00:00:0$n:02 dev eth$n
    done`);
  const receive = ([link, hex]: Recording["received"][0]) => {
    const skb = ns.kernel.pool.alloc(hex.length / 2);
    skb.bytes.set(Buffer.from(hex, "hex"), skb.put(hex.length / 2));
    sent = [];
    nicReceive(links[link - 1], skb);
    return sent;
  };
  return { ns, shell, receive };
}

/** Hides the random IDs of IPv4 packets and IPv6 fragments. */
function masked(hex: string) {
  const frame = Buffer.from(hex, "hex");
  if (frame[12] === 8) frame.fill(0, 18, 20).fill(0, 24, 26);
  else if (frame[20] === 44) frame.fill(0, 58, 62);
  return frame.toString("hex").replace(/0{40,}/g, (zeros) => `(${zeros.length} zeros)`);
}

const lines = (sent: string[][]) => sent.flatMap((frames, i) => frames.map((hex) => `${i}: ${masked(hex)}`));

describe.each(["nftables", "ipset", "ipvs"])("%s", (name) => {
  const { received, cases } = recording(name);
  for (const { before, after, sent, output } of cases)
    test(before, () => {
      const { shell, receive } = router();
      const errors = shell(before);
      const ours = lines(received.map(receive));
      expect([errors + shell(after), ...ours].join("\n")).toBe([output, ...lines(sent)].join("\n"));
    });
});

test("every IPv6 field has a row", () => {
  const rules = NFTABLES.cases.map(({ before }) => before).join();
  const fields = [...SELECTORS.values()].filter(({ proto, type }) => /6/.test(proto + type));
  expect(fields.filter(({ text }) => !rules.includes(text))).toEqual([]);
});

const INPUT = "type filter hook prerouting priority 0";
const IPV6 = NFTABLES.received.filter(([, hex]) => hex.startsWith("86dd", 24));

test("a statement that lacks IPv6 leaves the verdict undecided", () => {
  const { ns, shell, receive } = router();
  expect(
    shell("nft 'table inet t { chain c { type filter hook input priority 0; synproxy mss 1460; }; }'"),
  ).toBe("");
  IPV6.forEach(receive);
  expect(ns.kernel.notes.omissions().some(({ isOpaque }) => isOpaque)).toBe(true);
});

test("sets hold more prefixes with one checksum than the table of addresses", () => {
  const { shell, receive } = router();
  const prefixes = Array.from(
    { length: 600 },
    (_, i) => `2001:db8:${i.toString(16)}:${((0x10001 - i) % 0xffff).toString(16)}::/64`,
  );
  const set = `set s { type ipv6_addr; flags interval; elements = { ${prefixes.join()} }; }`;
  expect(receive(IPV6[0])).toHaveLength(1);
  expect(shell(`nft 'table ip6 t { ${set}; chain c { ${INPUT}; ip6 daddr @s drop; }; }'`)).toBe("");
  expect(receive(IPV6[0])).toEqual([]);
  expect(shell("nft add element ip6 t s { 2001:db8:2::5 }")).toMatch(/overlaps/);
  expect(shell("nft delete element ip6 t s { 2001:db8:2::/64 }")).toBe("");
  expect(receive(IPV6[0])).toHaveLength(1);
  shell(`ipset create s hash:net -6; printf 'add s %s\\n' ${prefixes.join(" ")} | ipset restore`);
  expect(shell("ipset save | grep -c /64; ipset test s 2001:db8:2::2")).toMatch(/^600\n.* is in set/);
});

test("Boyer-Moore misses a string that spans two fragments", () => {
  const counters =
    router().shell(`for algo in bm kmp; do iptables -A OUTPUT -m string --string needle --algo $algo; done
    for width in 1472 1475 1478; do printf %$width's' needle | socat -u - UDP-SENDTO:10.0.1.2:9; done
    iptables -vS OUTPUT`);
  expect(counters).toMatch(/bm -c 2 .*\n.*kmp -c 3 /);
});
