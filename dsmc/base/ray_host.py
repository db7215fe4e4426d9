"""The process that runs a private Ray instance: `python -m dsmc.base.ray_host CPUS...`.

It prints the instance's address, or an error, as JSON. When its input closes, it kills all
of Ray and removes `RAY_TMPDIR`. It must lead its own process group. This is the only process in which
Ray is patched.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import sys
import threading
from contextlib import suppress
from unittest.mock import patch

import psutil

from dsmc.base.resources import most_bytes

#: Ray spills what does not fit in its object store to disk.
_STORE_BYTES = 1 << 30
_SETTINGS = {
    # By default Ray replaces 127.0.0.1 with the address that has a route to a public DNS server.
    # Despite its name, this variable turns that off on every system.
    "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",
    "RAY_USAGE_STATS_ENABLED": "0",
    "RAY_enable_metrics_collection": "0",
    "RAY_enable_worker_prestart": "0",
    "RAY_worker_niceness": "0",
    "RAY_prestart_worker_first_driver": "0",
}


def _serve(cpus: list[int]) -> None:
    """Start a node for each CPU count. They die with the calling thread, so it never returns."""
    os.environ.update(_SETTINGS)
    with os.fdopen(os.dup(1), "w") as reply:
        os.dup2(2, 1)
        try:
            from ray import cluster_utils

            instance = cluster_utils.Cluster(enable_token_auth=True)
            # The API server queries cloud metadata endpoints even when the dashboard and usage
            # statistics are off, and Ray has no option to leave it out.
            with patch("ray._private.node.Node.start_api_server"):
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
            json.dump({"address": instance.address}, reply)
        except Exception as error:  # noqa: BLE001 - reported by the caller
            json.dump({"error": str(error.__cause__ or error)}, reply)
    threading.Event().wait()


def _stop_with_owner() -> None:
    """Workers leave the process group, and the agents of a dead node are no longer descendants."""
    try:
        os.read(0, 1)
        for process in psutil.Process().children(recursive=True):
            with suppress(psutil.Error):
                process.kill()
        shutil.rmtree(os.environ["RAY_TMPDIR"], ignore_errors=True)
    finally:
        os.killpg(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    threading.Thread(target=_stop_with_owner, daemon=True).start()
    _serve([int(count) for count in sys.argv[1:]])
