"""Finds the guarantees and properties to which a matching run gives nothing to judge."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import cast

from dsmc.backends.history_values import build_event
from dsmc.backends.python.events import Recorded
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.checker.coverage.antecedents import Antecedent, claims
from dsmc.engine.liveness.ltl import may_be
from dsmc.frontend.guarantees import find_history, find_parts, list_methods, list_properties
from dsmc.frontend.prelude.library import is_prelude
from dsmc.histories.declarations import Need
from dsmc.histories.observing.observers import HistoryEvent
from dsmc.histories.vacuity import explain_vacuity
from dsmc.ir import system as y
from dsmc.ir.build import disj
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import Program
from dsmc.log.raw import get_marks, get_target
from dsmc.log.report import UncheckedProperty


def list_vacuous(
    program: Program, promises: Iterable[Promise], machine: PythonMachine, steps: Sequence[RawStep]
) -> Iterator[UncheckedProperty]:
    """Yield each guarantee of which no clause has the events that it needs in some steps."""
    for promise in promises:
        history = find_history(program, promise)
        runs = partial(_observe, history, machine, steps)
        reasons = [
            explain_vacuity((_name_methods(need, history) for need in part.needs), runs)
            for part in find_parts(program, promise)
        ]
        if all(reasons):
            yield UncheckedProperty(list_properties(program, promise)[0], reasons[0])


def list_untested(machine: PythonMachine, steps: Sequence[RawStep]) -> Iterator[UncheckedProperty]:
    """Yield each property of states whose antecedents are false throughout some steps.

    The logs still pass. They show one run, and a healthy one seldom meets the antecedent of every property.
    """
    states = [*machine.starts, *map(get_target, steps)]
    for prop in machine.system.properties:
        if not isinstance(prop, y.Invariant | y.Quiescent) or is_prelude(prop.span.source):
            continue
        found = claims(prop.shown or prop.expr)
        if not found or not all(claim.antecedents for claim in found):
            continue

        # The last antecedent of a claim includes the earlier ones. Only a formula has triggers.
        last = [cast("Antecedent", claim.antecedents[-1]) for claim in found]
        evaluate = machine.facts([disj(*(antecedent.holds for antecedent in last))])
        if not any(evaluate(state) & may_be(0, True) for state in polled(states)):
            reason = f"it is vacuous, since {last[0].never}"
            yield UncheckedProperty(prop.name, reason, leaves_doubt=False)


def _name_methods(need: Need, history: History) -> Need:
    """Return a need that names its methods, such as those of the object that have a result."""
    methods = need.methods or tuple(list_methods(need, history))
    return replace(need, methods=methods, after=need.after and _name_methods(need.after, history))


def _observe(
    history: History, machine: PythonMachine, steps: Iterable[RawStep]
) -> Iterator[Iterable[HistoryEvent]]:
    """Yield the one run of a history's events."""
    prefix = f"{history.name}."
    recording = (
        step for step in steps if any(text.startswith(prefix) for *_, text in get_marks(step))
    )
    of_steps = (machine.decode_step(step).events for step in recording)
    events = chain.from_iterable(chain(machine.starts.values(), of_steps))
    yield (
        _translate(event, history)
        for event in events
        if isinstance(event, Recorded) and event.text.startswith(prefix)
    )


def _translate(event: Recorded, history: History) -> HistoryEvent:
    method = event.text.removeprefix(f"{history.name}.")
    observed = build_event(history, event.kind, method, event.types, event.values)
    return replace(observed, method=method)  # an observer may know it by another name
