/** The frames and comments of `path.pcapng`. tshark judges whole files in `cli/path-file.long.test.ts`. */
import { expect, test } from "vitest";
import { Dissector, PLAIN } from "../../../src/analysis/dissect/dissect.ts";
import { createNetwork, ip, udp } from "../../../src/engine/index.ts";
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { download, HOST_POLICY, hostVpn, type Sites, sitesText, vxlan } from "./two-sites.ts";

function rowsOf(file: Uint8Array) {
  const { frames, interfaces } = readCapture(file, "capture");
  const dissector = new Dissector({ ...PLAIN, stamp: 1 });
  return frames.map((frame) => ({
    ...frame,
    place: interfaces[frame.interfaceId].name,
    text: dissector.text(frame, interfaces[frame.interfaceId].linkType),
    summary: frame.comment.split("\n")[0],
  }));
}

function captured(sites: Sites, commands = [download(sites.target, 1)]) {
  const run = new LabFileRun(loadLabFile("sites.md", sitesText(sites, commands)), {
    traces: true,
    recordRun: false,
  });
  run.run();
  const capture = run.live.captures.at(-1)!;
  const path = rowsOf(capture.pathPcapng());
  return { capture, path, syns: path.filter(({ text }) => text.includes("Flags [S],")) };
}

test("a packet has a frame for each translation, and no step is lost", () => {
  const { capture, syns } = captured({ target: "203.0.113.2" });
  expect(syns.map(({ place, summary }) => [place, summary])).toEqual([
    ["a/host/eth0", "gw: MASQUERADE 10.1.0.10 -> 203.0.113.1"],
    ["gw/host/eth1", "ge: DNAT 203.0.113.2 -> 10.2.0.10"],
    ["ge/host/eth0", "Delivered via b/host/eth0"],
  ]);
  const stepsOf = (rows: typeof syns) =>
    rows.flatMap(({ comment }) => comment.match(/^(nat|conntrack|forward).*/gm) ?? []);
  const all = rowsOf(capture.pcapng()).filter(({ packetId }) => packetId === syns[0].packetId);
  expect(stepsOf(syns)).toEqual(stepsOf(all));
});

test("NAT of the outer header adds no frame, and both files mark it", () => {
  const { capture, syns } = captured(vxlan());
  expect(syns.map(({ place }) => place)).toEqual(["a/host/eth0"]);
  expect(syns[0].comment).toMatch(
    /^a: VXLAN 7 .*; gw: tunnel: MASQUERADE .*\n.* only the tunnel's outer header/,
  );
  expect(rowsOf(capture.pcapng()).map(({ summary }) => summary)).toContain(
    "tunnel: DNAT 203.0.113.2 -> 10.2.0.10 on ge",
  );
});

test("a tunnel that Wireshark does not decode by itself is left to the comment", () => {
  expect(captured(vxlan(8472)).syns.map(({ place }) => place)).toEqual(["a/host/vx"]);
});

test("a drop at the wrong VTEP names both addresses", () => {
  const { syns } = captured(vxlan(), [
    "b$ bridge fdb replace $(ip neigh show dev vx | grep -m1 ^10 | cut -d' ' -f3) dev vx dst 203.0.113.9 static",
    "a$ curl -m 0.5 10.7.0.2",
  ]);
  expect(syns[0].summary).toMatch(
    /^Dropped at b.host.vx: VXLAN came from 203.0.113.1, but this MAC address is at 203.0.113.9;/,
  );
});

test("a packet that only ESP has carried is readable, with its drop", () => {
  const { syns } = captured(HOST_POLICY, ["ge$ iptables -I FORWARD -j DROP", "a$ curl -m 0.5 10.2.0.10"]);
  expect(syns).toHaveLength(1);
  expect(syns[0].comment).toMatch(/^Dropped at ge\S+ by filter FORWARD #1 DROP.*\nShown before encryption/);
});

test("fragments and ICMP errors stay, on each leg", () => {
  const { path } = captured({ target: "203.0.113.2" }, [
    "a$ head -c 2000 /dev/zero | nc -u -w1 203.0.113.2 1194",
  ]);
  expect(
    path.map(({ place, text }) => `${place.split("/")[0]}${text.includes("unreachable") ? " error" : ""}`),
  ).toEqual([...["a", "a", "gw", "gw", "ge", "ge"], ...["b error", "ge error", "gw error"]]);
});

test("a fragment that is dropped before its first frame is reported on the whole packet", () => {
  const { capture, path } = captured({ ...vxlan(), wan: { mtu: 1300 } }, [
    "ge$ tc qdisc add dev eth1 root netem loss 20%",
    download("10.7.0.2", 30_000),
  ]);
  for (const rows of [path, rowsOf(capture.pcapng())])
    expect(rows.map(({ summary }) => summary).join("\n")).toMatch(/^Dropped at ge.*queueing.*fragmented/m);
});

test("an offloaded packet tells whether all of its segments arrived, or some", () => {
  const sites = { ...hostVpn("ipsec"), offloads: true, wan: { loss: "3%" } };
  const { path } = captured(sites, [download(sites.target, 200_000)]);
  const summaries = path.filter(({ bytes }) => bytes.length > 2000).map(({ summary }) => summary);
  expect(summaries.join("\n")).toMatch(/^Dropped .*; other segments of this packet arrived/m);
  expect(summaries.filter((text) => !/Dropped|Discarded|Delivered/.test(text))).toEqual([]);
});

test("an idle IPsec tunnel has keepalives, but no path", () => {
  const { capture, path } = captured(hostVpn("ipsec"), ["lab$ wait 30s"]);
  expect(rowsOf(capture.pcapng()).some(({ text }) => /length 1$|keep-alive/.test(text))).toBe(true);
  expect(path).toEqual([]);
});

const NAT = { target: "203.0.113.2" };
const COLD = "lab$ wait 10m";

test.each<[string, Sites, string[], RegExp]>([
  [
    "a handshake",
    hostVpn("wireguard", { keepalive: 0 }),
    [COLD, "b$ iptables -I INPUT -p udp -j DROP"],
    /^Waiting at a.host.vpn: WireGuard.*\nDropped at b\S+ by filter INPUT #1/,
  ],
  [
    "a handshake in its sender",
    hostVpn("wireguard", { keepalive: 0 }),
    [COLD, "b$ iptables -I OUTPUT -p udp -j DROP"],
    /^Dropped at b\S+ by filter OUTPUT #1/m,
  ],
  [
    "ARP in a tunnel",
    vxlan(),
    ["a$ ip neigh flush dev vx", "ge$ iptables -I FORWARD -j DROP"],
    /^Dropped at ge\S+ by filter FORWARD #1.*\nWaiting at a.host.vx: no ARP reply/m,
  ],
  [
    "a SYN before its first interface",
    NAT,
    ["a$ iptables -I OUTPUT -j DROP"],
    /^Dropped at a.host.eth0 by filter OUTPUT #1/,
  ],
  [
    "an ICMP error, on the packet that caused it",
    NAT,
    ["gw$ iptables -I FORWARD -j REJECT; iptables -I OUTPUT -j DROP"],
    /^Dropped at gw.*; its ICMP error was dropped at gw\S+ by filter OUTPUT #1 DROP.*$/,
  ],
  [
    "a SYN without a route back",
    NAT,
    ["b$ ip route del default"],
    /^Dropped at b.*no route for the reply to 203.0.113.1/m,
  ],
  [
    "a datagram and a ping without a route back",
    NAT,
    [
      "b$ whoami --port 81 --udp 9 & ip route add unreachable 10.2.0.1",
      "ge$ echo x | nc -u -w 1 10.2.0.10 9; ping -c 1 -W 1 10.2.0.10",
    ],
    /^(Dropped .*no route for the reply to 10.2.0.1\n){2}/,
  ],
  [
    "a frame for an unknown MAC address",
    NAT,
    ["a$ ip neigh replace 10.1.0.1 lladdr 02:00:00:00:00:01 dev eth0"],
    /^Dropped at gw.*MAC address belongs to another host/,
  ],
  [
    "ARP that rp_filter rejects",
    NAT,
    [
      "a$ ip neigh flush all",
      "gw$ sysctl -w net.ipv4.conf.all.rp_filter=1; ip route add 10.1.0.10 via 203.0.113.2",
    ],
    /^Dropped at gw.*rp_filter/,
  ],
  [
    "ARP before its first interface",
    NAT,
    ["a$ ip neigh flush all; tc qdisc add dev eth0 root netem loss 100%"],
    /^Dropped at a.*queueing.*of the kernel/,
  ],
])("the file has the drop of %s", (_, sites, faults, summaries) => {
  const { path } = captured(sites, [...faults, `a$ curl -m 0.5 ${sites.target}`]);
  expect(path.map(({ summary }) => summary).join("\n")).toMatch(summaries);
});

test("a capture of the WAN alone shows the cleartext of WireGuard", () => {
  const { syns } = captured(hostVpn("wireguard"), [
    "lab$ capture stop",
    "lab$ capture start wan gw:eth1",
    download("10.99.0.2", 1),
  ]);
  expect(syns.map(({ place }) => place)).toEqual(["gw/host/eth1"]);
});

test("a late capture starts with WireGuard's handshake for each side of the NATs", () => {
  const { capture, path } = captured(hostVpn("wireguard"));
  const all = rowsOf(capture.pcapng());
  const inserted = all.filter(({ summary }) => summary.startsWith("Earlier WireGuard handshake"));
  expect(inserted).toEqual(all.slice(0, inserted.length));
  expect(inserted.map(({ text }) => text.match(/length (\d+)$/)![1]).join(" ")).toBe(
    "148 148 148 148 92 92 92 92",
  );
  expect(all.length - inserted.length).toBe(capture.recorder.frameCount);
  expect(path.filter(({ text }) => !text.includes("Flags"))).toEqual([]);
});

test("the library offers the file if the capture has comments", () => {
  const net = createNetwork();
  const lan = net.addSegment("lan");
  const [a, b] = [net.addHost("a"), net.addHost("b")];
  a.connect(lan, "10.0.0.1/24");
  b.connect(lan, "10.0.0.2/24");
  const [full, bare] = [net.startCapture("full"), net.startCapture("bare", { comments: false })];
  a.send(ip({ dst: "10.0.0.2" }, udp({ dport: 9 })));
  expect(rowsOf(full.pathPcapng()).map(({ summary }) => summary)).toEqual([
    "Dropped at b/host/eth0: no socket is listening on that port",
    "Delivered via a/host/eth0",
  ]);
  expect(() => bare.pathPcapng()).toThrow("comments: false");
});
