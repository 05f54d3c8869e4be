"""Records packet-path.json.gz: what the host's kernel sends and counts for each case. Needs unshare, ip and ethtool.

Each case runs in a new network namespace that holds the router of static-network.ts.
"""

import gzip
import json
import os
import select
import socket
import struct
import subprocess
import sys

A, R, B, FAR = "2001:db8:1::2", "2001:db8:1::1", "2001:db8:2::2", "2001:db8:3::2"
pton = lambda text: socket.inet_pton(socket.AF_INET6, text)


def ip(dst, proto, body, src=A, hops=64, flow=0, check=None):
    if check is not None:
        data = pton(src) + pton(dst) + struct.pack("!II", len(body), proto) + body + bytes(len(body) % 2)
        total = sum(struct.unpack(f"!{len(data) // 2}H", data))
        body = body[:check] + struct.pack("!H", -total % 0xFFFF) + body[check + 2 :]
    return struct.pack("!IHBB", 6 << 28 | flow, len(body), proto, hops) + pton(src) + pton(dst) + body


fill = lambda size: bytes(i % 251 for i in range(size))
icmp = lambda dst, kind, rest, body, **k: ip(
    dst, 58, struct.pack("!BBHI", kind, 0, 0, rest) + body, check=2, **k
)
echo = lambda dst, size=9, **k: icmp(dst, 128, 0x70001, fill(size), **k)
udp = lambda dst, port, size=5, check=6, **k: ip(
    dst, 17, struct.pack("!4H", 4000, port, 8 + size, 0) + fill(size), check=check, **k
)
tcp = lambda dst, port, flags, **k: ip(
    dst, 6, struct.pack("!HHIIBBHI", 4000, port, 1, 7, 0x50, flags, 999, 0), check=16, **k
)
too_big = lambda mtu: icmp(R, 2, mtu, icmp(A, 129, 1, fill(8), src=R))


def part(packet, start, end=None, offset=None):
    body = (
        struct.pack("!BBHI", packet[6], 0, (offset or start) | (end is not None), 0x89ABCDEF)
        + packet[40:][start:end]
    )
    return packet[:4] + struct.pack("!HB", len(body), 44) + packet[7:40] + body


BIG = echo(R, 2000)
CASES = {
    "echo": [echo(R, flow=0x2E12345)],
    "echo to the other device's address": [echo("2001:db8:2::1")],
    "link-local echo": [echo("fe80::1", src="fe80::2")],
    "echo to all nodes": [echo("ff02::1", src="fe80::2")],
    "echo to another group": [echo("ff02::99")],
    "echo with padding": [echo(R) + bytes(6)],
    "bad ICMPv6 checksum": [echo(R)[:-1] + b"x"],
    "malformed headers": [echo(R)[:-1], echo(R)[:30], b"\x40" + echo(R)[1:]],
    "martians": [echo("::1"), echo(R, src="::1"), echo(R, src="ff02::1"), echo("ff01::1"), echo(B, src="::")],
    "forwarding": [udp(B, 9, flow=0x0312345)],
    "hop limit": [udp(B, 9, 1400, hops=1)],
    "no error about an error": [icmp(B, 1, 0, udp(A, 9), hops=1)],
    "rate limit": [udp(B, 9, hops=1)] * 9,
    "packet too big has no rate limit": [udp(B, 9, 1353)] * 8 + [udp(B, 9, 1352)],
    "route MTU": [udp(FAR, 9, 1300)],
    "no route": [udp("2001:db8:9::1", 9)],
    "error routes": [udp(f"2001:db8:{n}::1", 9) for n in (6, 7, 8)],
    "link-local source": [udp(B, 9, src="fe80::2")],
    "host: no forwarding": [udp(B, 9), udp("2001:db8:9::1", 9)],
    "unknown next header": [ip(R, 253, fill(8)), ip(R, 59, b""), ip(R, 1, fill(8))],
    "closed UDP port": [udp(R, 9), udp("ff02::1", 9), udp("fe80::1", 9, src="fe80::2")],
    "UDP without a checksum": [udp(R, 9, check=None)],
    "UDP echo": [udp(R, 7), udp("fe80::1", 7, src="fe80::2")],
    "fragmented UDP echo": [part(udp(R, 7, 1800), 0, 1000), part(udp(R, 7, 1800), 1000)],
    "closed TCP port": [tcp(R, 9, 2, flow=0x2E12345), tcp(R, 9, 16), tcp("fe80::1", 9, 2, src="fe80::2")],
    "SYN": [tcp(R, 80, 2), tcp("fe80::1", 80, 2, src="fe80::2")],
    "fragments in reverse": [part(BIG, 1200), part(BIG, 0, 1200)],
    "forwarded fragments": [part(echo(B, 2000), 0, 1200), part(echo(B, 2000), 1200)],
    "later fragment at the hop limit": [
        part(echo(B, 2000, hops=1), 1200),
        part(udp(B, 9, 2000, hops=1), 1200),
    ],
    "atomic fragment": [part(echo(R), 0)],
    "duplicate fragment": [part(BIG, 0, 1200), part(BIG, 0, 1200), part(BIG, 1200)],
    "overlapping fragments": [part(BIG, 0, 1200), part(BIG, 1192)],
    "malformed fragments": [
        part(BIG, 0, 1201),
        part(tcp(R, 80, 2), 0, 8),
        part(udp(R, 9, 99), 8, offset=65528),
    ],
    "path MTU": [too_big(1300), echo(R, 1400)],
    "path MTU below the minimum": [too_big(1000), echo(R, 1400)],
}
SETUP = """ip link set lo up
for n in 1 2; do
  ip link add eth$n address 02:00:00:00:0$n:01 mtu $((1600 - 100 * n)) type veth peer name peer$n
  echo 1 > /proc/sys/net/ipv6/conf/peer$n/disable_ipv6
  echo 0 > /proc/sys/net/ipv6/conf/eth$n/router_solicitations
  ethtool -K eth$n tx off > /dev/null
  ip link set eth$n addrgenmode none; ip link set peer$n up; ip link set eth$n up
  for net in 2001:db8:$n fe80; do
    ip addr add $net::1/64 dev eth$n nodad; ip neigh add $net::2 lladdr 02:00:00:00:0$n:02 dev eth$n
  done
done
ip route add 2001:db8:3::/64 via 2001:db8:2::2 mtu 1300
ip route add blackhole 2001:db8:6::/64; ip route add unreachable 2001:db8:7::/64; ip route add prohibit 2001:db8:8::/64
echo 1000 > /proc/sys/net/ipv6/icmp/ratelimit
sleep 4 # MLD falls silent.
"""


def counters():
    return {name: int(value) for name, value in map(str.split, open("/proc/net/snmp6"))}


def record(name):
    assert not subprocess.check_output(["ip", "link", "show", "up"]), "a case needs a new network namespace"
    forwarding = f"echo {int(not name.startswith('host'))} > /proc/sys/net/ipv6/conf/all/forwarding\n"
    subprocess.run(["sh", "-ec", forwarding + SETUP], check=True)
    peers = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
    for n, peer in enumerate(peers):
        peer.bind((f"peer{n + 1}", 0x86DD))
    server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    server.bind(("::", 7))
    with socket.create_server(("::", 80), family=socket.AF_INET6):
        before, received, sent = counters(), [], []
        for packet in CASES[name]:
            mac = b"\x33\x33" + packet[36:40] if packet[24] == 0xFF else bytes.fromhex("020000000101")
            received.append((mac + bytes.fromhex("02000000010286dd") + packet).hex())
            peers[0].send(bytes.fromhex(received[-1]))
            while ready := select.select([server, *peers], [], [], 0.003)[0]:
                if ready[0] is server:
                    server.sendto(*server.recvfrom(9999))
                else:
                    sent.append(ready[0].recv(9999).hex())
    changes = {
        key: value - before.get(key, 0) for key, value in counters().items() if value != before.get(key, 0)
    }
    return {"name": name, "received": received, "sent": sent, "counters": changes}


if len(sys.argv) > 1:
    print(json.dumps(record(sys.argv[1])))
else:
    runs = [
        subprocess.Popen(["unshare", "-rn", sys.executable, __file__, name], stdout=subprocess.PIPE)
        for name in CASES
    ]
    with gzip.GzipFile(os.path.join(os.path.dirname(__file__), "packet-path.json.gz"), "w", mtime=0) as file:
        file.write(json.dumps([json.load(run.stdout) for run in runs]).encode())
