"""Puts the facts about a condition into words."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.ir.evaluate import World
from dsmc.ir.expr import Expr, Fold
from dsmc.ir.names import written
from dsmc.traces.explanation.why import (
    Binding,
    Condition,
    Fact,
    Likewise,
    Names,
    Operand,
    Summand,
    Why,
)
from dsmc.traces.record.phrases import Name, Phrase, equate, fill, join, quote

#: So many summands of a `count` or `sum` are named.
_SUMMANDS = 6


def explain(world: World, e: Expr, names: Names, wanted: bool = False) -> list[str]:
    """Return the lines that say why an expression has the wanted value."""
    return describe_facts(Why(world).explain(e, names, wanted))


def describe_facts(facts: Iterable[Fact], depth: int = 0) -> list[str]:
    """Return a line for each fact, with its details indented below it."""
    lines: list[str] = []
    for fact in facts:
        lines.append(Phrase("  " * depth, describe_fact(fact)))
        if not isinstance(fact, Likewise):
            lines += describe_facts(fact.details, depth + 1)
    return lines


def flatten(facts: Iterable[Fact]) -> Iterator[Fact]:
    """Yield each fact, followed by its details."""
    for fact in facts:
        yield fact
        if not isinstance(fact, Likewise):
            yield from flatten(fact.details)


def describe_inline(facts: Iterable[Fact]) -> str:
    """Return facts and their details on one line."""
    return join_clauses(list(flatten(facts)))


def join_clauses(clauses: Sequence[Fact | str]) -> str:
    """Return facts and sentences, without details, between semicolons. A binding needs none."""
    parts: list[str] = []
    for clause in clauses:
        parts += [describe_fact(clause), " " if isinstance(clause, Binding) else "; "]
    return Phrase(*parts[:-1])


def describe_fact(fact: Fact | str) -> str:
    """Return a fact without its details, or a sentence as it is."""
    match fact:
        case str():
            return fact
        case Binding():
            return Phrase(describe_binding(fact), ":")
        case Likewise(None):
            return "and it is false for any other values too"
        case Likewise(others):
            return f"and likewise for {others} other{'' if others == 1 else 's'}"
        case Condition() if fact.limit:
            return fill(
                "{}: {}, which is a limit of dsmc", state_truth(fact.code, None), fact.limit
            )
        case Condition():
            truth = state_truth(fact.code, fact.value)
            return join(": ", [truth, join(", ", list_operands(fact))])


def describe_binding(binding: Binding) -> str:
    """Return `with a = 1, b = 2`."""
    return Phrase(
        "with ", join(", ", [equate(Name(one.name), one.value) for one in binding.values])
    )


def name_truth(value: bool | None) -> str:
    """Return `true`, `false` or `undefined`."""
    return "undefined" if value is None else "true" if value else "false"


def state_truth(code: str, value: bool | None) -> str:
    """Return that some code is true, false or undefined."""
    return fill("{} is {}", quote(code), name_truth(value))


def list_operands(condition: Condition) -> list[str]:
    """Return a clause on the value of each operand."""
    return [fill("{} is {}", quote(one.code), show_operand(one)) for one in condition.operands]


def show_operand(operand: Operand) -> str:
    """Return the value of an operand, and what a `count` or `sum` consists of."""
    if not operand.summands:
        return Phrase(operand.value)
    return fill("{} ({})", operand.value, describe_sum(operand))


def describe_sum(operand: Operand) -> str:
    """Return `counting a = 1, 2` for a `count`, or `a = 1 adds 5, 2 adds 7` for a `sum`."""
    assert isinstance(operand.expr, Fold)
    names = [binder.span.text or written(binder.name) for binder in operand.expr.binders]
    bound = names[0] if len(names) == 1 else fill("({})", join(", ", names))
    opening = "counting " if _is_count(operand.summands) else ""
    return fill("{}{} = {}", opening, bound, describe_summands(operand.summands))


def _is_count(summands: Sequence[Summand]) -> bool:
    return all(summand.amount == 1 for summand in summands)


def describe_summands(summands: Sequence[Summand]) -> str:
    """Return the elements that a `count` counts, or the terms of a `sum`."""
    is_count = _is_count(summands)
    texts: list[str] = []
    for summand in summands[:_SUMMANDS]:
        text = join(", ", summand.binders)
        if len(summand.binders) > 1:
            text = fill("({})", text)
        texts.append(text if is_count else Phrase(text, f" adds {summand.amount}"))
    if len(summands) > _SUMMANDS:
        texts.append(f"and {len(summands) - _SUMMANDS} more")
    return join(", ", texts)
