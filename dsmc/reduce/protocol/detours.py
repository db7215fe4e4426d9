"""Find the receipts after which a process returns to the same `receive` as if nothing had happened.

Example: `while not done { receive { Answer(id) { if id == current { done := true } } } }` ignores a stale
answer, but takes several steps to do so, and writes `id` and its program counter. Those steps are a *detour*.
The analysis of dead messages counts a receipt that begins a detour as having no effect.

This preserves safety properties, but not fairness. docs/design/protocol-reductions.md has the argument, under
"Stale answers". It needs a process with one thread, and these conditions:

1. The steps after the receipt have no alternative, and lead back to it (`_find_return_condition`).
2. They only test and assign, and none blocks or has a range error (`_execute_symbolically`).
3. All of them are private (`Process.is_hidden`).
4. What they assign is overwritten before the process reads it, and no property reads it (`_is_live`).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeAlias

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, conj, defined, implies
from dsmc.ir.simplify import simplify
from dsmc.reduce.protocol.control_flow import may_end_early
from dsmc.reduce.protocol.formulas import evaluated, rewrite
from dsmc.reduce.protocol.local import Process, is_forced
from dsmc.reduce.protocol.network import Network, Step

#: For each place that a detour has assigned so far, its value in terms of the state before the receipt.
_Assigned: TypeAlias = dict[x.Expr, x.Expr]


def find_detours(network: Network) -> Iterator[Detours]:
    """Yield the detours of each process that has one thread and receives messages.

    A *detour* is what a process does with a message that it ignores, such as a stale answer: it takes
    some steps that nothing can observe, and returns to the same `receive`.
    """
    for name, counter in y.Purpose.COUNTER.select(network.system.variables).items():
        receives = any(step.route and name in step.writes for step in network.steps)
        if not receives:
            continue
        process = Process(network, counter, operations=None, taken=())
        has_one_thread = isinstance(process.position.type, t.Enum)
        if has_one_thread:
            yield Detours(process)


class Detours:
    """The detours of one process."""

    def __init__(self, process: Process) -> None:
        """For each `receive` of a process, find the condition under which it ignores its message."""
        self.process = process
        #: The steps that may lie on a detour.
        self.steps: set[Step] = set()
        #: For each receipt, the condition that it is disabled or begins a detour.
        self.ignored: dict[Step, x.Expr] = {}

        for point, steps in process.points.items():
            for step in steps:
                is_plain_receipt = step.consumes and not step.params and not step.crashes
                if is_plain_receipt:
                    begins_detour = self._find_return_condition(step, assigned={}, path=(point,))
                    self.ignored[step] = implies(step.guard, begins_detour)

    def _find_return_condition(
        self, step: Step, assigned: _Assigned, path: tuple[int, ...]
    ) -> x.Expr:
        """Return the condition that a step and its successors return to a `receive` without any effect.

        The process has then ignored the message that it received there. The condition refers to the state
        before that receipt. `path` has the control points visited so far, beginning with that of the
        `receive`. `assigned` has the values written on the way, and this step's writes are added to it.
        """
        process = self.process
        targets = list(process.list_targets(step.body))
        if len(targets) != 1:
            return x.FALSE
        step_completes = _execute_symbolically(process, step, assigned)
        if step_completes == x.FALSE:
            return x.FALSE

        (target,) = targets
        rest_returns: x.Expr
        if target == path[0]:
            # Back at the `receive`. This was a detour if nothing will read the values that it wrote.
            program_counter = process.position
            changed = assigned.keys() - {program_counter}
            has_effect = any(_is_live(process, target, place) for place in changed)
            rest_returns = x.FALSE if has_effect else x.TRUE
        else:
            next_steps = process.points.get(target, [])
            # An inner loop might never end, and a choice might lead elsewhere.
            if target in path or not is_forced(next_steps):
                return x.FALSE
            rest_returns = any_of(
                self._find_return_condition(next_step, dict(assigned), (*path, target))
                for next_step in next_steps
            )

        if rest_returns == x.FALSE or not process.is_hidden(step):
            return x.FALSE
        self.steps.add(step)
        return conj(step_completes, rest_returns)


def _execute_symbolically(process: Process, step: Step, assigned: _Assigned) -> x.Expr:
    """Return the condition that a step is enabled and has no error, and add its effect to `assigned`.

    The condition refers to the state before the receipt. It is false for a step that does anything but
    test, name values, and assign whole variables of its node.
    """
    local_values: dict[str, x.Expr] = {}
    conditions = []

    def evaluate(expression: x.Expr) -> x.Expr:
        return simplify(x.substitute(rewrite(expression, assigned), local_values))

    for statement in (s.Require(step.guard), *step.body):
        if _may_read_alias(process.network, statement, assigned):
            return x.FALSE
        match statement:
            case s.Require(test):
                conditions.append(evaluate(test))
            case s.Let(name, value):
                local_values[name] = evaluate(value)
                conditions.append(defined(local_values[name]))
            case s.Assign(place, value):
                new_value = evaluate(value)
                conditions.append(defined(new_value))
                if not process.is_whole(place):
                    return x.FALSE
                assigned[place.value] = new_value
            case s.Mark():
                pass  # it only labels the step for traces
            case _:
                return x.FALSE
    return simplify(conj(*conditions))


def _may_read_alias(network: Network, statement: s.Statement, assigned: _Assigned) -> bool:
    """Return whether a statement may read an assigned place through another key or a function.

    Substituting the assigned value would miss such a read.
    """
    # With `n[self]` assigned, hide each `n[self]`. Any remaining read of `n` may be the same place.
    placeholders: _Assigned = dict.fromkeys(assigned, x.TRUE)
    remainder = [rewrite(expression, placeholders) for expression in evaluated((statement,))]
    return not network.reads(*remainder).isdisjoint(network.reads(*assigned))


def _is_live(process: Process, start: int, place: x.Expr) -> bool:
    """Return whether a property, or the process from `start` on, may read the current value of a place."""
    network = process.network
    variables = network.reads(place)
    reached = [start]  # grows by the points at which the place may still have that value
    for point in reached:
        for step in process.points.get(point, ()):
            read_by_step = network.reads(*evaluated(step.block))
            if variables & read_by_step:
                return True
            if not _always_overwrites(step, place):
                successors = set(process.list_successors(point, step))
                reached += successors.difference(reached)
    return bool(variables & network.observed)


def _always_overwrites(step: Step, place: x.Expr) -> bool:
    """Return whether every path through a step assigns a place."""
    has_assignment = any(
        isinstance(statement, s.Assign) and statement.place.value == place
        for statement in step.body
    )
    return has_assignment and not may_end_early(step.body)
