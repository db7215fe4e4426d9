"""Shortens the run that a report prints. The trace's own file, and the full level, are longer.

The effects of a step share a line, as in `term: 1 → 2; sends Vote to Server.2`. Lines that only repeat a
value are left out, and so are the guards that the picture of the run leaves out.
"""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.traces.explanation.steps import find_test
from dsmc.traces.record.code import find_written
from dsmc.traces.record.data import Message, TraceData
from dsmc.traces.record.phrases import Code, fill, join, list_parts, select
from dsmc.traces.record.terms import Shown, Term
from dsmc.traces.render.entries import Entry
from dsmc.traces.selection.picture import find_marked
from dsmc.traces.wording import words
from dsmc.traces.wording.values import shorten_records

#: The effects of a step share a line while it stays this short.
_LONGEST_LINE = 100


def find_decisive_steps(trace: TraceData) -> set[int]:
    """Return the steps that keep all their conditions. Any test of a handler or thread may be the bug."""
    testing = {step.number for step in trace.explained if step.received or find_test(trace, step)}
    return find_marked(trace) | testing


def list_awaited(trace: TraceData) -> list[Message]:
    """Return the messages that matter if they are still in flight at the end."""
    if trace.findings:  # replays have tested them
        return [trace.message(number) for number in sorted(trace.outstanding)]
    return [message for message in trace.messages if message.number not in trace.unrelated]


def join_effects(trace: TraceData, entry: Entry) -> Entry:
    """Return an entry whose events, changes and messages share lines, without the echoes."""
    step = entry.step
    echoes = _list_echoes(trace, entry)
    effects = [*step.said, *words.marks(trace, step), *words.list_changes(trace, step)]
    effects += words.sends(trace, step)

    lines: list[str] = []
    follows_effect = False
    for line in entry.lines:
        if line in echoes:
            continue
        joined = join("; ", [*lines[-1:], line])
        if follows_effect and line in effects and len(shorten_records(joined)) <= _LONGEST_LINE:
            lines[-1] = joined
        else:
            lines.append(line)
        follows_effect = line in effects
    return entry._replace(lines=lines)


def _list_echoes(trace: TraceData, entry: Entry) -> list[str]:
    """Return the lines that repeat the assignment in the title, or the fields of a message."""
    step = entry.step
    echoes = []
    for change in step.changes:
        if entry.title == fill("{} := {}", change.name, change.now):
            echoes.append(words.change(trace, change, step.lane))

    # Where a write is missing, it matters which stale variable a field comes from.
    if not step.absences and step.number not in find_marked(trace):
        echoes += filter(_only_copies_fields, step.sources)
    return echoes


def _only_copies_fields(line: str) -> bool:
    """Is a line about a statement that sends, and without a calculation?"""
    statement, *_ = select(line, Code)
    sends = isinstance(find_written(statement.span), ast.Send | ast.Reply | ast.Broadcast)
    return sends and not any(isinstance(part, Shown | Term) for part in list_parts(line))
