"""Find the deadlines that may enable each other forever, so that time stops.

Example: `ask` sets `waiting` and `give_up` clears it. If `ask` forgets to set the timer that `give_up`
waits for, both run in turn, and no tick comes between them.

A deadline makes its own guard false, so it runs again only after another step has enabled it. An endless
series of deadlines therefore follows a cycle in the graph of which step may enable which. Most specs have
no such cycle. In the others, `standstill` lets the search decide whether a run can follow it forever.

The graph also has the quorum handlers that time waits for, because a deadline may complete one. So may
another quorum handler, or the same one, if it sends a synchronous message.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, NamedTuple

from dsmc.base.work import limit_work
from dsmc.frontend.lower.analyses.inspection import are_monotonic, find_synchronous_kinds
from dsmc.frontend.lower.deadlines import (
    Urgent,
    build_enabling_condition,
    find_urgent,
)
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import head_of, reads, variables_in
from dsmc.ir.build import build_head, disj
from dsmc.ir.marks import list_message_kinds
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Program
from dsmc.ir.system import (
    Action,
    Construct,
    System,
)
from dsmc.ir.total import total
from dsmc.ir.traversal import list_assignments
from dsmc.smt.workspace import new_workspace

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


class DeadlineCycles(NamedTuple):
    """The steps that may repeat forever between two ticks, and where the search should watch them."""

    steps: Sequence[Urgent]
    #: For at least one step of each cycle, by name: a condition that is true after it if the cycle goes on.
    watched: dict[str, x.Expr]


class _Edge(NamedTuple):
    """The step `source` may enable the step `target`."""

    source: Action
    target: Action
    #: Whether it can enable the target only at its own node.
    is_local: bool


def find_deadline_cycles(program: Program) -> DeadlineCycles | None:
    """Return the possible cycles of deadlines, or None if the code rules them out."""
    names = _list_candidates(program)
    if not names:
        return None
    edges = _keep_repeatable(list(_list_dependencies(program, names)))
    # The solver is slow to load, so it sees only the edges that the cheap tests have left.
    edges = _keep_repeatable([edge for edge in edges if _may_enable(edge, program)])
    edges = _remove_spent(edges, program)
    if not edges:
        return None

    names = {edge.target.name for edge in edges}
    steps = [urgent for urgent in find_urgent(program) if urgent.action.name in names]
    return DeadlineCycles(steps, _choose_watched(edges, program))


# ---------------------------------------------------------------- which step may enable which


def _list_candidates(program: Program) -> set[str]:
    """Return the names of the steps that time waits for, and that may be part of a cycle.

    A quorum handler uses up its messages. Without deadlines, only a synchronous send by such a handler
    can supply new ones forever before the next tick.
    """
    quorums = dict(program.timely_quorums)
    if program.deadlines:
        return {*program.deadlines, *quorums}
    has_time = any(action.origin.construct is Construct.TICK for action in program.actions)
    if not (quorums and has_time):
        return set()

    synchronous = find_synchronous_kinds(program)
    names = set()
    for urgent in find_urgent(program):
        sent = list_message_kinds(urgent.action.body, "send")
        if urgent.action.name in quorums and sent & synchronous:
            names.add(urgent.action.name)
    return names


def _list_dependencies(program: Program, names: set[str]) -> Iterator[_Edge]:
    """Yield an edge wherever one of these steps assigns a variable that the guard of another reads."""
    steps = [action for action in program.actions if action.name in names]

    for target in steps:
        conditions = list(head_of(target))
        tested = variables_in(conditions)
        for source in steps:
            shared = tested & s.assigned(source.body)
            if not shared:
                continue
            written = [assignment.place.value for assignment in list_assignments(source.body)]
            is_local = _uses_own_entries([*written, *conditions], shared)

            # A step can enable itself only at another node, or with other arguments.
            has_arguments = any(param.name != SELF for param in target.params)
            if source is not target or has_arguments or not is_local:
                yield _Edge(source, target, is_local)


def _uses_own_entries(expressions: Sequence[x.Expr], variables: set[str]) -> bool:
    """Return whether the expressions access these variables only at the node that takes the step."""
    for expression in expressions:
        for place in reads(expression):
            node = place.keys[0] if place.keys else None
            is_own = isinstance(node, x.Local) and node.name == SELF
            if place.variable in variables and not is_own:
                return False
    return True


def _may_enable(edge: _Edge, program: Program) -> bool:
    """Return False if the solver proves that the source never makes the target's guard true."""
    if edge.target.name not in program.deadlines:
        return True  # a quorum handler need not disable itself, so it is enough to feed it

    enabled = build_enabling_condition(edge.target.params, edge.target.guard)
    return not prove_keeps_false(edge.source, enabled, program)


# ---------------------------------------------------------------- which steps may repeat


def _keep_repeatable(edges: list[_Edge]) -> list[_Edge]:
    """Remove the steps that can run only finitely often between two ticks, with their edges."""
    while True:
        enabled = {edge.target for edge in edges}
        repeatable = {step for step in enabled if not _counts_its_runs(step, enabled)}
        kept = [edge for edge in edges if {edge.source, edge.target} <= repeatable]
        if len(kept) == len(edges):
            return edges
        edges = kept


def _remove_spent(edges: list[_Edge], program: Program) -> list[_Edge]:
    """Remove the deadlines that make a part of their guard false which only time or other steps restore.

    An example is `when has_token and rest == 0 { rest := 1; … }`, which runs once at each node.
    """
    steps = list(dict.fromkeys(edge.target for edge in edges))
    for deadline in (step for step in steps if step.name in program.deadlines):
        for part in x.conjuncts(deadline.guard):
            stays_false = all(prove_keeps_false(step, part, program) for step in steps)
            if stays_false and prove_makes_false(deadline, part, program):
                others = [edge for edge in edges if edge.target is not deadline]
                return _remove_spent(_keep_repeatable(others), program)
    return edges


def _counts_its_runs(action: Action, steps: set[Action]) -> bool:
    """Return whether an action always moves a counter that some guard tests, and no step moves it back.

    That bounds a retry such as `when tries < 3 { tries += 1 }`.
    """
    tested = variables_in(step.guard for step in steps)
    assignments = [assignment for step in steps for assignment in list_assignments(step.body)]

    for statement in action.body:
        if any(isinstance(inner, s.Leave) for inner in s.walk((statement,))):
            break  # the rest of the body may be skipped
        if isinstance(statement, s.Assign) and statement.place.base.name in tested:
            changes = [other for other in assignments if other.place.base == statement.place.base]
            if are_monotonic(changes):
                return True
    return False


# ---------------------------------------------------------------- where to watch them


def _choose_watched(edges: list[_Edge], program: Program) -> dict[str, x.Expr]:
    """Choose steps until each cycle has one. See `DeadlineCycles.watched`.

    Watching adds states only where a chosen step leaves the next one enabled. A step that sets a timer
    is therefore preferred: in a correct spec, the next one waits for that timer.
    """

    def sets_awaited_timer(edge: _Edge) -> bool:
        tested = variables_in([edge.target.guard])
        return not (tested & s.assigned(edge.source.body)).isdisjoint(program.timers)

    watched = {}
    while edges := _keep_cyclic(edges):
        chosen = max(edges, key=sets_awaited_timer).source
        outgoing = [edge for edge in edges if edge.source is chosen]
        watched[chosen.name] = disj(*(_build_may_continue(edge, program) for edge in outgoing))
        edges = [edge for edge in edges if edge.source is not chosen]
    return watched


def _keep_cyclic(edges: list[_Edge]) -> list[_Edge]:
    """Return the edges that lie on a cycle."""
    from dsmc.base.scc import find_components

    steps = list(dict.fromkeys(step for edge in edges for step in (edge.source, edge.target)))

    def list_successors(number: int) -> list[int]:
        return [steps.index(edge.target) for edge in edges if edge.source is steps[number]]

    components = find_components(range(len(steps)), list_successors)
    component_of = {steps[number]: members for members in components for number in members}
    return [edge for edge in edges if component_of[edge.source] is component_of[edge.target]]


def _build_may_continue(edge: _Edge, program: Program) -> x.Expr:
    """Return a condition that is true if the target is enabled, and that cannot cause a range error."""
    functions = program.functions_by_name
    enabled = Urgent(edge.target, x.TRUE).enabled(at_self=edge.is_local)
    return enabled if total(enabled, functions) else x.TRUE


# ---------------------------------------------------------------- step proofs
# Ask the solver what one step does to a condition, in any state. False means that nothing was proved.
#
# Example: `rest := 1` makes `rest == 0` false, and a step that does not assign `rest` keeps it false. The
# proofs assume only the types of the variables, so they hold in every reachable state too.


def prove_keeps_false(action: Action, condition: x.Expr, program: Program) -> bool:
    """Prove that no step of an action makes a condition true, for any values of its local names."""
    # Those names are independent of the action's parameters, even if they are spelt alike.
    names = {name: own(f"other.{name}") for name in x.free_names(condition)}
    is_false = x.negation(x.renamed(condition, names))
    step = (*build_head(action), *action.body)
    with _open_prover(program) as prover:
        return prover.proves_after(is_false, [step], is_false)


def prove_makes_false(action: Action, condition: x.Expr, program: Program) -> bool:
    """Prove that a condition, which may use an action's parameters, is false after each of its steps."""
    end = s.Assert(x.TRUE, message=own("end"))
    step = (*build_head(action), *append_to_exits(action.body, (end,)))
    with _open_prover(program) as prover:
        return prover.proves_within(step, [(end, x.negation(condition))])


@contextmanager
def _open_prover(program: Program) -> Iterator[Prover]:
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    declarations = System(
        program.name,
        program.roles,
        program.variables,
        program.functions,
        init=(),
        actions=(),
        properties=(),
    )
    # A spec must always lower to the same system, whatever the solver has been asked before.
    with heeded(), new_workspace(), limit_work(math.inf), closing(Prover(declarations)) as prover:
        yield prover
