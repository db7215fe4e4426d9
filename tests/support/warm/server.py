"""Loads dsmc, and then runs each command that arrives on a socket in a forked process."""

import marshal
import os
import socket
import sys
from contextlib import suppress

from dsmc.cli import entry
from dsmc.cli.watch.preload import preload


def fork_for_each_client(listener):
    """Serve forever. Return only in a forked process, with the connection that it is to serve."""
    while True:
        connection, _ = listener.accept()
        if os.fork() == 0:
            listener.close()
            return connection
        connection.close()
        with suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:  # the clients that have been served
                pass


def fork_and_send_exit_code(connection):
    """Return in a forked process. The present one tells the client how that has ended."""
    if worker := os.fork():
        code = os.waitstatus_to_exitcode(os.waitpid(worker, 0)[1])
        connection.send(bytes([code % 256]))
        os._exit(0)


def adopt_client(connection):
    """Take over the client's standard streams, arguments, folder and environment."""
    _, streams, _, _ = socket.recv_fds(connection, 1, 3)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    with connection, connection.makefile("rb") as request:
        sys.argv, folder, environment = marshal.loads(request.read())
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)


def main():
    preload()
    listener = socket.create_server(sys.argv[1], family=socket.AF_UNIX)
    print("ready", flush=True)  # noqa: T201
    connection = fork_for_each_client(listener)
    fork_and_send_exit_code(connection)
    adopt_client(connection)
    entry()


if __name__ == "__main__":
    main()
