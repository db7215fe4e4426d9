"""The splits of the fault `partition servers`.

dsmc infers the servers of any spec. This covers those in which they are evident: a spec with one role
or two nodes, and a store whose one role of servers answers clients that record operations.
"""

from dsmc.frontend.syntax import ast
from tests.reference.dispatch import Unsupported, walk
from tests.reference.expressions import list_subsets


def list_splits(spec):
    """Return each pair of sides. A node that is on neither side reaches both."""
    servers, quorum_clients = _sort_nodes(spec)
    if len(servers) == 1:
        servers = frozenset(spec.nodes)
    members = servers | quorum_clients
    splits = [[side, members - side] for side in list_subsets(members)]
    return [sides for sides in splits if all(side & servers for side in sides)]


def _sort_nodes(spec):
    """Return the servers, and the clients that send each request to all of them."""
    if len(spec.roles) == 1 or len(spec.nodes) == 2:
        return frozenset(spec.nodes), frozenset()
    clients = [role for role in spec.roles if _is_client(role)]
    others = [role for role in spec.roles if role not in clients]
    if len(others) != 1 or _find(others[0], ast.Event) or not _find(others[0], ast.Reply):
        raise Unsupported("the servers of `partition servers` are not evident")

    quorum_clients = set()
    for role in clients:
        if len(_find(role, ast.Send | ast.Broadcast)) > 1:
            raise Unsupported("it is not evident how many servers a client needs")
        in_loops = [part for loop in _find(role, ast.ForStatement) for part in walk(loop)]
        if _find(role, ast.Broadcast) or any(isinstance(part, ast.Send) for part in in_loops):
            quorum_clients.update(role.values)
    return frozenset(others[0].values), frozenset(quorum_clients)


def _is_client(role):
    """Does a role begin operations, and end them only when it receives a message?"""
    events = _find(role, ast.Event)
    handlers = [routine.node for routine in role.list_routines(ast.Handler)]
    receipts = [*_find(role, ast.Receive), *handlers]
    upon_receipt = {id(part) for receipt in receipts for part in walk(receipt)}
    ends = [event for event in events if event.kind == "end"]
    return bool(ends) and all(id(event) in upon_receipt for event in ends)


def _find(role, kind):
    return [part for routine in role.routines for part in routine.parts if isinstance(part, kind)]
