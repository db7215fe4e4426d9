"""Shortens the normal text of a run with threads, so that it tells the design and not its statements.

    12  Shop  db: begin read_committed                      12–15  Shop  db: begin read_committed … commit
    13  Shop  db: read 1 → none                                          db: read 1 → none
              old = none                                                 db.rows[1]: absent → paid
    14  Shop  db: write 1 := paid
    15  Shop  db: commit
              db.rows[1]: absent → paid

A step that a sentence cites always keeps its number. The full level of detail has every statement.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Sequence

from dsmc.traces.record.components import describe_operations
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.record.phrases import (
    Code,
    Equation,
    Name,
    Phrase,
    StepRef,
    equate,
    fill,
    join,
    list_parts,
    list_terms,
    select,
)
from dsmc.traces.record.terms import Shown, Term
from dsmc.traces.record.transactions import Uninterrupted, find_uninterrupted
from dsmc.traces.render.entries import Entry
from dsmc.traces.story.captions import is_statement
from dsmc.traces.story.excerpts import list_mentions
from dsmc.traces.story.repetitions import list_referenced
from dsmc.traces.wording import words
from dsmc.traces.wording.evaluations import describe_test
from dsmc.traces.wording.values import shorten_records

#: The values of local names stand in the title while it stays this short.
_LONGEST_TITLE = 100


def condense_entries(trace: TraceData, entries: Sequence[Entry]) -> list[Entry]:
    """Return the entries without repetitions and unused locals, and with transactions folded."""
    cited = set(list_referenced(trace))
    needed = {*cited, trace.length, trace.loop or 0}
    entries = [_drop_repetitions(trace, entry) for entry in entries]
    kept = {entry.last: entry for entry in _drop_unused_locals(trace, entries, needed)}

    # Folded rounds may have replaced some steps of a transaction.
    listed = {entry.last for entry in entries if entry.step.thread}
    for transaction in find_uninterrupted(trace):
        if listed.issuperset(transaction.steps):
            inner = [kept.pop(number) for number in transaction.steps if number in kept]
            kept[transaction.steps[-1]] = _fold(transaction, inner, cited)
    return [kept[number] for number in sorted(kept)]


def _drop_repetitions(trace: TraceData, entry: Entry) -> Entry:
    """Let a line that quotes the title take its place, and drop those that only repeat the title."""
    step = entry.step
    # Threads that run the same code have their numbers in the column of nodes.
    title = plain = step.plain_title
    lines = []
    for line in entry.lines:
        quoted = [str(code) for code in select(line, Code)]
        quotes_title = line in step.sources and quoted[:1] == [plain]
        if title == plain and (quotes_title or line == describe_test(trace, step)):
            title = line
        elif line != plain and not _lists_arguments(step, line):
            lines.append(line)
    return entry._replace(title=title, lines=lines)


def _lists_arguments(step: Step, line: str) -> bool:
    """Does a line only name values that the title of an operation has? A calculation has unnamed ones."""
    if not step.operations or line not in step.sources:
        return False
    known = set(map(str, list_terms(step.title)))
    values = {str(equation.value) for equation in select(line, Equation)}
    is_calculation = any(isinstance(part, Shown | Term) for part in list_parts(line))
    return bool(values) and values <= known and not is_calculation


def _drop_unused_locals(
    trace: TraceData, entries: Sequence[Entry], needed: Container[int]
) -> list[Entry]:
    """Keep the value of a local name only if a later line of its thread or the explanation has that name.

    A statement that is not `needed` goes too if it then says only that its thread moves on.
    """
    explanation = Phrase(*(code for reason in trace.reasons for code in select(reason, Code)))
    mentioned_by_thread = defaultdict[object, set[str]](lambda: list_mentions(explanation))
    kept = []
    for entry in reversed(entries):
        step = entry.step
        mentioned = mentioned_by_thread[step.lane, step.thread]
        bindings = [change for change in step.changes if _is_local(step, change)]
        used = [change for change in bindings if change.name in mentioned]
        names = {change.name for change in bindings}
        mentioned -= names

        values = [words.change(trace, change, step.lane) for change in bindings]
        lines = [line for line in entry.lines if line not in values]
        has_news = used or lines or entry.title != step.plain_title
        if has_news or step.number in needed or not (is_statement(step) and step.silent):
            mentioned.update(list_mentions(entry.title) - names, *map(list_mentions, lines))
            kept.append(_add_locals(entry._replace(lines=lines), used))
    return kept[::-1]


def _is_local(step: Step, change: Change) -> bool:
    """Is it the value of a local name? A wide pick is shown in any case."""
    return bool(select(change.name, Name)) and change not in step.picks


def _add_locals(entry: Entry, bindings: Sequence[Change]) -> Entry:
    """Put the values of local names after the title if they fit. `x := 1` has its value already."""
    unstated = (c for c in bindings if entry.title != fill("{} := {}", c.name, c.now))
    values: list[str] = [equate(change.name, change.now) for change in unstated]
    title = join("; ", [entry.title, join(", ", values)])
    if len(shorten_records(title)) <= _LONGEST_TITLE:
        return entry._replace(title=title)
    return entry._replace(lines=[*values, *entry.lines])


def _fold(transaction: Uninterrupted, entries: Sequence[Entry], cited: Container[int]) -> Entry:
    """Return one entry for a transaction, with its results, tests, events and changes as its lines."""
    first = entries[0].step
    lines: list[str] = []
    for step, title, own_lines, _ in entries:
        is_inside = transaction.steps[0] < step.number < transaction.steps[-1]
        is_implied = step.operations and transaction.implies(step) and title == step.plain_title
        if is_inside and step.number in cited:
            lines.append(Phrase(StepRef(step.number), ": ", title))
        elif not is_implied:
            lines.append(title)
        lines += own_lines
    title = fill("{} … {}", describe_operations(first.operations), transaction.outcome)
    return Entry(first, title, lines, transaction.steps[-1])
