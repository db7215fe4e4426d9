"""Sentences on the values of code in one state: the parts of a property, and false guards."""

from __future__ import annotations

import functools
from contextlib import suppress
from itertools import product
from unittest import mock

from dsmc.frontend.syntax import ast
from dsmc.ir.access import looked_at, of_property
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Storage, Transition
from tests.reference import Unsupported, expressions, liveness, properties
from tests.reference.dispatch import EXPRESSIONS, list_children
from tests.reference.values import list_elements
from tests.support.laws.evidence import require
from tests.support.laws.following import log_contexts
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.notation import (
    MEANINGLESS,
    compute,
    is_named,
    is_written_as,
)
from tests.support.laws.sentences.scene import HEADING, REASON

#: A fact about a scene, as the text states it, and as the heading of a picture does.
FACT, POINT = Category("fact"), Category("point")
#: The value of some code in one context.
OPERAND = Category("operand")
#: Their checkers return what they have read.
BINDING, SUMMAND = Category("binding"), Category("summand")
BINDING("{name} = {value}")(lambda name, value: (name, value))
SUMMAND("{value}[ adds {value}]")(lambda element, amount: (element, int(amount or 1)))

_SIGNS = {"not": "!=", "not below": ">=", "more than": ">", "not above": "<=", "less than": "<"}
_RELATION = f"<{'|'.join(_SIGNS)}>"


def list_contexts(scene):
    """Return the contexts in which the code of a scene is evaluated, if they fit its bound names."""
    if scene.contexts is None:
        contexts = _list_property_contexts(scene.run, scene.number)
    else:
        contexts = (one._replace(state=scene.state) for one in scene.contexts)
    return [one for one in contexts if all(_fits(one, *pair) for pair in scene.names.items())]


def _fits(context, name, text):
    is_bound = context.node if name == "self" else name in context.locals
    return not is_bound or is_written_as(compute(name, context), text)


def find_properties(run):
    """Return the interpreter's declarations that have the name of the trace's property."""
    codes = run.follower.spec.properties
    return [one for one in codes if is_named(properties.name_property(one), run.prop.name)]


@functools.lru_cache(maxsize=16)
def _list_property_contexts(run, number):
    follower, found = run.follower, []
    now, earlier = (follower.list_views(max(n, 0)) for n in (number, number - 1))
    for state, before in product(now, earlier if isinstance(run.prop, Transition) else [None]):
        with log_contexts() as contexts:
            for code in find_properties(run):
                for context in properties.list_contexts(code):
                    _evaluate_parts(code.node, context._replace(state=state, before=before), run)
        found += (one._replace(state=state) for one in contexts)
    return found


def _evaluate_parts(node, context, run):
    """Evaluate each part of a property, also for the values of bound names that do not decide it."""
    match node:
        case ast.LeadsTo():
            _evaluate_parts(_join_goal(node.trigger, node.goal), context, run)
        case ast.Quantified() | ast.Law():
            for inner in _list_choices(node, context, run):
                _evaluate_parts(node.value if isinstance(node, ast.Law) else node.body, inner, run)
        case ast.ValueWithLocals():
            for local in node.locals:
                _evaluate_parts(local.value, context, run)
                context = context.bind(
                    {local.name.text: expressions.Deferred(local.value, context)}
                )
            _evaluate_parts(node.value, context, run)
        case ast.Formula() | ast.Witness() | ast.Temporal() | ast.Binary() | ast.Negated():
            for part in list_children(node):
                _evaluate_parts(part, context, run)
    compute(node, context)


def _join_goal(trigger, goal):
    """The goal of `leads to` may use the names that its trigger binds."""
    if isinstance(trigger, ast.Quantified) and trigger.word == "forall":
        return ast.Quantified("forall", trigger.binders, _join_goal(trigger.body, goal))
    return ast.Binary(trigger, "implies", ast.Temporal("eventually", goal))


def _list_choices(node, context, run):
    """A temporal formula keeps the values that its names were given in another state."""
    is_temporal, choices = liveness.is_temporal(node, context), {}
    for state in (one[0] for one in run.follower.reached) if is_temporal else [context.state]:
        with suppress(RangeError, Unsupported):
            for one in expressions.bind_all(node.binders, context._replace(state=state)):
                choices[expressions.list_bound(node.binders, one)] = one
    return [one._replace(state=context.state) for one in choices.values()]


# ---------------------------------------------------------------- in the text


@OPERAND("{term} is {value}")
def has_value(context, code, text):
    return is_written_as(compute(code, context), text)


@OPERAND("{term} is {value} ([counting ]{value} = {summand+}[, and {n} more])")
def is_sum_of(context, code, total, _, summands, more):
    if not has_value(context, code, total):
        return False
    found = _list_summands(*_find_first(ast.Fold, code, context))
    return len(found) == len(summands) + (more or 0) and all(
        any(is_written_as(element, text) and amount == stated for element, amount in found)
        for text, stated in (one() for one in summands)
    )


def _find_first(kind, code, context):
    """Return the first expression of a kind that some code evaluates, and its context."""
    spy = mock.Mock(wraps=EXPRESSIONS[kind])
    with mock.patch.dict(EXPRESSIONS, {kind: spy}):
        compute(code, context)
    require(spy.called, "the code has no such expression")
    return spy.call_args_list[0].args


def _list_summands(node, context):
    is_count, found = node.function.span.text == "count", []
    for inner in expressions.bind_each(node.each, context):
        bound = expressions.list_bound(node.each.binders, inner)
        if amount := 1 if is_count else compute(node.value, inner):
            found.append((bound if bound[1:] else bound[0], amount))
    return found


@REASON("{code} is <true|false|undefined>[: {operand+}]")
@FACT("{code} is <true|false|undefined>[: {operand+}]")
def has_truth(scene, code, truth, operands):
    """The lines below it are about its own parts: the body of a function or quantifier."""
    for context in list_contexts(scene):
        if has_value(context, code, truth) and check_all(context, operands):
            with log_contexts() as contexts:
                compute(code, context)
            inner = scene._replace(state=context.state, contexts=contexts, names={})
            return inner._replace(quantifier=(code, context))
    return False


@REASON("`self.<starting|paused|slow>` is <true|false>")
def has_status(scene, flag, truth):
    """These are parts of `enabled( )`."""
    owners = (one.state.of(one.node) for one in list_contexts(scene) if one.node)
    flags = (
        {"starting": not o.has_started, "paused": o.is_paused, "slow": o.is_slow} for o in owners
    )
    return any(is_written_as(one[flag], truth) for one in flags)


@REASON(
    "{node} is down, and the property reads its {code+}"
    "<|, which a crash resets; `where p.up` leaves out such nodes>"
)
def reads_down_node(scene, node, names, is_reset):
    run = scene.run
    read = map(run.system.variable, looked_at(of_property(run.prop), run.system.functions_by_name))
    fitting = {v.short_name for v in read if (v.storage is Storage.VOLATILE) == bool(is_reset)}
    up = run.find_history("up", node)
    return up and all(up[n].head == "false" for n in run.cycle) and fitting.issuperset(names)


@REASON("with {binding+}:")
@FACT("with {binding+}")
def bind(scene, bindings):
    """Each name must take its value somewhere."""
    names = dict(one() for one in bindings or ())
    inner = scene._replace(names=scene.names | names)
    contexts = list_contexts(scene._replace(names=names))
    return all(any(has_value(one, *pair) for one in contexts) for pair in names.items()) and inner


@FACT("with {binding+}: {fact}")
def holds_with(scene, bindings, fact):
    return (inner := bind(scene, bindings)) and fact(inner)


@REASON("and likewise for {n} other[s]", "and it is false for any other values too")
def is_false_for_others(scene, others=None):
    """Three values of a false `exists` have been shown."""
    node, context = _find_first(ast.Quantified, *scene.quantifier)
    count = len(list(expressions.bind_all(node.binders, context)))
    return compute(node, context) is False and others in (None, count - 3)


@FACT("and likewise for {n} other[s]", "and it is false for any other values too")
def is_some_false_for_others(scene, others=None):
    """On one line, it does not show which `exists` is meant."""
    return any(
        compute(node, context) is False
        and is_false_for_others(scene._replace(quantifier=(node, context)), others)
        for node in scene.run.follower.syntax
        if isinstance(node, ast.Quantified)
        for context in list_contexts(scene)
    )


# ---------------------------------------------------------------- in the heading of a picture

HEADING("[while ]{point+}")(check_all)


@POINT("{operand}[, so {operand}]")
def holds_somewhere(scene, *operands):
    return any(check_all(context, *operands) for context in list_contexts(scene))


@POINT("{term} goes from {expression} to {expression}")
def changes(scene, code, was, now):
    readings = [OPERAND.parse(one) for one in (f"`old({code})` is {was}", f"`{code}` is {now}")]
    return any(
        all(any(clause(context) for clause in clauses) for clauses in readings)
        for context in list_contexts(scene)
    )


@POINT(
    f"{{operand}}, {_RELATION} {{expression}}",
    f"{{operand}}, {_RELATION} {{term}}, which is also {{value}}",
    f"{{operand}}, {_RELATION} {{expression}}, which is {{value}}",
)
def compares(scene, operand, relation, limit, value=None):
    code, sign = operand.parts[0], _SIGNS[relation]
    return any(
        operand(context)
        and any(compute(f"({code}){opened} {sign} ({limit})", context) is True for opened in " ?")
        and (value is None or has_value(context, limit, value))
        for context in list_contexts(scene)
    )


@POINT(
    "{code} holds for {name} = {value+}[, and {n} more]"
    f"[: the count is {{n}}, {_RELATION} {{expression}}]"
)
def holds_for(scene, code, name, elements, more, count, relation, limit):
    contexts = [one for one in list_contexts(scene) if name in one.locals]
    found = {one.locals[name] for one in contexts if compute(code, one) is True}
    is_listed = all(any(is_written_as(one, text) for one in found) for text in elements)
    if not is_listed or count is None:
        return is_listed
    comparison = f"{count} {_SIGNS[relation]} ({limit})"
    is_true = any(compute(comparison, one) is True for one in contexts)
    return is_true and count == len(elements) + (more or 0)


@HEADING("{term} contains {binding+}, for which {operand+}")
def contains(scene, code, bindings, truths):
    contexts = list_contexts(scene)
    sets = {value for one in contexts if (value := compute(code, one)) is not MEANINGLESS}
    elements = [one for value in sets for one in list_elements(value)]
    is_inside = all(any(is_written_as(e, one()[1]) for e in elements) for one in bindings)
    inner = is_inside and bind(scene, bindings)
    return inner and all(holds_somewhere(inner, truth) for truth in truths)
