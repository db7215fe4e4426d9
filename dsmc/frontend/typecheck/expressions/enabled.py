"""`enabled(action)` in properties: a quantifier over a placeholder for the choices of parameters with
which the action can run. `lower.enabled` replaces it by the action's conditions.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Note
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, poisoned
from dsmc.frontend.typecheck.expressions import binding, calls, field_patterns, names
from dsmc.frontend.typecheck.scope import Env, Mode, Scope, locate_name, role_env
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import apply, disj
from dsmc.ir.names import ENABLED, SELF, unexpanded
from dsmc.ir.ops import Op

_USAGE = "write `enabled(name)`, `enabled(p.name)` or `enabled(p.name(1, _))`"


def check_enabled(scope: Scope, call: ast.Call, env: Env) -> x.Expr:
    """Check `enabled(name)`, `enabled(Role.name)` or `enabled(p.name)`, with or without arguments."""
    if env.mode is Mode.CODE:
        help = "repeat the action's guard, or share it as a `fun`"
        scope.problems.add("D604", call.span, "only properties can use `enabled`", help=help)
        return POISON
    if not names.may_read_state(scope, env, "enabled", call.span):
        return POISON

    operand = call.arguments[0] if len(call.arguments) == 1 else None
    target = operand.function if isinstance(operand, ast.Call) else operand
    arguments = operand.arguments if isinstance(operand, ast.Call) else ()
    match target:
        case ast.Name(ident):
            is_own = env.role is not None and _find_action(scope, env.role, ident) is not None
            nodes = env.me if is_own else None
        case ast.Member(of, ident):
            nodes = expressions.infer(scope, of, env)
        case _:
            scope.problems.add("D605", call.span, "`enabled` takes one action", help=_USAGE)
            return POISON

    owners = _list_owners(scope, nodes, ident, target.span)
    if not owners:
        return POISON
    found = {owner: action for owner in owners if (action := _find_action(scope, owner, ident))}
    if not found:
        _report_unknown(scope, owners, ident)
        return POISON
    check_one_action(scope, ident.text, ident.span, [owner.name for owner in found if owner])
    tests = [
        _build_test(scope, owner, action, nodes, arguments, env).at(call.span)
        for owner, action in found.items()
    ]
    return POISON if any(map(poisoned, tests)) else disj(*tests)


def check_one_action(scope: Scope, name: str, use: Span, owners: list[str]) -> None:
    """Report a bare name that fits the actions of several roles, unless one component declares them."""
    places = dict.fromkeys(locate_name(scope.role_members[owner][name].node) for owner in owners)
    if len(places) > 1:
        notes = tuple(Note(place, f"`{name}` is declared here") for place in places)
        help = "write " + " or ".join(f"`{owner}.{name}`" for owner in owners)
        scope.problems.add("D219", use, f"`{name}` is ambiguous", help=help, notes=notes)


def _list_owners(
    scope: Scope, nodes: x.Expr | None, name: ast.Ident, span: Span
) -> list[t.Role | None]:
    """Return the roles in which to look for an action, or none after an error. None is the top level."""
    if nodes is None:
        return [None] if _find_action(scope, None, name) else [None, *scope.roles]
    role = nodes.type.of if isinstance(nodes.type, t.Set) else nodes.type
    if isinstance(role, t.Role):
        return [role]
    if not poisoned(nodes):
        message = f"expected nodes of one role, found `{t.show(nodes.type)}`"
        scope.problems.add("D605", span, message, help=_USAGE)
    return []


def _list_actions(scope: Scope, role: t.Role | None) -> Iterator[ast.Action | ast.Timeout]:
    table = scope.role_members.get(role.name, {}) if role else scope.declared
    nodes = (declared.node for declared in table.values())
    return (node for node in nodes if isinstance(node, ast.Action | ast.Timeout))


def _find_action(
    scope: Scope, role: t.Role | None, name: ast.Ident
) -> ast.Action | ast.Timeout | None:
    actions = _list_actions(scope, role)
    return next((action for action in actions if action.name.text == name.text), None)


def _report_unknown(scope: Scope, owners: list[t.Role | None], name: ast.Ident) -> None:
    if any(kind.name == name.text for kind in scope.messages):
        message = f"`{name.text}` is a message, and `enabled` takes an action or a timeout"
        scope.problems.add("D605", name.span, message, help=f"write `{name.text} in network`")
    else:
        known = [action.name.text for owner in owners for action in _list_actions(scope, owner)]
        scope.unknown(name.text, name.span, "action", dict.fromkeys(known), few=True)


def _build_test(
    scope: Scope,
    role: t.Role | None,
    action: ast.Action | ast.Timeout,
    nodes: x.Expr | None,
    arguments: calls.Arguments,
    env: Env,
) -> x.Expr:
    """Return the test that an action is enabled for one of the `nodes` and with matching `arguments`.

    It is `exists choice in PLACEHOLDER: …`, where a choice is a tuple of the node and the parameters.
    """
    with scope.unit(), scope.with_generics({}):
        inside = role_env(role) if role else Env({}, Mode.CODE)
        params, _ = binding.parameters(scope, action.binders, inside)

    declared: dict[str, t.Type] = {}
    for param in params:
        name = unexpanded(param.name)
        declared[param.name if name == "_" else name] = param.type  # there may be several `_`
    given = calls.match_arguments(scope, action.name.text, list(declared), arguments, "parameter")
    types: dict[str, t.Type] = {SELF: role, **declared} if role else declared
    choice = x.Local(scope.fresh("choice"), t.Tuple(tuple(types.values())))
    parts = {name: x.Field(choice, 0, n, of) for n, (name, of) in enumerate(types.items())}
    tests = [
        field_patterns.check_test(scope, value, parts[name], env, f"`{name}`")
        for name, value in (given or {}).items()
    ]
    if nodes is not None:
        tests.insert(0, apply(Op.EQ if nodes.type == role else Op.IN, parts[SELF], nodes))

    name = f"{role.name}.{action.name.text}" if role else action.name.text
    choices = x.Global(ENABLED + name, t.Bag(choice.type))
    binder = x.Binder(choice.name, choice.type, choices, x.conjunction(tests))
    return x.Fold(x.Quantifier.EXISTS, (binder,), x.TRUE, t.BOOL)
