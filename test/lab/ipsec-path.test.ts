/** Tests the MTU of the IPsec tunnel on a packet's path. */
import { expect, test } from "vitest";
import { packetPaths } from "../../src/engine/trace/packet-paths.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { boundedCapture } from "../../src/lab/live/bounded-capture.ts";
import { ipsecTunnelText, narrowestIpsecTunnel } from "../../src/lab/network/ipsec-path.ts";
import { type } from "../check/labs.ts";
import { ipsecPage, protectedAddress } from "../same/ipsec-site.ts";

const TUNNEL = "the IPsec tunnel from a to 192.0.2.2";
const narrow = (machine: string, nic: string) => `${machine}$ ip link set ${nic} mtu 1400`;

// ESP with AES-GCM takes 54 bytes in tunnel mode.
test.each([
  ["policy", "pc", [narrow("pc", "eth0"), narrow("a", "eth1")], `${TUNNEL}: 1446`],
  ["policy", "pc", [narrow("r", "eth1")], `${TUNNEL}: 1346`],
  ["policy", "pc", [narrow("r", "eth0"), "r$ iptables -A FORWARD -j DROP"], `${TUNNEL}: 1346`],
  ["transport", "a", [], undefined],
] as const)("IPsec by %s, from %s after %j", (form, client, lines, expected) => {
  const kind = { form, isInUdp: false };
  const run = new LabFileRun(loadLabFile("lab.md", ipsecPage(kind)), { traces: false, recordRun: false });
  run.run();
  const { lab } = type(run.live, ...lines);
  const { recorder } = boundedCapture(lab, "ping", 99);
  run.live.shell(client, `ping -c1 -W1 ${protectedAddress(kind, 2)}`);
  const tunnel = narrowestIpsecTunnel(lab, packetPaths(recorder)[0]);
  expect(tunnel && `${ipsecTunnelText(tunnel)}: ${tunnel.mtu}`).toBe(expected);
});
