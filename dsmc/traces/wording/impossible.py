"""Why a step that may begin cannot be taken to its end: which of the conditions in its code is false."""

from __future__ import annotations

from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action
from dsmc.traces.explanation.why import Fact, Names, Why
from dsmc.traces.record.code import write_span, write_statement
from dsmc.traces.record.domains import list_domain
from dsmc.traces.record.phrases import Phrase, join, quote
from dsmc.traces.wording.conditions import describe_fact, flatten, join_clauses


def impossible(world: World, action: Action, names: Names) -> list[str]:
    """Return a sentence for each obstacle of an action."""
    return list(map(describe_fact, list_obstacles(world, action, names)))


def list_obstacles(world: World, action: Action, names: Names) -> list[Fact | str]:
    """What the code waits for; that it would change nothing, if it waits for nothing."""
    waits = [st for st in s.walk(action.body) if isinstance(st, s.Require | s.Pick)]
    if not waits:
        return [Phrase(quote(write_statement(action.origin)), " would not change the state")]
    try:
        found = _first(world, action.body, dict(names))
    except (RangeError, KeyError):
        found = []
    return found or [_somewhere(waits)]


def _first(world: World, block: s.Block, names: Names) -> list[Fact | str]:
    """What is false before the code has changed anything; nothing if that is not known."""
    for statement in block:
        found: list[Fact | str] = []
        match statement:
            case s.Let(name, value):
                names[name] = evaluate(value, world, names)
                continue
            case s.Require(condition) if not evaluate(condition, world, names):
                found = list(flatten(Why(world).explain(condition, names)))
            case s.Mark() | s.Require():
                continue
            case s.Pick() if statement.span.text and _has_no_value(world, statement, names):
                found = [Phrase(quote(write_span(statement.span)), " has no value to choose")]
            case s.Choose(branches):
                each = [_first(world, branch, dict(names)) for branch in branches]
                distinct = {join_clauses(one): one for one in each}.values()
                found = [reason for one in distinct for reason in one] if all(each) else []
            case s.Scoped(_, body):
                found = _first(world, body, names)
        return found
    return []


def _has_no_value(world: World, pick: s.Pick, names: Names) -> bool:
    """Is it certain that a `pick` blocks? The values of a wide one are not tried."""
    values = list_domain(pick.domain, world, names)
    return values is not None and not any(
        evaluate(pick.where, world, {**names, pick.name: value}) for value in values
    )


def _somewhere(waits: list[s.Require | s.Pick]) -> str:
    """What may be false further on, when the code has changed something."""
    spans = (st.condition.span if isinstance(st, s.Require) else st.span for st in waits)
    texts = list(dict.fromkeys(quote(write_span(span)) for span in spans if span.text))
    if not texts:
        return "its body cannot complete"
    return Phrase("its body blocks on ", "one of " if len(texts) > 1 else "", join(", ", texts))
