"""Points to the remote calls whose timeouts leave requests in flight, each of which multiplies the states."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice

from dsmc.backends.python.wide import build_machine
from dsmc.base.frozen import Node
from dsmc.checker.review.walks import walk_by_action
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.traffic import inside
from dsmc.ir import types as t
from dsmc.ir.names import NETWORK
from dsmc.ir.protocol import MessageDecl
from dsmc.ir.system import System
from dsmc.reduce.delays.leaping import add_leaps

_LIBRARY = "prelude/std/rpc.dsm"
#: If fewer requests can outlive their calls at once, they are probably not the cause.
_LEAST_REQUESTS = 2
_SAMPLE_STATES = 200
#: The fields of the syntax tree that decide whether or how often code runs.
_BOUNDING = ("condition", "when", "where", "domain", "count", "threads", "after", "duration")


def advise_on_timeouts(job: Job, system: System) -> Iterator[str]:
    """Yield advice for each `RemoteCall` whose requests can pile up because calls time out."""
    declared = (
        message for message in unchosen(job).messages if message.span.source.name == _LIBRARY
    )
    requests = [message for message in declared if message.kind.name == f"{message.instance}.Call"]
    if not requests:
        return
    machine = build_machine(add_leaps(system))
    for request in requests:
        # With a server that is slow, and no fault, only a timeout ends a call.
        origins = enumerate(action.origin for action in system.actions)
        without_server_or_faults = [
            number
            for number, origin in origins
            if origin.kind.is_own and origin.receives != request.kind.name
        ]
        walks = walk_by_action(machine, without_server_or_faults)
        states = map(machine.decode, islice(walks, _SAMPLE_STATES))
        if any(_count_abandoned(request, state) >= _LEAST_REQUESTS for state in states):
            yield (
                f"avoid timeouts of {request.instance}: a call that times out leaves its request in flight,"
                " to run at any later time; `call_and_wait` without retries leaves none,"
                " but waits forever after a lost message or a crash of the server,"
                " so use it only without those faults"
            )


def find_bounds(job: Job) -> set[str]:
    """Return the names that may bound the number of calls: those in conditions, domains and counts."""
    items = list_items(job.files, job.instance)
    aliases = {
        item.name.text: item for item in items if isinstance(item, ast.Const | ast.TypeAlias_)
    }
    nodes = (node for item in items for node in inside(item))
    parts = (getattr(node, field, None) for node in nodes for field in _BOUNDING)
    pending = [part for part in parts if isinstance(part, Node)]

    # A constant or type in a bound makes the names in its definition bounds too.
    bounds: set[str] = set()
    while pending:
        names = {
            node.text for node in inside(pending.pop()) if isinstance(node, ast.Ident)
        } - bounds
        bounds |= names
        pending += (aliases[name] for name in names & aliases.keys())
    return bounds


def _count_abandoned(request: MessageDecl, state: Mapping[str, t.Value]) -> int:
    """Return how many requests in flight belong to no call in progress."""
    if not isinstance(request.sender, t.Role):  # no code makes a call
        return 0
    pending = state[f"{request.sender.name}.{request.instance}.pending"]
    in_flight = state.get(f"{NETWORK}.{request.kind.name}", ())
    return sum(number not in pending[client] for _, client, _, number, *_ in in_flight)
