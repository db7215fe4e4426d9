"""The law that the reference interpreter never takes a side that was impossible every time."""

from __future__ import annotations

from unittest import mock

from dsmc import Limits
from dsmc.checker.api import compile_job, program_of
from dsmc.checker.explanations.pruning.conditions import ConditionLog
from dsmc.checker.explanations.pruning.explain import record_conditions, record_folded_copies
from dsmc.frontend.syntax import ast
from dsmc.smt.workspace import new_workspace
from tests import reference
from tests.reference.dispatch import EXPRESSIONS
from tests.support.laws.crashes import list_with_crash
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import MAX_STATES, RANGE_ERROR
from tests.support.symbolic.compare import has_integer_choice

_SYMBOLIC_STATES = 300


def enumerate_outcomes(path, model=None):
    """Return the offset, text and value of each condition that the interpreter evaluates in any state."""
    outcomes = set()
    evaluate = EXPRESSIONS[ast.Binary]

    def watch(node, context):
        value = evaluate(node, context)
        if isinstance(value, bool):
            outcomes.add((node.span.start, node.span.text, value))
        return value

    with mock.patch.dict(EXPRESSIONS, {ast.Binary: watch}):
        reference.explore(path, model=model, max_states=4 * MAX_STATES)
    return outcomes


def check_sides(subject, rng):
    for variant in list_with_crash(subject, rng):
        yield from compare_sides(variant)


def compare_sides(subject):
    system = compile_job(subject.job)
    if not has_integer_choice(system) or subject.verdicts[RANGE_ERROR] != "holds":
        return
    log = ConditionLog(subject.job)
    with new_workspace():
        limits = Limits(_SYMBOLIC_STATES)
        statistics = record_conditions(system, log, limits, narrow=1)
        if not statistics.complete or statistics.stopped:
            return
        stopped = record_folded_copies(subject.job, program_of(subject.job), log, limits, narrow=1)
    if stopped:
        yield skip(f"the search with folded copies stopped: {stopped}")
        return
    sides = [side for side in log.list_sides() if side.every_time and not side.range]
    if not sides:
        return

    try:
        outcomes = enumerate_outcomes(subject.write(), subject.job.name or None)
    except (reference.Unsupported, reference.TooLarge):
        yield skip("the interpreter cannot run it")
        return
    for side in sides:
        if (side.span.start, side.span.text, side.outcome) in outcomes:
            yield differ("a pruned side is possible", f"{side.span}: {side.span.text}")
        else:
            yield AGREES


LAWS = (
    Law(
        "pruned-sides",
        "The reference interpreter never takes a side that was pruned as impossible.",
        check_sides,
        rate=0.3,
        reads_traces=False,
    ),
)
