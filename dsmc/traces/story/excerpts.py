"""Quotes the code of the steps at which a run goes wrong, and the constants that a picture mentions."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir.names import split_qualified
from dsmc.ir.system import Kind
from dsmc.traces.record.code import find_syntax, join_lines, list_mentions
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Missed

#: A picture quotes at most so many pieces of code, each of at most so many characters.
_MOST, _LONGEST = 3, 330


def choose_excerpts(trace: TraceData, marked: Collection[int]) -> dict[int, str]:
    """Return the code of the marked steps, and of those that act without a missed message. Each piece
    occurs once. If a faulty decision is known, quote only its step.
    """
    if trace.verdict != "violated":
        return {}
    decided = {one.step for one in trace.culprits if one.decision}
    hasty = {one.before for one in trace.findings if isinstance(one, Missed)}
    found: dict[str, int] = {}
    for step in (trace.steps[n] for n in sorted(decided or {*marked, *hasty}, reverse=True) if n):
        if len(found) < _MOST and (code := _quote(trace, step)):
            found.setdefault(code, step.number)
    return {number: code for code, number in found.items()}


def _quote(trace: TraceData, step: Step) -> str:
    """Return a handler, action or summarised block on one line, unless it is long or a component's."""
    if trace.execution is None or step.operations:
        return ""
    origin = trace.execution.steps[step.number - 1].action.origin
    span, is_declared = origin.span, origin.kind not in (Kind.STEP, Kind.FAULT, Kind.RECOVERY)
    is_imported = any(split_qualified(name)[0] for name in (origin.text, origin.receives))
    if is_prelude(span.source):
        return ""
    if step.is_summary:
        code = span.text
    elif is_declared and step.thread is None and not is_imported and (syntax := find_syntax(span)):
        code = syntax.span.text
    else:
        return ""
    code = join_lines(code)
    return code if len(code) <= _LONGEST else ""


def describe_constants(trace: TraceData, texts: Iterable[str]) -> tuple[str, ...]:
    """Return a note with the values of the constants that occur in some texts."""
    used = set().union(*map(list_mentions, texts))
    values = [f"{name} = {value}" for name, value in trace.constants if name in used]
    return (f"constants: {', '.join(values)}",) * bool(values)
