"""Points to the remote calls whose timeouts leave requests in flight, each of which multiplies the states."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.frozen import Node
from dsmc.base.graphs import find_reachable
from dsmc.checker.options import Report
from dsmc.checker.review.walks import walk_by_action
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.ir import types as t
from dsmc.ir.names import NETWORK
from dsmc.ir.protocol import MessageDecl
from dsmc.reduce.delays.leaping import add_leaps

#: If fewer requests can outlive their calls at once, they are probably not the cause.
_LEAST_REQUESTS = 2
_SAMPLE_STATES = 200
#: The fields of the syntax tree that decide whether or how often code runs.
_BOUNDING = ("condition", "when", "where", "domain", "count", "threads", "after", "duration")


def advise_on_timeouts(report: Report) -> Iterator[str]:
    """Yield the line that limits the timeouts of slow calls, if that is known or likely to give a verdict.

    It is known if a smaller instance with that budget holds. Otherwise the line is offered where abandoned
    requests pile up, unless the check has tried it in vain.
    """
    if report.timeout_budgets:
        yield f"the unknown properties hold with {_describe_budgets(report.timeout_budgets)}"
    elif report.timeout_budgets is None and (names := list(_list_piling_up(report))):
        budgets = [(f"{name}.SLOW_TIMEOUTS", 0) for name in names]
        yield f"a call that times out leaves its request in flight, so try {_describe_budgets(budgets)}"


def _describe_budgets(budgets: Sequence[tuple[str, int]]) -> str:
    """Return the lines that set some constants `SLOW_TIMEOUTS`, and the runs that they leave out."""
    lines = []
    for constant, budget in budgets:
        instance, _, member = constant.rpartition(".")
        lines.append(f"`const {member} = {budget}` in `use {instance}`")
    has_timeouts = any(budget for _, budget in budgets)
    calls = "more calls time out" if has_timeouts else "a call times out"
    return f"{' and '.join(lines)}; that leaves out the runs in which {calls} without a fault"


def _list_piling_up(report: Report) -> Iterator[str]:
    """Yield each `RemoteCall` that could have a budget of timeouts, and whose abandoned requests pile up."""
    program = unchosen(report.job)
    instances = [i for i in program.call_instances if not i.is_timed and i.slow_timeouts != 0]
    if not instances:
        return
    system = report.system
    machine = build_machine(add_leaps(system))
    for instance in instances:
        # With a server that is slow, and no fault, only a timeout ends a call.
        origins = enumerate(action.origin for action in system.actions)
        without_server_or_faults = [
            number
            for number, origin in origins
            if origin.kind.is_own and origin.receives != instance.request
        ]
        walks = walk_by_action(machine, without_server_or_faults)
        states = map(machine.decode, islice(walks, _SAMPLE_STATES))
        request = program.message(instance.request)
        if any(_count_abandoned(request, state) >= _LEAST_REQUESTS for state in states):
            yield instance.name


def find_bounds(job: Job) -> set[str]:
    """Return the names that may bound the number of calls: those in conditions, domains and counts."""
    items = list_items(job.files, job.instance)
    aliases = {
        item.name.text: item for item in items if isinstance(item, ast.Const | ast.TypeAlias_)
    }
    nodes = (node for item in items for node in inside(item))
    parts = (getattr(node, field, None) for node in nodes for field in _BOUNDING)
    direct = {name for part in parts if isinstance(part, Node) for name in _list_identifiers(part)}

    # A constant or type in a bound makes the names in its definition bounds too.
    return find_reachable(
        direct, lambda name: _list_identifiers(aliases[name]) if name in aliases else ()
    )


def _list_identifiers(code: Node) -> set[str]:
    return {node.text for node in inside(code) if isinstance(node, ast.Ident)}


def _count_abandoned(request: MessageDecl, state: Mapping[str, t.Value]) -> int:
    """Return how many requests in flight belong to no call in progress."""
    if not isinstance(request.sender, t.Role):  # no code makes a call
        return 0
    pending = state[f"{request.sender.name}.{request.instance}.pending"]
    in_flight = state.get(f"{NETWORK}.{request.kind.name}", ())
    return sum(number not in pending[client] for _, client, _, number, *_ in in_flight)
