"""The connection to a Ray cluster, and private Ray instances. Ray is imported on first use."""

from __future__ import annotations

import gc
import importlib.util
import json
import logging
import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from select import select
from typing import Any
from unittest.mock import patch

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.extras import suggest_extra
from dsmc.base.frozen import Frozen
from dsmc.base.limits import Interrupts, poll
from dsmc.base.resources import cores
from dsmc.base.shares import Capacity, Share, divide_nodes
from dsmc.base.source import NOWHERE

LOCAL = "local"
AUTO = "auto"
#: The oldest Ray that is tested for joining.
_OLDEST_RAY = (2, 52)
#: The only Ray on which a private instance is known to stay on loopback.
_PRIVATE_RAY = (2, 61)
_CONNECT_SECONDS = 5.0
_POLL_SECONDS = 0.1
#: How long Ray may take to report that resources have become free.
_REPORT_SECONDS = 1.0
#: A node with less free memory gets no search worker.
_LEAST_BYTES = 256 << 20
#: Marks the folder of a private instance, and is locked while its owner lives.
_LOCK_FILE = "dsmc-ray.lock"
_open: list[Cluster] = []
_turn = threading.RLock()


class PrivateInstance(Frozen):
    """A running private instance."""

    address: str


class Cluster:
    """An open connection. It holds one group of actors, which is reused while it fits."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.actors: list[Any] = []
        self._reserved: tuple[object, ...] = ()
        self._free: dict[str, Capacity] = {}

    def list_nodes(self) -> dict[str, int]:
        """Return the number of CPUs of each live node that has any."""
        import ray

        alive = (node for node in ray.nodes() if node["Alive"])
        cpus = {node["NodeID"]: int(node["Resources"].get("CPU", 0)) for node in alive}
        if not any(cpus.values()):
            raise _make_error("D740", f"the Ray cluster at {self.address} has no node with a CPU")
        return {node: count for node, count in sorted(cpus.items()) if count}

    def divide(self, workers: int, threads: int, memory: int | None) -> list[Share]:
        """Give each worker a share of the CPUs and memory that were free at the first call.

        If nothing is free, wait behind a task that asks for a CPU, which the autoscaler can see.
        """
        import ray

        alive = self.list_nodes()
        self._free = {node: free for node, free in self._free.items() if node in alive}
        if not self._free:
            self.kill_actors()
            while not (free := _measure_free()):
                fetch([ray.remote(num_cpus=1, memory=_LEAST_BYTES)(lambda: None).remote()])
                time.sleep(_REPORT_SECONDS)
            self._free = free
        return divide_nodes(self._free, workers, threads, memory)

    def count_threads(self, share: Share, threads: int) -> int:
        """Return a worker's threads. Only on a private instance can they exceed its share."""
        return threads if threads and self.address == LOCAL else max(1, int(share.cpus))

    def get_actors(self, kind: type, shares: Sequence[Share], restarts: int = -1) -> list[Any]:
        """Return an actor that reserves each share. By default Ray restarts one that dies."""
        import ray

        if self._reserved != (kind, *shares):
            self.kill_actors()  # they hold what the new ones need
            for share in shares:
                # On any other node, the actor would wait forever for the shares of its peers.
                options = place_on(share.node, soft=False) | {"num_cpus": share.cpus}
                remote = ray.remote(memory=share.memory, max_restarts=restarts, **options)
                self.actors.append(remote(kind).remote())
            self._reserved = (kind, *shares)
        return list(self.actors)

    def kill_actors(self) -> None:
        """End all actors, whatever they are doing."""
        import ray

        self._reserved = ()
        while self.actors:
            ray.kill(self.actors.pop())


def _measure_free() -> dict[str, Capacity]:
    """Return the nodes that have room for a worker."""
    from ray._private.state import available_resources_per_node

    nodes = {
        node: Capacity(int(free.get("CPU", 0)), int(free.get("memory", 0)))
        for node, free in sorted(available_resources_per_node().items())
    }
    return {node: free for node, free in nodes.items() if free.cpus and free.memory >= _LEAST_BYTES}


@contextmanager
def connect(address: str, workers: int = 0) -> Iterator[Cluster]:
    """Join the cluster at `HOST:PORT` or `auto`, or start a `local` one with room for this many workers.

    Nested blocks share one connection, as does a program that has called `ray.init` itself. Ray has
    one connection per process, so threads take turns. Raises `Mistakes`.
    """
    while not _turn.acquire(timeout=_POLL_SECONDS):
        poll()
    try:
        yield from _hold_connection(address, workers)
    finally:
        _turn.release()


def _hold_connection(address: str, workers: int) -> Iterator[Cluster]:
    """Yield the open connection, or else a new one that is closed afterwards."""
    if _open:
        yield _open[0]
        return
    if address == LOCAL and os.name == "nt":  # it could neither lock its folder nor end Ray
        raise _make_error("D760", "--cluster local does not work on Windows", "use --jobs, or WSL")
    if importlib.util.find_spec("ray") is None:
        raise _make_error("D732", "--cluster needs Ray", suggest_extra("ray"))

    stack = ExitStack()
    cluster = Cluster(address)
    try:
        if "ray" not in sys.modules or not sys.modules["ray"].is_initialized():
            if _get_ray_version() < _OLDEST_RAY:
                raise _refuse_ray("--cluster needs Ray {}.{} or later".format(*_OLDEST_RAY))
            if address == LOCAL:
                address = stack.enter_context(start_private([workers or cores()])).address
            stack.enter_context(_join(_find_cluster() if address == AUTO else address))
        if cluster.address != LOCAL:
            _check_versions(cluster)
        stack.callback(cluster.kill_actors)
        _open.append(cluster)
        yield cluster
    finally:
        with Interrupts():
            _open.clear()
            stack.close()


def wait_for(references: Sequence[Any], count: int) -> list[Any]:
    """Return this many finished references. Unlike `ray.wait`, a time limit can interrupt it."""
    import ray

    while True:
        with Interrupts():
            ready, _ = ray.wait(list(references), num_returns=count, timeout=_POLL_SECONDS)
        if len(ready) == count:
            return list(ready)


def fetch(references: Sequence[Any]) -> list[Any]:
    """Return the values of references. Raises `RayError`."""
    import ray

    wait_for(references, len(references))
    return list(ray.get(list(references)))


def _get_ray_version() -> tuple[int, ...]:
    import ray

    return tuple(map(int, ray.__version__.split(".")[:2]))


def _refuse_ray(need: str) -> Mistakes:
    import ray

    help = "pip install 'ray=={}.{}.*'".format(*_PRIVATE_RAY)
    return _make_error("D760", f"{need}, but this is {ray.__version__}", help)


@contextmanager
def start_private(cpus: Sequence[int]) -> Iterator[PrivateInstance]:
    """Run Ray on loopback with a node for each CPU count. It ends even if this process is killed."""
    if _get_ray_version() != _PRIVATE_RAY:
        raise _refuse_ray("--cluster local is tested only with Ray {}.{}".format(*_PRIVATE_RAY))
    with _make_folder() as folder, _use_new_token():
        search_path = os.pathsep.join(map(os.path.abspath, sys.path))
        with _call_ray("cannot start Ray"):
            host = subprocess.Popen(  # noqa: S603 - our own module
                [sys.executable, "-P", "-m", "dsmc.base.ray_host", *map(str, cpus)],
                env=os.environ | {"RAY_TMPDIR": folder, "PYTHONPATH": search_path},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
        try:
            assert host.stdout is not None
            while not select([host.stdout], [], [], _POLL_SECONDS)[0]:
                poll()
            reply = json.loads(host.stdout.read() or '{"error": "its process died"}')
            if "error" in reply:
                raise _make_error("D740", f"cannot start Ray: {reply['error']}")
            yield PrivateInstance(reply["address"])
        finally:
            with Interrupts():
                with suppress(subprocess.TimeoutExpired):
                    host.communicate(timeout=_CONNECT_SECONDS)
                with suppress(OSError):  # the agents remain if the host was killed
                    os.killpg(host.pid, signal.SIGKILL)
                host.wait()


@contextmanager
def _use_new_token() -> Iterator[None]:
    """Keep other local users out. Ray takes a token only from the environment, and caches it."""
    from ray._private.authentication_test_utils import reset_auth_token_state

    try:
        with patch.dict(os.environ, RAY_AUTH_MODE="token", RAY_AUTH_TOKEN=secrets.token_hex(32)):
            reset_auth_token_state()
            yield
    finally:
        reset_auth_token_state()


@contextmanager
def _make_folder() -> Iterator[str]:
    """Yield a temporary folder for Ray, and remove those of runs that were killed."""
    import fcntl

    # Not TMPDIR, which is often too long for the paths of Ray's sockets.
    parent = Path(os.environ.get("RAY_TMPDIR", "/tmp"))  # noqa: S108
    for old in parent.glob("dsmc????????"):
        with suppress(OSError):
            if old.lstat().st_uid == os.getuid():
                with (old / _LOCK_FILE).open("r+") as lock:
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    shutil.rmtree(old)
    with _call_ray("cannot start Ray"):
        folder = tempfile.TemporaryDirectory(prefix="dsmc", dir=parent, ignore_cleanup_errors=True)
    with folder as name, Path(name, "new").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        Path(lock.name).rename(Path(name, _LOCK_FILE))  # others never see it unlocked
        yield name


def _find_cluster() -> str:
    """Return `RAY_ADDRESS`, or else the address of the cluster that was started on this machine."""
    from ray._private.services import get_ray_address_from_environment

    try:
        return str(get_ray_address_from_environment(AUTO, None))
    except ConnectionError:
        help = "run `ray start`, set RAY_ADDRESS, or use --cluster local"
        raise _make_error("D740", "no Ray cluster is running on this machine", help) from None


@contextmanager
def _join(address: str) -> Iterator[None]:
    host, port = _probe(address)
    import ray

    # Ray replaces the usual names of loopback with the address that has a route to a public DNS
    # server. It leaves this spelling alone.
    host = {"127.0.0.1": "::ffff:127.0.0.1", "::1": "0::1"}.get(host, host)
    try:
        help = "if it requires a token, set RAY_AUTH_MODE=token and RAY_AUTH_TOKEN"
        with _call_ray(f"cannot join the Ray cluster at {address}", help):
            target = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
            ray.init(target, logging_level=logging.CRITICAL, log_to_driver=False)
        yield
    finally:
        ray.shutdown()


def _probe(address: str) -> tuple[str, int]:
    """Return the host and port that answer. Ray itself would retry for minutes."""
    host, _, port = address.rpartition(":")
    help = "give the HOST:PORT that `ray start --head` printed, `auto` or `local`"
    if not host or "/" in host or not port.isdecimal() or int(port) > 65535:
        raise _make_error("D740", f"`{address}` is not a cluster address", help)
    try:
        with socket.create_connection((host.strip("[]"), int(port)), _CONNECT_SECONDS) as link:
            # A gRPC server answers the HTTP/2 preface with a SETTINGS frame, or with a TLS alert.
            link.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            if not os.environ.get("RAY_USE_TLS") and link.recv(4)[3:] != b"\x04":
                raise ConnectionError("another service uses the port")
            peer = link.getpeername()[0]
            return peer if peer in ("127.0.0.1", "::1") else host.strip("[]"), int(port)
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or error
        message = f"cannot reach a Ray cluster at {address}: {reason}"
        raise _make_error("D740", message, help) from None


@contextmanager
def _call_ray(failure: str, help: str = "") -> Iterator[None]:
    """Turn Ray's errors into a diagnostic, and undo its changes to the settings of this process."""
    handler = signal.getsignal(signal.SIGTERM)
    thresholds = gc.get_threshold()
    try:
        yield
    except Exception as error:
        reason = str(error.__cause__ or error) or type(error).__name__
        raise _make_error("D740", f"{failure}: {reason}", help) from error
    finally:
        gc.set_threshold(*thresholds)
        if threading.current_thread() is threading.main_thread():
            signal.signal(signal.SIGTERM, handler)


def _check_versions(cluster: Cluster) -> None:
    """Raise `Mistakes` unless every node has exactly this source of dsmc."""
    import ray

    def describe_version() -> str:  # sent by value, so it also runs where dsmc is missing
        import hashlib

        try:
            from dsmc.base import version
        except ImportError:
            return "no dsmc, or an older one"
        files = sorted(Path(version.__file__).parents[1].rglob("*"))
        source = b"".join(f.read_bytes() for f in files if f.suffix in (".py", ".c", ".h"))
        return f"dsmc {version.__version__} (source {hashlib.sha256(source).hexdigest()[:8]})"

    nodes = cluster.list_nodes()
    own = describe_version()
    with _call_ray(f"cannot run tasks on the Ray cluster at {cluster.address}"):
        versions = fetch([ray.remote(**place_on(n))(describe_version).remote() for n in nodes])
    hosts = {node["NodeID"]: node["NodeManagerAddress"] for node in ray.nodes()}
    for node, version in zip(nodes, versions, strict=True):
        if version != own:
            message = f"node {hosts[node]} has {version}, but this is {own}"
            raise _make_error("D741", message, "install the same dsmc on every node")


def place_on(node: str, *, soft: bool = True) -> dict[str, Any]:
    """Return the options of a task or actor that runs on this node, or if `soft` and it dies, on any."""
    from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

    return {"num_cpus": 0, "scheduling_strategy": NodeAffinitySchedulingStrategy(node, soft)}


def _make_error(code: str, message: str, help: str = "") -> Mistakes:
    return Mistakes((Diagnostic(code, message, NOWHERE, help=help),))
