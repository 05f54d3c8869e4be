"""Starts and stops nodes, and runs commands on them.

Each node has a directory with its description, disk, console log and command queue. guest/lab-agent reads
the queue through hostfs, so commands cause no packets. A node is a UML guest, or else a set of namespaces of
the host's kernel.
"""

import fcntl
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .kernel import BOOT_ARGUMENTS, NO_RESULT, launch, terminate, wait_until
from .settings import (
    HOME,
    IMAGE,
    KERNEL,
    NETNS,
    NODES,
    RECORDINGS,
    ROOT_TREE,
    SHIM,
    SOURCE,
    fail,
    require_root,
)

PREFIX = "192.168.200."
ALIASES = {"m": "swarm-manager", "c": "client"} | {f"w{n}": f"swarm-worker{n}" for n in range(1, 10)}
# Memory determines the default of tcp_rmem, and with it the window scale in the recordings.
DOCKER_MEMORY_MIB = 1200
CLIENT_MEMORY_MIB = 512
OVERHEAD_MIB = 150
BOOT_SECONDS = 900
NETNS_FILE = Path("/run/netns") / NETNS


def known():
    """Return the descriptions of the started nodes by name."""
    return {file.parent.name: json.loads(file.read_text()) for file in sorted(NODES.glob("*/node.json"))}


def select(selector):
    """Return the names for `all`, `docker`, or a list such as `m,w1`. A full name wins over a short one."""
    nodes = known()
    if selector in ("all", "docker"):
        return [name for name, node in nodes.items() if selector == "all" or node["docker"]]
    names = [name if name in nodes else ALIASES.get(name, name) for name in selector.split(",")]
    for name in names:
        if name not in nodes:
            fail(f"the node {name} is not up; see `lab status` and `lab up`")
    return names


def pid_of(name):
    """Return the PID of a running node, or None. PIDs are reused, so the command line must match."""
    try:
        pid = int((NODES / name / "pid").read_text())
        arguments = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
    except (OSError, ValueError):
        return None
    return pid if f"lab.queue={NODES / name}/queue" in arguments else None


def in_parallel(action, names):
    """Call `action` for all nodes at once, and return the results by name."""
    with ThreadPoolExecutor(16) as pool:
        return dict(zip(names, pool.map(action, names), strict=True))


def run(name, command, timeout, grace=30):
    """Run a command on a node. Return its status `rc`, output `out` and `err`, and times `t0` and `t1`."""
    draft = NODES / name / "queue" / f"{uuid.uuid4().hex}.tmp"
    draft.write_text(json.dumps({"cmd": command, "timeout": timeout}))
    request = draft.rename(draft.with_suffix(".req"))
    response = draft.with_suffix(".res")
    if not wait_until(response.exists, timeout + grace):
        request.unlink(missing_ok=True)
        return {"rc": NO_RESULT, "out": "", "err": f"lab: no response from {name}\n", "t0": 0, "t1": 0}
    result = json.loads(response.read_text())
    response.unlink()
    return result


def run_on(selector, command, timeout):
    """Run a command on the selected nodes at once, and return the results by name."""
    return in_parallel(lambda name: run(name, command, timeout), select(selector))


def on_switch(command, check=True):
    """Run a command in the network namespace that connects the nodes."""
    subprocess.run(["ip", "netns", "exec", NETNS, *command.split()], check=check)


def create_switch():
    """Create the namespace, whose bridges neither send nor filter frames."""
    subprocess.run(["ip", "netns", "add", NETNS], check=True)
    on_switch("sysctl -qew net.ipv6.conf.default.disable_ipv6=1")
    for family in ("ip", "ip6", "arp"):
        on_switch(f"sysctl -qew net.bridge.bridge-nf-call-{family}tables=0")


def plug(nic):
    """Connect the switch's end of a NIC to its bridge, which is created if necessary."""
    bridge = nic["bridge"]
    listing = subprocess.check_output(["ip", "-n", NETNS, "-j", "link", "show", "type", "bridge"])
    if all(link.get("ifname") != bridge for link in json.loads(listing)):
        on_switch(f"ip link add {bridge} up type bridge stp_state 0 mcast_snooping 0")
    on_switch(f"ip link set {tap_of(nic)} mtu {mtu_of(nic)} master {bridge} up")


def tap_of(nic):
    """Return the name of the switch's end of a NIC."""
    return "t" + nic["mac"].replace(":", "")


def mtu_of(nic):
    """Return the MTU of a NIC's link."""
    return nic.get("mtu", 1500)


def memory_of(node):
    """Return a node's memory in MiB."""
    return DOCKER_MEMORY_MIB if node["docker"] else CLIENT_MEMORY_MIB


def prepare_namespaces(name, node):
    """Create a node's network namespace and NICs, and return the command that starts it."""
    netns = f"{NETNS}-{name}"
    subprocess.run(["ip", "netns", "add", netns], check=True)
    for index, nic in enumerate(node["nics"]):
        peer = f"name vec{index} address {nic['mac']} netns {netns}"
        on_switch(f"ip link add {tap_of(nic)} type veth peer {peer}")
    unshare = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--fork"]
    return ["ip", "netns", "exec", netns, *unshare, SOURCE / "uml/enter.sh", ROOT_TREE, RECORDINGS]


def prepare_guest(name, node):
    """Create a node's TAP devices, and return the command that starts its kernel."""
    directory = NODES / name
    for nic in node["nics"]:
        on_switch(f"ip tuntap add {tap_of(nic)} mode tap", check=False)
    # A guest cannot raise its MTU above 1500 later.
    taps = ",".join(f"{tap_of(nic)}={nic['mac']}={mtu_of(nic)}" for nic in node["nics"])
    command = ["ip", "netns", "exec", NETNS, sys.executable, SOURCE / "uml/with_taps.py", SHIM, taps]
    command += [KERNEL, *BOOT_ARGUMENTS, "umid=uml", f"uml_dir={directory}/", f"mem={memory_of(node)}M"]
    return [*command, f"ubd0={directory}/disk.cow,{IMAGE}", "root=/dev/ubda", "rw", "con1=null"]


def boot(name, node):
    """Start a node and return its process. guest/lab-net reads the `lab.` arguments."""
    directory = NODES / name
    shutil.rmtree(directory / "queue", ignore_errors=True)
    (directory / "queue").mkdir(parents=True)
    (directory / "node.json").write_text(json.dumps(node))
    command = (prepare_namespaces if node.get("namespace") else prepare_guest)(name, node)
    for nic in node["nics"]:
        plug(nic)
    addresses = ",".join(nic["address"] for nic in node["nics"])
    command += [f"systemd.hostname={name}", f"lab.ip={addresses}", f"lab.gateway={node['gateway']}"]
    command += [f"lab.docker={node['docker']:d}", f"lab.share={RECORDINGS}", f"lab.queue={directory}/queue"]
    process = launch(command, directory)
    (directory / "pid").write_text(str(process.pid))
    return process


def wait_until_ready(name, process):
    """Wait for a node's agent and, if it has Docker, for the daemon and the container images."""
    command = "systemctl is-active -q docker && lab-images" if known()[name]["docker"] else "true"
    deadline = time.monotonic() + BOOT_SECONDS
    while run(name, command, 60)["rc"] != 0:
        if process.poll() is not None or time.monotonic() > deadline:
            fail(f"{name} did not start; see {NODES / name}/console.log")
        time.sleep(3)


def start(nodes):
    """Boot those of the described nodes that are not running, and wait for them."""
    require_root()
    if not IMAGE.exists():
        fail("there is no disk image; run `lab build`")
    nodes = {name: node for name, node in nodes.items() if pid_of(name) is None}
    needed = sum(memory_of(node) + OVERHEAD_MIB for node in nodes.values())
    available = int(re.search(r"MemAvailable: +(\d+)", Path("/proc/meminfo").read_text())[1]) // 1024
    if needed > available:
        fail(f"the nodes need {needed} MiB of memory, but only {available} MiB are available")
    # Several `lab add` may run at once.
    with (HOME / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not NETNS_FILE.exists():
            create_switch()
        shutil.copytree(SOURCE / "tools", RECORDINGS / ".bin", dirs_exist_ok=True)
        processes = {name: boot(name, node) for name, node in nodes.items()}
    in_parallel(lambda name: wait_until_ready(name, processes[name]), processes)
    status()


def up(workers):
    """Start a manager, workers and a client, and wait for Docker."""

    def node(host, docker):
        nic = {"bridge": "br0", "mac": f"52:54:00:c8:00:{host:02x}", "address": f"{PREFIX}{host}/24"}
        return {"nics": [nic], "gateway": f"{PREFIX}1" if docker else "", "docker": docker}

    nodes = {"client": node(1, docker=False), "swarm-manager": node(10, docker=True)}
    start(nodes | {f"swarm-worker{n}": node(10 + n, docker=True) for n in range(1, workers + 1)})


def status():
    """List the nodes."""
    for name, node in known().items():
        print(name, node["nics"][0]["address"], "running" if pid_of(name) else "stopped")


def power_off(name):
    """Write a node's caches to its disk, and power it off without stopping its services."""
    pid = pid_of(name)
    if pid is None:
        return

    def has_ended():
        return pid_of(name) is None

    if known()[name].get("namespace"):
        os.killpg(pid, signal.SIGKILL)
    else:
        run(name, "sync; (sleep .2; systemctl poweroff -ff) >/dev/null 2>&1 &", 30, grace=1)
    wait_until(has_ended, 15)
    terminate(pid, has_ended)
    if not has_ended():
        fail(f"{name} is still running, as process {pid}")


def down(selector, keep):
    """Stop nodes and delete their disks."""
    require_root()
    names = select(selector)
    in_parallel(power_off, names)
    for name in names:
        for nic in known()[name]["nics"]:
            on_switch(f"ip link del {tap_of(nic)}", check=False)
        if known()[name].get("namespace"):
            subprocess.run(["ip", "netns", "del", f"{NETNS}-{name}"], check=False)
        (NODES / name / "node.json").unlink()
        if not keep:
            shutil.rmtree(NODES / name)
    if names and not known() and NETNS_FILE.exists():
        subprocess.run(["ip", "netns", "del", NETNS], check=True)
