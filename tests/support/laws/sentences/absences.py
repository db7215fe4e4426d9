"""Sentences on the writes and messages that are missing at a step.

Each checker looks in the reference engine for a step that does what the run does not.
"""

from __future__ import annotations

import re
from collections import Counter

from dsmc.backends.python.events import Described, Recorded, Sent
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.traces.record import findings as f
from dsmc.traces.record.terms import Shown
from dsmc.traces.selection.absences import select_absences
from tests.support.laws.evidence import find_node
from tests.support.laws.sentences.counterfactuals import list_findings
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.lassos import is_titled
from tests.support.laws.sentences.notation import squeeze

ABSENCE = Category("absence")


def _list_statements(action, code, place):
    """Return the assignments and events of an action that have some code, on the line of a place."""
    line = int(re.search(r"\d+$", place)[0])
    effects = (one for one in s.walk(action.body) if isinstance(one, s.Assign | s.Mark))
    quoted = (one for one in effects if squeeze(one.span.text).startswith(squeeze(code)))
    return [one for one in quoted if one.span.line == line]


def _goes_down(scene, node):
    up = scene.run.find_history("up", node)
    if not up or up[scene.number].head != "false":
        return False
    return up[scene.number - 1].head == "true" or scene.run.interrupts_recovery(scene.number, node)


def _is_tested(scene):
    """Does an absence at this step have an alternative run? `causes.Claim` confirms that run."""
    absences = select_absences(scene.run.trace)
    return any(absence.alternative and absence.step == scene.number for absence in absences)


def _list_whole_steps(scene):
    """Return the ways in which an interrupted step can run to its end."""
    run = scene.run
    interrupted = run.steps[scene.number]
    steps = run.machine.steps_from(run.path[scene.number - 1])
    whole = (step for step in steps if step.action.name == interrupted.action.origin.whole)
    return [step for step in whole if set(step.labels) <= set(interrupted.labels)]


def _has_effect(run, step, code, place, values):
    """Does a step have a statement, and leave its variable other than in some values?"""
    if step.target is None:
        return False
    after = run.machine.decode(step.target)
    written = s.assigned(tuple(_list_statements(step.action, code, place)))
    return any(after[name] != values[name] for name in written)


def _is_ahead(run, number, node, code, place):
    """After a step, does a node have an unfinished thread whose code has a statement?"""
    counters = y.Purpose.COUNTER.select(run.system.variables)
    for action in run.system.actions:
        if not _list_statements(action, code, place):
            continue
        for name in counters.keys() & s.assigned(action.body):
            role = counters[name].owner
            position = run.nodes.index(node) - role.first
            points = run.states[number][name][position] if position in range(role.size) else 0
            if any(points) if isinstance(points, tuple) else points:  # point 0 is the end
                return True
    return False


@ABSENCE("missing: {node} crashes before {code} ({place})")
def prevents_write(scene, node, code, place):
    run = scene.run
    number = scene.number
    if not (_goes_down(scene, node) and _is_tested(scene)):
        return False
    if not run.steps[number].action.origin.is_interrupted:
        return _is_ahead(run, number - 1, node, code, place)
    done = Counter(run.events[number])
    for whole in _list_whole_steps(scene):
        further = {event.text for event in Counter(Recorded.among(whole.events)) - done}
        statements = _list_statements(whole.action, code, place)
        if marks := [one for one in statements if isinstance(one, s.Mark)]:
            if any(mark.text in further for mark in marks):
                return True
        elif _has_effect(run, whole, code, place, run.states[number]):
            return True
    return False


@ABSENCE("<missing: |>{node} crashes before it sends {name} to {node}")
def prevents_message(scene, is_missing, node, kind, receiver):
    if is_missing and not _is_tested(scene):
        return False
    done = Counter(scene.run.events[scene.number])
    for whole in _list_whole_steps(scene):
        for unsent in Counter(Sent.among(whole.events)) - done:
            route = [scene.run.nodes[end] for end in unsent.link]
            if unsent.name.rpartition(".")[2] == kind and route == [node, receiver]:
                return _goes_down(scene, node)
    return False


@ABSENCE("<missing: |>{node} crashes before {code}")
def prevents_step(scene, is_missing, node, title):
    """A component's step is named by its instance. Only the rest of an interrupted step may be untested."""
    run = scene.run
    if run.steps[scene.number].action.origin.is_interrupted:
        done = Counter(run.events[scene.number])
        further = (
            Counter(Described.among(whole.events)) - done for whole in _list_whole_steps(scene)
        )
        instances = {str(Shown(*event.instance)) for events in further for event in events}
        is_prevented = title.partition(": ")[0] in instances and _goes_down(scene, node)
        return is_prevented and (_is_tested(scene) or not is_missing)
    steps = [step for step in run.list_moves(scene.number - 1) if find_node(step) == node]
    is_operation = title.partition(": ")[0] in run.instances
    is_enabled = any(is_operation or is_titled(step.action.origin, title) for step in steps)
    return bool(is_missing) and is_enabled and _goes_down(scene, node) and _is_tested(scene)


@ABSENCE("missing: {node} has not reached {code} ({place})")
def is_unreached(scene, node, code, place):
    tested = (work.alternative.steps[0].action for work in list_findings(scene, f.Unfinished))
    is_tested = _is_tested(scene) or any(_list_statements(action, code, place) for action in tested)
    return is_tested and _is_ahead(scene.run, scene.number, node, code, place)


def _is_message(run, message, label, sender):
    return message.label == label and run.nodes[message.source] == sender


@ABSENCE(
    "missing: {value} from {node} <has not reached|never reaches> {node}"
    "[, which would run {code} ({place})]"
)
def is_undelivered(scene, label, sender, verb, receiver, *write):
    """`causes.Claim` confirms that the alternative run begins with the receipt."""
    run = scene.run
    for missed in list_findings(scene, f.Missed):
        message = run.trace.message(missed.message)
        if missed.before != scene.number or not _is_message(run, message, label, sender):
            continue
        fates = ("lost", "dropped") if verb == "never reaches" else ("in flight",)
        if run.nodes[message.receiver] == receiver and message.fate in fates:
            receipt = missed.alternative.steps[0]
            before = run.states[scene.number - 1]
            return not any(write) or _has_effect(run, receipt, *write, before)
    return False


@ABSENCE("missing: {value} from {node} comes too late for {code} ({place})")
def is_too_late(scene, label, sender, code, place):
    """In the other order of its race, the receipt makes the write."""
    run = scene.run
    received = map(run.trace.message, run.trace.steps[scene.number].received)
    if not any(_is_message(run, message, label, sender) for message in received):
        return False
    for race in list_findings(scene, f.Race):
        *leading, receipt = race.alternative.steps[: len(race.leading) + 1]
        before = run.machine.decode(leading[-1].target if leading else race.alternative.first)
        if race.late == scene.number and _has_effect(run, receipt, code, place, before):
            return True
    return False
