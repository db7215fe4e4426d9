"""A minimal client of PostgreSQL's wire protocol, which can send a query without waiting for the reply."""

import select
import socket
import struct
from contextlib import suppress
from typing import NamedTuple

from bench.real_systems.postgres import PATIENCE

#: The SQLSTATE of a connection that has ended.
CONNECTION_FAILURE = "08006"


class Reply(NamedTuple):
    rows: list[list[str]]
    tag: str
    error: str


class Connection:
    """A connection to the server that `bench.real_systems.postgres.server` has started in a folder."""

    def __init__(self, folder):
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(PATIENCE)
        self._socket.connect(str(folder / ".s.PGSQL.5432"))
        self._stream = self._socket.makefile("rb")
        self._send(b"", struct.pack("!I", 3 << 16) + b"user\0dsmc\0database\0postgres\0\0")
        self.receive()
        self.pid = int(self.query("select pg_backend_pid()")[0][0])

    def _send(self, kind, body):
        self._socket.sendall(kind + struct.pack("!I", len(body) + 4) + body)

    def send(self, sql):
        """Send a query. If the server has gone, `receive` says so."""
        with suppress(ConnectionError):
            self._send(b"Q", sql.encode() + b"\0")

    def has_reply(self, timeout):
        poller = select.poll()
        poller.register(self._socket, select.POLLIN)
        return bool(poller.poll(timeout * 1000))

    def receive(self):
        """Read until the server is ready for the next query."""
        rows, tag, error = [], "", ""
        while True:
            try:
                kind, length = struct.unpack("!cI", self._stream.read(5))
            except (ConnectionError, struct.error):
                return Reply([], "", CONNECTION_FAILURE)
            body = self._stream.read(length - 4)
            if kind == b"D":
                rows.append(list(_split_row(body)))
            elif kind == b"C":
                tag = body[:-1].decode()
            elif kind == b"E":
                error = next(field[1:] for field in body.decode().split("\0") if field[0] == "C")
            elif kind == b"Z":
                return Reply(rows, tag, error)

    def query(self, sql):
        """Return the rows of a query that must succeed."""
        self.send(sql)
        reply = self.receive()
        assert not reply.error, f"{sql}: SQLSTATE {reply.error}"
        return reply.rows

    def close(self):
        self._stream.close()
        self._socket.close()


def _split_row(body):
    offset = 2
    while offset < len(body):
        (length,) = struct.unpack_from("!I", body, offset)
        yield body[offset + 4 : offset + 4 + length].decode()
        offset += 4 + length
