"""The explorer's HTTP server: one page and a JSON API, for a browser on the same machine.

Every user of the machine can connect to the port, so each path begins with a random secret.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import anyio.to_process
import anyio.to_thread
import click
import uvicorn
from starlette.applications import Starlette
from starlette.datastructures import Headers
from starlette.requests import ClientDisconnect, Request
from starlette.responses import HTMLResponse, PlainTextResponse, RedirectResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp, Receive, Scope, Send

from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.base.limits import LimitReached, enforce
from dsmc.cli.options import describe_stop
from dsmc.cli.viewer.workspace import Workspace, check_model
from dsmc.cli.viewing import open_browser
from dsmc.engine.stop import stop_of
from dsmc.reports.json import report_bug
from dsmc.traces.page.document import Data, render_page

_LOOPBACK = "127.0.0.1"
_SECRET_BYTES = 16
#: Time limit for one request, such as an expensive expression.
_REQUEST_SECONDS = 20
_HEADERS = {
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}


def serve(workspace: Workspace, port: int, seconds: float, *, opens: bool) -> None:
    """Serve until Ctrl-C. Raises `OSError` if the port is taken."""
    with socket.create_server((_LOOPBACK, port)) as listener, suppress(KeyboardInterrupt):
        port = listener.getsockname()[1]
        origin = f"http://{_LOOPBACK}:{port}"
        app = _App(workspace, port, seconds)
        click.echo(f"Exploring {workspace.file} at {origin}/{app.secret}/ (Ctrl-C stops)")
        if opens:
            url = f"{origin}/{app.issue_ticket()}/"
            threading.Thread(target=open_browser, args=(url,), daemon=True).start()
        config = uvicorn.Config(app, log_level="error", lifespan="off", ws="none")
        uvicorn.Server(config).run([listener])


class _App:
    def __init__(self, workspace: Workspace, port: int, seconds: float) -> None:
        self._workspace = workspace
        self._seconds = seconds
        self._hosts = {f"{name}:{port}".removesuffix(":80") for name in (_LOOPBACK, "localhost")}
        self._lock = anyio.Lock()
        self._checks: dict[tuple[str, str], asyncio.Task[Data]] = {}
        self.secret = secrets.token_hex(_SECRET_BYTES)
        self._ticket: str | None = None
        routes = [
            Route(f"/{self.secret}/", self._page),
            Route(f"/{self.secret}/api/{{method}}", self._api, methods=["POST"]),
        ]
        self._routes = Starlette(routes=routes)

    def issue_ticket(self) -> str:
        """Return a stand-in for the secret that works once, since any user can read a browser's arguments."""
        self._ticket = secrets.token_hex(_SECRET_BYTES)
        return self._ticket

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._choose_responder(scope)(scope, receive, send)

    def _choose_responder(self, scope: Scope) -> ASGIApp:
        """Reject DNS rebinding by the Host header, other sites by Origin, and other users by the secret."""
        headers = Headers(scope=scope)
        host = headers.get("host")
        origin = headers.get("origin")
        is_navigation = origin is None and scope["method"] == "GET"
        is_trusted = host in self._hosts and (is_navigation or origin == f"http://{host}")
        if not is_trusted:
            return PlainTextResponse("wrong Host or Origin", 403)

        given, _, _ = scope["raw_path"].removeprefix(b"/").partition(b"/")
        if secrets.compare_digest(given, self.secret.encode()):
            return self._routes
        if self._ticket and secrets.compare_digest(given, self._ticket.encode()):
            self._ticket = None
            return RedirectResponse(f"/{self.secret}/", headers=_HEADERS)
        return PlainTextResponse("open the whole address that `dsmc explore` has printed", 403)

    def _page(self, _: Request) -> Response:
        return HTMLResponse(render_page(self._workspace.file.name, [], live=True), headers=_HEADERS)

    async def _api(self, request: Request) -> Response:
        body = None
        with suppress(ValueError, RecursionError, ClientDisconnect):
            body = await request.json()
        match body:
            case {"model": str(model), "path": list(keys), "text": str(text), **others}:
                values = others.get("values", {})
            case _:
                return PlainTextResponse("expected JSON with model, path and text", 400)
        if not (isinstance(values, dict) and all(isinstance(v, str) for v in values.values())):
            return PlainTextResponse("expected a text for each of the values", 400)

        workspace = self._workspace
        open_session = partial(workspace.open_session, model)
        method = request.path_params["method"]
        methods: dict[str, Callable[[], Data]] = {
            "version": lambda: {"version": workspace.poll()},
            "describe": lambda: workspace.describe(model),
            "view": lambda: open_session().view(keys),
            "locate-start": lambda: open_session().locate_start(keys),
            "select-start": lambda: open_session().select_start(text),
            "find-start": lambda: open_session().find_start(values),
            "choices": lambda: open_session().list_choices(keys),
            "find-steps": lambda: open_session().find_steps(keys, values),
            "evaluate": lambda: open_session().evaluate(keys, text),
            "scenario": lambda: open_session().export(keys),
        }
        async with self._lock:
            if method == "check":
                data = self._poll_check(model)
            elif method in methods:
                data = await anyio.to_thread.run_sync(_answer, methods[method])
            else:
                return PlainTextResponse("no such method", 404)
        return Response(json.dumps(data), headers=_HEADERS, media_type="application/json")

    def _poll_check(self, model: str) -> Data:
        """Start the check or return its result. A save kills the checks of the old version."""
        workspace = self._workspace
        version = workspace.poll()
        for checked_version, name in list(self._checks):
            if checked_version != version:
                self._checks.pop((checked_version, name)).cancel()
        if (version, model) not in self._checks:
            work = partial(check_model, workspace.file, model, workspace.overrides, self._seconds)
            running = anyio.to_process.run_sync(work, cancellable=True)
            self._checks[version, model] = asyncio.create_task(running)
        task = self._checks[version, model]
        return _answer(task.result) if task.done() else {"running": True}


def _answer(method: Callable[[], Data]) -> Data:
    try:
        with enforce(_REQUEST_SECONDS):
            return method()
    except Mistakes as errors:
        return {"errors": render_all(errors.diagnostics)}
    except (LimitReached, MemoryError) as error:
        return {"errors": describe_stop(stop_of(error.with_traceback(None)))}
    except Exception as error:  # noqa: BLE001 - reported in the page, and the server keeps running
        return {"errors": report_bug(error)}
