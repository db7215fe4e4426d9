"""Connects service.py to wallet.dsm. `BUG` names the edits in bugs.toml that are made to it first."""

import os
import runpy
import tomllib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

FOLDER = Path(__file__).parent


def load_service(bug: str) -> SimpleNamespace:
    """Return the names of the service's module, with the bug if one is named."""
    source = (FOLDER / "service.py").read_text(encoding="utf-8")
    bugs = tomllib.loads((FOLDER / "bugs.toml").read_text(encoding="utf-8"))
    for old, new in bugs[bug] if bug else ():
        assert old in source, old
        source = source.replace(old, new)
    names = {"__name__": __name__}
    exec(source, names)
    return SimpleNamespace(**names)


protocol = runpy.run_path(str(FOLDER.parents[3] / "specs/drivers/order_service/protocol.py"))
operate, service = protocol["operate"], load_service(os.environ.get("BUG", ""))
broker = SimpleNamespace(publish=lambda item: operate("feed.publish", item=item))
nodes: dict[str, Any] = {}


async def get_transfer(key: int) -> Any:
    row = await operate("transfers.read", key=key)
    return row and service.Transfer(**row)


def build_store(database: str) -> SimpleNamespace:
    return SimpleNamespace(
        begin=lambda: operate(f"{database}.begin"),
        commit=lambda: operate(f"{database}.commit"),
        rollback=lambda: operate(f"{database}.rollback"),
        lock_account=lambda key: operate("accounts.read_for_update", key=key),
        set_balance=lambda key, value: operate("accounts.update", key=key, value=value),
        lock_total=lambda key: operate("totals.read_for_update", key=key),
        set_total=lambda key, value: operate("totals.write", key=key, value=value),
        add_transfer=lambda value: operate("transfers.insert_if_absent", key=value.id, value=value),
        get_transfer=get_transfer,
        add_to_outbox=lambda key: operate("outbox.insert", key=key, value="unsent"),
        claim_unsent=lambda: operate("outbox.claim", value="unsent"),
        mark_sent=lambda key: operate("outbox.update", key=key, value="sent"),
        remember=lambda key: operate("inbox.insert_if_absent", key=key, value=True),
    )


async def handle(request: dict[str, Any]) -> Any:
    match request:
        case {"op": "create" | "restart", "node": "Api"}:
            nodes["Api"] = service.TransferApi(build_store("accounts"), protocol["emit"])
        case {"op": "create" | "restart", "node": "Relay"}:
            nodes["Relay"] = service.Relay(build_store("accounts"), broker)
        case {"op": "create" | "restart", "node": "Monitor"}:
            nodes["Monitor"] = service.Monitor(build_store("inbox"), protocol["emit"])
        case {"name": "api.serve", "arguments": {"t": fields}}:
            return await nodes["Api"].transfer(service.Transfer(**fields))
        case {"name": "feed.deliver", "arguments": {"t": fields}}:
            await nodes["Monitor"].handle(service.Transfer(**fields))
        case {"name": "forward"}:
            await nodes["Relay"].forward_one()
    return None


errors = dict.fromkeys(
    ("deadlock", "serialization_failure", "connection_lost"), service.TransientError
)
protocol["serve"](lambda _: None, handle, errors=errors | {"duplicate_key": service.StoreError})
