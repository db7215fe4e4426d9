"""Starts a private RabbitMQ that listens only on loopback, and keeps its files in a temporary folder."""

import ipaddress
import os
import shutil
import socket
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psutil

from bench.real_systems.postgres import waited

HOST = "127.0.0.1"
_NODE = "dsmc@localhost"
_SETTINGS = "listeners.tcp.1 = {host}:{port}\nhandshake_timeout = 180000\n"


def find_server():
    """Debian's command on `PATH` changes to the system's user and folders, so prefer the script behind it."""
    path = os.pathsep.join(["/usr/lib/rabbitmq/bin", *os.get_exec_path()])
    return shutil.which("epmd") and shutil.which("rabbitmq-server", path=path)


def _choose_ports():
    with socket.create_server((HOST, 0)) as one, socket.create_server((HOST, 0)) as other:
        return one.getsockname()[1], other.getsockname()[1]


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def _build_environment(folder, port, epmd_port):
    """By default, AMQP, epmd and Erlang's distribution listen on all interfaces."""
    (folder / "rabbitmq.conf").write_text(_SETTINGS.format(host=HOST, port=port))
    (folder / "plugins").write_text("[].\n")
    return {
        "PATH": os.environ["PATH"],
        "LANG": "C.UTF-8",
        "HOME": str(folder),
        "ERL_EPMD_ADDRESS": HOST,
        "ERL_EPMD_PORT": str(epmd_port),
        # These also reach any other Erlang node that the server starts.
        "ERL_AFLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
        # A node that has no name yet would probe its distribution port on all interfaces.
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": f"-sname {_NODE} +S 1:1 +stbt u",
        "RABBITMQ_NODENAME": _NODE,
        "RABBITMQ_CONF_ENV_FILE": str(folder / "none.conf"),
        "RABBITMQ_ADVANCED_CONFIG_FILE": str(folder / "none.config"),
        "RABBITMQ_CONFIG_FILE": str(folder / "rabbitmq.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
        "RABBITMQ_MNESIA_BASE": str(folder / "data"),
        "RABBITMQ_LOG_BASE": str(folder / "log"),
    }


def _list_tree(process):
    with suppress(psutil.NoSuchProcess):
        return [process, *process.children(recursive=True)]
    return []


def _kill(process):
    tree = _list_tree(process)
    for one in tree:
        with suppress(psutil.NoSuchProcess):
            one.kill()
    process.wait()


def _list_listening(processes):
    """Erlang also opens and at once closes UDP sockets without an address, which serve nothing."""
    own = {one.pid for process in processes for one in _list_tree(process)}
    sockets = (one for one in psutil.net_connections() if one.pid in own)
    return [one.laddr for one in sockets if one.status == psutil.CONN_LISTEN]


@contextmanager
def run_server():
    """Yield the AMQP port."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="dsmc-rabbitmq-")))
        port, epmd_port = _choose_ports()
        environment, log = _build_environment(folder, port, epmd_port), folder / "output"
        output = stack.enter_context(log.open("w"))

        def start(command, port):
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            process = psutil.Popen(command, env=environment, cwd=folder, **streams)
            stack.callback(_kill, process)
            waited(lambda: process.poll() is not None or is_open(port))
            assert process.poll() is None, log.read_text()
            return process

        processes = start(["epmd"], epmd_port), start([find_server()], port)
        addresses = set(_list_listening(processes))
        assert {port, epmd_port} < {address.port for address in addresses}
        assert all(ipaddress.ip_address(one.ip).is_loopback for one in addresses), addresses
        yield port
