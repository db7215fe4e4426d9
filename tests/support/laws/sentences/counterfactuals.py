"""Sentences on what would have avoided a violation.

`causes.Claim` replays the alternative run behind each. The checkers here confirm what the sentence
says besides, about the run itself.
"""

from __future__ import annotations

import re
from itertools import product

from dsmc.frontend.syntax import ast
from dsmc.ir import system as y
from dsmc.ir.names import written
from dsmc.ir.show import show
from dsmc.traces.record import findings as f
from tests.reference.dispatch import walk
from tests.reference.scopes import Constant
from tests.support.laws.evidence import find_node, is_failing, is_tick, list_items
from tests.support.laws.sentences.events import History
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.lassos import is_titled, never_becomes_true
from tests.support.laws.sentences.notation import (
    compute,
    is_named,
    is_written_as,
    parse_code,
    squeeze,
)
from tests.support.laws.sentences.waits import can_recover

CAUSE, CHANGE, TURNING_POINT = Category("cause"), Category("change"), Category("turning_point")
#: What a constant makes the code do. Its checker gets the statement, and the value of its condition.
SWITCH = Category("switch")
CONSTANT = Category("constant")
CONSTANT("{name} is {value}")(lambda name, value: (name, value))
#: In place of a number, these values are tried to see whether another constant matters.
_NUMBERS = (0, 1, 10**6)


def list_findings(scene, kind):
    return [one for one in scene.run.trace.findings if isinstance(one, kind)]


@CAUSE("{change}, this violation would not have occurred")
@CAUSE("{change}, the run could have <avoided|ended without> this violation")
@CAUSE("{change}, the run could have avoided this violation, but with {thread} still waiting")
def is_cause(scene, change, _=None):
    return change(scene)


@CHANGE("if {value} from {node} had reached {node} before step {n}")
def is_missed(scene, _, sender, receiver, before):
    sent = (one for n in range(before) for one in scene.run.list_transfers(n, "send"))
    is_sent = any((one.sender, one.receiver) == (sender, receiver) for one in sent)
    return is_sent and any(one.before == before for one in list_findings(scene, f.Missed))


@CHANGE("{value} overtakes {value} in {name}: if step {n} had taken the older item")
def is_overtaking(scene, newer, older, queue, number):
    """The older item is published first, and the step takes the newer one before any takes the older."""
    published, taken = [], []
    for events in scene.run.events[: number + 1]:
        published += list_items(events, queue, "publish")
        taken += list_items(events, queue, "take", "fetch")
    if not (published.count(older) > taken.count(older) and taken[-1:] == [newer]):
        return False
    return newer in published[published.index(older) :]


@CHANGE("without the failure in step {n}", "without the timeout in step {n}")
def is_failure(scene, number):
    return any(one.step == number for one in list_findings(scene, f.Failure))


@CHANGE("race on {value}: if step {n} had come before step {n}[ (along with {expression+})]")
def is_race(scene, place, late, early, _):
    """The steps differ, both use the place, and one may write it."""
    run, history = scene.run, scene.run.find_history(place)
    steps = run.steps[early], run.steps[late]
    if history is None or steps[0].key == steps[1].key:
        return False
    are_users = all(history.may_change(one) or history.may_read(one, run.system) for one in steps)
    return are_users and any(map(history.may_change, steps))


def _is_ready(run, name, title, arguments, number):
    steps = [one for one in run.list_moves(number) if find_node(one) == name]
    return any(
        is_titled(one.action.origin, title) and _has_arguments(one, arguments) for one in steps
    )


def _has_arguments(step, arguments):
    """Does a step have the parameters of a text such as `(n = 1, k = 2)`, if there is one?"""
    if arguments is None:
        return True
    rest = arguments
    for name, value, of in step.labels:
        rest = rest.replace(f"{written(name)} = {show(of, value)}", "", 1)
    return not rest.strip("(), ")


@CHANGE("if {code}[ {value}] at {node} (enabled since step {n}) had come before step {n}")
def is_unfinished(scene, title, arguments, name, since, before):
    return all(
        _is_ready(scene.run, name, title, arguments, number) for number in (since, before - 1)
    )


# ---------------------------------------------------------------- time


@CHANGE("if time had waited for {node+}")
def is_neglect(scene, names):
    return any(one.nodes == names for one in list_findings(scene, f.Neglect))


@CAUSE(
    "time passes in step {n} although {node} could run {code}[, which is ready during {n} ticks]"
)
def is_ready_at_ticks(scene, number, name, title, count):
    run = scene.run
    ticks = [n for n in range(number, run.length + 1) if is_tick(run.steps[n])]
    ready = [n for n in ticks if _is_ready(run, name, title, None, n - 1)]
    return number in ready and len(ready) >= (count or 1)


@CAUSE(
    "time passes while a <thread> is enabled, unless it is declared `punctual`",
    "time does not wait for `<timeout> when`, unlike `timeout after n` and `deadline`",
)
def is_rule_of_neglect(scene, subject):
    codes = (one.code for one in list_findings(scene, f.Neglect))
    return any(
        not one.holds_time and (subject == "thread" or one.kind is y.Kind.TIMEOUT) for one in codes
    )


# ---------------------------------------------------------------- constants


@CHANGE(
    "[after ]step {n}[, the code] {switch}[ for {input+}][ although {test+}][ ({input+})]"
    ", because {constant+}; with that decision reversed from there on"
)
def is_switch(scene, number, effect, *parts):
    reversals = (one for one in list_findings(scene, f.Reversal) if one.step == number)
    return any(_describes_switch(scene, one.switch, effect, parts[-1]) for one in reversals)


def _describes_switch(scene, switch, effect, constants):
    follower = scene.run.follower
    spans = switch.condition.span, switch.owner.span
    around = [one for one in follower.syntax for span in spans if _is_around(one.span, span)]
    scopes = {one.context.scope: one.context for log in follower.logs for one in log.evaluated}
    contexts = [one._replace(locals={}) for one in scopes.values()]
    operand = parse_code(switch.operand.span.text)
    return any(effect(one, switch.holds) for one in around) and all(
        any(_is_reason(operand, context, *constant()) for context in contexts)
        for constant in constants
    )


def _is_around(whole, part):
    is_in_file = whole.source.text == part.source.text
    return is_in_file and whole.start <= part.start and part.end <= whole.end


def _is_reason(operand, context, name, text):
    """Has a constant that value, and would its opposite change the operand, given suitable other ones?"""
    nodes = (one for one in walk(operand) if isinstance(context.resolve(one), Constant))
    values = {one.span.text: compute(one, context) for one in nodes}
    own = next((one for one in values if is_named(name, one)), None)
    if own is None or not is_written_as(values[own], text):
        return False
    if not isinstance(values[own], bool) or "." in own:
        return True
    options = [
        {bool: (False, True), int: (value, *_NUMBERS)}.get(type(value), [value])
        for value in values.values()
    ]
    actual = compute(operand, context)
    for choice in product(*options):
        others = context.bind(dict(zip(values, choice, strict=True)))
        given, flipped = (compute(operand, others.bind({own: values[own] == b})) for b in (1, 0))
        if given == actual != flipped:
            return True
    return False


def _is_in_branch(owner, holds, code):
    if isinstance(owner, ast.IfStatement):
        block = owner.then if holds else owner.orelse
    else:
        block = getattr(owner, "body", None) if holds else None
    return block is not None and squeeze(code) in squeeze(block.span.text)


@SWITCH("<runs|skips|lets the loop run> {code}[ instead of {code}]")
@SWITCH("<runs|skips|lets the loop run> its body")
def runs_block(owner, holds, verb, code="", other=None):
    is_skipped = other is None or _is_in_branch(owner, not holds, other)
    return is_skipped and _is_in_branch(owner, holds != (verb == "skips"), code)


@SWITCH("takes the `<then|else>` branch of {code}")
def takes_branch(owner, holds, branch, code):
    return takes_value(owner, holds, code, "true" if branch == "then" else "false")


@SWITCH("takes {code} to be <true|false>", "passes {code}")
def takes_value(owner, holds, code, truth="true"):
    return holds == (truth == "true") and squeeze(owner.span.text).startswith(squeeze(code))


# ---------------------------------------------------------------- the decisive step


@CAUSE("after step {n}, {turning_point}")
def is_decisive(scene, number, claim):
    return any(one.step == number for one in list_findings(scene, f.TurningPoint)) and claim(scene)


@CAUSE("after step {n}, no work can make {code} true[ for {node}][ (perhaps already earlier)]")
def is_point_of_no_return(scene, number, name, node):
    return name == scene.run.prop.name and not can_recover(scene.run, number, node)


@CAUSE("from the start, no work can make {code} true[ for {node}]")
def is_stuck_at_first(scene, name, node):
    return is_point_of_no_return(scene, 0, name, node)


@CAUSE(
    "after step {n}, at least one saga of {code} stays unfinished, whatever work is done"
    "[ (perhaps already earlier)]"
)
def dooms_saga(scene, number, history):
    is_own = History(scene.run).declaration.name == history
    return is_own and not can_recover(scene.run, number)


@CAUSE("from the start, at least one saga of {code} stays unfinished, whatever work is done")
def dooms_saga_at_first(scene, history):
    return dooms_saga(scene, 0, history)


@TURNING_POINT("the <violation|deadlock> is inevitable[ if no further fault occurs]")
def is_inevitable(scene, what):
    return isinstance(scene.run.prop, y.NoDeadlock) == (what == "deadlock")


@TURNING_POINT("{code} can no longer become true[ if no further fault occurs]")
def is_out_of_reach(scene, code):
    return never_becomes_true(scene, code, lambda: scene.run.trace.decisive)


# ---------------------------------------------------------------- faults

_VERDICTS = {"needs": "holds", "does not need": "violated", "may need": "unknown"}


@CAUSE(f"<{'|'.join(_VERDICTS)}>: {{rest}}")
def is_need(scene, verb, text):
    """`needs.confirm_needs` compares the verdict with a check that has fewer faults."""
    run = scene.run
    return any(
        (need.text, need.verdict) == (f"{verb}: {text}", _VERDICTS[verb])
        and all(is_failing(run.steps[number]) for number in need.steps if number)
        for need in run.trace.needs
    )


@CAUSE("needs no [declared ]fault[; {name} is also violated in {rest}]")
def has_no_fault(scene, *_):
    """Taking one of two equal messages may run the code of a duplication."""
    origins = (step.action.origin for step in scene.run.steps[1:])
    return all(one.kind is not y.Kind.FAULT or one.fault == "duplicate" for one in origins)


@CAUSE("uses a failure that no fault causes: {rest}", "uses a timeout that no fault causes: {rest}")
def has_failures(scene, text):
    return all(is_failing(scene.run.steps[int(n)]) for n in re.findall(r"\(step (\d+)\)", text))


@CAUSE("the replays used up their budget, so a race or trigger may be unmarked")
def is_untested(scene):
    return scene.run.trace.has_untested_causes and not scene.run.trace.culprits
