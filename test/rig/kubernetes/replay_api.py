"""Serves recorded objects to kube-proxy: replay_api.py ADDRESS OBJECTS.json"""

import json
import sys
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

KINDS = {
    "nodes": ("Node", "v1"),
    "services": ("Service", "v1"),
    "endpointslices": ("EndpointSlice", "discovery.k8s.io/v1"),
    "servicecidrs": ("ServiceCIDR", "networking.k8s.io/v1"),
}


class Handler(BaseHTTPRequestHandler):
    """Lists objects, keeps watches open without events, and discards posted Events."""

    def log_message(self, *_):
        pass

    def reply(self, value=None):
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        if value is not None:
            self.wfile.write(json.dumps(value).encode())

    def body(self):
        return self.rfile.read(int(self.headers["Content-Length"]))

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        kind, version = KINDS[url.path.split("/")[-1]]
        name = query.get("fieldSelector", "").partition("metadata.name=")[2]
        if "watch" not in query:
            objects = json.loads(Path(sys.argv[2]).read_text())
            items = [o for o in objects if o["kind"] == kind and name in ("", o["metadata"]["name"])]
            return self.reply(
                {
                    "kind": kind + "List",
                    "apiVersion": version,
                    "metadata": {"resourceVersion": "1"},
                    "items": items,
                }
            )
        self.reply()
        threading.Event().wait()

    def do_POST(self):
        self.body()
        self.reply({"kind": "Event", "apiVersion": "events.k8s.io/v1"})


ThreadingHTTPServer((sys.argv[1], 6443), Handler).serve_forever()
