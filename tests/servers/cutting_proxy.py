"""A TCP proxy on loopback that cuts a connection in the middle of one request, whatever the protocol."""

import select
import socket
import threading
from collections.abc import Callable
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer
from typing import NamedTuple

HOST = "127.0.0.1"


class Cut(NamedTuple):
    """What to do with the next request that contains the `marker`."""

    marker: bytes
    #: Runs before the client notices the cut. It gets a function that sends the request to the server.
    intercept: Callable


class Proxy(ThreadingTCPServer):
    def __init__(self, server_port):
        super().__init__((HOST, 0), _Handler)
        self.server_port = server_port
        self.port = self.server_address[1]
        self.cut = None
        #: The connections to the server stay open, so that a request can arrive late.
        self.upstreams = []

    def server_close(self):
        for upstream in self.upstreams:
            with upstream, suppress(OSError):
                upstream.shutdown(socket.SHUT_RDWR)
        super().server_close()


class _Handler(BaseRequestHandler):
    def handle(self):
        upstream = socket.create_connection((HOST, self.server.server_port))
        self.server.upstreams.append(upstream)
        peers = {self.request: upstream, upstream: self.request}
        with suppress(ConnectionError):
            while True:
                (source, *_), _, _ = select.select(list(peers), [], [])
                data = source.recv(65536)
                if not data or (source is self.request and self._intercepts(data, upstream)):
                    return
                peers[source].sendall(data)

    def _intercepts(self, request, upstream):
        cut = self.server.cut
        if cut is None or cut.marker not in request:
            return False

        def deliver():
            upstream.sendall(request)
            upstream.recv(65536)

        self.server.cut = None
        cut.intercept(deliver)
        return True


@contextmanager
def serve_in_thread(server):
    """Yield a server of the module `socketserver` while it runs, and then close it."""
    with server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def run_cutting_proxy(server_port):
    return serve_in_thread(Proxy(server_port))
