"""Connects service.py to order_service.dsm: a stub for each port, and a method for each callback."""

from types import SimpleNamespace

from protocol import Json, emit, operate, serve
from service import OrderService

db = SimpleNamespace(
    begin=lambda: operate("db.begin"),
    commit=lambda: operate("db.commit"),
    rollback=lambda: operate("db.rollback"),
    read=lambda key: operate("db.read", key=key),
    read_for_update=lambda key: operate("db.read_for_update", key=key),
    insert_if_absent=lambda key, value: operate("db.insert_if_absent", key=key, value=value),
    write=lambda key, value: operate("db.write", key=key, value=value),
)
queue = SimpleNamespace(publish=lambda item: operate("jobs.publish", item=item))
bank = SimpleNamespace(charge=lambda bill: operate("bank.call", request=bill))
services: dict[str, OrderService] = {}
constants: Json = {}


async def handle(request: Json) -> str | None:
    """Build a node's service, or call it."""
    node, name = request["node"], request.get("name")
    if request["op"] in ("create", "restart"):
        services[node] = OrderService(db, queue, bank, emit, constants["LIMIT"], backoff_seconds=0)
    elif name == "api.serve":
        return await services[node].place_order(**request["arguments"]["bill"])
    elif name == "jobs.deliver":
        await services[node].settle(request["arguments"]["id"])
    return None


serve(lambda hello: constants.update(hello["constants"]), handle)
