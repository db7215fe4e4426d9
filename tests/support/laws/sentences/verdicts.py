"""Sentences on what a finite run shows, and in which step."""

from __future__ import annotations

from dsmc.ir import system as y
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.notation import squeeze
from tests.support.laws.sentences.scene import HEADING, HEADLINE, REASON
from tests.support.laws.sentences.waits import is_quiescent, is_stuck

#: Its checker returns a number of steps.
LENGTH = Category("length")
LENGTH("after {n} step[s]", "by step {n}", "in {n} step[s]", "in an initial state")(int)
_KINDS = {
    " is violated": y.Invariant | y.Transition,
    " is reached": y.Reachable,
    ": the action is taken": y.Fires,
    " is possible,": y.Scenario,
}


@HEADLINE(f"{{name}}<{'|'.join(_KINDS)}> {{length}}")
def is_decided(scene, name, verb, length):
    """The validator of counterexamples has confirmed the verdict itself."""
    run = scene.run
    return (name, length()) == (run.prop.name, run.length) and isinstance(run.prop, _KINDS[verb])


@HEADLINE("{name} is violated {length}, in a quiescent state")
def is_violated_at_rest(scene, name, length):
    return (name, length()) == (scene.run.prop.name, scene.number) and is_quiescent(scene)


@HEADLINE("deadlock {length}")
def is_deadlock(scene, length):
    return length() == scene.number and is_stuck(scene)


@HEADLINE("an assertion fails in step {n}")
def fails_assertion(scene, number):
    failed = (event.text for event in scene.run.events[number] if event.kind == "assert")
    return str(scene.run.prop.number) in failed


@HEADING("{code} is false in step {n}")
def is_false_in(scene, code, number):
    return fails_assertion(scene, number) and squeeze(code) in squeeze(scene.run.prop.span.text)


@HEADLINE("a value is undefined or out of range in step {n}")
@REASON("step {n}: {rest}")
@HEADING("step {n}: {rest}")
def has_range_error(scene, number, error=None):
    run = scene.run
    steps = run.machine.steps_from(run.path[number - 1], [run.steps[number].action])
    return any(step.target is None and error in (None, step.error) for step in steps)


@HEADLINE("{name} is not possible")
def is_impossible(scene, name):
    """The laws of `scenarios` confirm the verdict itself."""
    return name == scene.run.prop.name and isinstance(scene.run.prop, y.Scenario)


@REASON("after step {n}, the scenario cannot continue with {code}")
def cannot_continue(scene, number, code):
    lines = (squeeze(line.span.text) for line in scene.run.prop.steps)
    return number == scene.number and squeeze(code) in lines
