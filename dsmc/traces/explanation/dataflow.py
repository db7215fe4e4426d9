"""Finds the evaluations of a run whose values reach the property, or a condition that decides something.

The slice keeps every message, since a diagram draws it. This pass follows single values, also through the
fields of messages, so that an explanation can leave out a number that nothing depends on.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.traces.explanation.slicing import list_awaited, list_blockers, list_conditions
from dsmc.traces.record.accesses import Access, Evaluation, Location, Tracer
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import TraceData


class Dataflow:
    """Takes the steps of a run from the last to the first."""

    def __init__(self, trace: TraceData, prop: y.Property) -> None:
        assert trace.execution is not None
        system, self._trace = trace.execution.system, trace
        self._tracer = Tracer(system)
        self._taken, self._is_sliced = trace.execution.steps, bool(trace.execution.accesses)
        #: The variables whose every value matters. A scenario is about all of them.
        self._watched = set(looked_at(list_conditions(system, prop), system.functions_by_name))
        if isinstance(prop, y.Scenario):
            self._watched = {v.name for v in system.variables if v.storage not in HIDDEN}
        #: The locations whose current value is needed later.
        self._live = set(list_blockers(trace, self._watched) if self._is_sliced else ())
        self._assertion = prop.number if isinstance(prop, y.Assertion) else None
        self._has_history = any(prop.name in one.properties for one in system.observers)
        #: The fields that a later step needs, each as the case of its message and its position.
        self._fields: set[tuple[int, int]] = set()
        self._needs_all_fields = not self._watched.isdisjoint(system.channels)
        if any(message.ended is None for message in trace.messages):
            is_at_rest = isinstance(prop, y.Quiescent)
            for action in system.actions if is_at_rest else list_awaited(trace, self._watched):
                self._add_tested(action)

    def select(self, number: int, accesses: Sequence[Access]) -> list[Access]:
        """Return the accesses of a step that matter, in program order. A `send` has one for each field."""
        selected: list[Access] = []
        is_needed = False
        for access in reversed(list(self._split(number, accesses))):
            at = access.evaluation
            # The domain of a `pick` comes directly before the binding of its name.
            is_needed = (
                is_needed if at and isinstance(at.statement, s.Pick) else self._needs(access)
            )
            if is_needed:
                if access.target and access.replaces:
                    self._live = {one for one in self._live if not access.target.contains(one)}
                self._live |= access.sources
                selected.append(access)
        self._live = {one for one in self._live if one.variable}
        self._add_received(number, accesses, selected)
        return selected[::-1]

    def _split(self, number: int, accesses: Sequence[Access]) -> Iterator[Access]:
        """Let the head of an action bind its names, and drop the fields of messages that are not needed."""
        names: dict[int, str] = {}
        if number:
            action = self._taken[number - 1].action
            names = {id(param.domain): param.name for param in action.params}
            names |= {id(value): name for name, value in action.names}
        for access in accesses:
            at = access.evaluation
            if at is None or access.target or at.controls:
                yield access
            elif at.statement is None and id(at.expr) in names:
                yield access._replace(target=Location("", (names[id(at.expr)],)))
            elif isinstance(message := _find_message(at, "send"), x.Make):
                for n, field in enumerate(message.args):
                    if self._needs_all_fields or (message.case, n) in self._fields:
                        yield self._tracer.read_part(at, field)
            else:
                yield access

    def _needs(self, access: Access) -> bool:
        target, at = access.target, access.evaluation
        if target:
            return target.variable in self._watched or any(map(target.overlaps, self._live))
        if at is None:  # the step has no record
            return True
        if isinstance(at.statement, s.Mark):
            is_message = at.statement.kind in ("send", "receive")
            return at.statement.kind == "send" if is_message else self._has_history
        if isinstance(at.statement, s.Assert):
            return at.statement.number == self._assertion
        return at.controls and (at.decides or not self._is_sliced)

    def _add_received(
        self, number: int, accesses: Sequence[Access], selected: Sequence[Access]
    ) -> None:
        """Note the fields that a step needs of the messages that it receives."""
        if not self._trace.steps[number].received:
            return
        needed = [one.evaluation.expr for one in selected if one.evaluation]
        found = (_find_message(one.evaluation, "receive") for one in accesses if one.evaluation)
        messages = [one for one in found if isinstance(one, x.Make)]
        self._needs_all_fields |= not messages
        self._add_fields(messages, needed)

    def _add_tested(self, action: y.Action) -> None:
        """Note the fields that the guard of a receiver tests, since they can keep a message in flight."""
        tests = [action.guard, *(param.where for param in action.params)]
        for name, value in reversed(action.names):
            if any(name in x.free_names(e) for e in tests):
                tests.append(value)
        marks = (one for one in s.walk(action.body) if isinstance(one, s.Mark))
        received = (mark.args[-1] for mark in marks if mark.kind == "receive")
        self._add_fields((one for one in received if isinstance(one, x.Make)), tests)

    def _add_fields(self, messages: Iterable[x.Make], needed: Iterable[x.Expr]) -> None:
        """Note the fields of received messages that some expressions use."""
        used = {part for e in needed for part in _list_uses(e)}
        for message in messages:
            for n, field in enumerate(message.args):
                if not isinstance(field, x.Field) or field in used or field.of in used:
                    self._fields.add((message.case, n))


def _find_message(at: Evaluation, kind: str) -> x.Expr | None:
    """Return the evaluated expression if it is the content of a `send` or `receive` mark."""
    mark = at.statement
    is_content = isinstance(mark, s.Mark) and mark.kind == kind and at.expr is mark.args[-1]
    return at.expr if is_content else None


def _list_uses(e: x.Expr) -> Iterator[x.Expr]:
    """Yield an expression and its parts, except those of which only a field or the case is read."""
    yield e
    for part in x.children(e.of if isinstance(e, x.Field | x.IsCase) else e):
        yield from _list_uses(part)
