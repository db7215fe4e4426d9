"""The law on budgets covers every failure of the standard components, and every kind of property."""

import re
from pathlib import Path

import pytest

import dsmc
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.engine.judge import expand
from dsmc.engine.sampling import list_nearest
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import stmt as s
from tests.support.laws.components import BUDGETS, compare_budgets, list_instances, set_budget
from tests.support.laws.subject import Spec, open_subject
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.rewrites import parse_text
from tests.support.specs.components import CASES, PROPERTIES, TEXTS

DECIDED = 7  # these, and `no_deadlock`
#: The code that needs no budget, although it is optional or reports a failure.
REACTIONS = {
    "arrive": "it follows a `duplicate`, like the receipt of a copied message",
    "retry {}": "a caller's timer must fire if there is no reply",
    "the outcome of {} is unknown": "likewise",
    "run_late": "it follows a lost connection or an unknown outcome",
    "run_out": "a lease that is not renewed must expire",
    "age": "likewise",
    "catch_up": "it follows a stale read",
}


def list_components():
    for path in sorted((Path(dsmc.__file__).parent / "frontend/prelude/std").glob("*.dsm")):
        items = parse_text(path.read_text(encoding="utf-8")).items
        yield from (item for item in items if isinstance(item, ast.Component))


def list_texts(code, word):
    emits = (node for node in inside(code) if isinstance(node, ast.Describe))
    return {emit.text for emit in emits if emit.word and emit.word.text == word}


def list_committed_faults(subject, budget):
    """Return the text of each `emit fault` that some run reaches."""
    (use,) = list_instances(subject)
    machine = PythonMachine(compile_job(subject.load(set_budget(subject.text, use, budget))))
    states = list_nearest(machine.initial()[0], lambda one: expand(machine, one).successors, 2_000)
    events = (
        event for state in states for step in machine.steps_from(state) for event in step.events
    )
    return {e.text for e in events if e.kind == s.DESCRIBE and s.is_fault_type(e.types[0])}


@pytest.mark.not_in_ci(but=["0"])
@pytest.mark.parametrize("budget", [0, 1])
@pytest.mark.parametrize("case", CASES)
def test_a_further_failure_keeps_every_kind_of_violation(case, budget):
    with open_subject(Spec(case, CASES[case][1] + PROPERTIES)) as subject:
        (use,) = list_instances(subject)
        outcomes = list(compare_budgets(subject, use, budget))
    assert [one for one in outcomes if not one.agrees] == []
    assert len(outcomes) >= DECIDED


def test_the_law_applies_to_a_spec_with_a_component():
    trial = run_trial(Spec("queue", TEXTS["Queue"] + PROPERTIES), [LAWS["component-budget"]])
    assert trial.list_failures() == []
    assert any(outcome.agrees for outcome in trial.outcomes["component-budget"])


@pytest.mark.parametrize("component", [*list_components()], ids=lambda one: one.name.text)
def test_the_budget_in_the_law_governs_every_fault_of_a_component(component):
    name, faults = component.name.text, list_texts(component, "fault")
    assert bool(faults) == (name in BUDGETS)
    for text in (text for of, text in CASES.values() if of == name):
        with open_subject(Spec(name, text + PROPERTIES)) as subject:
            assert list_committed_faults(subject, 0) == set()
            assert list_committed_faults(subject, 1) == faults
    assert (name in TEXTS) == (name in BUDGETS)


def test_every_other_failure_or_optional_step_is_a_known_reaction():
    found = set()
    for component in list_components():
        nodes = list(inside(component))
        procedures = [node for node in nodes if isinstance(node, ast.Procedure)]
        faulty = [one.name.text for one in procedures if list_texts(one, "fault")]
        found |= list_texts(component, "failure")
        for node in nodes:
            if isinstance(node, ast.Interruptible):
                assert list_texts(node.interrupt, "fault"), node.span.text
            elif isinstance(node, ast.Action) and not list_texts(node, "fault"):
                calls = re.findall(r"(\w+)\(", node.body.span.text)
                found |= {node.name.text} if set(calls).isdisjoint(faulty) else set()
    assert found == REACTIONS.keys()
