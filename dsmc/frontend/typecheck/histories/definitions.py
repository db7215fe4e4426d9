"""Objects of a spec's own: what they hold, and what they can be asked.

An object is checked for each set of type arguments that histories give it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.expressions import constants, defaults, types
from dsmc.frontend.typecheck.histories import events
from dsmc.frontend.typecheck.histories.objects import OBJECTS
from dsmc.frontend.typecheck.scope import CONSTANT, Env, Mode, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.history import Definition, History, Method, Rule
from dsmc.ir.ops import Op
from dsmc.ir.system import Function
from dsmc.ir.types import Type

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.expressions.generics import Bindings

_FIRST = "the initial state of the object"


class _Held(Frozen):
    """What an object holds: its name, its type, the first value."""

    ident: ast.Ident
    type: Type
    start: t.Value


def history(
    scope: Scope, node: ast.History, of: ast.Object, written: Sequence[ast.Type | ast.Expr]
) -> History | None:
    """A history of a declared object; None if there is a mistake."""
    wanted = len(of.type_parameters)
    if len(written) != wanted:
        count = f"{wanted} argument{'s' * (wanted != 1)}"
        message = f"`{of.name.text}` takes {count}, not {len(written)}"
        scope.problems.add("D304", node.type.span, message)
        return None
    pairs = zip(of.type_parameters, written, strict=True)
    made = defined(scope, of, {p.text: types.argument(scope, a) for p, a in pairs})
    if made is None or made.type is None:
        return None
    start = made.start
    if node.start is not None:
        with scope.unit():
            e = events.answer(scope, node.start.value, CONSTANT, made.type, _FIRST)
            start = _constant(scope, e, made.type)
    return replace(made, name=node.name.text, start=start).at(node.name.span)


def defined(scope: Scope, node: ast.Object, given: Bindings) -> History | None:
    """The history, without a name, that an object with these arguments has; it is checked once."""
    key = (node.name.text, tuple(given.values()))
    if key not in scope.objects:
        with scope.with_generics(given):
            scope.objects[key] = _defined(scope, node)
    return scope.objects[key]


def complete(of: History, functions: Iterable[Function]) -> History:
    """The history whose object knows the functions that it calls, all of which are checked now."""
    if of.definition is None:
        return of
    known = {function.name: function for function in functions}
    names = [name for rule in of.definition.rules for name in _called(rule)]
    found: dict[str, Function] = {}
    for name in names:
        if name in known and name not in found:
            found[name] = known[name]
            names += _calls(known[name].body)
    return replace(of, definition=replace(of.definition, functions=tuple(found.values())))


def _called(rule: Rule) -> Iterator[str]:
    for e in (rule.legal, rule.after):
        yield from _calls(e)


def _calls(e: x.Expr) -> Iterator[str]:
    return (part.function for part in x.find_all(e, x.Call))


# ---------------------------------------------------------------- the object


def _defined(scope: Scope, node: ast.Object) -> History | None:
    if node.name.text in OBJECTS:
        message = f"`{node.name.text}` is a built-in object"
        scope.problems.add("D202", node.name.span, message, help="choose another name")
        return None
    held = _held(scope, node)
    written = [one for one in node.members if isinstance(one, ast.Operation)]
    if held is None or not _are_different(scope, node, written):
        return None
    found = [operation(scope, one, held.ident, held.type) for one in written]
    methods = tuple(method for method, _ in found)
    of_each = tuple(rule for _, rule in found)
    definition = Definition(held.ident.text, of_each)
    return History("", node.name.text, methods, held.start, held.type, None, definition)


def _held(scope: Scope, node: ast.Object) -> _Held | None:
    variables = [one for one in node.members if isinstance(one, ast.Variable)]
    if len(variables) != 1:
        _mistake(scope, node, "an object must have exactly one `var`",
                 "use a record if its state has several parts")  # fmt: skip
        return None
    one = variables[0]
    if one.storage != "var" or isinstance(one.start, ast.StartsIn):
        scope.problems.add(
            "D317", one.span, "the state of an object must be a `var` with a single initial value",
            help=f"write `var {one.name.text}: … = …`",
        )  # fmt: skip
        return None
    of = types.resolve(scope, one.type)
    first = one.start
    value = (
        defaults.constant(scope, of, one.span) if first is None else _value(scope, first.value, of)
    )
    return _Held(one.name, of, value)


def _value(scope: Scope, written: ast.Expr, of: Type) -> t.Value:
    with scope.unit():
        return _constant(scope, expressions.check(scope, written, CONSTANT, of, _FIRST), of)


def _constant(scope: Scope, e: x.Expr, of: Type) -> t.Value:
    if t.UNKNOWN in (e.type, *t.inside(of)):
        return None
    return constants.value_of(scope, exactly(e, of)).value


def _are_different(scope: Scope, node: ast.Object, written: Sequence[ast.Operation]) -> bool:
    """Has the object operations, and each a name of its own? If not, that is reported."""
    names = [one.name.text for one in written]
    for place, one in enumerate(written):
        if one.name.text in names[:place]:
            scope.problems.add("D202", one.name.span, f"`{one.name.text}` is declared twice")
    if not written:
        _mistake(scope, node, "an object needs at least one operation",
                 "declare one, for example `fun read -> v: T when v == value = value`")  # fmt: skip
    return bool(names) and len(set(names)) == len(names)


def _mistake(scope: Scope, node: ast.Object, message: str, help: str) -> None:
    """Something is missing, or there twice; where a part could not be read it may be that one."""
    if not any(isinstance(one, ast.Broken) for one in node.members):
        scope.problems.add("D317", node.name.span, message, help=help)


# ---------------------------------------------------------------- rules
# Operations of declared objects: when they can be answered what, and what they leave.


def operation(
    scope: Scope, node: ast.Operation, holds: ast.Ident, held: Type
) -> tuple[Method, Rule]:
    """An operation of an object that holds something of a name and a type."""
    with scope.unit():
        env = _bound(scope, Env({}, Mode.OBJECT), holds, held)
        for param in node.parameters:
            if param.default is not None:
                message = "the parameters of an operation cannot have default values"
                scope.problems.add("D317", param.span, message, help="remove the default value")
            env = _bound(scope, env, param.name, types.resolve(scope, param.type))
        asked = [env.names[param.name.text] for param in node.parameters]
        answer = None if node.answer is None else types.resolve(scope, node.answer.type)
        if node.answer is not None and answer is not None:
            env = _bound(scope, env, node.answer.name, answer)
        rule = _rule(scope, node, env, held)
    return Method(node.name.text, tuple(e.type for e in asked), answer), rule


def _bound(scope: Scope, env: Env, ident: ast.Ident, of: Type) -> Env:
    return env.bind(ident.text, x.Local(scope.fresh(ident.text), of))


def _rule(scope: Scope, node: ast.Operation, env: Env, held: Type) -> Rule:
    name = node.name.text
    legal = x.TRUE if node.when is None else expressions.truth(scope, node.when, env, "the guard")
    left = expressions.check(scope, node.after, env, held, f"the state after `{name}`")
    after = exactly(left, held)
    parameters = tuple(_local(env, param.name).name for param in node.parameters)
    if node.answer is None:
        return Rule(name, parameters, "", legal, after, legal, None)
    answer = _local(env, node.answer.name)
    possible, answered = _said(legal, answer)
    if answered is None:
        _is_tried(scope, node.answer, answer.type)
    return Rule(name, parameters, answer.name, legal, after, possible, answered)


def _local(env: Env, ident: ast.Ident) -> x.Local:
    found = env.names[ident.text]
    assert isinstance(found, x.Local)
    return found


def _said(legal: x.Expr, answer: x.Local) -> tuple[x.Expr, x.Expr | None]:
    """What a condition says that the answer is, `v == …`, and the condition before that."""
    before: list[x.Expr] = []
    for part in x.conjuncts(legal):
        said = _equal_to(part, answer)
        if said is not None:
            return x.conjunction(before), said
        if answer.name in x.free_names(part):
            break
        before.append(part)
    return x.TRUE, None


def _equal_to(part: x.Expr, answer: x.Local) -> x.Expr | None:
    match part:
        case x.Apply(Op.EQ | Op.IFF, (one, other)):
            for left, right in ((one, other), (other, one)):
                plain = left.of if isinstance(left, x.Convert) else left
                if plain == answer and answer.name not in x.free_names(right):
                    return exactly(right, answer.type)
    return None


def _is_tried(scope: Scope, node: ast.Answer, of: Type) -> None:
    """Has the answer few enough values to try each?"""
    values = t.size(of)
    if values is None or values > t.MAX_DENSE:
        scope.problems.add(
            "D306", node.span, f"the result type `{t.show(of)}` has too many values to enumerate",
            help=f"determine the result in the guard: `when {node.name.text} == …`",
        )  # fmt: skip


def exactly(e: x.Expr, of: Type) -> x.Expr:
    """A value of just that type."""
    plain = e.type == of or t.UNKNOWN in (e.type, of)
    return e if plain else x.Convert(e, of).at(e.span)
