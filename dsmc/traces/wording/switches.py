"""Words what a condition on constants makes the code do."""

from __future__ import annotations

from typing import Any

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.names import SELF, written
from dsmc.traces.explanation.decisions import is_written
from dsmc.traces.explanation.slicing import list_node_keys
from dsmc.traces.record.code import abbreviate_span, list_names
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Switch
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.phrases import Name, Phrase, equate, fill, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.conditions import name_truth

#: A sentence abbreviates longer code, and leaves out longer values.
_LONGEST, _SHORT = 70, 40


def describe_switch(trace: TraceData, step: Step | None, switch: Switch) -> str:
    """Say what a switch makes the code do, despite which operands, and because of which constants.

    If it decides in a step, the values that those operands read there are added.
    """
    facts = join(
        " and ",
        [fill("{} is {}", quote_code(e), name_truth(value)) for e, value in switch.overruled],
    )
    if step and (values := _list_values(trace, step, set(list_names(facts).values()))):
        facts = fill("{} ({})", facts, join(", ", values))
    constants = join(
        " and ", [fill("{} is {}", Name(name), value) for name, value in switch.constants]
    )
    effect = _describe_effect(switch)
    return fill("{}, because {}", join(" although ", [effect, facts]), constants)


def _list_values(trace: TraceData, step: Step, words: set[str]) -> list[str]:
    """Equate names with their values in a step. A variable that the step may assign has no single value."""
    assert trace.execution is not None
    taken = trace.execution.steps[step.number - 1]
    known: dict[str, str] = {
        written(name): Phrase(Shown(of, value)) for name, value, of in taken.labels if name != SELF
    }
    before, changed = trace.states[step.number - 1], s.assigned(taken.action.body)
    for v in trace.execution.system.variables:
        is_declared = v.purpose is y.Purpose.DECLARED and v.storage is not y.Storage.LOCAL
        if is_declared and v.short_name in words and v.name not in changed:
            values = (describe_location(v, keys, before, before) for keys in list_node_keys(v))
            known |= {c.name: c.was for c in values if c.owner in (None, step.lane)}
    return [
        equate(name, value)
        for name, value in known.items()
        if name in words and len(value) <= _SHORT
    ]


def _describe_effect(switch: Switch) -> str:
    """Say what a statement, handler or expression does where a switch decides its condition."""
    owner, condition, holds = switch.owner, switch.condition, switch.holds
    if isinstance(owner, s.If):
        taken, other = map(quote_code, (owner.then, owner.orelse)[:: 1 if holds else -1])
        if taken:
            return Phrase("runs ", join(" instead of ", [taken, other]))
        if other:
            return Phrase("skips ", other)
    elif isinstance(owner, x.Cond) and quote_code(owner):
        return fill("takes the `{}` branch of {}", "then" if holds else "else", quote_code(owner))
    elif isinstance(body := getattr(owner, "body", None), tuple):
        return Phrase("runs " if holds else "skips ", quote_code(body) or "its body")
    elif isinstance(owner, s.Await | s.Require) and holds:
        return Phrase("passes ", quote_code(owner) or quote_code(condition))
    return fill("takes {} to be {}", quote_code(condition), name_truth(holds))


def quote_code(code: Any) -> str:
    """Return the text of a node or block on one line, or nothing if the user has not written it."""
    spans = [one.span for one in (code if isinstance(code, tuple) else (code,))]
    spans = [span for span in spans if is_written(span)]
    text = abbreviate_span(spans[0].to(spans[-1]), _LONGEST) if spans else ""
    return text and quote(text)
