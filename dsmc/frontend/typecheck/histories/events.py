"""Events of histories: what clients ask and get, what nodes do."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.guarantees import list_events, list_recordable
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, as_only_node
from dsmc.frontend.typecheck.expressions import binding, names
from dsmc.frontend.typecheck.histories import recovery
from dsmc.frontend.typecheck.histories.objects import is_done
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import (
    BEGIN,
    BEGIN_SAGA,
    CANCEL,
    READY,
    RECOVER,
    REFUSE,
    UNKNOWN,
    History,
    Method,
)
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.signatures import join
from dsmc.ir.types import Type


def event(
    scope: Scope, written: ast.Event, env: Env, thread: x.Expr | None
) -> tuple[s.Statement, ...]:
    """An event of a client: the node that runs the code (and its thread)."""
    if not _has_client(scope, env, written.span):
        return ()
    first, *rest = written.path.items
    assert isinstance(first, ast.Ident)
    name = rest[0].text if len(rest) == 1 and isinstance(rest[0], ast.Ident) else ""
    history = scope.histories.get(first.text)
    if written.kind == UNKNOWN and history is not None and _is_of_transactions(history):
        name = UNKNOWN  # the error below then suggests `tx.unknown`
    found = _asked(scope, first, name, written.path.span)
    if found is None:
        return ()
    of, method = found
    if is_done(of):
        scope.problems.add(
            "D303",
            written.span,
            f"events in a `{of.object}` history are instantaneous and take no `begin` or `end`",
            help=f"write `{of.name}.{method.name}({', '.join(map(t.show, _list_asked(of, method)))})`",
        )
        return ()
    args = _args(
        scope, written, method, replace(env, ghost=True), None if of.definition else of.type
    )
    return () if args is None else (_event(scope, of, written.kind, method, env, thread, args),)


def _has_client(scope: Scope, env: Env, span: Span) -> bool:
    """Is it known which node runs the code?"""
    known = env.me is None or not isinstance(env.me.type, t.Unknown)
    if not known:
        scope.problems.add(
            "D303", span, "a history event must belong to a node",
            help="move it into a role, or into a `proc` of a role",
        )  # fmt: skip
    return known


def is_history(scope: Scope, call: ast.Expr) -> bool:
    """Does a statement say what is done in a history: `b.send(m)`?"""
    match call:
        case ast.Call(ast.Member() as member):
            return is_history(scope, member)
        case ast.Member(ast.Name(ident) | ast.Index(ast.Name(ident))):
            declared = scope.declared.get(ident.text)
            return declared is not None and isinstance(declared.node, ast.History)
        case _:
            return False


def done(scope: Scope, call: ast.Expr, env: Env, thread: x.Expr | None) -> tuple[s.Statement, ...]:
    """Something that a node does, which has no two ends."""
    if not _has_client(scope, env, call.span):
        return ()
    member = call.function if isinstance(call, ast.Call) else call
    given = call.arguments if isinstance(call, ast.Call) else ()
    assert isinstance(member, ast.Member)
    named = member.of.of if isinstance(member.of, ast.Index) else member.of
    assert isinstance(named, ast.Name)
    found = _asked(scope, named.ident, member.name.text, member.span)
    if found is None:
        return ()
    of, method = found
    if not is_done(of):
        asks = ", ".join(map(t.show, method.asks))
        scope.problems.add(
            "D303", call.span, f"an operation on a `{of.object}` needs a `begin` and an `end`",
            help=f"write `begin {of.name}.{method.name}({asks})`, and `end {of.name}.{method.name}`",
        )  # fmt: skip
        return ()
    is_observed = method.name in (RECOVER, READY, UNKNOWN) or of.object == "saga"
    if is_observed and method not in of.methods:
        scope.histories[of.name] = replace(of, methods=(*of.methods, method))
    if method.name == RECOVER:
        rows = recovery.check_rows(scope, of, call, replace(env, ghost=True))
        return (_event(scope, of, "does", method, env, thread, (rows,)),)
    asked = _list_asked(of, method)
    if method.name == READY and given:
        asked = (recovery.make_key_set(of),)
    if (of.object, method.name) == ("saga", "end") and given:
        asked = (t.BOOL,) if len(given) == 1 else (t.BOOL, t.Set(of.methods[0].asks[0]))
        scope.histories[of.name] = replace(of, states_outcomes=True)
    plain = [a for a in given if not isinstance(a, ast.NamedArgument)]
    named_last = [a for a in given[-1:] if isinstance(a, ast.NamedArgument)]
    destinations = [a.value for a in named_last if (method.name, a.name.text) == ("send", "to")]
    if len(plain) + len(destinations) != len(given) or len(plain) != len(asked):
        help = "destinations come last, as `to: nodes`" if method.name == "send" else ""
        scope.problems.add("D303", call.span, f"`{method.name}` takes {_values(asked)}", help=help)
        return ()
    ghost = replace(env, ghost=True)
    args = tuple(
        answer(scope, a, ghost, wanted, f"the argument of `{method.name}`", held=of.type)
        for a, wanted in zip(plain, asked, strict=True)
    )
    if of.is_saga and method.name == "end" and len(args) == 1 and args != (x.FALSE,):
        args += (
            x.whole(of.methods[0].asks[0]),
        )  # a success needs every step, unless it names some
    if of.has_keys:
        args = (x.Make(method.asks[0], args).at(call.span),)
    args += tuple(_check_destinations(scope, one, ghost) for one in destinations)
    made = _event(scope, of, "does", method, env, thread, args)
    if method.name in (CANCEL, REFUSE) and _is_of_transactions(of):
        is_voluntary = method.name == CANCEL
        made = replace(made, method="abort", is_voluntary=is_voluntary, is_refusal=not is_voluntary)
    if (of.object, method.name) == ("saga", BEGIN):
        made = replace(made, method=BEGIN_SAGA)
    if method.name == UNKNOWN:
        made = replace(made, is_refusal=True)  # it is no response
    if method.name == "deliver":
        return (_deliver(scope, made, member.of, env),)
    if isinstance(member.of, ast.Index) and of.object == "commit":
        return add_id(scope, made, member.of.key, ghost)
    if isinstance(member.of, ast.Index):
        return _delegate(scope, made, member.of, ghost)
    return (made,)


def _list_asked(history: History, method: Method) -> tuple[Type, ...]:
    """Return the types of the arguments that a spec writes in the parentheses of an event."""
    if history.has_keys:
        return tuple(t.parts(method.asks[0]))
    return method.asks[:-1] if history.id_type else method.asks


def _deliver(scope: Scope, event: s.Event, written: ast.Expr, env: Env) -> s.Event:
    """Check the receiver of a delivery. If the spec names it, the event's client gets that place."""
    _note_receiver(scope, scope.histories[event.history], written, env)
    if isinstance(written, ast.Index):
        return replace(event, client=event.client.at(written.key.span))
    return event


def _note_receiver(scope: Scope, history: History, written: ast.Expr, env: Env) -> None:
    """Record whether a delivery counts for its node, or for its role as in `b[Worker].deliver(m)`."""
    role = env.me.type if env.me else None
    is_pooled = isinstance(written, ast.Index) and not isinstance(written.key, ast.OwnNode)
    if not isinstance(role, t.Role):
        if isinstance(written, ast.Index):
            scope.problems.add("D531", written.span, "only a node of a role can deliver for it")
        return

    pooled = f"{history.name}[{role.name}].deliver(…)"
    help = f"if the nodes of `{role.name}` compete for messages, write `{pooled}`"
    match written:
        case ast.Index(key=ast.Name(ident)) if names.find_type(scope, ident, env) == role:
            if role.size > 1 and role not in history.pools:
                scope.histories[history.name] = replace(history, pools=(*history.pools, role))
        case ast.Index(key=key) if is_pooled:
            message = f"a delivery can name only `self`, or the role that runs it, `{role.name}`"
            for_other = (
                "to deliver for another node, send it a `synchronous` message, and write"
                f" `{history.name}.deliver(…)` in its handler"
            )
            scope.problems.add("D531", key.span, message, help=f"{for_other}; {help}")
            return
    if scope.delivers_as_pool.setdefault((history.name, role.name), is_pooled) != is_pooled:
        message = f"`{role.name}` delivers both as one receiver and as separate nodes"
        scope.problems.add("D630", written.span, message, help=f"{help} everywhere")


def _check_destinations(scope: Scope, written: ast.Expr, env: Env) -> x.Expr:
    """Return the destinations of `b.send(m, to: …)`, a node or several, as a set."""
    if env.me is None:
        scope.problems.add("D503", written.span, "a message has destinations only inside a role")
        return POISON
    node = expressions.infer(scope, written, env)
    if isinstance(node.type, t.Role | t.NodeId):
        return x.Make(t.Set(node.type), (node,)).at(written.span)
    return node if node == POISON else binding.check_node_set(scope, written, env, env.me.type)


def _delegate(
    scope: Scope, event: s.Event, written: ast.Index, env: Env
) -> tuple[s.Statement, ...]:
    """`tx[client].commit`, `tx[(client, session)].commit`: an event of a client's transaction or saga."""
    history = scope.histories[event.history]
    if history.object not in ("transactions", "saga"):
        message = f"an event of a `{history.object}` history belongs to the node that runs it"
        help = "only a `transactions`, `saga` or `commit` history takes an index"
        if history.object == "broadcast":
            help = f"write `{history.name}.send(…)`; only `deliver` can name a role"
        scope.problems.add("D531", written.span, message, help=help)
        return ()
    parts = written.key.items if isinstance(written.key, ast.TupleValue) else (written.key,)
    client = [as_only_node(expressions.infer(scope, part, env)) for part in parts]
    client += [x.number(0)] * (len(client) == 1)
    if isinstance(client[-1].type, t.Symbols):
        client[-1] = _number_symbol(client[-1], client[-1].type)
    match [part.type for part in client]:
        case [t.Role() | t.NodeId(), t.Int(low)] if low >= 0:
            scope.histories[history.name] = replace(history, delegated=True)
            pair = x.Make(t.Tuple(tuple(part.type for part in client)), tuple(client))
            return (replace(event, client=pair.at(written.key.span)),)
        case found if t.UNKNOWN not in found:
            shown = ", ".join(map(t.show, found[: len(parts)]))
            help = f"write `{history.name}[node]`, or `{history.name}[(node, number or symbol)]`"
            owner = (
                "orchestrator of the saga"
                if history.object == "saga"
                else "client of the transaction"
            )
            message = f"expected the {owner}, found `{shown}`"
            scope.problems.add("D531", written.key.span, message, help=help)
    return ()


def _number_symbol(symbol: x.Expr, of: t.Symbols) -> x.Expr:
    """Return the position of a symbol, counted from 1, since sessions and sagas are known by number."""
    if of.size > t.MAX_DOMAIN:
        return symbol
    number_type = t.Int(1, of.size)
    numbers = x.Lit(tuple(range(1, of.size + 1)), t.Map(of, number_type))
    return x.Apply(Op.GET, (numbers, symbol), number_type).at(symbol.span)


def _event(
    scope: Scope,
    of: History,
    kind: str,
    method: Method,
    env: Env,
    thread: x.Expr | None,
    args: tuple[x.Expr, ...],
) -> s.Event:
    optional = [a for a in args if isinstance(a.type, t.Option) and a.type not in of.options]
    if not all(map(_is_some, optional)):
        scope.told_of_none.add(of.name)
    client, which = env.me or x.number(0), thread or x.number(0)
    told = x.Make(t.Tuple((client.type, which.type)), (client, which))
    return s.Event(of.name, kind, method.name, told, args)


def _is_some(e: x.Expr) -> bool:
    return isinstance(e, x.Make) and e.case == 1


def _asked(
    scope: Scope, history: ast.Ident, name: str, span: Span
) -> tuple[History, Method] | None:
    declared = scope.declared.get(history.text)
    if declared is None or not isinstance(declared.node, ast.History):
        known = [n for n, d in scope.declared.items() if isinstance(d.node, ast.History)]
        place = history.span if history.span.source.name else span  # some words are no names
        scope.unknown(history.text, place, "history", known)
        return None
    of = scope.histories.get(history.text)
    if of is None:  # it has a mistake
        return None
    method = next((one for one in list_recordable(of) if one.name == name), None)
    if method is None and name == "read_where" and _is_of_transactions(of):
        message = (
            f"`read_where` needs a history whose values have a type of at most {t.MAX_DENSE} values"
        )
        help = f"narrow the value type of `{history.text}`: the predicate is a set with a bit for each value"
        scope.problems.add("D306", span, message, help=help)
        return None
    if method is None:
        said = (
            f"has no operation `{name}`"
            if name
            else "is a history and must be followed by an operation"
        )
        scope.problems.add("D201", span, f"`{history.text}` {said}", help=_how(of, name))
        return None
    return of, method


def _is_of_transactions(of: History) -> bool:
    return of.definition is None and of.object == "transactions"


def _how(of: History, name: str) -> str:
    """What to write in the place of what cannot be asked."""
    known = [m.name for m in list_recordable(of)]
    if not name:
        return f"write {listed(f'{of.name}.{one}' for one in known)}"
    if name in ("begin", "end", "refused", "unknown") and not is_done(of):
        return f"the keyword comes first: `{name} {of.name}.{known[0]}`"
    return did_you_mean(name, known) or f"its operations are {listed(known)}"


def listed(names: Iterable[str]) -> str:
    """Names one after the other."""
    return ", ".join(f"`{name}`" for name in names)


def _args(
    scope: Scope, written: ast.Event, method: Method, env: Env, held: Type | None
) -> tuple[x.Expr, ...] | None:
    """What was asked, or what came back; None if that is not what the method says."""
    begins, ends = written.kind == "begin", written.kind == "end"
    asks = method.asks if begins else ()
    answers = method.answers if ends else None
    given = [a for a in written.arguments if not isinstance(a, ast.NamedArgument)]
    if len(given) != len(asks) or len(given) != len(written.arguments):
        _mistake(scope, written, method, f"`{written.kind}` takes {_values(asks)} here")
        return None
    if (written.result is None) != (answers is None):
        said = "needs a result" if answers is not None else "takes no result"
        _mistake(scope, written, method, f"`{written.kind} … {method.name}` {said}")
        return None
    found = [
        answer(scope, a, env, of, f"the argument of `{method.name}`", held=held)
        for a, of in zip(given, asks, strict=True)
    ]
    if written.result is not None and answers is not None:
        what = f"the result of `{method.name}`"
        found.append(answer(scope, written.result, env, answers, what, held=held))
    return tuple(found)


def _values(asks: tuple[Type, ...]) -> str:
    return ", ".join(f"a `{t.show(of)}`" for of in asks) or "nothing"


def _mistake(scope: Scope, written: ast.Event, method: Method, message: str) -> None:
    asks = ", ".join(map(t.show, method.asks))
    begin = f"begin h.{method.name}" + (f"({asks})" if asks else "")
    end = f"end h.{method.name}" + (f" -> {t.show(method.answers)}" if method.answers else "")
    scope.problems.add("D303", written.span, message, help=f"write `{begin}` and `{end}`")


def answer(
    scope: Scope, written: ast.Expr, env: Env, of: Type, what: str, *, held: Type | None = None
) -> x.Expr:
    """Where an option is wanted, its content may be given as it is.

    If the object's values are options themselves, `none` is such a value. `held` is its state's type.
    """
    if of == held and isinstance(of, t.Option) and isinstance(of.of, t.Option):
        found = expressions.infer(scope, written, env, of.of).type
        if not (isinstance(found, t.Option) and isinstance(found.of, t.Option)):
            value = answer(scope, written, env, of.of, what)
            return x.Make(of, (value,), 1).at(written.span)
    if not isinstance(of, t.Option):
        return expressions.check(scope, written, env, of, what)
    plain = expressions.infer(scope, written, env, of)
    if isinstance(plain.type, t.Option | t.Empty | t.Unknown):
        return expressions.check(scope, written, env, of, what)
    inner = expressions.check(scope, written, env, of.of, what)
    return x.Make(of, (inner,), 1).at(written.span)


# ---------------------------------------------------------------- commits
# The ids of the transactions in a commit history, as in `k[t].vote(yes)`.
#
# The history does not declare their type. It is the smallest that has the ids of all events.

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
