"""Sends the real requests that judge a mutant. A thread enters the namespace of each client."""

import ctypes
import socket
from concurrent.futures import ThreadPoolExecutor

from context import API, NODES, PODS, SERVICES, SPEC, enter

CLONE_NEWNET = 0x40000000
TIMEOUT_SEC = 4
# The body needs several full-size segments.
DOWNLOAD = ("/data?size=6000", 6000)
API_CALL = ("/api/v1/nodes", 100)
# kube-proxy picks one of three endpoints at random.
REPEATS = 4


def netns_of(name):
    """Return the file of the network namespace of a machine or pod."""
    path = enter[PODS[name]["node"] if name in PODS else name][1].removeprefix("--net=")
    return path.replace("ns/net", f"root/run/netns/{PODS[name]['netns']}") if name in PODS else path


def exchange(address, port, http):
    """Raise OSError unless the whole response arrives. `http` is a path and a least size, or None for UDP."""
    with socket.socket(type=socket.SOCK_STREAM if http else socket.SOCK_DGRAM) as sock:
        sock.settimeout(TIMEOUT_SEC)
        sock.connect((address, port))
        sock.send(f"GET {http[0]} HTTP/1.0\r\n\r\n".encode() if http else b"query")
        received = 0
        while received < (http[1] if http else 1):
            data = sock.recv(65536)
            if not data:
                raise OSError("short response")
            received += len(data)


def attempt(request):
    """Return a description of the request if it fails, or None."""
    kind, client, address, port, http = request
    with open(netns_of(client)) as netns:
        if ctypes.CDLL(None).setns(netns.fileno(), CLONE_NEWNET) != 0:
            raise RuntimeError(f"cannot enter {client}")
    try:
        return exchange(address, port, http)
    except OSError as error:
        return f"{kind}: {client} -> {address}:{port}: {error}"


def all_requests():
    """List what a cluster must do."""
    for client in [*PODS, *NODES]:
        for name, pod in PODS.items():
            if name != client:
                yield "pod", client, pod["address"], SPEC["http"], DOWNLOAD
        for service in SERVICES:
            name, spec = service["metadata"]["name"], service["spec"]
            port = spec["ports"][0]
            http = API_CALL if name == "kubernetes" else None if port.get("protocol") == "UDP" else DOWNLOAD
            for _ in range(REPEATS if name == "web" else 1):
                yield name, client, spec["clusterIP"], port["port"], http
    for client in PODS:
        yield "egress", client, SPEC["office"], SPEC["http"], DOWNLOAD
    for name, node in NODES.items():
        yield "api", name, API, 6443, API_CALL
        for _ in range(REPEATS):
            yield (
                "node port",
                "office",
                node["address"],
                SERVICES[-1]["spec"]["ports"][0]["nodePort"],
                DOWNLOAD,
            )


def failures():
    """Return the requests that fail twice."""
    requests = list(all_requests())
    with ThreadPoolExecutor(64) as pool:
        failed = [one for one, error in zip(requests, pool.map(attempt, requests), strict=True) if error]
        return sorted(set(pool.map(attempt, failed * REPEATS)) - {None})
