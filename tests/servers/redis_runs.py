"""Runs seeded random programs on a private Redis, through redis-py with its default settings.

A run has the form of those of etcd. The first client's connection is cut twice, and the second client may
act between its attempts. All else is sequential, so a run does not depend on timing.
"""

import socket
import subprocess
import tempfile
from contextlib import contextmanager

import redis

from bench.real_systems.postgres import waited
from tests.servers.cutting_proxy import HOST, Cut, run_cutting_proxy
from tests.servers.etcd_client import KEYS, Request
from tests.servers.etcd_runs import Event
from tests.servers.rabbitmq_server import is_open

OPERATIONS = ("get", "put", "put_if_absent", "put_if_value", "delete", "delete_if_value")
_KEY_PREFIX = "key-"
_IF_VALUE = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end; redis.call({}); return 1"
_REQUESTS = 8


@contextmanager
def run_server():
    """Yield the port of a server that listens only on loopback, and saves nothing."""
    with socket.create_server((HOST, 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", HOST, "--port", str(port), "--save", ""]
    with (
        tempfile.TemporaryDirectory(prefix="dsmc-redis-") as folder,
        subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as server,
    ):
        try:
            waited(lambda: server.poll() is not None or is_open(port))
            assert server.poll() is None
            yield port
        finally:
            server.kill()


def _perform(client, request):
    """Return the result of a request as a number, which is 0 for a missing key or a refusal."""
    key = f"{_KEY_PREFIX}{request.key}"
    match request.operation:
        case "get":
            return client.get(key)
        case "put" | "put_if_absent":
            return client.set(key, request.value, nx=request.operation == "put_if_absent")
        case "delete":
            return client.delete(key)
    write = "'set', KEYS[1], ARGV[2]" if request.operation == "put_if_value" else "'del', KEYS[1]"
    return client.eval(_IF_VALUE.format(write), 1, key, request.expected, request.value)


class _Run:
    def __init__(self, clients, rng):
        self._clients, self._rng = clients, rng
        self.events = []
        #: For each request that is still on its way, the function that delivers it.
        self.delayed = []

    def call(self, client, request=None):
        rng = self._rng
        values = rng.choice((1, 2)), rng.choice((1, 2))
        request = request or Request(rng.choice(OPERATIONS), rng.choice(KEYS), *values)
        self.events.append(Event(0, client, "call", list(request)))
        result = int(_perform(self._clients[client], request) or 0)
        self.events.append(Event(0, client, "return", [result]))

    def intercept(self, deliver):
        """Lose the reply or delay the request, and perhaps let the other client act before the resend."""
        if self._rng.random() < 0.6:
            deliver()
        else:
            self.delayed.append(deliver)
        if self._rng.random() < 0.5:
            self.call(1)


def run_program(port, rng):
    """Return the events of one run. It ends by reading every key."""
    with (
        run_cutting_proxy(port) as proxy,
        redis.Redis(HOST, proxy.port) as unlucky,
        redis.Redis(HOST, port) as direct,
    ):
        direct.flushall()
        run = _Run((unlucky, direct), rng)
        cut_requests = rng.sample(range(_REQUESTS), 2)
        for number in range(_REQUESTS):
            if number in cut_requests:
                proxy.cut = Cut(_KEY_PREFIX.encode(), run.intercept)
            run.call(0 if number in cut_requests else rng.randrange(2))
            if run.delayed and rng.random() < 0.5:
                run.delayed.pop()()
        for key in KEYS:
            run.call(1, Request("get", key))
    return run.events
