"""The splits of the fault `partition servers`.

dsmc infers the servers of any spec. This covers those in which they are evident: a spec with one role
or two nodes, and a store whose servers answer clients that record operations. Such a store either has one
role of servers, or names them with `servers`.
"""

import re

from dsmc.frontend.syntax import ast
from tests.reference import faults
from tests.reference.dispatch import Unsupported, walk
from tests.reference.expressions import list_subsets


def list_splits(spec):
    """Return each pair of sides. A node that is on neither side reaches both."""
    servers, quorum_clients = _sort_nodes(spec)
    if len(servers) == 1:
        servers = frozenset(spec.nodes)
    members = servers | quorum_clients
    splits = [[side, members - side] for side in list_subsets(members)]
    return [sides for sides in splits if all(_is_served(side, servers) for side in sides)]


def _is_served(side, servers):
    """Does a side have a server, and for each client on it a node of a role that its code names?"""
    for client in side - servers:
        words = {name.text for name in _find(client.group, ast.Ident)}
        asked = {server for server in servers if repr(server).split(".")[0] in words}
        if asked and not asked & side:
            return False
    return bool(side & servers)


def is_cut(run, sender, receiver):
    """Does a partition block a link? During an operation, a client with a fallback keeps its first."""
    if (sender, receiver) not in run.state.cut:
        return False
    clauses = faults.list_clauses(run.spec, "partition", "flap")
    kinds = {"servers" in clause.modifiers for clause in clauses}
    if True not in kinds or len(run.spec.roles) == 1:
        return True
    for client, server in ((sender, receiver), (receiver, sender)):
        if client.group in _list_named_servers(run.spec):
            continue
        if len(server.group.values) > 1 and _find_first_choice(client.group) == repr(server):
            if False in kinds:
                raise Unsupported("a link is kept across only some partitions")
            records = [recorder.get(run.state) for recorder in run.spec.recorders.values()]
            return not any(node is client for record in records for (node, _), _ in record.pending)
    return True


def _find_first_choice(role):
    """Return the name of the server that a client asks before it falls back on another by a timeout."""
    routines = [routine.node.span.text for routine in role.routines]
    sends = [re.findall(r"send \w+ to (\w+\.\d)", text) for text in routines]
    if not _is_client(role) or len(_find(role, ast.Send | ast.Broadcast)) != 2:
        return None
    first = [names for text, names in zip(routines, sends, strict=True) if "begin " in text]
    later = [
        names for text, names in zip(routines, sends, strict=True) if text.startswith("timeout")
    ]
    match first, later:
        case [[home]], [[fallback]] if home != fallback:
            return home
    return None


def _sort_nodes(spec):
    """Return the servers, and the clients that may ask several of them."""
    if len(spec.roles) == 1 or len(spec.nodes) == 2:
        return frozenset(spec.nodes), frozenset()
    server_roles = _list_named_servers(spec) or [_find_evident_server(spec)]
    servers = frozenset(node for role in server_roles for node in role.values)
    clients = [role for role in spec.roles if role not in server_roles]
    if len(servers) > 1 and not all(map(_is_client, clients)):
        raise Unsupported("it is not evident whether a role that is no server is a client")

    quorum_clients = set()
    for role in clients:
        if _find_first_choice(role) or _awaits_several_greetings(role):
            quorum_clients.update(role.values)
        elif len(_find(role, ast.Send | ast.Broadcast)) > 1:
            raise Unsupported("it is not evident how many servers a client needs")
        in_loops = [part for loop in _find(role, ast.ForStatement) for part in walk(loop)]
        if _find(role, ast.Broadcast) or any(isinstance(part, ast.Send) for part in in_loops):
            quorum_clients.update(role.values)
    return servers, frozenset(quorum_clients)


def _list_named_servers(spec):
    return [line.scope.find(name.text) for line in spec.named_servers for name in line.node.roles]


def _find_evident_server(spec):
    others = [role for role in spec.roles if not _is_client(role)]
    if len(others) != 1 or _find(others[0], ast.Event) or not _find(others[0], ast.Reply):
        raise Unsupported("the servers of `partition servers` are not evident")
    return others[0]


def _awaits_several_greetings(role):
    """Does a client wait for several messages, although it asks for none?"""
    has_requests = _find(role, ast.Send | ast.Broadcast | ast.Reply)
    return not has_requests and len(_find(role, ast.Receive)) > 1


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
