"""Adds the values of the expressions of `--show` to a trace.

A trace is replayed in the unreduced system, so its states have the true value of every variable, whether
or not a property reads it. The exception is a channel in which identical messages were merged.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, overtime, polled
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.traces.model import Trace
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.record.data import ShownExpression, ShownValue
from dsmc.traces.record.in_flight import list_in_flight, list_kinds

if TYPE_CHECKING:
    from dsmc.checker.tracing.expressions import StateExpression

_OPTION = "--show"
_MERGED = "unknown (the search has merged identical messages)"


def request_values(job: Job, texts: Sequence[str], properties: tuple[str, ...]) -> Job:
    """Return a job whose traces show some expressions. Raises `Mistakes` now, before any search."""
    from dsmc.checker.tracing.expressions import StateExpression

    system = compile_job(job, properties)
    for text in texts:
        StateExpression(job, system, text, _OPTION)
    return replace(job, shown=tuple(dict.fromkeys(texts)))


def add_shown_values(job: Job, system: System, trace: Trace) -> Trace:
    """Return a trace of the system with the values that the job asks for."""
    if not job.shown:
        return trace
    from dsmc.checker.tracing.expressions import StateExpression

    expressions = []
    for text in job.shown:
        try:
            with overtime():
                expression = StateExpression(job, system, text, _OPTION)
                values = tuple(_list_changes(expression, system, trace))
        except Mistakes as errors:  # a smaller instance may lack a node that the expression names
            values = (ShownValue(0, f"unknown ({errors.diagnostics[0].message})"),)
        except LimitReached as limit:
            values = (ShownValue(0, f"unknown ({limit})"),)
        expressions.append(ShownExpression(" ".join(text.split()), values))
    return replace(trace, shown=tuple(expressions))


def _list_changes(
    expression: StateExpression, system: System, trace: Trace
) -> Iterator[ShownValue]:
    """Yield the value at the start, and after each step that changes it."""
    inexact: set[int] = set()
    for channel in set(expression.variables).intersection(system.channels):
        inexact.update(_find_merged_states(system, channel, trace))

    previous = None
    for number, state in enumerate(polled(trace.states)):
        value = _MERGED if number in inexact else _write_value(expression, state)
        if value != previous:
            yield ShownValue(number, value)
        previous = value


def _write_value(expression: StateExpression, state: Values) -> str:
    try:
        value = evaluate(expression.expr, expression.build_world(state))
    except RangeError as error:
        return f"undefined ({error.reason})"
    return str(shown(expression.expr.type, value))


def _find_merged_states(system: System, channel: str, trace: Trace) -> Iterator[int]:
    """Yield the positions in a trace at which the state of a channel is inexact, because messages merged.

    There it does not hold as many messages as the run has sent and not yet received or lost.
    """
    variable = system.variable(channel)
    kinds = list_kinds(variable)
    messages = [message for message in trace.messages if message.kind in kinds]
    sent = Counter(message.sent for message in messages)
    ended = Counter(message.ended for message in messages)

    in_flight = 0
    for number, state in enumerate(trace.states):
        in_flight += sent[number] - ended[number]
        if len(list(list_in_flight(variable, state[channel]))) != in_flight:
            yield number
