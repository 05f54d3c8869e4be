/** tshark judges `path.pcapng` with its default settings, and the decryption of `all.pcapng` with the profile. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  download,
  GRE,
  HOST_POLICY,
  hostVpn,
  type Sites,
  sitesText,
  vxlan,
} from "../engine/trace/two-sites.ts";
import { requires } from "../support/requires.ts";
import { withTshark } from "../support/tshark.ts";
import { meshwire as inProcess } from "./in-process.ts";
import { meshwire, tempDirectory } from "./program.ts";

const directory = tempDirectory();
/** Enough for several batches of frames. */
const BYTES = 400_000;

async function run(
  sites: Sites,
  commands: readonly string[],
  command = "run",
  ...args: string[]
): Promise<string> {
  writeFileSync(join(directory, "lab.md"), sitesText(sites, commands));
  const { stdout, stderr } = await inProcess(directory, [command, "lab.md", ...args, "--captures", "out"]);
  expect(stdout, stderr).toMatch(/^ {2}Packet paths: .*path\.pcapng$/m);
  return stdout;
}

/** Returns these fields of each TCP frame of `path.pcapng`. */
function tcpRows(...fields: string[]): string[][] {
  let text = "";
  withTshark({ "all.pcapng": readFileSync(join(directory, "out/late/path.pcapng")) }, (tshark) => {
    text = tshark(
      "-Y",
      "tcp && !icmp",
      "-T",
      "fields",
      "-E",
      "occurrence=f",
      ...fields.flatMap((field) => ["-e", field]),
    );
  });
  return text
    .split("\n")
    .slice(0, -1)
    .map((line) => line.split("\t"));
}

describe("with tshark", requires("tshark"), () => {
  test.each<[string, Sites, legs: number]>([
    ["two NATs with offloads", { target: "203.0.113.2", offloads: true }, 3],
    ["fragmented VXLAN", { ...vxlan(), wan: { mtu: 1300 } }, 1],
    ["VXLAN with offloads", { ...vxlan(), offloads: true }, 1],
    ["GRE behind GRO", { ...GRE, offloads: true }, 1],
    ["fragmented WireGuard", { ...hostVpn("wireguard"), wan: { mtu: 1300 } }, 1],
    ["IPsec by policy", HOST_POLICY, 1],
  ])("%s: each leg has the download once, and no frame is flagged", async (_, sites, legs) => {
    await run(sites, [download(sites.target, BYTES)]);
    const rows = tcpRows("tcp.analysis.flags", "tcp.len", "_ws.col.Info");
    expect(rows.filter(([flags]) => flags !== "")).toEqual([]);
    expect(rows.reduce((sum, [, length]) => sum + Number(length), 0) / BYTES).toBeCloseTo(legs, 2);
  });

  test.each<[string, Sites, string]>([
    ["in a queue before the tunnel", vxlan(), "b$ tc qdisc add dev eth0 root netem delay 10ms loss 3%"],
    ["of ESP", HOST_POLICY, "ge$ tc qdisc add dev eth1 root netem loss 3%"],
  ])("after a loss %s, exactly the real retransmissions are marked", async (_, sites, fault) => {
    await run(sites, [fault, download(sites.target, BYTES)]);
    const rows = tcpRows(
      "_ws.col.Info",
      "frame.comment",
      "tcp.analysis.retransmission",
      "tcp.analysis.out_of_order",
      "tcp.analysis.lost_segment",
    );
    const real = rows.filter(([, summary]) => summary.includes("Retransmission"));
    expect(real.length).toBeGreaterThan(2);
    expect(rows.filter(([, , ...marks]) => marks.join("") !== "")).toEqual(real);
  });

  test("a capture that starts during a transfer has no segment out of order", async () => {
    await run(
      {
        target: "203.0.113.2",
        wan: { bandwidth: "10Mbit", latency: "100ms" },
        setUp: [`a$ (sleep 0.7; curl -so /dev/null 203.0.113.2/data?size=${BYTES}) &`],
      },
      [],
    );
    const rows = tcpRows(
      "tcp.analysis.retransmission",
      "tcp.analysis.out_of_order",
      "tcp.analysis.lost_segment",
    );
    expect(rows.length).toBeGreaterThan(100);
    expect(rows.filter((marks) => marks.join("") !== "")).toEqual([]);
  });

  const REBINDING =
    "gw$ iptables -t nat -I POSTROUTING -o eth1 -p udp -j MASQUERADE --to-ports 500; conntrack -F";
  const RAW_ESP: Sites = {
    target: "10.2.0.10",
    setUp: ["a", "b"].flatMap((host, i) => {
      const [own, peer, inner] = [`10.${i + 1}.0.10`, `203.0.113.${2 - i}`, `10.${2 - i}.0.10`];
      // Both directions have one SPI, so only the addresses select the key.
      const state = (digit: number) =>
        `proto esp spi 0x100 mode tunnel aead 'rfc4106(gcm(aes))' 0x${String(digit).repeat(40)} 128`;
      return [
        `${["gw", "ge"][i]}$ iptables -t nat -A PREROUTING -i eth1 -p esp -j DNAT --to ${own}; iptables -I FORWARD -j ACCEPT`,
        `${host}$ ip xfrm state add src ${own} dst ${peer} ${state(i + 1)}; ip xfrm state add src ${peer} dst ${own} ${state(2 - i)}`,
        `${host}$ ip xfrm policy add dst ${inner} dir out tmpl src ${own} dst ${peer} proto esp mode tunnel`,
        `${host}$ ip xfrm policy add src ${inner} dir in tmpl src ${peer} dst ${own} proto esp mode tunnel`,
      ];
    }),
  };

  test.each<[string, Sites, string[]]>([
    [
      "WireGuard, also after a new mapping and a new session",
      hostVpn("wireguard"),
      [REBINDING, "lab$ wait 4m"],
    ],
    ["ESP in UDP", HOST_POLICY, []],
    ["ESP without UDP", RAW_ESP, []],
  ])("the profile decrypts %s on both sides of each NAT", async (_, sites, changes) => {
    const request = download(sites.target, 100_000);
    await run(sites, [request, ...changes.flatMap((change) => [change, request])]);
    const filter = 'frame.interface_name matches "^g" && frame.len > 200';
    const { stdout } = meshwire(directory, [
      "wireshark",
      "out/late/all.pcapng",
      "--tshark",
      "--",
      "-Y",
      filter,
      "-T",
      "fields",
      "-e",
      "frame.protocols",
    ]);
    const protocols = stdout.trim().split("\n");
    expect(protocols.length).toBeGreaterThanOrEqual(8 * (changes.length + 1));
    expect(protocols.filter((one) => !/:(wg|esp):ip:tcp/.test(one))).toEqual([]);
  });
});

test("trace prints the ICMP errors about a tunnel once", async () => {
  const text = await run(vxlan(), ["b$ ip link del vx"], "trace", "--from", "a", "curl -m 2 10.7.0.2");
  expect(text.match(/ICMP .* unreachable/g)).toHaveLength(1);
  expect(text).toMatch(/^Sent \d times\.$/m);
});
