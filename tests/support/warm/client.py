"""Stands in for `dsmc`: hands the command to the server, and exits with its code."""

import marshal
import os
import socket
import sys

if __name__ == "__main__":
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(f"{__file__}.socket")
        socket.send_fds(server, [b"!"], [0, 1, 2])
        server.sendall(marshal.dumps((sys.argv, os.getcwd(), dict(os.environ))))  # noqa: PTH109 - pathlib loads slowly
        server.shutdown(socket.SHUT_WR)
        (code,) = server.recv(1)
    sys.exit(code)
