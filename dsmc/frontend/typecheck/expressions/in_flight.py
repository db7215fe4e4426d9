"""`network` in properties: the bag of messages in flight. `lower.in_flight` maps it to the channels."""

from __future__ import annotations

from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, repeats
from dsmc.frontend.typecheck.conversion import POISON, convert, poisoned
from dsmc.frontend.typecheck.expressions import (
    binding,
    calls,
    field_patterns,
    functions,
    names,
    types,
)
from dsmc.frontend.typecheck.scope import Env, Mode, Scope
from dsmc.ir import expr as x
from dsmc.ir import names as ir_names
from dsmc.ir import types as t
from dsmc.ir.names import NETWORK
from dsmc.ir.ops import Op

_ENDS = ("from", "to")


def select(scope: Scope, arguments: calls.Arguments, env: Env, span: Span) -> x.Expr:
    """Check `network`, or `network(from: p, to: q)`. A standard component may read it in a guard."""
    if env.mode is Mode.CODE and not is_prelude(span.source):
        help = "a node learns of a message only by receiving it"
        scope.problems.add("D604", span, "only properties can read `network`", help=help)
        return POISON
    if not names.may_read_state(scope, env, "network", span):
        return POISON
    if any(types.lookup(scope, name, span) == t.UNKNOWN for name in ("message", "Node")):
        return POISON

    node = scope.node_type()
    message = scope.message_type()
    # An envelope has the sender, the receiver and the message.
    envelope = x.Local(scope.fresh("envelope"), t.Tuple((node, node, message)))
    conditions: list[x.Expr] = []
    given_ends = []
    for argument in arguments:
        if not isinstance(argument, ast.NamedArgument) or argument.name.text not in _ENDS:
            scope.problems.add("D311", argument.span, "`network` takes only `from: …` and `to: …`")
            return POISON
        end = x.Field(envelope, 0, _ENDS.index(argument.name.text), node)
        nodes = convert(scope, binding.check_nodes(scope, argument.value, env), t.Set(node), span)
        conditions.append(x.Apply(Op.IN, (end, nodes), t.BOOL))
        given_ends.append((argument.name.text, argument.span))
    repeats.check_names(scope, given_ends)

    envelopes = x.Global(NETWORK, t.Bag(envelope.type))
    binder = x.Binder(envelope.name, envelope.type, envelopes, x.conjunction(conditions))
    content = x.Field(envelope, 0, 2, message)
    selected = x.Fold(x.Quantifier.BAG, (binder,), content, t.Bag(message))
    return POISON if poisoned(selected) else selected


def contains(scope: Scope, e: ast.Binary, env: Env) -> x.Expr | None:
    """Turn `Vote(_, true) in network` into an `exists`. Return None if the expression has another form."""
    name, arguments = _split_call(e.left)
    container, _ = _split_call(e.right)
    case = next((i for i, kind in enumerate(scope.messages) if kind.name == name), None)
    if case is None or name in env.names or ir_names.written(container) != "network":
        return None
    if names.is_value(scope, container, env):
        return None
    if functions.candidates(scope, ast.Ident(container), env):
        return None
    bag = expressions.infer(scope, e.right, env)
    if not isinstance(bag.type, t.Bag):
        return POISON if poisoned(bag) else None

    message = x.Local(scope.fresh("message"), bag.type.of)
    kind = scope.messages[case]
    given = field_patterns.order_arguments(
        scope, ast.Pattern(name, arguments).at(e.left.span), kind
    )
    tests: list[x.Expr] = [x.IsCase(message, case)]
    for index, (written, (_, of)) in enumerate(zip(given, kind.fields, strict=True)):
        if written is not None:
            field = x.Field(message, case, index, of)
            tests.append(field_patterns.check_test(scope, written, field, env))
    binder = x.Binder(message.name, message.type, bag, x.conjunction(tests))
    return x.Fold(x.Quantifier.EXISTS, (binder,), x.TRUE, t.BOOL).at(e.span)


def _split_call(e: ast.Expr) -> tuple[str, calls.Arguments]:
    """Return the name and the arguments of `f(…)` or `f`. The name is empty for any other expression."""
    match e:
        case ast.Call(ast.Name(ident), arguments):
            return ident.text, arguments
        case ast.Name(ident):
            return ident.text, ()
    return "", ()
