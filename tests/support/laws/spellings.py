"""The law that equivalent spellings of a constant condition keep every verdict, and the CAP class."""

from __future__ import annotations

from dataclasses import replace

from dsmc import Mistakes
from dsmc.frontend.syntax import ast
from tests.support.laws.budgets import list_limits
from tests.support.laws.law import Law, compare_verdicts, confirm, differ, skip
from tests.support.laws.subject import list_verdicts, open_subject
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import edit_text, find_nodes

_DECLARATIONS = """
enum law_Mode {{ law_off, law_on, law_other }}
const law_MODE = {}
fun law_is_on(law_given: law_Mode): bool = law_given != law_off
"""
_MOST_STATES_FOR_CAP = 150
_PLAIN = "law_MODE != law_off"
_SPELLINGS = (
    "law_MODE in {law_on, law_other}",
    "law_is_on(law_MODE)",
    "exists law_each in law_Mode: law_each == law_MODE and law_each != law_off",
    "forall law_each in {law_MODE}: law_is_on(law_each)",
    "if law_is_on(law_MODE) then true else law_MODE == law_other",
    "count(law_each for law_each in {law_on, law_other} if law_each == law_MODE) > 0",
)
#: The statements that may be switched off. They bind no name, and are no jump.
_SWITCHED = ast.Sleep | ast.Receive | ast.AwaitStatement | ast.Send | ast.Broadcast | ast.Assign
_GUARDED = ast.TimeoutArm | ast.MessageArm | ast.Handler | ast.Action | ast.Timeout


def _list_places(file):
    """Return lists of places by kind. A place is a range of the text, and what stands before and after it.

    `TEST` stands for the head of an `if`, and `CONDITION` for the condition. No line moves.
    """
    statements = [one for block in find_nodes(file, ast.Block) for one in block.items]
    switched = [one for one in statements if isinstance(one, _SWITCHED)]
    firsts = [one.body.items[0] for one in find_nodes(file, ast.Process) if one.body.items]
    guards = [one.when for one in find_nodes(file, _GUARDED) if one.when]
    kinds = (
        [(one.span, "TEST { ", " }") for one in switched],
        [
            (one.span, "TEST { ", " }")
            for one in switched
            if isinstance(one, ast.Sleep | ast.Receive)
        ],
        [(one.span, "TEST { sleep 1 }; ", "") for one in firsts],
        [(one.span, "(CONDITION) and (", ")") for one in guards],
    )
    return [places for places in kinds if places]


def _write(text, place, mode, condition, *, uses_let=False):
    span, before, after = place
    test = "let law_test = CONDITION; if law_test" if uses_let else "if CONDITION"
    before = before.replace("TEST", test).replace("CONDITION", f"({condition})")
    edited = edit_text(text, [(span.start, span.end, before + span.text + after)])
    return edited + _DECLARATIONS.format(mode)


def _classify(subject, text, states):
    with open_subject(replace(subject.spec, text=text)) as variant:
        return variant.run("cap", *list_limits(states))["class"] or "unknown"


def respell_condition(subject, rng):
    """Put some code under a constant condition, once as a comparison and once in another spelling."""
    if not (kinds := _list_places(subject.syntax)):
        return
    place, mode = rng.choice(rng.choice(kinds)), rng.choice(("law_off", "law_on"))
    spelling = rng.choice(_SPELLINGS)
    plain = _write(subject.text, place, mode, _PLAIN)
    other = _write(subject.text, place, mode, spelling, uses_let=rng.random() < 0.3)
    detail = f"with `{spelling}` for {mode} in line {place[0].line}"
    try:
        expected = list_verdicts(subject.check(plain))
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
        return
    try:
        found = list_verdicts(subject.check(other))
    except Mistakes as mistakes:
        yield differ("rejected", f"{describe_rejection(mistakes)} {detail}")
        return
    yield from compare_verdicts(expected, found, detail)
    report = subject.check(plain)
    states = report.statistics.states
    has_history = report.system.observers and find_nodes(subject.syntax, ast.History)
    is_small = not report.within and states <= _MOST_STATES_FOR_CAP
    if has_history and is_small and subject.suits_cap:
        first, second = (_classify(subject, text, 100 + 3 * states) for text in (plain, other))
        yield confirm(second, first, f"the class {detail}")


LAWS = (
    Law(
        "constant-spelling",
        "Equivalent spellings of a constant condition keep every verdict.",
        respell_condition,
        rate=0.5,
    ),
)
