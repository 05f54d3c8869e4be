"""Runs the requests, faults and changes of spec.yaml, and records the results. record.sh starts it."""

import collections
import contextlib
import json
import os
import re
import time
from pathlib import Path

import control_plane
import network
from context import (
    API,
    MODE,
    NODES,
    OUT,
    PODS,
    REPLAY,
    SERVICES,
    SLOW,
    SPEC,
    TMP,
    log,
    log_of,
    run,
    save,
    spawn,
    until,
)

# IPVS selects endpoints in turn, so a few repetitions reach all of them.
IPVS_REPETITIONS = 8


def save_rules(name, directory):
    """Save a node's rule listings."""
    commands = {"iptables-save.txt": "iptables-save -c"}
    if MODE == "nftables":
        commands["nft-ruleset.txt"] = "nft list ruleset"
        commands["nft-kube-proxy.txt"] = "nft list table ip kube-proxy"
    if MODE == "ipvs":
        commands["ipvsadm.txt"], commands["ipset.txt"] = "ipvsadm -Sn", "ipset save"
    for file, command in commands.items():
        save(f"{name}/{directory}{file}", run(name, command).stdout)


def expand(command):
    """Scale a command's timeouts, and replace references such as {web-a.address}."""
    command = re.sub(r"(-m|-w|-W) (\d)\b", lambda m: f"{m[1]} {int(m[2]) * SLOW}", command)
    return re.sub(r"\{([\w-]+)\.(address|veth|netns)\}", lambda m: {**PODS, **NODES}[m[1]][m[2]], command)


def outcome(done):
    """Summarise a request: the pod and the source address that it saw, or the failure."""
    found = re.search(r"Hostname: (\S+).*RemoteAddr: ([\d.]+)|host=(\S+) from=([\d.]+)", done.stdout, re.S)
    if found:
        return f"{found[1] or found[3]} saw {found[2] or found[4]}"
    return {0: done.stdout.strip() or "no answer", 7: "refused", 28: "timeout"}.get(
        done.returncode, f"status {done.returncode}"
    )


def request(item):
    """Run a request and return its record."""
    command, start = expand(item["run"]), time.time()
    done = run(item["from"], command, check=False)
    record = {
        **item,
        "run": command,
        "start": start,
        "end": time.time(),
        "status": done.returncode,
        "stdout": done.stdout,
        "stderr": done.stderr,
        "outcome": outcome(done),
    }
    log(f"{item['id']}: {record['outcome']}")
    time.sleep(0.1)
    return record


@contextlib.contextmanager
def capture(directory):
    """Capture on every machine and pod, without the API server's traffic."""
    points = [(name, "eth0") for name in [*SPEC["clients"], *NODES, *PODS]]
    points += [(name, device) for name in NODES for device in ("flannel.1", "cni0")]
    processes = {f"{directory}-{where}__{device}": (where, device) for where, device in points}
    (OUT / directory).mkdir(exist_ok=True)
    for name, (where, device) in processes.items():
        tcpdump = (
            f"tcpdump -p -n -U --immediate-mode -s 2000 -Z root -i {device} "
            f'-w "{OUT}/{directory}/{where}__{device}.pcap" "(ip or arp) and not host {API}"'
        )
        spawn(where, f"sh -c 'echo $$ > {TMP}/{name}.pid; exec {tcpdump}'", name)
    for name in processes:
        until(name, lambda name=name: "listening on" in log_of(name))
    yield
    time.sleep(0.5)
    for name, (where, _) in processes.items():
        run(where, f"kill -INT $(cat {TMP}/{name}.pid)")


def run_steps(steps):
    """Run [machine, command] pairs, and return them expanded."""
    steps = [[where, expand(command)] for where, command in steps]
    for where, command in steps:
        run(where, command)
    return steps


def record_requests():
    """Capture each request once, then count the outcomes of its repetitions."""
    with capture("pcap"):
        records = [request(item) for item in SPEC["requests"]]
    for name in NODES:
        save_rules(name, "after-requests/")
        entries = run(name, f"conntrack -L | grep -vF '={API} '", check=False).stdout
        save(f"{name}/after-requests/conntrack.txt", entries)
    for record in records:
        if "repeat" in record:
            count = IPVS_REPETITIONS if MODE == "ipvs" else record["repeat"]
            results = [run(record["from"], record["run"], check=False) for _ in range(count)]
            record["outcomes"] = collections.Counter(map(outcome, results))
    return records


def record_fault(fault):
    """Inject a fault, run its request, and undo the fault."""
    record = request({**fault, "setup": run_steps(fault["setup"])})
    return {**record, "undo": run_steps(fault["undo"])}


def record_change(change):
    """Run a request before and after a Service's endpoints change."""
    before = request({**change, "id": change["id"] + " (before)"})
    service = next(item for item in SERVICES if item["metadata"]["name"] == change["service"])
    endpoints = control_plane.endpoint_slice(service, change["endpoints"])
    control_plane.kubectl("replace --validate=false -f -", json.dumps(endpoints))
    time.sleep(3 * SLOW)
    for name in NODES:
        save_rules(name, f"after-{change['id']}/")
    return {**request(change), "before": before["outcome"]}


def start_cluster():
    """Build the network, and wait until kube-proxy has programmed it."""
    network.create_switch()
    network.machine("api", API)
    network.create_cluster()
    log("network built")
    if REPLAY:
        control_plane.start_replay()
    else:
        control_plane.start_api_server()
        control_plane.create_objects()
    log("objects created")
    for name in NODES:
        control_plane.kube_proxy(name)
    for name in NODES:
        control_plane.wait_for_rules(name)
    time.sleep(3 * SLOW)


def main():
    """Write the recording."""
    start_cluster()
    for name in NODES:
        save_rules(name, "")
        save(f"{name}.dump", run(name, "sh -s", Path(os.environ["COLLECT"]).read_text()).stdout)
    log("state collected")
    requests = record_requests()
    with capture("pcap-faults"):
        faults = [record_fault(fault) for fault in SPEC["faults"] if MODE in fault.get("modes", [MODE])]
        changes = [] if REPLAY else [record_change(change) for change in SPEC["changes"]]
    save("results.json", json.dumps({"requests": requests, "faults": faults, "changes": changes}, indent=1))
    versions = "uname -r; kube-proxy --version; iptables -V; nft -v; ipset -v; ip -V"
    if not REPLAY:
        versions += "; kube-apiserver --version; etcd --version | head -1"
    save("versions.txt", run("switch", versions, check=False).stdout)
    log("done")


main()
