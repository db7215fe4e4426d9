"""The law that brackets which follow the indentation of a formula never change a verdict in silence.

A reader takes each line, with the deeper lines below it, for one operand. So of

    a implies b          (a implies b)
    and c                and (c)

either the left formula must be refused, or the two must mean the same. The law lays out random formulas
over the conditions of a spec, and checks that each accepted one equals its bracketed twin in every state.
"""

from __future__ import annotations

from itertools import count
from typing import NamedTuple

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.subject import RANGE_ERROR, list_verdicts

_CONNECTIVES = ("and", "or", "implies", "iff")
#: What a line can contain. `a`, `b` and `c` are conditions, and `k` is a new name.
_LINES = (
    "{a}",
    "{a}",
    "not {a}",
    "{a} {connective} {b}",
    "{a} {connective} {b}",
    "{quantifier} {k} in bool: {k} == {a}",
    "{quantifier} {k} in bool where {a}: {b} {connective} {k}",
    "{quantifier} {k} in bool where {a}: {quantifier} {k}2 in bool where {b}: {k} != {k}2",
    "forall {k} in bool where {a}: exists {k}2 in bool where {b}: {k} != {k}2",
    "exists {k} in bool where {a}: forall {k}2 in bool where {b}: {k} != {k}2",
    "not {quantifier} {k} in bool where {a}: {k}",
    "if {a} then {b} else {c}",
    "let {k} = {a}: {k}",
    "not let {k} = {a}: {b} {connective} {k}",
    "{a} == choose {k} in bool: {k} == {b}",
)
_DRAWN_FORMULAS = 40


class Twins(NamedTuple):
    """A formula of several lines, without and with the brackets that its indentation suggests."""

    bare: str
    bracketed: str


class Writer:
    """Draws formulas over some conditions."""

    def __init__(self, rng, conditions):
        self._rng = rng
        self._conditions = conditions
        self._numbers = count()

    def draw_formula(self, depth=0):
        """Return a first line, and lines at this depth that begin with a connective."""
        bare = self._draw_line()
        bracketed = f"({bare})"
        for _ in range(self._rng.choice((1, 1, 2))):
            start = f"\n{'  ' * depth}{self._rng.choice(_CONNECTIVES)} "
            if depth == 0 and self._rng.random() < 0.25:
                operand = self.draw_formula(depth + 1)
            else:
                line = self._draw_line()
                operand = Twins(line, line)
            bare += start + operand.bare
            bracketed += f"{start}({operand.bracketed})"
        return Twins(bare, bracketed)

    def _draw_line(self):
        choose = self._rng.choice
        return choose(_LINES).format(
            a=choose(self._conditions),
            b=choose(self._conditions),
            c=choose(self._conditions),
            k=f"bound_{next(self._numbers)}_",
            connective=choose(_CONNECTIVES),
            quantifier=choose(("forall", "exists")),
        )


def _is_accepted(formula):
    return not parse(Source("formula", f"invariant p {{\n{formula}\n}}")).problems


def _list_conditions(subject):
    """Return the texts of the invariants and of the goals of `reachable`, in parentheses."""
    conditions = []
    for item in subject.syntax.items:
        is_invariant = isinstance(item, ast.Formula) and item.kind == "invariant"
        has_condition = is_invariant or isinstance(item, ast.Witness)
        if has_condition and not isinstance(item.value, ast.ValueWithLocals):
            conditions.append(f"({item.value.span.text})")
    return conditions


def compare_twins(subject, formulas):
    """Yield an outcome for each formula that is accepted in both forms."""
    accepted = [twins for twins in formulas if all(map(_is_accepted, twins))]
    by_name = {f"twins_{number}_": twins for number, twins in enumerate(accepted)}
    lines = [
        f"invariant {name} {{ (\n{twins.bare}\n) iff (\n{twins.bracketed}\n) }}"
        for name, twins in by_name.items()
    ]
    verdicts = list_verdicts(subject.check("\n".join([subject.text, *lines, ""])))
    if verdicts.get(RANGE_ERROR) == "violated":
        yield skip("a condition may be undefined")
        return
    for name, twins in by_name.items():
        yield confirm(verdicts[name], "holds", twins.bare)


def _apply(subject, rng):
    conditions = _list_conditions(subject)
    if conditions and subject.verdicts.get(RANGE_ERROR) != "violated":
        writer = Writer(rng, conditions)
        yield from compare_twins(subject, [writer.draw_formula() for _ in range(_DRAWN_FORMULAS)])


LAWS = (
    Law(
        "indentation",
        "Brackets that follow the indentation of a formula never change a verdict in silence.",
        _apply,
        rate=0.2,
        reads_traces=False,
    ),
)
