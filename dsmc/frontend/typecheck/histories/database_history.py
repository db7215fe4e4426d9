"""The history that the standard `Database` records if a guarantee names it.

The component's recording code is inside `if transaction.is_recorded { … }`. Without such a guarantee,
these blocks are left out unchecked, so the program is the same as if they had not been written.
"""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.expansion.markers import DatabaseName, RecordCall, RecordingBlock
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import DATABASE, History, Method

#: The `METHOD` of each `transaction.record_METHOD`. The types of the arguments depend on the table.
_METHODS = ("begin", "snapshot", "wait", "read", "search", "write", "commit", "autocommit", "abort")


def declare_history(scope: Scope, database: DatabaseName) -> None:
    """Give a database its history, which has the name of its first table."""
    methods = tuple(Method(name, (), None) for name in _METHODS)
    history = History(database.ident.text, DATABASE, methods, delegated=True)
    scope.histories.setdefault(history.name, history.at(database.span))


def is_recorded(scope: Scope, block: RecordingBlock) -> bool:
    """Return whether a guarantee names the database to which a block belongs."""
    return block.database in scope.histories


def check_record(scope: Scope, call: RecordCall, env: Env) -> s.Block:
    """Return the event of `transaction.record_METHOD(connection, …)`.

    Its client is the connection's thread. Its arguments are the number of reconnects and, for an
    access, the table, the set of keys and any further arguments of the call.
    """
    written = [arg for arg in call.arguments if not isinstance(arg, ast.NamedArgument)]
    connection, *access = (expressions.infer(scope, argument, env) for argument in written)
    if scope.problems:
        return ()  # the types may be unknown

    thread, reconnects = _split_pair(connection)
    client = x.Make(thread.type, _split_pair(thread)).at(call.span)
    if access:
        table = x.Lit(0, t.Enum(call.table, (call.table,)))
        access = [table, *access]
    return (s.Event(call.database, DATABASE, call.method, client, (reconnects, *access)),)


def _split_pair(pair: x.Expr) -> tuple[x.Expr, ...]:
    return tuple(x.Field(pair, 0, index, of) for index, of in enumerate(t.parts(pair.type)))
