"""Sentences on why a run cannot follow the next line of a scenario."""

from __future__ import annotations

from itertools import pairwise

from dsmc.frontend.syntax import ast
from dsmc.ir import system as y
from dsmc.ir.names import SELF
from dsmc.traces.scenarios.matching import find_role
from tests.reference.expressions import Context
from tests.support.laws.following import log_contexts
from tests.support.laws.sentences.grammar import check_all
from tests.support.laws.sentences.messages import list_in_flight
from tests.support.laws.sentences.notation import compute, is_named, squeeze
from tests.support.laws.sentences.scene import REASON
from tests.support.laws.sentences.waits import is_thread_at, list_global_runs, list_threads


def _find_line(scene):
    """Return the line that the first reason quotes."""
    reason = squeeze(scene.run.trace.reasons[0])
    lines = scene.run.prop.steps
    return next(line for line in lines if f"`{squeeze(line.span.text)}`" in reason)


def _find_node(scene, line):
    number = dict(line.labels).get(SELF)
    if number is None:
        return None
    return scene.run.follower.spec.nodes[find_role(scene.run.system, line).first + number]


def _list_node_states(scene, name):
    node = scene.run.find_node(name)
    return [case.state.of(node) for case in scene.list_cases()] if node else []


@REASON("for example, if the `...` before it takes no step:")
def follows_gap(scene):
    lines = scene.run.prop.steps
    return (y.AnySteps(), _find_line(scene)) in pairwise(lines)


@REASON("and {n} more reasons")
def has_more_reasons(scene, _):
    return isinstance(scene.run.prop, y.Scenario)


@REASON("it is never enabled with the constants and faults of this model")
def is_never_enabled(scene):
    line = _find_line(scene)
    origins = (action.origin for action in scene.run.system.actions)
    return all((origin.role, origin.text) != (line.role, line.name) for origin in origins)


@REASON("no step of this model can match that line")
@REASON("the faults of this model allow no such step here")
def is_unmatchable(scene):
    """The laws of `scenarios` confirm the verdict itself."""
    return _find_line(scene).sort == "fault"


@REASON("a fault budget that it needs is used up")
def has_spent_budget(scene):
    budgets = y.Purpose.BUDGET.select(scene.run.system.variables)
    state = scene.run.trace.states[-1]
    return any(
        0 in state[name] if budget.owner else not state[name] for name, budget in budgets.items()
    )


@REASON("it does not hold: {fact+}")
def fails_expectation(scene, facts):
    text = _find_line(scene).span.text
    expects = (node for node in scene.run.follower.syntax if isinstance(node, ast.Expects))
    condition = next(node.condition for node in expects if node.span.text == text)
    for case in scene.list_cases():
        with log_contexts() as contexts:
            value = compute(condition, Context(scene.run.follower.spec.scope, case.state))
        if value is not True and check_all(case._replace(contexts=contexts), facts):
            return True
    return False


def _list_fault_contexts(spec, state, node):
    """A fault's condition sees the variables of its node, or the ends and fields of its message."""
    if node:
        return [Context(node.group.scope, state, node)]
    contexts = [Context(spec.scope, state)]
    for letter in state.network:
        names = {"from": letter.sender, "to": letter.receiver}
        names |= zip(letter.message.form.fields.names, letter.message[1:], strict=True)
        contexts.append(Context(spec.scope, state, None, names))
    return contexts


def _attempt_line(scene):
    """Yield the scenes in which the code of the line's node was tried, or else the global actions."""
    spec = scene.run.follower.spec
    line = _find_line(scene)
    node = _find_node(scene, line)
    for case in scene.list_cases():
        if line.sort == "fault":
            yield case._replace(contexts=_list_fault_contexts(spec, case.state, node))
        elif node:
            yield case.attempt_node(node)._replace(steps=())
        else:
            yield case.attempt(list_global_runs, spec, case.state)._replace(steps=())


@REASON("it is not enabled[ with {binding+}][: {obstacle+}]")
def is_not_enabled(scene, bindings, obstacles):
    names = dict(binding() for binding in bindings or ())
    return any(check_all(case._replace(names=names), obstacles) for case in _attempt_line(scene))


@REASON("no argument fits: {operand}")
def has_no_argument(scene, operand):
    return any(operand(context) for case in _attempt_line(scene) for context in case.contexts)


@REASON("{node} <is down|is paused|has yet to run `on start`|has already run `on start`>")
def has_status(scene, name, status):
    return any(
        {
            "is down": own.status != "up",
            "is paused": not own.is_running,
            "has yet to run `on start`": not own.has_started,
            "has already run `on start`": own.has_started,
        }[status]
        for own in _list_node_states(scene, name)
    )


@REASON("{node} has no running thread")
def has_no_thread(scene, name):
    return any(not any(own.threads) for own in _list_node_states(scene, name))


@REASON("{thread} is at {code} ([{place}])")
def is_elsewhere(scene, name, title, place):
    for case in scene.list_cases():
        for node, thread in list_threads(scene.run, name):
            if not case.state.of(node).threads[thread]:
                continue
            if is_thread_at(case._replace(node=node, thread=thread), [title], place and [place]):
                return True
    return False


@REASON("no such message is in flight")
def has_no_message(scene):
    """A line that gives fields or a sender may be refuted by those."""
    line = _find_line(scene)
    labels = dict(line.labels)
    if labels.keys() - {SELF, "message"}:
        return True
    kind = labels.get("message", line.name)
    node = _find_node(scene, line)

    def fits(letter):
        return is_named(letter.message.form.name, kind) and node in (None, letter.receiver)

    return any(not any(map(fits, case.state.network)) for case in scene.list_cases())


@REASON("{value} from {node} to {node} cannot be delivered: {hindrance}")
def cannot_be_delivered(scene, text, sender, receiver, hindrance):
    return any(map(hindrance, list_in_flight(scene, text, sender, receiver)))
