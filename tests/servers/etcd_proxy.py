"""A proxy on loopback that never passes on the replies of etcd."""

import json
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

from tests.servers.cutting_proxy import serve_in_thread
from tests.servers.etcd_client import HOST, EtcdError, post


class Proxy(HTTPServer):
    """It forwards each request at once, or if it `is_late` only when `forward_held` is called."""

    def __init__(self, etcd_port, is_late):
        super().__init__((HOST, 0), _Handler)
        self.etcd_port = etcd_port
        self.is_late = is_late
        self.held = []

    def forward_held(self):
        while self.held:
            with suppress(EtcdError):
                post(self.etcd_port, *self.held.pop())


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.held.append((self.path.removeprefix("/v3/"), body))
        if not self.server.is_late:
            self.server.forward_held()


def run_proxy(etcd_port, is_late):
    return serve_in_thread(Proxy(etcd_port, is_late))
