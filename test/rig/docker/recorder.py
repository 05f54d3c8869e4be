"""The operations of a scenario: commands, captures and dumps."""

import contextlib
import json
import time

from uml import nodes
from uml.settings import RECORDINGS, fail

TIMEOUT_SECONDS = 600


def query(selector, command):
    """Run a command that is not part of the recording. Return its output, or exit if it fails."""
    results = nodes.run_on(selector, command, TIMEOUT_SECONDS)
    for name, result in results.items():
        if result["rc"] != 0:
            fail(f"{name}: status {result['rc']} from `{command}`\n{result['err']}")
    return "".join(result["out"] for result in results.values())


def wait_for(*services):
    """Wait until all replicas of the services run, and gossip has had time to announce them."""
    listing = "docker service ls --format '{{.Name}} {{.Replicas}}'"
    for service in services:
        query("m", rf"until {listing} | grep -qE '^{service} ([0-9]+)/\1$'; do sleep 1; done")
    time.sleep(2)


class Recorder:
    """Writes commands.jsonl, pcap/ and dump/ into the directory of one scenario."""

    def __init__(self, name):
        self.name = name
        self.directory = RECORDINGS / name
        if self.directory.exists():
            fail(f"{self.directory} has an earlier recording; move or delete it")
        self.directory.mkdir()

    def run(self, selector, *commands):
        """Run and log commands in one shell on each selected node. Return the output, even of a failure."""
        command = "; ".join(commands)
        results = nodes.run_on(selector, command, TIMEOUT_SECONDS)
        with (self.directory / "commands.jsonl").open("a") as log:
            for name, result in results.items():
                print(json.dumps({"node": name, "cmd": command, **result}), file=log)
                print(f"{name}$ {command}\n{result['err']}", end="", flush=True)
        return "".join(result["out"] for result in results.values()).strip()

    @contextlib.contextmanager
    def capture(self, name):
        """Capture on all interfaces that exist when the block starts."""
        query("all", "/share/.bin/nooff")
        print(query("all", "/share/.bin/cap start"), end="")
        time.sleep(0.5)
        yield
        time.sleep(1)
        print(query("all", f"/share/.bin/cap stop {self.name} {name}"), end="")

    def dump(self, tag, selector="docker", sysctls=False):
        """Save the state of every namespace. The tag starts with two digits and a hyphen."""
        query(selector, f"/share/.bin/dump {self.name} {tag} {'full' if sysctls else ''}")
