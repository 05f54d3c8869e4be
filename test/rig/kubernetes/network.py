"""Builds the machines, the overlay and the pods of spec.yaml from namespaces."""

import json
import os
import subprocess
import uuid

from context import (
    CIDR,
    HERE,
    NODES,
    PODS,
    SPEC,
    TMP,
    enter,
    run,
    save,
    spawn,
)


def no_offloads(where, *devices):
    """Turn offloads off, so that captures have the checksums and segments of the wire."""
    for device in devices:
        run(where, f"ethtool -K {device} rx off tx off sg off tso off gso off gro off", check=False)


def machine(name, address, lan="lan"):
    """Create a machine with its own process 1 and /run/netns, so that its dump shows no other machine."""
    holder = subprocess.Popen(
        [
            "unshare",
            "--net",
            "--mount",
            "--uts",
            "--pid",
            "--fork",
            "--mount-proc",
            "sh",
            "-ec",
            f"hostname {name}; mount -t tmpfs none /run/netns; echo; exec sleep infinity",
        ],
        stdout=subprocess.PIPE,
    )
    holder.stdout.readline()
    base = f"/proc/{holder.pid}/ns"
    enter[name] = [
        "nsenter",
        f"--net={base}/net",
        f"--mount={base}/mnt",
        f"--uts={base}/uts",
        f"--pid={base}/pid_for_children",
    ]
    run(name, "ip link set lo up")
    connect(name, "eth0", address, lan)


def connect(name, device, address, lan):
    """Give a machine an interface on a bridge of the switch."""
    port, netns = f"{name}-{device}", enter[name][1].removeprefix("--net=")
    run("switch", f"ip link add {port} type veth peer name {device} netns {netns}")
    run("switch", f"ip link set {port} master {lan} up")
    run(name, f"ip addr add {address}/24 dev {device}; ip link set {device} up")
    no_offloads("switch", port)
    no_offloads(name, device)


def flannel(name):
    """Configure a node as flannel's pkg/backend/vxlan and pkg/trafficmngr/iptables would."""
    node = NODES[name]
    subnet = node["podCIDR"]
    run(
        name,
        f"""ip link add flannel.1 address {node["vtep"]} mtu 1450 \
          type vxlan id 1 local {node["address"]} dev eth0 dstport 8472 nolearning
        ip addr add {subnet.split("/")[0]}/32 dev flannel.1; ip link set flannel.1 up""",
    )
    for peer in (n for n in NODES.values() if n is not node):
        hop = peer["podCIDR"].split("/")[0]
        run(
            name,
            f"""ip neigh replace {hop} lladdr {peer["vtep"]} dev flannel.1 nud permanent
            bridge fdb replace {peer["vtep"]} dev flannel.1 dst {peer["address"]} self permanent
            ip route replace {peer["podCIDR"]} via {hop} dev flannel.1 onlink""",
        )
    masq, forward = '-m comment --comment "flanneld masq"', '-m comment --comment "flanneld forward"'
    run(
        name,
        "iptables-restore --noflush",
        f"""*nat
:FLANNEL-POSTRTG - [0:0]
-A POSTROUTING {masq} -j FLANNEL-POSTRTG
-A FLANNEL-POSTRTG -m mark --mark 0x4000/0x4000 {masq} -j RETURN
-A FLANNEL-POSTRTG -s {subnet} -d {CIDR} {masq} -j RETURN
-A FLANNEL-POSTRTG -s {CIDR} -d {subnet} {masq} -j RETURN
-A FLANNEL-POSTRTG ! -s {CIDR} -d {subnet} {masq} -j RETURN
-A FLANNEL-POSTRTG -s {CIDR} ! -d 224.0.0.0/4 {masq} -j MASQUERADE --random-fully
-A FLANNEL-POSTRTG ! -s {CIDR} -d {CIDR} {masq} -j MASQUERADE --random-fully
COMMIT
*filter
:FLANNEL-FWD - [0:0]
-A FORWARD {forward} -j FLANNEL-FWD
-A FLANNEL-FWD -s {CIDR} {forward} -j ACCEPT
-A FLANNEL-FWD -d {CIDR} {forward} -j ACCEPT
COMMIT
""",
    )
    no_offloads(name, "flannel.1")


def add_pod(name, pod):
    """Create a pod with containerd's namespace name and flannel's configuration of the bridge plugin."""
    node = pod["node"]
    pod["netns"] = f"cni-{uuid.uuid5(uuid.NAMESPACE_DNS, name)}"
    config = {
        "cniVersion": "0.3.1",
        "name": "cbr0",
        "type": "bridge",
        "hairpinMode": True,
        "isDefaultGateway": True,
        "isGateway": True,
        "ipMasq": False,
        "mtu": 1450,
        "ipam": {
            "type": "host-local",
            "dataDir": f"{TMP}/ipam-{node}",
            "ranges": [[{"subnet": NODES[node]["podCIDR"]}]],
            "routes": [{"dst": CIDR}],
        },
    }
    run(node, f"ip netns add {pod['netns']}; ip -n {pod['netns']} link set lo up")
    variables = f"CNI_COMMAND=ADD CNI_CONTAINERID={name} CNI_NETNS=/var/run/netns/{pod['netns']}"
    result = json.loads(run(node, f"{variables} CNI_IFNAME=eth0 $CNI_PATH/bridge", json.dumps(config)).stdout)
    pod["address"], pod["veth"] = result["ips"][0]["address"].split("/")[0], result["interfaces"][1]["name"]
    enter[name] = enter[node] + ["nsenter", f"--net=/run/netns/{pod['netns']}"]
    no_offloads(name, "eth0")
    no_offloads(node, pod["veth"], "cni0")
    serve(name, pod["address"])


def serve(name, address):
    """Start server.py on a client or pod."""
    spawn(name, f"python3 {HERE}/server.py {name} {address} {SPEC['http']} {SPEC['udp']}", f"server-{name}")


def create_switch():
    """Create the bridge between the machines, and select the variant of iptables."""
    # In `lab kernel`, /run is already private, and contains these files.
    if not HERE.is_relative_to("/run"):
        run("switch", "mount -t tmpfs none /run")
    run("switch", f"mkdir -p /run/netns {TMP}/bin")
    for tool in ("iptables", "ip6tables"):
        for suffix in ("", "-save", "-restore"):
            run("switch", f"ln -s /usr/sbin/xtables-$IPTABLES-multi {TMP}/bin/{tool}{suffix}")
    os.environ["PATH"] = f"{TMP}/bin:{os.environ['PATH']}"
    run("switch", "ip link add lan up type bridge; sysctl -qw net.bridge.bridge-nf-call-iptables=0")


def create_cluster():
    """Create the clients, nodes and pods."""
    for name, address in SPEC["clients"].items():
        machine(name, address)
        run(name, "sysctl -qw net.ipv4.ip_forward=0")
        for prefix, via in SPEC["clientRoutes"].items():
            run(name, f"ip route add {prefix} via {NODES[via]['address']}")
        serve(name, address)
    for name, node in NODES.items():
        machine(name, node["address"])
        run(name, f"ip route add default via {next(iter(SPEC['clients'].values()))}")
        run(name, "sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1")
        flannel(name)
    for name, pod in PODS.items():
        add_pod(name, pod)
    save("pods.json", json.dumps(PODS, indent=1))
