"""The settings of a recording, and the functions that run commands on its machines and pods."""

import os
import subprocess
import sys
import time
from pathlib import Path

import yaml

# Outside the namespaces of record.sh, these modules would change the host's network.
if os.getpid() != 1:
    sys.exit("start the recording with record.sh")

HERE = Path(__file__).resolve().parent
MODE = sys.argv[1]
OUT = Path(sys.argv[2]).resolve()
TMP = Path("/run/kube")
CLUSTER = Path(os.environ.get("CLUSTER", HERE))  # The directory that describes the cluster.
SPEC = yaml.safe_load((CLUSTER / "spec.yaml").read_text())
SERVICES = list(yaml.safe_load_all((CLUSTER / "services.yaml").read_text()))
NODES = SPEC["nodes"]
PODS = SPEC["pods"]
CIDR = SPEC["clusterCIDR"]
API = SPEC["api"]
SLOW = int(os.environ["SLOW"])  # Multiplies all timeouts.
REPLAY = os.environ["REPLAY"]  # An earlier recording, or "" for a real API server.
START = time.time()

# The command prefix that enters each machine and pod. This process runs on the switch.
enter = {"switch": []}


def log(text):
    """Print a progress message."""
    print(f"[{time.time() - START:6.1f}] {text}")


def run(where, command, stdin=None, check=True):
    """Run a shell command on a machine or pod. With `check`, exit if it fails."""
    done = subprocess.run(enter[where] + ["sh", "-ec", command], input=stdin, capture_output=True, text=True)
    if check and done.returncode:
        sys.exit(f"{where}: {command}\n{done.stdout}{done.stderr}")
    return done


def spawn(where, command, name):
    """Start a background process, whose output `log_of(name)` returns."""
    with (TMP / f"{name}.log").open("w") as output:
        subprocess.Popen(enter[where] + ["sh", "-c", f"exec {command}"], stdout=output, stderr=output)


def log_of(name):
    """Return the output of a background process."""
    return (TMP / f"{name}.log").read_text()


def save(path, text):
    """Write a file of the recording."""
    (OUT / path).parent.mkdir(parents=True, exist_ok=True)
    (OUT / path).write_text(text)


def until(name, is_ready):
    """Wait for a background process to become ready, or exit with the end of its output."""
    deadline = time.time() + 90 * SLOW
    while not is_ready():
        if time.time() > deadline:
            sys.exit(f"{name} did not become ready:\n{log_of(name)[-3000:]}")
        time.sleep(0.3 * SLOW**2)
