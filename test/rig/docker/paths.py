"""Records `collect --probe` on three Docker nodes in two sites, whose router has faults and is not dumped."""

import json
import shutil
import time

from uml import nodes
from uml.kernel import wait_until
from uml.settings import RECORDINGS, fail

ADDRESSES = {"a1": "10.1.0.11", "a2": "10.1.0.12", "b1": "10.2.0.11"}
# The router has the site of a1 and a2 on eth0, and that of b1 on eth1.
NO_ICMP = "ip protocol icmp drop"
# Each state has its rules for the router's forward hook. Those that split the swarm come last.
STATES = {
    "healthy-no-icmp": [NO_ICMP],
    "vxlan-one-way": ["iif eth0 udp dport 4789 drop"],
    "black-hole": [NO_ICMP, "meta length > 1400 drop"],
    # Bit 312 of the UDP datagram starts the protocol of the inner IP header.
    "checksums": ["iif eth1 udp dport 4789 @th,312,8 6 udp checksum set 0x1234"],
    "esp-in-turn": ["ip protocol esp drop"],
    "gossip-udp": ["udp dport 7946 drop"],
    "healthy-security-group": [
        "ct state established accept",
        "tcp dport { 2377, 7946 } accept",
        "udp dport { 4789, 7946 } accept",
        "ip protocol != esp drop",
    ],
    "healthy-slight-loss": [NO_ICMP, "numgen random mod 100 < 2 drop"],
    "source-ports": ["udp dport 4789 udp sport > 46000 drop"],
    "gossip-tcp-reset": ["iif eth0 tcp dport 7946 reject with tcp reset"],
    "healthy-in-turn": [NO_ICMP],
    "manager-port": ["tcp dport 2377 drop"],
    "partition": ["drop"],
}
# Prints the failures among six requests through the routing mesh, and six through the encrypted network.
REQUESTS = """
get() {
  "${@:2}" curl -sSZ --parallel-immediate -m 6 "$1/data?size=12000&n=[1-6]" 2>&1 >/dev/null | grep -a ^curl
}
get "$(hostname -I | cut -d' ' -f1):8080" env &
get 10.0.1.2 nsenter -n -t "$(pgrep -o whoami)"
wait
"""


def run(name, command):
    """Return the output of a command that must succeed."""
    result = nodes.run(name, command, 300)
    if result["rc"] != 0:
        fail(f"{name}$ {command}\n{result['out']}{result['err']}")
    return result["out"]


def nic(address):
    """Return the NIC of an address, on the bridge of its site."""
    _, site, _, host = map(int, address.split("."))
    return {"bridge": f"br{site}", "mac": f"52:54:00:00:{site:02x}:{host:02x}", "address": f"{address}/24"}


def failures():
    """Return the real requests that fail."""
    results = nodes.run_on("docker", REQUESTS, 60)
    return [f"{name}: {line}" for name, result in results.items() for line in result["out"].splitlines()]


def sites():
    """Start a swarm of a1, a2 and b1 with a router, and a service on an encrypted network."""
    router = {"nics": [nic("10.1.0.1"), nic("10.2.0.1")], "gateway": "", "docker": False, "namespace": True}
    members = {
        name: {"nics": [nic(address)], "gateway": address.rpartition(".")[0] + ".1", "docker": True}
        for name, address in ADDRESSES.items()
    }
    nodes.start({"router": router, **members})
    run("router", "sysctl -qw net.ipv4.ip_forward=1")
    run("a1", "docker swarm init --dispatcher-heartbeat 10s")
    join = run("a1", "docker swarm join-token worker | grep -e --token")
    nodes.in_parallel(lambda name: run(name, join), ["a2", "b1"])
    run("a1", "docker network create -d overlay --opt encrypted --subnet 10.0.1.0/24 secure")
    options = "-q --no-resolve-image --name web --mode global --network secure -p 8080:80"
    run("a1", f"docker service create {options} whoami")
    if not wait_until(lambda: not failures(), 60):
        fail(f"requests fail without a fault: {failures()}")


def record_state(directory, rules):
    """Write the dumps and the failed requests of one state."""
    chain = "; ".join(["type filter hook forward priority 0", *rules])
    run("router", f"nft 'flush ruleset; table ip path {{ chain faults {{ {chain}; }}; }}'")
    directory.mkdir(parents=True, exist_ok=True)
    failed = failures()

    def collect(name):
        start = time.monotonic()
        (directory / f"{name}.dump").write_text(run(name, "sh < /share/probe.sh"))
        return round(time.monotonic() - start)

    if directory.name.endswith("-in-turn"):
        seconds = {name: collect(name) for name in ADDRESSES}
    else:
        seconds = nodes.in_parallel(collect, list(ADDRESSES))
    state = {"rules": rules, "failures": failed, "seconds": seconds}
    (directory / "state.json").write_text(json.dumps(state))
    print(f"{directory.name}: {len(failed)} failed requests; seconds: {seconds}", flush=True)


def record(script, directory, names):
    """Record a collect script on the swarm of `lab sites`, with each fault of its router."""
    for name in set(names) - set(STATES):
        fail(f"there is no state {name}; choose among {', '.join(STATES)}")
    if not nodes.known():
        sites()
    shutil.copy(script, RECORDINGS / "probe.sh")
    for name in names or STATES:
        record_state(directory / name, STATES[name])
