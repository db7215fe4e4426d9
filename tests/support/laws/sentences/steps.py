"""Sentences beside a step: what its conditions decide, its arithmetic, and what a fault does."""

from __future__ import annotations

import re

from dsmc.frontend.syntax import ast
from dsmc.ir import system as y
from dsmc.ir.show import show
from dsmc.ir.stmt import EMIT, assigned
from tests.reference.declarations import Spec
from tests.reference.dispatch import walk
from tests.reference.expressions import Context, bind_all
from tests.support.laws.following import Unfollowed
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.notation import compute, is_written_as, parse_code, squeeze
from tests.support.laws.sentences.scene import REASON
from tests.support.pictures.values import parse

DECISION, CALCULATION, MARK = Category("decision"), Category("calculation"), Category("mark")
#: A part of a decision, or of the reason for a failed assertion. `conditions` confirms its code and values.
TEST, DEFINITION, INPUT = Category("test"), Category("definition"), Category("input")
FAILURE, REMARK = Category("failure"), Category("remark")
CHOICE = Category("choice")
#: An equation or comparison of values.
FORMULA = Category("formula")
#: What a branch makes the code do. Its checker gets the statement, and the value of its condition.
EFFECT = Category("effect")
_OPENING = "[<when |then |at the assertion, >]"
_NUMERIC = re.compile(r"([-+*<>=!(), \d]|div|mod|min\(|max\()+")
_NO_NAMES = Context(Spec().scope)
_BLOCKING = ast.AwaitStatement | ast.Require | ast.Pick | ast.Receive | ast.Lock


@FORMULA("{expression}")
def is_correct(_, text):
    """Only formulas of numbers can be recomputed here."""
    if not _NUMERIC.fullmatch(text):
        return parse_code(re.sub(r"\d+ × ", "", text).replace(" = ", " == ")) is not None
    values = {compute(side, _NO_NAMES) for side in text.split(" = ")}
    return len(values) == 1 and values.pop() is not False


@INPUT("{expression} = {value}")
def is_input(_, code, __):
    """Arithmetic on numbers alone is a formula."""
    return not _NUMERIC.fullmatch(code)


@FORMULA("both are {value}", "[{value} with ]{input+}")
@INPUT("the new {code}")
@DEFINITION("{code} is [the earlier ]{code}[: {formula}]", "{code} is {formula}")
@REMARK(" (with {input+})[{remark}]", ", where {definition+}[{remark}]")
@REMARK(" ([counting ]{value} = {expression+})[{remark}]", ", as [within the function ]{test}")
@TEST(f"{_OPENING}{{code}}: {{formula}}[{{remark}}]", "…")
@TEST(f"{_OPENING}{{code}} <is|was> <true|false>[: {{formula}}][ with {{input+}}][{{remark}}]")
@FAILURE("{test+}", "{calculation}")
@DECISION("{test+}", "[then ]{definition}")
@CALCULATION("{definition}[, as {formula}][{remark}]", "{code} gives {formula}[{remark}]")
@CALCULATION("… and {n} more calculations")
def has_correct_formulas(scene, *parts):
    lists = (part if type(part) is tuple else [part] for part in parts)
    return all(one(scene) for part in lists for one in part if callable(one))


@REASON("{code} is {expression} = {value}[ (with {input+})]")
def is_calculated(scene, _, formula, value, __):
    return is_correct(scene, f"{formula} = {value}")


@DECISION("at {node}: {decision}")
@CALCULATION("at {node}: {calculation}")
def is_at_receiver(scene, name, clause):
    receipts = scene.run.list_transfers(scene.number, "receive")
    return any(one.receiver == name for one in receipts) and clause(scene)


# ---------------------------------------------------------------- what a condition makes the code do


def _list_tests(scene, kind, field):
    """Yield each statement of a kind whose `field` the step evaluates, with the context."""
    follower = scene.run.follower
    owners = {id(getattr(n, field)): n for n in follower.syntax if isinstance(n, kind)}
    for node, context in follower.logs[scene.number].evaluated:
        if id(node) in owners:
            yield owners[id(node)], context


@DECISION("{test+}, so {effect}")
def decides_branch(scene, tests, effect):
    branches = _list_tests(scene, ast.IfStatement | ast.WhileStatement, "condition")
    return check_all(scene, tests) and any(
        effect(one, compute(one.condition, context)) for one, context in branches
    )


@DECISION("[then ]there is no {code}[: {formula}][{remark}], so {effect}")
def is_empty_loop(scene, head, formula, remark, effect):
    for loop, context in _list_tests(scene, ast.ForStatement, "domain"):
        if _quotes(loop, head) and effect(loop, False):
            binder = ast.Binder((loop.name,), loop.domain, loop.where)
            if not any(bind_all([binder], context)):
                return check_all(scene, formula, remark)
    return False


@DECISION("chooses [the block with ]{code}", "chooses to do nothing")
def chooses_branch(scene, code=None):
    """An `either` has that branch, and the step evaluates the assignment that it may begin with."""
    follower = scene.run.follower
    evaluated = {id(node) for node, _ in follower.logs[scene.number].evaluated}
    for either in (one for one in follower.syntax if isinstance(one, ast.Either)):
        for branch in either.branches:
            is_quoted = _quotes(branch, code) if code else not branch.items
            values = {id(one.value) for one in branch.items[:1] if isinstance(one, ast.Assign)}
            if is_quoted and values <= evaluated:
                return True
    return False


def _quotes(syntax, code):
    return syntax is not None and squeeze(code) in squeeze(syntax.span.text)


@EFFECT("<skips|goes on to> [the block with ]{code}")
def chooses_block(statement, holds, verb, code):
    is_if = isinstance(statement, ast.IfStatement)
    yes, no = (statement.then, statement.orelse) if is_if else (statement.body, None)
    return _quotes(no if holds == (verb == "skips") else yes, code)


@EFFECT("skips [the block with ]{code} under {code}")
def skips_else_if(statement, holds, code, head):
    other = getattr(statement, "orelse", None)
    if not (holds and isinstance(other, ast.IfStatement)):
        return False
    is_head = squeeze(head) == squeeze(f"else if {other.condition.span.text}")
    return is_head and _quotes(other.then, code)


@EFFECT("enters the `<if|else|while>`", "the <loop> ends")
def enters(statement, holds, word):
    is_if = isinstance(statement, ast.IfStatement)
    return is_if == (word in ("if", "else")) and holds == (word in ("if", "while"))


@DECISION(
    "after {n} ticks of this wait, {code} <can run|is due>[ the block with][ {code}]"
    "[ if {code} is then true]"
)
def has_timeout(scene, ticks, head, verb, body, guard):
    return any(
        compute(arm.after, context) == ticks
        and _quotes(arm, head)
        and _quotes(arm.body, body or "")
        and squeeze(guard or "") == squeeze(arm.when.span.text if arm.when else "")
        and (verb == "is due" or not any(isinstance(n, _BLOCKING) for n in walk(arm.body)))
        for arm, context in _list_tests(scene, ast.TimeoutArm, "after")
    )


# ---------------------------------------------------------------- faults and events


@MARK("{node+} <is|are> <down|down permanently|byzantine|up again>")
def changes_status(scene, names, _, word):
    wanted = {"up again": ["up"], "down permanently": ["crashed"], "down": ["down", "crashed"]}
    nodes = list(map(scene.run.find_node, names))
    return any(
        all(state.of(node).status in wanted.get(word, [word]) for node in nodes)
        for state in scene.run.follower.reached[scene.number]
    )


@MARK("{node+} can still reach every node")
def are_connected(scene, names):
    run = scene.run
    return not any(run.is_cut(one, other, scene.number) for one in names for other in run.nodes)


@MARK("the client keeps its link to the server that it asked first")
def crosses_partition(scene):
    receipts = scene.run.list_transfers(scene.number, "receive")
    return any(scene.run.is_cut(one.sender, one.receiver, scene.number) for one in receipts)


@MARK("the crash erases this step's write to volatile {name+}")
def erases(scene, names):
    run = scene.run
    written = assigned(run.steps[scene.number].action.body)
    volatile = (v for v in run.system.variables if v.storage is y.Storage.VOLATILE)
    lost = {v.short_name for v in volatile if v.name in written}
    return run.stops_a_node(scene.number) and lost.issuperset(names)


@MARK("unsynced {value} = {value} survives")
def survives(scene, place, text):
    run = scene.run
    history = run.find_history(place, run.find_actor(scene.number))
    return run.stops_a_node(scene.number) and history and history[scene.number] == parse(text)


@MARK("unsynced {value} = {value} is lost; the disk has {value}")
def is_lost(scene, place, written, kept):
    """Only a crash between steps has a state with the written value."""
    run = scene.run
    if written == kept or not survives(scene, place, kept):
        return False
    before = run.find_history(place, run.find_actor(scene.number))[scene.number - 1]
    return before == parse(written) or run.steps[scene.number].action.origin.is_interrupted


@CHOICE("picks {name} = {rest}")
def picks(scene, name, text):
    """The interpreter must reach the step's result with that value. A thread also reports it."""
    run = scene.run
    if (name, parse(text)) in run.list_bindings(scene.number):
        return True
    if run.steps[scene.number].error:
        raise Unfollowed("the interpreter has no log of a step that fails")
    scopes = (one.context.locals for one in run.follower.logs[scene.number].evaluated)
    return any(name in scope and is_written_as(scope[name], text) for scope in scopes)


@MARK("emits {value}[ at {node}]")
def emits(scene, text, name):
    for event in (one for one in scene.run.events[scene.number] if one.kind == EMIT):
        node, *fields = map(show, event.types, event.values)
        is_own = node == (name or scene.run.find_actor(scene.number))
        if is_own and text == f"{event.text}({', '.join(fields)})".removesuffix("()"):
            return True
    return False
