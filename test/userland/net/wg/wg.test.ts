/**
 * Sets up WireGuard tunnels with wg and wg-quick. The expected output is that of wireguard-tools
 * 1.0.20210914.
 */
import { beforeAll, describe, expect, test } from "vitest";
import { createLab, type LabHandle } from "../../../../src/index.ts";

const A = {
  key: "sPUaAimrq7mWhVfBLUuUElMKpJjR/qn3O+h9XcsuAWM=",
  pub: "6LvGnkZ7dyxpRFipnvsbDN28EFD13NpMfRkklIGv9yQ=",
};
const B = {
  key: "eOLB949vlAp2TglSA9mhc1idxZ8vha2HzRXDIwHc7EQ=",
  pub: "2Mn3UKcHFDeMXMv3dlIFkzJVk3DfLCGvhm1+LSAfoRc=",
};
const SOURCE = `---
segments:
  wan: { subnet: 203.0.113.0/24, latency: 10ms }
  left: { subnet: 10.1.0.0/24 }
  right: { subnet: 10.2.0.0/24 }
machines:
  a: { wan: 203.0.113.1, left: 10.1.0.1, forward: true }
  b: { wan: 203.0.113.2, right: 10.2.0.1, forward: true }
  pc: { left: 10.1.0.10 }
  far: { right: 10.2.0.10 }
---
`;

const tunnel = (name: string, own: typeof A, other: typeof A, allowed: string, more = ""): string =>
  `[Interface]\nAddress = ${name}\nPrivateKey = ${own.key}\nListenPort = 51820\n\n[Peer]\nPublicKey = ${other.pub}\nAllowedIPs = ${allowed}\n${more}`;

/** Returns a lab with both tunnel ends up. Only `a` has an endpoint configured. */
function connectedLab(): LabHandle {
  const lab = createLab({ source: SOURCE });
  const write = (machine: string, text: string) =>
    lab.shell(machine, `printf '${text.replaceAll("\n", "\\n")}' > /etc/wireguard/wg0.conf; wg-quick up wg0`);
  write("a", tunnel("10.9.0.1/24", A, B, "10.9.0.2/32, 10.2.0.0/24", "Endpoint = 203.0.113.2:51820\n"));
  write("b", tunnel("10.9.0.2/24", B, A, "10.9.0.1/32,10.1.0.0/24"));
  return lab;
}

describe("a site-to-site tunnel", () => {
  let lab: LabHandle;
  beforeAll(() => {
    lab = connectedLab();
  });

  test("connects the gateways and the hosts behind them", () => {
    expect(lab.shell("a", "ping -c 2 -q 10.9.0.2").stdout).toContain("2 packets transmitted, 2 received");
    expect(lab.shell("pc", "ping -c 1 -q 10.2.0.10").stdout).toContain("1 received");
    expect(lab.shell("pc", "tracepath -n 10.2.0.10").stdout).toContain("pmtu 1420 hops 3 back 3");
  });

  test("wg shows keys, endpoints and transfer counters", () => {
    const [device, peer] = lab.shell("b", "wg show wg0 dump").stdout.split("\n");
    expect(device.split("\t")).toEqual([B.key, B.pub, "51820", "off"]);
    expect(peer.split("\t").slice(0, 4)).toEqual([
      A.pub,
      "(none)",
      "203.0.113.1:51820",
      "10.9.0.1/32,10.1.0.0/24",
    ]);
    expect(lab.shell("a", "wg").stdout).toMatch(
      /^interface: wg0\n {2}public key: 6L.*=\n {2}private key: \(hidden\)\n {2}listening port: 51820\n\npeer: 2Mn.*=\n {2}endpoint: 203\.0\.113\.2:51820\n {2}allowed ips: 10\.9\.0\.2\/32, 10\.2\.0\.0\/24\n {2}latest handshake: \d+ seconds? ago\n {2}transfer: .* received, .* sent\n$/,
    );
  });

  test("sending fails for an address without a peer and for a peer without an endpoint", () => {
    expect(lab.shell("a", "ping -c 1 10.9.0.77").text).toContain(
      "From 10.9.0.1 icmp_seq=1 Destination Host Unreachable\nping: sendmsg: Required key not available\n",
    );
    lab.shell("a", `wg set wg0 peer ${A.pub.replace("6L", "7L")} allowed-ips 10.9.0.78/32`);
    expect(lab.shell("a", "ping -c 1 10.9.0.78").text).toContain("sendmsg: Destination address required\n");
  });

  test("drops packets whose source is outside the peer's allowed IPs", () => {
    lab.shell("b", "ip addr add 10.66.0.1/32 dev lo");
    expect(lab.shell("b", "ping -c 1 -W 1 -q -I 10.66.0.1 10.9.0.1").stdout).toContain("0 received");
    expect(lab.shell("a", "ip -s link show wg0").stdout).toMatch(/RX:.*\n +\d+ +\d+ +1 /);
  });
});

test("active tunnels rekey, and replies follow a roaming peer", () => {
  const lab = connectedLab();
  lab.shell("a", "ping -c 1 10.9.0.2");
  const first = Number(lab.shell("a", "wg show wg0 latest-handshakes").stdout.split("\t")[1]);
  lab.shell("a", "ping -i 5 -c 30 -q 10.9.0.2");
  const second = Number(lab.shell("a", "wg show wg0 latest-handshakes").stdout.split("\t")[1]);
  expect(second - first).toBeGreaterThanOrEqual(120);
  expect(second - first).toBeLessThanOrEqual(126);
  lab.shell("a", "wg set wg0 listen-port 4000");
  lab.shell("a", "ping -c 1 10.9.0.2");
  expect(lab.shell("b", "wg show wg0 endpoints").stdout).toBe(`${A.pub}\t203.0.113.1:4000\n`);
  expect(lab.shell("b", "ping -c 1 -q 10.9.0.1").stdout).toContain("1 received");
});

test("a merged capture has substitutes for typed keys", () => {
  const lab = connectedLab();
  const capture = lab.startCapture("ping");
  lab.shell("a", "ping -c 1 10.9.0.2");
  const text = Buffer.from(capture.pcapng()).toString("latin1");
  expect(text.includes("LOCAL_STATIC_PRIVATE_KEY=")).toBe(true);
  expect(text.includes(A.key)).toBe(false);
});

test("wg-quick prints its commands, installs a default route and cleans up", () => {
  const lab = createLab({ source: SOURCE });
  const conf = tunnel("10.9.0.1/24", A, B, "0.0.0.0/0", "Endpoint = 203.0.113.2:51820\n");
  lab.shell("a", `printf '${conf.replaceAll("\n", "\\n")}' > /etc/wireguard/wg0.conf`);
  const before = lab.shell("a", "ip rule; ip route").stdout;
  expect(lab.shell("a", "wg-quick up wg0").stderr).toBe(
    [
      "ip link add wg0 type wireguard",
      "wg setconf wg0 /dev/fd/63",
      "ip -4 address add 10.9.0.1/24 dev wg0",
      "ip link set mtu 1420 up dev wg0",
      "wg set wg0 fwmark 51820",
      "ip -4 route add 0.0.0.0/0 dev wg0 table 51820",
      "ip -4 rule add not fwmark 51820 table 51820",
      "ip -4 rule add table main suppress_prefixlength 0",
      "sysctl -q net.ipv4.conf.all.src_valid_mark=1",
      "nft -f /dev/fd/63",
    ]
      .map((line) => `[#] ${line}\n`)
      .join(""),
  );
  expect(lab.shell("a", "ip route get 8.8.8.8").stdout).toContain("dev wg0 table 51820");
  expect(lab.shell("a", "wg-quick up wg0")).toMatchObject({
    stderr: "wg-quick: `wg0' already exists\n",
    status: 1,
  });
  lab.shell("a", "wg-quick down wg0");
  expect(lab.shell("a", "ip rule; ip route; nft list ruleset").stdout).toBe(before);
});

test("wg-quick reports IPv6 settings as not modelled and applies the IPv4 ones", () => {
  const lab = createLab({ source: SOURCE });
  const text = tunnel("10.9.0.1/24, fd00::1/64", A, B, "10.9.0.2/32, ::/0").replaceAll("\n", "\\n");
  const up = lab.shell("a", `printf '${text}' > /etc/wireguard/wg0.conf; wg-quick up wg0`);
  expect(up.status).toBe(0);
  expect(up.text.match(/^meshwire: .*$/gm)).toEqual([
    "meshwire: not modelled: the IPv6 allowed IP ::/0",
    "meshwire: not modelled: the IPv6 address fd00::1/64",
  ]);
  expect(lab.shell("a", "wg show wg0 allowed-ips").stdout).toBe(`${B.pub}\t10.9.0.2/32\n`);
});

test("wg generates and derives keys, and rejects invalid arguments", () => {
  const lab = createLab({ source: SOURCE });
  const a = (command: string) => lab.shell("a", command);
  expect(a(`echo ${A.key} | wg pubkey`).stdout).toBe(`${A.pub}\n`);
  const [one, two] = a("wg genkey; wg genkey").stdout.split("\n");
  expect(one).toMatch(/^[A-Za-z0-9+/]{43}=$/);
  expect(two).not.toBe(one);
  expect(a("echo bad | wg pubkey").stderr).toBe("wg: Key is not the correct length or format\n");
  expect(a("wg foo").stderr).toMatch(/^Invalid subcommand: `foo'\nUsage: wg /);
  expect(a("wg show nope").stderr).toBe("Unable to access interface: No such device\n");
  expect(a("wg show eth0").stderr).toBe("Unable to access interface: Operation not supported\n");
  a("ip link add wg0 type wireguard");
  expect(a(`wg set wg0 peer ${B.pub} allowed-ips 10.0.0.300/32`).stderr).toBe(
    "Unable to parse IP address: `10.0.0.300'\n",
  );
  expect(a("wg set wg0 listen-port 51820 fwmark x").stderr).toBe(
    "Fwmark is neither 0/off nor 0-0xffffffff: `x'\n",
  );
});

test("systemd starts an enabled tunnel now and after a reboot", () => {
  const lab = connectedLab();
  const a = (command: string) => lab.shell("a", command);
  a("wg-quick down wg0");
  expect(a("systemctl enable --now wg-quick@wg0").stderr).toBe(
    "Created symlink /etc/systemd/system/multi-user.target.wants/wg-quick@wg0.service → /lib/systemd/system/wg-quick@.service.\n",
  );
  expect(a("systemctl is-active wg-quick@wg0; ping -c 1 -q 10.9.0.2").stdout).toMatch(
    /^active\n[\s\S]* 1 received/,
  );
  for (const command of ["crash a", "boot a", "wait 2s"]) lab.shell("lab", command);
  expect(a("wg show interfaces; ping -c 1 -q 10.9.0.2").stdout).toMatch(/^wg0\n[\s\S]* 1 received/);
  a("systemctl disable --now wg-quick@wg0");
  expect(a("wg show interfaces; ls /etc/systemd/system/multi-user.target.wants").stdout).not.toContain("wg");
});

test("wg-quick works in a container", () => {
  const lab = createLab({ source: SOURCE.replace("pc: { left: 10.1.0.10", "$&, docker: true") });
  const conf = tunnel("10.9.0.1/24", A, B, "10.9.0.2/32");
  lab.shell("pc", `printf '${conf.replaceAll("\n", "\\n")}' > /etc/wireguard/wg0.conf`);
  lab.shell(
    "pc",
    "docker run -d --name cc --privileged -v /etc/wireguard:/etc/wireguard nicolaka/netshoot sleep 1d",
  );
  expect(lab.shell("pc", "docker exec cc wg-quick up wg0").status).toBe(0);
  expect(lab.shell("pc", "docker exec cc wg show wg0 peers").stdout).toBe(`${B.pub}\n`);
});
