"""Sentences on atomicity and durability."""

from __future__ import annotations

import functools

from dsmc.backends.history_values import build_event
from dsmc.backends.python.worlds import make_world
from dsmc.ir import expr as x
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Quiescent
from tests.support.laws.sentences.events import ANOMALY, is_before, write
from tests.support.laws.sentences.grammar import Category, Clause
from tests.support.laws.sentences.transactions import list_events

#: Its checker returns the rows that it names, and the recoveries that have them.
RECOVERED = Category("recovered")
#: Its checker returns the transaction, and its events for each row that the text names.
WROTE = Category("wrote")
#: Its checker returns the transaction, if it is incomplete in that way.
GAP = Category("gap")


def _has_rows(history, types, values, rows):
    pairs = build_event(history.declaration, "does", "recover", types, values).value
    return rows.items() <= {(write(key), write(value)) for key, value in pairs}


def _list_pairs(key, text, other_key, other_text):
    return [(key(), text), (other_key(), other_text)] if other_key else [(key(), text)]


@RECOVERED("{client} recovered {key} = {value}[ and {key} = {value}]")
def recovers(history, store, *parts):
    rows = dict(_list_pairs(*parts))
    events = history.find(store, "recover")
    found = [e for e in events if _has_rows(history, e.source.types, e.source.values, rows)]
    return found and (rows, found)


def _evaluate_rows(run):
    """Return the types and values that a guarantee passes to its observer in the last state."""
    (call,) = (part for part in x.walk(run.prop.expr) if isinstance(part, x.Observe))
    world = make_world(run.system, run.trace.states[-1])
    _, *arguments = call.args
    return [e.type for e in arguments], [evaluate(e, world, {}) for e in arguments]


@ANOMALY(
    "a key or value in the guarantee's second argument is undefined, or outside the history's types"
)
def has_undefined_rows(history):
    try:
        _evaluate_rows(history.run)
    except RangeError:
        return True
    return False


@RECOVERED("the run ends with {key} = {value}[ and {key} = {value}]")
def ends_with(history, *parts):
    if not isinstance(history.run.prop, Quiescent):
        return False
    rows = dict(_list_pairs(*parts))
    types, values = _evaluate_rows(history.run)
    end = (len(history.events),)
    return _has_rows(history, types, values, rows) and (rows, [end])


@WROTE("{client} wrote {key} := {value}[ and {key} := {value}]")
def writes(history, writer, *parts):
    events = {row: list_events(history, writer, "write", *row) for row in _list_pairs(*parts)}
    return all(events.values()) and (writer, events)


def _shows(recovered, written):
    rows, recoveries = recovered
    return any(row in rows.items() and is_before(written[row], recoveries) for row in written)


def _lacks(recovered, written):
    rows, recoveries = recovered
    absent = [(key, text) for key, text in written if rows.get(key, text) != text]
    return any(is_before(written[row], recoveries) for row in absent)


def _with_true_parts(check):
    """Give a checker the results of the clauses on writes and recoveries, if all of them are true."""

    @functools.wraps(check)
    def check_parts(history, *parts):
        forms = (*WROTE.forms, *RECOVERED.forms, *GAP.forms)
        results = [p(history) if isinstance(p, Clause) and p.form in forms else p for p in parts]
        return all(results) and check(history, *results)

    return check_parts


@ANOMALY("{wrote}, but {recovered}")
@_with_true_parts
def is_torn(history, wrote, recovered):
    _, written = wrote
    return _shows(recovered, written) and _lacks(recovered, written)


@ANOMALY("{wrote} and committed, but {recovered}")
@_with_true_parts
def is_lost_commit(history, wrote, recovered):
    writer, written = wrote
    return _lacks(recovered, written) and is_before(
        list_events(history, writer, "commit"), recovered[1]
    )


@ANOMALY("{wrote}, and <committed|aborted> after {recovered}")
@_with_true_parts
def ends_too_late(history, wrote, verb, recovered):
    writer, written = wrote
    method, contradicts = {"committed": ("commit", _lacks), "aborted": ("abort", _shows)}[verb]
    return contradicts(recovered, written) and is_before(
        recovered[1], list_events(history, writer, method)
    )


@ANOMALY("{wrote}, and {key} := {value} only after {recovered}")
@_with_true_parts
def writes_too_late(history, wrote, key, text, recovered):
    writer, written = wrote
    late = list_events(history, writer, "write", key(), text)
    return _shows(recovered, written) and is_before(recovered[1], late)


@ANOMALY("{wrote}, and {recovered}, but then {recovered}")
@_with_true_parts
def has_two_outcomes(history, wrote, first, second):
    _, written = wrote
    vanishes = _shows(first, written) and _lacks(second, written)
    returns = _lacks(first, written) and _shows(second, written)
    return (vanishes or returns) and is_before(first[1], second[1])


@ANOMALY("{wrote}, and {recovered}, but then {recovered}; {client} never catches up")
def stays_stale(history, wrote, first, second, mirror):
    is_at_rest = isinstance(history.run.prop, Quiescent)
    return (
        is_at_rest
        and has_two_outcomes(history, wrote, first, second)
        and history.find(mirror, "recover")
    )


@ANOMALY("{wrote}, and {client} read {key} = {value} and <committed|took effect>, but {recovered}")
@_with_true_parts
def rests_on_lost_write(history, wrote, reader, key, text, verb, recovered):
    _, written = wrote
    reads = list_events(history, reader, "read", key(), text)
    has_outcome = list_events(history, reader, "commit" if verb == "committed" else "write")
    has_read = is_before(written.get((key(), text)), reads)
    return has_read and _lacks(recovered, written) and has_outcome


@ANOMALY("{recovered}, which the aborted transaction {client} wrote")
@_with_true_parts
def recovers_aborted(history, recovered, writer):
    rows, recoveries = recovered
    has_aborted = is_before(list_events(history, writer, "abort"), recoveries)
    return has_aborted and all(list_events(history, writer, "write", *row) for row in rows.items())


@ANOMALY("{recovered}, but no write of that value had been recorded")
@_with_true_parts
def recovers_unwritten(history, recovered):
    rows, recoveries = recovered
    (row,) = rows.items()
    return not is_before(list_events(history, None, "write", *row), recoveries[:1])


@ANOMALY("{wrote} without a commit, and {recovered}")
@_with_true_parts
def takes_effect_unfinished(history, wrote, recovered):
    writer, written = wrote
    has_committed = is_before(list_events(history, writer, "commit"), recovered[1][:1])
    return _shows(recovered, written) and not has_committed


@GAP("{client} had not recorded `ready`")
def is_unready(history, name):
    return not list_events(history, name, "ready") and name


@GAP("{client} had not written {key}, which its `ready` names")
def lacks_write(history, name, key):
    is_named = any(
        key() in text for event in list_events(history, name, "ready") for text in event.texts
    )
    return is_named and not list_events(history, name, "write", key()) and name


@ANOMALY("{client} committed, but {gap}")
@_with_true_parts
def commits_half(history, name, incomplete):
    return name == incomplete and list_events(history, name, "commit")


@ANOMALY("{wrote}, and {recovered}, but {gap}")
@_with_true_parts
def keeps_half(history, wrote, recovered, incomplete):
    writer, written = wrote
    return writer == incomplete and _shows(recovered, written)


@ANOMALY("{wrote}, which {client} read, but {gap}")
@_with_true_parts
def reads_half(history, wrote, reader, incomplete):
    writer, written = wrote
    return writer == incomplete and all(
        list_events(history, reader, "read", *row) for row in written
    )


@ANOMALY(
    "no choice of one outcome for each transaction explains the whole run",
    "no serial order explains the reads and the rows",
)
def has_no_outcomes(history):
    """This restates the verdict, which the tests of the observers compare with its definition."""
    return history.find(None, "begin")
