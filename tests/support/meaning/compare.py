"""Compares what dsmc and the reference interpreter make of one spec."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.syntax import ast
from tests import reference
from tests.support.common import TooLarge
from tests.support.meaning.lowered import Graph, Lowered
from tests.support.meaning.outcome import (
    Difference,
    Outcome,
    compare_graphs,
    describe_error,
    describe_rejection,
)
from tests.support.meaning.rewrites import edit_text, find_nodes, parse_text, replace_node
from tests.support.meaning.rules import RULES

MAX_STATES = 3_000
#: The interpreter keeps dead locals and merges no steps, so it needs more states.
_REFERENCE_FACTOR = 6


def compare(sample, max_states=MAX_STATES):
    try:
        lowered = Lowered(sample.load(), max_states)
        found = replace(lowered.graph, verdicts=lowered.verdicts)
    except Mistakes as mistakes:
        return Outcome(skipped=describe_rejection(mistakes))
    except TooLarge:
        return Outcome(skipped="too large for dsmc")
    except Exception as error:  # noqa: BLE001 - reported as a difference
        return Outcome((describe_error("dsmc", error),))
    explore = partial(
        reference.explore,
        sample.path,
        model=lowered.job.name or None,
        constants=dict(constant.split("=", 1) for constant in sample.constants),
        max_states=_REFERENCE_FACTOR * max_states,
    )
    try:
        behaviour = _recheck_without_guarantees(explore(), found.verdicts, sample.path, explore)
    except reference.Unsupported as error:
        return Outcome(skipped=f"unsupported: {error}")
    except reference.TooLarge:
        return Outcome(skipped="too large for the interpreter")
    except Exception as error:  # noqa: BLE001 - reported as a difference
        return Outcome((describe_error("the interpreter", error),))
    expected = Graph(*(getattr(behaviour, field) for field in Graph.__annotations__))
    rules = []
    for rule in RULES:
        adjusted = rule.adjust(lowered, expected, found)
        rules += [rule.name] * (adjusted != (expected, found))
        expected, found = adjusted
    differences = (
        *_compare_verdicts(expected.verdicts, found.verdicts),
        *compare_graphs({"the interpreter": expected, "dsmc": found}),
    )
    return Outcome(differences, rules=tuple(rules))


def _recheck_without_guarantees(behaviour, verdicts, path, explore):
    """After a range error in a history or a mapping, the manual checks the other properties without it."""
    names = [n for n, word in behaviour.verdicts.items() if word == "unknown" != verdicts.get(n)]
    if not names or behaviour.verdicts.get("no_range_error") != "violated":
        return behaviour
    text = path.read_text(encoding="utf-8")
    dropped = find_nodes(parse_text(text), ast.Guarantee | ast.NoAnomaly | ast.Refines)
    # The names of assertions have their lines in them.
    edits = [replace_node(one, "\n" * one.span.text.count("\n")) for one in dropped]
    rechecked = explore(text=edit_text(text, edits)).verdicts
    decided = {name: rechecked[name] for name in names if name in rechecked}
    return behaviour._replace(verdicts=behaviour.verdicts | decided)


def _compare_verdicts(expected, found):
    for name in sorted(expected.keys() | found.keys()):
        words = expected.get(name, "missing"), found.get(name, "missing")
        if words[0] != words[1]:
            yield Difference(f"{words[0]} for the interpreter, {words[1]} for dsmc", name)
