"""Which names a file declares. Nothing is looked up yet, so the order does not matter."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.scope import Scope


def declare(scope: Scope, item: ast.Declaration) -> bool:
    """Note the names that a declaration makes known; False if it is one too many."""
    match item:
        case ast.Function():
            scope.functions_named.setdefault(item.name.text, []).append(item)
            return True
        case ast.Scenario(name):
            scope.scenarios.add(name.text)
            return True
        case ast.Enum(name, members):
            new = scope.declare(name, item)
            _members(scope, name.text, tuple(m.name for m in members) if new else ())
            return new
        case ast.Role(name, _, members):
            new = scope.declare(name, item)
            for member in members if new else ():
                _role_member(scope, name.text, member)
            return new
        case (
            ast.Const(name) | ast.Symbols(name) | ast.Record(name) | ast.TypeAlias_(name)
            | ast.Message(name) | ast.Procedure(name) | ast.Variable(_, name) | ast.History(name)
            | ast.Object(name) | ast.Action(_, name) | ast.Formula(_, name) | ast.Law(name)
            | ast.LeadsTo(name) | ast.Witness(name) | ast.WitnessAction(name) | ast.Refines(name)
        ):  # fmt: skip
            return scope.declare(name, item)
        case ast.FaultHandler(fault, _, instance):
            scope.fault_handlers.setdefault((fault.text, instance), item)
            return True
        case _:
            return True


def _members(scope: Scope, enum: str, members: tuple[ast.Ident, ...]) -> None:
    for number, member in enumerate(dict.fromkeys(member.text for member in members)):
        scope.members.setdefault(member, []).append((enum, number))


def _not_up(scope: Scope, name: ast.Ident, member: ast.RoleMember) -> None:
    """Each node has an `up`: a variable of that name could not be told from it."""
    if name.text == "up" and isinstance(member, ast.Variable | ast.Clock):
        scope.problems.add(
            "D202", name.span, "`up` is a built-in member of every node",
            label="`p.up` is true while node `p` is running", help="choose another name",
        )  # fmt: skip


def _role_member(scope: Scope, role: str, member: ast.RoleMember) -> None:
    match member:
        case Task(trigger=ast.Action() | ast.Timeout() as action):
            _role_member(scope, role, action)
        case (
            ast.Variable(_, name) | ast.Clock(name) | ast.Function(name) | ast.Procedure(name)
            | ast.Action(_, name) | ast.Timeout(name)
        ):  # fmt: skip
            scope.declare(name, member, role)
            _not_up(scope, name, member)
        case ast.Formula(_, name):
            scope.declare(name, member)
        case ast.Process(ast.Ident() as name):
            scope.declare(name, member, role)
        case _:
            scope.role_members.setdefault(role, {})
