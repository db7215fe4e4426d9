"""Laws about the assumptions that a report states: its constants, and its punctual threads."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.checker.api import compile_job
from dsmc.checker.details import evaluate_configuration
from dsmc.checker.ledger import is_witness
from dsmc.frontend.syntax import ast
from dsmc.ir.system import Invariant, Reachable
from tests.support.laws.law import Law, compare_verdicts, confirm, differ, skip
from tests.support.laws.subject import list_verdicts
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import edit_text, find_nodes


def reproduce_constants(subject, _rng):
    """Setting every constant to the value that the report prints must give the same system."""
    printed = evaluate_configuration(subject.job).constants
    if not printed:
        return
    given = [f"{name}={value}" for name, value in printed]
    try:
        job = subject.load(constants=given)
        is_same = compile_job(job) == compile_job(subject.job)
    except Mistakes as mistakes:
        yield differ("rejected", f"{describe_rejection(mistakes)} with {given}")
        return
    yield confirm(evaluate_configuration(job).constants, printed, "the printed constants")
    if not is_same:
        found = subject.check(constants=given)
        yield confirm(found.statistics.states, subject.report.statistics.states, "the states")
        yield from compare_verdicts(subject.verdicts, list_verdicts(found), f"with {given}")


def drop_punctuality(subject, _rng):
    """Removing `punctual` only adds runs, so every run that was found remains."""
    words = [one.span for one in find_nodes(subject.syntax, ast.Punctuality) if one.is_punctual]
    if not words:
        return
    text = edit_text(subject.text, [(word.start, word.end, "") for word in words])
    try:
        ordinary = list_verdicts(subject.check(text))
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
        return
    for result in subject.report.results:
        has_run = result.verdict.value == ("holds" if is_witness(result.prop) else "violated")
        if has_run and isinstance(result.prop, Invariant | Reachable):
            own, other = subject.verdicts[result.name], ordinary[result.name]
            yield confirm(other, own, f"{result.name} if not punctual")


LAWS = (
    Law(
        "printed-constants",
        "The constants that a report prints give the same system.",
        reproduce_constants,
        rate=0.3,
    ),
    Law(
        "late-threads",
        "A thread that is not punctual has every run of a punctual one.",
        drop_punctuality,
        rate=3,
    ),
)
