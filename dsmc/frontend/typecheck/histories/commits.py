"""The ids of the transactions in a commit history, as in `k[t].vote(yes)`.

The history does not declare their type. It is the smallest that has the ids of all events.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import list_events
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import as_only_node
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.protocol import Program
from dsmc.ir.signatures import join

_ID_TYPES = (t.Int, t.Symbols, t.Enum, t.Role, t.NodeId)


def add_id(scope: Scope, event: s.Event, written: ast.Expr, env: Env) -> s.Block:
    """Return an event with the id of its transaction, and let the history's type of ids include it."""
    history = scope.histories[event.history]
    id = as_only_node(expressions.infer(scope, written, env))
    if id.type == t.UNKNOWN:
        return ()
    if not isinstance(id.type, _ID_TYPES):
        message = f"expected the id of a transaction, found `{t.show(id.type)}`"
        help = "use a number, a symbol, a node, or a member of an enum without fields"
        scope.problems.add("D531", written.span, message, help=help)
        return ()

    earlier = history.id_type or id.type
    id_type = join(earlier, id.type)
    if id_type is None:
        message = f"this id is `{t.show(id.type)}`, but another of `{history.name}` is `{t.show(earlier)}`"
        scope.problems.add("D531", written.span, message, help="give all ids one type")
        return ()
    methods = tuple(replace(method, asks=(t.BOOL, id_type)) for method in history.methods)
    scope.histories[history.name] = replace(history, methods=methods)
    return (replace(event, args=(*event.args, id)),)


def require_ids(scope: Scope, program: Program) -> None:
    """Report each event without an id in a history whose other events have one."""
    for history in program.histories:
        if history.id_type is None:
            continue
        for event in list_events(program, history.name):
            if len(event.args) == 1:
                message = f"this event names no transaction, but others of `{history.name}` do"
                help = f"write `{history.name}[id].{event.method}(…)`"
                scope.problems.add("D531", event.span, message, help=help)
