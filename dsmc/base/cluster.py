"""The connection to a Ray cluster, and private Ray instances. Ray is imported on first use."""

from __future__ import annotations

import gc
import importlib.util
import logging
import os
import secrets
import shutil
import signal
import socket
import sys
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.limits import Interrupts
from dsmc.base.resources import cores, most_bytes
from dsmc.base.source import NOWHERE

LOCAL = "local"
_CONNECT_SECONDS, _POLL_SECONDS = 5.0, 0.1
#: The object store of a private instance. Ray spills what does not fit to disk.
_STORE_BYTES = 1 << 30
#: Marks the folder of a private instance, and is locked while its owner lives.
_LOCK_FILE = "dsmc-ray.lock"
_open: list[Cluster] = []


class Cluster:
    """An open connection. Its actors are reused until it is closed."""

    def __init__(self, address: str) -> None:
        self.address = address
        self._actors: dict[tuple[type, int, str], Any] = {}

    def list_nodes(self) -> dict[str, int]:
        """Return the number of CPUs of each live node that has any."""
        import ray

        alive = (node for node in ray.nodes() if node["Alive"])
        cpus = {node["NodeID"]: int(node["Resources"].get("CPU", 0)) for node in alive}
        if not any(cpus.values()):
            raise _make_error("D740", f"the Ray cluster at {self.address} has no node with a CPU")
        return {node: count for node, count in sorted(cpus.items()) if count}

    def get_actors(self, kind: type, nodes: Sequence[str], restarts: int = -1) -> list[Any]:
        """Return an actor on each of these nodes. By default Ray restarts one that dies, anywhere."""
        import ray

        keys = [(kind, index, node) for index, node in enumerate(nodes)]
        for key in keys:
            if key not in self._actors:
                # Ray ignores the preferred node of an actor that reserves nothing.
                options = place_on(key[2]) | {"max_restarts": restarts, "memory": 1 << 20}
                self._actors[key] = ray.remote(**options)(kind).remote()
        return [self._actors[key] for key in keys]

    def kill_actors(self) -> None:
        """End all actors, whatever they are doing."""
        import ray

        while self._actors:
            ray.kill(self._actors.popitem()[1])


@contextmanager
def connect(address: str, workers: int = 0) -> Iterator[Cluster]:
    """Join the cluster at `HOST:PORT`, or start a `local` one with room for this many workers.

    Nested blocks share one connection, as does a program that has called `ray.init` itself.
    Raises `Mistakes`.
    """
    if _open:
        yield _open[0]
        return
    if importlib.util.find_spec("ray") is None:
        raise _make_error("D732", "--cluster needs Ray", "pip install 'dsmc[ray]'")
    stack, cluster = ExitStack(), Cluster(address)
    try:
        if "ray" not in sys.modules or not sys.modules["ray"].is_initialized():
            if address == LOCAL:
                address = stack.enter_context(start_private([workers or cores()])).address
            stack.enter_context(_join(address))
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


@contextmanager
def start_private(cpus: Sequence[int]) -> Iterator[Any]:
    """Run Ray on loopback with a node for each CPU count, and yield its `cluster_utils.Cluster`."""
    with ExitStack() as stack:
        environment = {
            "RAY_TMPDIR": stack.enter_context(_make_folder()),
            "RAY_AUTH_TOKEN": secrets.token_hex(32),  # keeps other local users out
            "RAY_USAGE_STATS_ENABLED": "0",
            "RAY_enable_metrics_collection": "0",
            "RAY_enable_worker_prestart": "0",
            "RAY_worker_niceness": "0",
            "RAY_prestart_worker_first_driver": "0",
        }
        stack.enter_context(patch.dict(os.environ, environment))
        stack.enter_context(_keep_addresses())
        from ray import cluster_utils

        instance = cluster_utils.Cluster(enable_token_auth=True)
        stack.callback(instance.shutdown)
        # The API server queries cloud metadata endpoints even when the dashboard and usage
        # statistics are off, and Ray has no option to leave it out.
        no_api_server = patch("ray._private.node.Node.start_api_server")
        with Interrupts(), no_api_server, _call_ray("cannot start Ray"):
            for count in cpus:
                instance.add_node(
                    node_ip_address="127.0.0.1",
                    num_cpus=count,
                    resources={"TPU": 0},  # their detection also queries a metadata endpoint
                    object_store_memory=min(_STORE_BYTES, most_bytes() // 4),
                    include_dashboard=False,
                    include_log_monitor=False,
                    no_monitor=True,
                )
        yield instance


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


@contextmanager
def _keep_addresses() -> Iterator[None]:
    """By default Ray replaces 127.0.0.1 with the address that has a route to a public DNS server.
    Despite its name, the variable turns that off on every system.
    """
    with (
        patch("ray._private.ray_constants.ENABLE_RAY_CLUSTER", new=False),
        patch.dict(os.environ, RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0"),
    ):
        yield


@contextmanager
def _join(address: str) -> Iterator[None]:
    own = _probe(address)
    import ray

    with _keep_addresses(), ExitStack() as stack:
        # Ray reports dead workers on standard output, which would corrupt --json.
        stack.enter_context(patch("ray._private.worker.print_worker_logs", lambda *_, **__: None))
        stack.callback(ray.shutdown)
        with _call_ray(f"cannot join the Ray cluster at {address}"):
            ray.init(
                address, _node_ip_address=own, logging_level=logging.CRITICAL, log_to_driver=False
            )
        yield


def _probe(address: str) -> str:
    """Return this machine's address as the cluster sees it. Ray itself would retry for minutes."""
    host, _, port = address.rpartition(":")
    help = "give the HOST:PORT that `ray start --head` printed, or `local`"
    if not host or "/" in host or not port.isdecimal() or int(port) >> 16:
        raise _make_error("D740", f"`{address}` is not a cluster address", help)
    try:
        with socket.create_connection((host.strip("[]"), int(port)), _CONNECT_SECONDS) as link:
            # A gRPC server answers the HTTP/2 preface with a SETTINGS frame, or with a TLS alert.
            link.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            if not os.environ.get("RAY_USE_TLS") and link.recv(4)[3:] != b"\x04":
                raise ConnectionError("another service uses the port")
            return str(link.getsockname()[0])
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or error
        message = f"cannot reach a Ray cluster at {address}: {reason}"
        raise _make_error("D740", message, help) from None


@contextmanager
def _call_ray(failure: str) -> Iterator[None]:
    """Turn Ray's errors into a diagnostic, and undo its changes to the settings of this process."""
    handler, thresholds = signal.getsignal(signal.SIGTERM), gc.get_threshold()
    try:
        yield
    except Exception as error:
        raise _make_error("D740", f"{failure}: {error.__cause__ or error}") from error
    finally:
        gc.set_threshold(*thresholds)
        if threading.current_thread() is threading.main_thread():
            signal.signal(signal.SIGTERM, handler)


def _check_versions(cluster: Cluster) -> None:
    import ray

    def describe_version() -> str:  # sent by value, so it also runs where dsmc is missing
        import hashlib

        try:
            package = __import__("dsmc")
        except ImportError:
            return "no dsmc"
        files = sorted(Path(package.__path__[0]).rglob("*"))
        source = b"".join(f.read_bytes() for f in files if f.suffix in (".py", ".c", ".h"))
        return f"dsmc {package.__version__} (source {hashlib.sha256(source).hexdigest()[:8]})"

    nodes, own = cluster.list_nodes(), describe_version()
    with _call_ray(f"cannot run tasks on the Ray cluster at {cluster.address}"):
        versions = fetch([ray.remote(**place_on(n))(describe_version).remote() for n in nodes])
    hosts = {node["NodeID"]: node["NodeManagerAddress"] for node in ray.nodes()}
    for node, version in zip(nodes, versions, strict=True):
        if version != own:
            message = f"node {hosts[node]} has {version}, but this is {own}"
            raise _make_error("D741", message, "install the same dsmc on every node")


def place_on(node: str) -> dict[str, Any]:
    """Return the options of a task or actor that runs on this node, as long as it is alive."""
    from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

    return {"num_cpus": 0, "scheduling_strategy": NodeAffinitySchedulingStrategy(node, soft=True)}


def _make_error(code: str, message: str, help: str = "") -> Mistakes:
    return Mistakes((Diagnostic(code, message, NOWHERE, help=help),))
