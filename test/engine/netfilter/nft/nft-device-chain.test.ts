/** The frames that an ingress chain does not evaluate, and those that it cannot. */
import { expect, test } from "vitest";
import { registerOpaqueFilter } from "../../../../src/engine/netfilter/nft/nft-device-chain.ts";
import { icmp6, udp } from "../../../../src/engine/packet/build.ts";
import { hex } from "../../../oracle/families/router.ts";
import { request } from "../../../oracle/recorded/scenario.ts";
import { arpFor, on } from "../../../oracle/recorded/scenarios/ethernet.ts";
import { router } from "../router.ts";

const CHAIN = "nft 'table netdev n { chain c { type filter hook ingress device eth1 priority 0; }; }'";
const FILTER = { name: "tc", what: "a filter" };

test("a filter that is not modelled stops IP but not ARP, also after the last chain is gone", () => {
  const { ns, shell, send } = router(CHAIN);
  registerOpaqueFilter(ns.device("eth1")!, "ingressHook", FILTER);
  shell("nft flush ruleset");
  expect(send(request(4, udp({ dport: 9 })))).toBe("NOT_MODELLED");
  expect(send(on(1, arpFor("10.0.1.1", { senderIp: "10.0.1.2" })))).toContain("w1 arp");
});

test("IPv6 options are not modelled, and neighbour discovery passes any filter", () => {
  const { ns, send } = router(CHAIN, 6);
  const results = [0, 43, 60].map((protocol) => send(request(6, hex("3b00010400000000"), { protocol })));
  expect(results).toEqual(Array(3).fill("NOT_MODELLED"));
  registerOpaqueFilter(ns.device("eth1")!, "ingressHook", FILTER);
  expect([128, 135].map((type) => send(request(6, icmp6({ type }))) === "NOT_MODELLED")).toEqual([
    true,
    false,
  ]);
});

// By nft_netdev_event and nf_tables_updchain of 6.1.196. oracle/stacks/endings/holders.sh has Linux 6.12.
test("in Linux 6.1, a chain gains no device, and ends with its last one", () => {
  const declare = (devices: string): string =>
    `nft 'table netdev n { chain c { type filter hook ingress devices = { ${devices} } priority 0; }; }'`;
  const { shell } = router(`ip link add d1 type dummy; ip link add d2 type dummy; ${declare("d1, d2")}`);
  const errors = ["d2, d1", "d1", "d1, d2, eth1"].map((devices) => shell(`${declare(devices)} 2>&1 | cat`));
  expect(errors.map((text) => text.includes("File exists"))).toEqual([false, true, true]);
  expect(shell("ip link del d1; nft list ruleset")).toContain('device "d2"');
  expect(shell("ip link del d2; nft list ruleset").trim()).toBe("table netdev n {\n}");
});
