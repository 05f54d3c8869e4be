"""Runs the API server and kube-proxy, and creates the objects that controllers would."""

import json
import secrets
from pathlib import Path

import yaml

from context import (
    API,
    CIDR,
    HERE,
    MODE,
    NODES,
    PODS,
    REPLAY,
    SERVICES,
    SPEC,
    TMP,
    run,
    save,
    spawn,
    until,
)


def kubectl(arguments, stdin=None, check=True):
    """Run kubectl beside the API server."""
    return run(
        "api", f"kubectl --kubeconfig {TMP}/kubeconfig --cache-dir {TMP}/cache {arguments}", stdin, check
    )


def write_kubeconfig(cluster, user):
    """Write the configuration that kubectl and kube-proxy share."""
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "lab",
        "users": [{"name": "lab", "user": user}],
        "clusters": [{"name": "lab", "cluster": cluster}],
        "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
    }
    (TMP / "kubeconfig").write_text(json.dumps(config))


def wait_for_api(curl_arguments):
    """Wait until a request to the API server succeeds."""
    until("apiserver", lambda: run("api", f"curl -sf -m 5 {curl_arguments}", check=False).returncode == 0)


def start_api_server():
    """Start etcd and kube-apiserver, with a token and keys that last for this run."""
    token = secrets.token_hex(16)
    (TMP / "tokens").write_text(f"{token},admin,1,system:masters\n")
    run("api", f"openssl genrsa -out {TMP}/sa.key 2048")
    clients, peers = "http://127.0.0.1:2379", "http://127.0.0.1:2380"
    spawn(
        "api",
        f"etcd --data-dir {TMP}/etcd --listen-client-urls {clients} --advertise-client-urls {clients} "
        f"--listen-peer-urls {peers} --initial-advertise-peer-urls {peers} --initial-cluster default={peers}",
        "etcd",
    )
    spawn(
        "api",
        f"kube-apiserver --etcd-servers {clients} --bind-address {API} --advertise-address {API} "
        f"--cert-dir {TMP}/certs --token-auth-file {TMP}/tokens "
        f"--service-cluster-ip-range {SPEC['serviceCIDR']} --service-account-key-file {TMP}/sa.key "
        f"--service-account-signing-key-file {TMP}/sa.key --service-account-issuer https://{API}",
        "apiserver",
    )
    server, certificate = f"https://{API}:6443", f"{TMP}/certs/apiserver.crt"
    write_kubeconfig({"server": server, "certificate-authority": certificate}, {"token": token})
    wait_for_api(f'--cacert {certificate} -H "Authorization: Bearer {token}" {server}/readyz')


def start_replay():
    """Serve the objects that the real API server returned in an earlier recording of the same cluster."""
    manifests = Path(REPLAY, "manifests.yaml").read_text()
    objects = Path(REPLAY, "objects.yaml").read_text()
    save("manifests.yaml", manifests)
    save("objects.yaml", objects)
    nodes = [item for item in yaml.safe_load_all(manifests) if item["kind"] == "Node"]
    serve_objects(nodes + yaml.safe_load(objects)["items"])


def serve_objects(objects):
    """Start replay_api.py. It reads the file for each list, so the caller can change the objects."""
    (TMP / "objects.json").write_text(json.dumps(objects))
    spawn("api", f"python3 {HERE}/replay_api.py {API} {TMP}/objects.json", "apiserver")
    write_kubeconfig({"server": f"http://{API}:6443"}, {})
    wait_for_api(f"http://{API}:6443/api/v1/nodes")


def endpoint_slice(service, states=None):
    """Return a Service's EndpointSlice.

    `states` maps pod names to ready, terminating or unready. Without it, the selector chooses the pods.
    """
    meta, spec = service["metadata"], service["spec"]
    if states is None:
        states = {name: "ready" for name, pod in PODS.items() if pod.get("app") == spec["selector"]["app"]}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "addressType": "IPv4",
        "metadata": {
            "name": meta["name"] + "-1",
            "namespace": meta.get("namespace", "default"),
            "labels": {"kubernetes.io/service-name": meta["name"]},
        },
        "ports": [
            {"name": p.get("name", ""), "port": p["targetPort"], "protocol": p.get("protocol", "TCP")}
            for p in spec["ports"]
        ],
        "endpoints": [
            {
                "addresses": [PODS[name]["address"]],
                "nodeName": PODS[name]["node"],
                "targetRef": {"kind": "Pod", "name": name},
                "conditions": {
                    "ready": state == "ready",
                    "serving": state != "unready",
                    "terminating": state == "terminating",
                },
            }
            for name, state in states.items()
        ],
    }


def node_objects():
    """Return the Nodes."""
    return [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name},
            "spec": {"podCIDR": node["podCIDR"]},
            "status": {"addresses": [{"type": "InternalIP", "address": node["address"]}]},
        }
        for name, node in NODES.items()
    ]


def create_objects():
    """Create the Namespaces, Nodes, Services and EndpointSlices, and save them."""
    spaces = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        for name in sorted(
            {s["metadata"].get("namespace", "default") for s in SERVICES} - {"default", "kube-system"}
        )
    ]
    text = yaml.safe_dump_all(
        spaces + node_objects() + SERVICES + [endpoint_slice(s) for s in SERVICES], sort_keys=False
    )
    save("manifests.yaml", text)
    kubectl("create --validate=false -f -", text)
    for service in (s for s in SERVICES if "status" in s):
        meta = service["metadata"]
        kubectl(
            f"-n {meta.get('namespace', 'default')} patch service {meta['name']} "
            f"--subresource status --type merge -p '{json.dumps({'status': service['status']})}'"
        )
    save("kubectl-get.txt", kubectl("get services,endpointslices -A -o wide").stdout)
    save("objects.yaml", kubectl("get services,endpointslices -A -o yaml").stdout)


def kube_proxy(name):
    """Start kube-proxy on a node."""
    # maxPerCore 0 leaves the size of the conntrack table alone, which all namespaces of the machine share.
    config = {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "mode": MODE,
        "clusterCIDR": CIDR,
        "hostnameOverride": name,
        "clientConnection": {"kubeconfig": f"{TMP}/kubeconfig"},
        "conntrack": {"maxPerCore": 0, "min": 0},
        "oomScoreAdj": 0,
        MODE: {"syncPeriod": "1h"},
    }
    (TMP / f"proxy-{name}.json").write_text(json.dumps(config))
    save(f"{name}/kube-proxy.yaml", yaml.safe_dump(config))
    command = f"echo $$ > {TMP}/proxy-{name}.pid; exec kube-proxy --config {TMP}/proxy-{name}.json -v 2"
    spawn(name, f"sh -c '{command}'", f"proxy-{name}")


def wait_for_rules(name):
    """Wait until kube-proxy has programmed the last Service on a node."""
    listing = {"iptables": "iptables-save", "nftables": "nft list ruleset", "ipvs": "ipvsadm -Sn"}[MODE]
    until(f"proxy-{name}", lambda: SERVICES[-1]["spec"]["clusterIP"] in run(name, listing).stdout)
    if MODE == "ipvs":
        until(f"proxy-{name}", lambda: "KUBE-LOOP-BACK" in run(name, "iptables-save").stdout)
