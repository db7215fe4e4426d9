"""The language server ends quietly when the editor closes one of its pipes."""

import json
import subprocess
import sys
from contextlib import contextmanager

import pytest

INITIALIZE = {"id": 1, "method": "initialize", "params": {"capabilities": {}}}
SHUTDOWN = {"id": 2, "method": "shutdown"}
DOCUMENT = {"uri": "file:///a.dsm", "languageId": "dsm", "version": 1, "text": "spec a"}
OPEN = {"method": "textDocument/didOpen", "params": {"textDocument": DOCUMENT}}
#: As on Windows, where only a write shows that the pipe is closed.
WITHOUT_POLL = "import asyncio, select; vars(select).pop('poll', None); "


def encode(message):
    body = json.dumps({"jsonrpc": "2.0", **message})
    return f"Content-Length: {len(body)}\r\n\r\n{body}".encode()


@contextmanager
def start_server(*requests, setup=""):
    """Yield a server that has answered some requests."""
    command = [sys.executable, "-c", f"{setup}from dsmc.cli import entry; entry()", "lsp"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(command, bufsize=0, **pipes) as server:
        try:
            for request in requests:
                server.stdin.write(encode(request))
                length, *_ = iter(server.stdout.readline, b"\r\n")
                server.stdout.read(int(length.split()[1]))
            yield server
        finally:
            server.kill()


def wait_for_end(server):
    return server.wait(60), server.stderr.read()


@pytest.mark.not_in_ci("1")
@pytest.mark.skipif(sys.platform == "win32", reason="only a write shows that a pipe is closed")
@pytest.mark.parametrize(("requests", "code"), [((), 1), ((INITIALIZE, SHUTDOWN), 0)])
def test_the_output_closes_while_the_server_is_idle(requests, code):
    with start_server(*requests) as server:
        server.stdout.close()
        assert wait_for_end(server) == (code, b"")


@pytest.mark.not_in_ci("0")
@pytest.mark.parametrize(("message", "code"), [(SHUTDOWN, 0), (OPEN, 1)])
def test_an_answer_or_a_notification_cannot_be_written(message, code):
    with start_server(INITIALIZE, setup=WITHOUT_POLL) as server:
        server.stdout.close()
        server.stdin.write(encode(message))
        assert wait_for_end(server) == (code, b"")


def test_the_input_closes_within_a_message():
    with start_server(INITIALIZE) as server:
        server.stdin.write(encode(OPEN) + encode(SHUTDOWN)[:-5])
        server.stdin.close()
        assert wait_for_end(server) == (1, b"")
