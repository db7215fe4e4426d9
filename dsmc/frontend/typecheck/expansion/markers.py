"""The nodes in which expansion passes the decisions of the resolver on to the type checker."""

from __future__ import annotations

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast


class BoundName(ast.Ident):
    """A name that a pattern binds, or that the trigger of a `leads to` offers to its goal."""

    #: Whether the code in its scope uses it.
    is_read: bool


class CaseName(ast.Ident):
    """A bare name in a pattern that is a member of some enum, or a message. It must be one of its field."""


class RestrictedName(ast.Ident):
    """A function or an enum member with namesakes that its code cannot see."""

    #: The places of the functions or enums that it can see. Without any, the name is a built-in one.
    among: frozenset[Span]


class MemberName(ast.Ident):
    """A function or procedure of a role. Other code must not call its namesake outside the roles instead."""

    #: An expression never means a procedure without a result.
    has_result: bool


class DeclaredName(ast.Ident):
    """A local, a variable, a field or a process with a built-in name, such as `Node` or `network`.

    Where its value is not available, as in the bound of a range, it must not get the built-in meaning.
    """


def hides_built_in(name: ast.Ident) -> bool:
    """Return whether a name in an expression means a declaration, even if that gives it no value."""
    return isinstance(name, DeclaredName) or (isinstance(name, MemberName) and name.has_result)


class FieldOrVariable(ast.Ident):
    """The `x` of `e.x` in a component: its `variable` if `e` is a node, and else a field."""

    variable: str
    #: If `x` is built in, the places of the variables of that name in the roles that the component sees.
    namesakes: frozenset[Span] = frozenset()


class MemberOfInstance(ast.Ident):
    """The `c.x` of `e.c.x`, where `c` names an `instance`. A record `e` may have a field of that name."""

    instance: str


class JointMember(Node):
    """The `member` of a joined instance that another's replaces. It has the name of that other one."""

    member: ast.Const | ast.Variable


class TransactionCall(ast.Call):
    """`transaction.KIND(…)` in a component."""

    kind: str
    instance: str


class DatabaseName(ast.Name):
    """The argument of a guarantee that names a `Database`. It has the name of the first joined table."""


class RecordingBlock(ast.IfStatement):
    """`if transaction.is_recorded { … }` in the `Database`."""

    database: str


class RecordCall(ast.Call):
    """`transaction.record_METHOD(…)` in a table of the `Database`."""

    method: str
    database: str
    table: str


class RenumberCall(ast.Call):
    """`renumber(Request, Reply, number)` in a standard component."""


class TimeoutCall(ast.Call):
    """`count_timeout(Request, number, BUDGET)` in a standard component."""
