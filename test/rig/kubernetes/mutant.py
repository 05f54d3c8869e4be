"""Builds the cluster of mutants/, applies mutant.json, and saves the dumps and the failed requests."""

import json
import os
import sys
from pathlib import Path

import control_plane
import network
import traffic
from context import CIDR, NODES, OUT, PODS, SERVICES, SPEC, TMP, enter, log, run, save

MUTANT = json.loads((OUT / "mutant.json").read_text())
# The functions that the scripts of the catalogue can call.
HELPERS = f"""
pod() {{ nsenter --net=/run/netns/$POD_NS "$@"; }}
stop_proxy() {{ kill -KILL "$(cat {TMP}/proxy-$(uname -n).pid)"; }}
own_ufw() {{
  cp -a /etc/ufw {TMP}/ufw-$(uname -n) && mount --bind {TMP}/ufw-$(uname -n) /etc/ufw
  sed s/IPV6=yes/IPV6=no/ /etc/default/ufw > /etc/ufw/default
  mount --bind /etc/ufw/default /etc/default/ufw
}}
"""


def create_machines():
    """Create the router, the office, the nodes and the pods."""
    network.create_switch()
    for index, (site, gateway) in enumerate(SPEC["sites"].items()):
        run("switch", f"ip link add site-{site} up type bridge")
        if index == 0:
            network.machine("router", gateway, f"site-{site}")
        else:
            network.connect("router", f"eth{index}", gateway, f"site-{site}")
    run("router", "sysctl -qw net.ipv4.ip_forward=1")
    for name, host in {"office": {"site": "wan", "address": SPEC["office"]}, **NODES}.items():
        network.machine(name, host["address"], f"site-{host['site']}")
        run(name, f"ip route add default via {SPEC['sites'][host['site']]}")
    for name, node in NODES.items():
        run(name, "sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1")
        network.flannel(name)
        network.serve(name, node["address"])
    network.serve("office", SPEC["office"])
    for name, pod in PODS.items():
        network.add_pod(name, pod)
    enter["api"] = enter["n1"]


def objects():
    """Return the objects with the defaults that an API server would add."""
    result = control_plane.node_objects()
    for service in SERVICES:
        meta, spec = {"namespace": "default", **service["metadata"]}, service["spec"]
        hosts = meta.get("annotations", {}).get("nodes", "").split()
        endpoints = control_plane.endpoint_slice(service, {} if hosts else None)
        endpoints["endpoints"] += [
            {"addresses": [NODES[name]["address"]], "nodeName": name} for name in hosts
        ]
        defaults = {"type": "ClusterIP", "clusterIPs": [spec["clusterIP"]], "ipFamilies": ["IPv4"]}
        ports = [{"protocol": "TCP", **port} for port in spec["ports"]]
        result += [
            {
                "apiVersion": "v1",
                "kind": "Service",
                "metadata": meta,
                "spec": {**defaults, **spec, "ports": ports},
            },
            endpoints,
        ]
    return result


def start_proxies():
    """Start kube-proxy. With `stale`, the mutated node reads earlier objects, in which a text differs."""
    current = objects()
    control_plane.serve_objects(current)
    names = list(NODES)
    if "stale" in MUTANT:
        names.remove(MUTANT["machine"])
        (TMP / "objects.json").write_text(json.dumps(current).replace(*MUTANT["stale"]))
        control_plane.kube_proxy(MUTANT["machine"])
        control_plane.wait_for_rules(MUTANT["machine"])
        (TMP / "objects.json").write_text(json.dumps(current))
    for name in names:
        control_plane.kube_proxy(name)
    for name in names:
        control_plane.wait_for_rules(name)


def variables(name):
    """Return the assignments that a script of the catalogue gets on a machine."""
    values = {"CIDR": CIDR, "OFFICE": SPEC["office"], "NODES": ",".join(n["address"] for n in NODES.values())}
    for prefix, node in {"": name, "PEER_": MUTANT["peer"]}.items():
        if node in NODES:
            facts = NODES[node]
            pod = next(pod for pod in PODS.values() if pod["node"] == node)
            own = {
                "IP": facts["address"],
                "GATEWAY": SPEC["sites"][facts["site"]],
                "NET": facts["podCIDR"],
                "HOP": facts["podCIDR"].split("/")[0],
                "MAC": facts["vtep"],
                "POD_IP": pod["address"],
                "POD_NS": pod["netns"],
                "VETH": pod["veth"],
            }
            values |= {prefix + key: value for key, value in own.items()}
    return "".join(f"{key}={value}\n" for key, value in values.items())


def main():
    """Write result.json and the dumps."""
    create_machines()
    start_proxies()
    log("cluster built")
    if "stale" not in MUTANT and (failed := traffic.failures()):
        sys.exit(f"requests fail without a mutation: {failed}")
    for name in NODES if MUTANT["machine"] == "all" else [MUTANT["machine"]]:
        run(name, variables(name) + HELPERS + MUTANT["script"])
    failed = traffic.failures()
    log("requests sent")
    # The collect script searches this file several times, and the kernel generates it slowly.
    (TMP / "kallsyms").write_bytes(Path("/proc/kallsyms").read_bytes())
    for name in MUTANT["dumped"]:
        run(name, f"mount --bind {TMP}/kallsyms /proc/kallsyms")
        save(f"{name}.dump", run(name, "sh -s", Path(os.environ["COLLECT"]).read_text()).stdout)
    save("result.json", json.dumps(failed, indent=1))
    log("state collected")


main()
